//! Validation of apiextensions.k8s.io.
//!
//! ```text
//! custom_resource_definition --> spec --> versions
//!                                   \--> schema/ --> structural, defaults, keywords --> rules
//! ```
//!
//! kube-apiserver validates its internal version, whose field paths and values errors show. v1beta1, the storage
//! version, has the same structure: what all versions have in common is in the spec.

mod custom_resource_definition;
mod options;
mod schema;
mod spec;
#[cfg(test)]
mod tests;
mod versions;

pub(super) use custom_resource_definition::CustomResourceDefinition;
pub(crate) use custom_resource_definition::approval_condition;
pub(crate) use schema::non_structural_condition;
pub(crate) use spec::has_invalid_webhook_ca_bundle;

use pintle_schema::Validation;

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "CustomResourceDefinition" => Box::new(CustomResourceDefinition::default()),
        _ => return None,
    })
}
