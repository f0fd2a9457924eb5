//! Validation of the built-in kinds, in the order of kube-apiserver's errors: a directory per group, a file
//! per kind. Of a kind without one only the metadata is validated. This module never uses `strategy/`,
//! which may use this one.
//!
//! The checks are code and not data, because nearly all of them depend on another field, the old object or the
//! subresource. Data that can express that would be a programming language without a compiler.

mod addresses;
mod admissionregistration;
pub(crate) mod apiextensions;
mod apiregistration;
mod apiserverinternal;
mod apps;
mod authorization;
mod autoscaling;
mod batch;
mod certificates;
mod coordination;
mod core;
mod declarative;
mod discovery;
mod events;
mod expressions;
mod field_rules;
mod flowcontrol;
mod networking;
mod node;
mod node_labels;
mod pod;
mod policy;
mod rbac;
mod resource;
mod scheduling;
mod selectors;
mod storage;
mod storagemigration;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod webhook;

pub use addresses::is_endpoint_ip;
pub use admissionregistration::{STATIC_SUFFIX, excluded_resources_named_by_rule, is_excluded_resource};
pub use certificates::parse_certificate_request;
pub use coordination::OLDEST_EMULATION_VERSION;
pub(crate) use core::validate_service_cluster_ips_related_fields;
pub(crate) use pod::uses_restart_rules;
pub use resource::gates_of_stored_selectors;

use pintle_schema::{FeatureGates, MetadataValidation, Resource, Validation};
use std::sync::Arc;

/// Validation of a built-in resource on a server with these gates. Warnings have no context, so the few validations in
/// which they depend on a gate or on the version hold the gates themselves.
pub(crate) fn with_gates(resource: &Resource, gates: FeatureGates) -> Arc<dyn Validation> {
    match (resource.group.as_str(), resource.names.kind.as_str()) {
        ("apiextensions.k8s.io", "CustomResourceDefinition") => {
            Arc::new(apiextensions::CustomResourceDefinition { gates })
        }
        ("storage.k8s.io", "CSIDriver") => Arc::new(storage::CsiDriver { gates }),
        _ => Arc::clone(&resource.validation),
    }
}

/// Validation of a kind.
pub fn of(group: &str, kind: &str) -> Box<dyn Validation> {
    let validation = match group {
        "admissionregistration.k8s.io" => admissionregistration::of(kind),
        "apiextensions.k8s.io" => apiextensions::of(kind),
        "apiregistration.k8s.io" => apiregistration::of(kind),
        "apps" => apps::of(kind),
        "authorization.k8s.io" => authorization::of(kind),
        "autoscaling" => autoscaling::of(kind),
        "batch" => batch::of(kind),
        "certificates.k8s.io" => certificates::of(kind),
        "coordination.k8s.io" => coordination::of(kind),
        "" => core::of(kind),
        "discovery.k8s.io" => discovery::of(kind),
        "events.k8s.io" => events::of(kind),
        "flowcontrol.apiserver.k8s.io" => flowcontrol::of(kind),
        "internal.apiserver.k8s.io" => apiserverinternal::of(kind),
        "networking.k8s.io" => networking::of(kind),
        "node.k8s.io" => node::of(kind),
        "policy" => policy::of(kind),
        "rbac.authorization.k8s.io" => rbac::of(kind),
        "resource.k8s.io" => resource::of(kind),
        "scheduling.k8s.io" => scheduling::of(kind),
        "storage.k8s.io" => storage::of(kind),
        "storagemigration.k8s.io" => storagemigration::of(kind),
        _ => None,
    };
    let handwritten = validation.unwrap_or_else(|| Box::new(MetadataValidation));
    declarative::with_beta_rules(group, kind, handwritten)
}
