//! The types that all other crates share: documents, kinds, versions, selectors, quantities and statuses.
//!
//! This crate does not use tokio, HTTP, storage or clocks, and it names no kind of object.

pub mod base64;
pub mod evaluation;
pub mod field;
mod go_quote;
pub mod group;
mod kubernetes_version;
pub mod names;
pub mod net;
pub mod netip;
pub mod object;
pub mod quantity;
pub mod regexp;
pub mod resource_version;
pub mod selector;
pub mod status;
pub mod strfmt;
pub mod time;
mod ungated_change;
pub mod url;
pub mod value;

pub use field::{FieldError, FieldErrorKind};
pub use group::{GroupResource, GroupVersion, GroupVersionKind, GroupVersionResource};
pub use kubernetes_version::{EffectiveVersion, KubernetesVersion, UnservedVersion};
pub use object::{Object, ObjectMut};
pub use quantity::Quantity;
pub use resource_version::ResourceVersion;
pub use selector::{FieldSelector, LabelSelector};
pub use status::{Reason, Status};
pub use ungated_change::UngatedChange;
pub use value::{List, Map, Str, Value};
