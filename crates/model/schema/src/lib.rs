//! Schemas of resources, and everything that is computed from them: decoding to canonical form, defaults, pruning,
//! patches, managed fields, encodings, tables, OpenAPI.
//!
//! This crate has no I/O, no clock, no random numbers, and names no kind.

pub mod decode;
pub mod defaults;
mod edit;
mod feature_gates;
mod field_mask;
pub mod form;
mod json_path;
mod lookup;
pub mod managed_fields;
mod names;
pub mod object_meta;
pub mod openapi;
pub mod partial;
pub mod patch;
pub mod protobuf;
pub mod resource;
pub mod scale;
pub mod serve;
pub mod strategy;
pub mod structural;
pub mod table;
pub mod types;
mod unknown_fields;
mod unknown_members;
pub mod validation;
pub mod validation_rules;
pub mod yaml;

pub use feature_gates::{FeatureGate, FeatureGates};
pub use field_mask::FieldMask;
pub use json_path::JsonPath;
pub use lookup::Lookup;
pub use resource::Resource;
pub use strategy::{ConversionWebhook, DefaultStrategy, Strategy};
pub use types::{Field, Struct, Type};
pub use unknown_fields::unknown_fields;
pub use validation::{MetadataValidation, Validation, ValidationContext};
