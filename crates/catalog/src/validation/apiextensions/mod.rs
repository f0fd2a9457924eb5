//! Validation of apiextensions.k8s.io.
//!
//! ```text
//! custom_resource_definition --> spec --> versions, names, conversion, selectable_fields
//!                                   \--> schema/ --> structural, completeness, defaults, keywords
//!                                                    keywords --> lists, rules, expressions
//! ```
//!
//! kube-apiserver validates its internal version, whose field paths and values errors show. v1beta1, the storage
//! version, has the same structure: what all versions have in common is in the spec.

mod approval;
mod conversion;
mod custom_resource_definition;
mod formats;
mod names;
mod options;
mod schema;
mod selectable_fields;
mod set_lists;
mod spec;
#[cfg(test)]
mod tests;
mod versions;

pub(crate) use approval::approval_condition;
pub(crate) use conversion::has_invalid_webhook_ca_bundle;
pub(super) use custom_resource_definition::CustomResourceDefinition;
pub(crate) use schema::non_structural_condition;

use pintle_schema::Validation;

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "CustomResourceDefinition" => Box::new(CustomResourceDefinition::default()),
        _ => return None,
    })
}
