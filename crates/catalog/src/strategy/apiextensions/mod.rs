//! apiextensions.k8s.io: CustomResourceDefinition, stored as v1beta1.

mod convert;
mod custom_resource_definition;

pub(super) use custom_resource_definition::CustomResourceDefinition;

use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "CustomResourceDefinition" => Some(Box::new(CustomResourceDefinition::default())),
        _ => None,
    }
}
