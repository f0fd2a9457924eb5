//! Strategies of the built-in kinds: defaults, and the fields that a create or update clears, sets and keeps. There is
//! a directory for each group and a file for each kind. Kinds without a strategy use `DefaultStrategy`.

mod admissionregistration;
mod apiextensions;
mod apiregistration;
mod apiserverinternal;
mod apps;
mod autoscaling;
mod batch;
mod certificates;
mod coordination;
mod core;
mod discovery;
mod events;
mod flowcontrol;
mod gated_fields;
mod networking;
mod pod_features;
mod pod_template;
mod policy;
mod rbac;
mod removed_versions;
mod resource;
mod scheduling;
mod storage;
mod storagemigration;

pub use core::service_allocation;
pub(crate) use removed_versions::removed_versions;

use pintle_schema::{DefaultStrategy, FeatureGates, Resource, Strategy};
use std::sync::Arc;

/// Strategy of a built-in resource on a server with these gates. Defaults, reset fields and cells are needed
/// where there is no context, so the strategies in which they depend on a gate or on the version hold the gates.
pub(crate) fn with_gates(resource: &Resource, gates: FeatureGates) -> Arc<dyn Strategy> {
    match (resource.group.as_str(), resource.names.kind.as_str()) {
        ("", "Pod") => Arc::new(core::Pod { gates }),
        ("", "PodTemplate") => Arc::new(core::PodTemplate { gates }),
        ("", "ReplicationController") => Arc::new(core::ReplicationController { gates }),
        ("apiextensions.k8s.io", "CustomResourceDefinition") => {
            Arc::new(apiextensions::CustomResourceDefinition { gates })
        }
        ("apps", "DaemonSet") => Arc::new(apps::DaemonSet { gates }),
        ("apps", "Deployment") => Arc::new(apps::Deployment { gates }),
        ("apps", "ReplicaSet") => Arc::new(apps::ReplicaSet { gates }),
        ("apps", "StatefulSet") => Arc::new(apps::StatefulSet { gates }),
        ("batch", "CronJob") => Arc::new(batch::CronJob { gates }),
        ("batch", "Job") => Arc::new(batch::Job { gates }),
        ("networking.k8s.io", "ServiceCIDR") => Arc::new(networking::ServiceCidr { gates }),
        ("storage.k8s.io", "CSIDriver") => Arc::new(storage::CsiDriver { gates }),
        ("storage.k8s.io", "StorageClass") => Arc::new(storage::StorageClass { gates }),
        _ => Arc::clone(&resource.strategy),
    }
}

/// Strategy of a kind.
pub fn of(group: &str, kind: &str) -> Box<dyn Strategy> {
    let strategy = match group {
        "" => core::of(kind),
        "admissionregistration.k8s.io" => admissionregistration::of(kind),
        "apiextensions.k8s.io" => apiextensions::of(kind),
        "apiregistration.k8s.io" => apiregistration::of(kind),
        "apps" => apps::of(kind),
        "autoscaling" => autoscaling::of(kind),
        "batch" => batch::of(kind),
        "certificates.k8s.io" => certificates::of(kind),
        "coordination.k8s.io" => coordination::of(kind),
        "discovery.k8s.io" => discovery::of(kind),
        "events.k8s.io" => events::of(kind),
        "flowcontrol.apiserver.k8s.io" => flowcontrol::of(kind),
        "internal.apiserver.k8s.io" => apiserverinternal::of(kind),
        "networking.k8s.io" => networking::of(kind),
        "policy" => policy::of(kind),
        "rbac.authorization.k8s.io" => rbac::of(kind),
        "resource.k8s.io" => resource::of(kind),
        "scheduling.k8s.io" => scheduling::of(kind),
        "storage.k8s.io" => storage::of(kind),
        "storagemigration.k8s.io" => storagemigration::of(kind),
        _ => None,
    };
    strategy.unwrap_or_else(|| Box::new(DefaultStrategy))
}
