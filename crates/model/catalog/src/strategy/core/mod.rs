//! Strategies of the core group.

mod component_status;
mod config_map;
mod endpoints;
mod limit_range;
mod namespace;
mod node;
mod persistent_volume;
mod persistent_volume_claim;
mod pod;
mod pod_template;
mod replication_controller;
mod resource_quota;
mod secret;
mod service;
mod service_account;

pub use service::allocation as service_allocation;

pub(super) use pod::Pod;
pub(super) use pod_template::PodTemplate;
pub(super) use replication_controller::ReplicationController;

use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    Some(match kind {
        "ComponentStatus" => Box::new(component_status::ComponentStatus),
        "ConfigMap" => Box::new(config_map::ConfigMap),
        "Endpoints" => Box::new(endpoints::Endpoints),
        "Event" => Box::new(super::events::CoreEvent),
        "LimitRange" => Box::new(limit_range::LimitRange),
        "Namespace" => Box::new(namespace::Namespace),
        "Node" => Box::new(node::Node),
        "PersistentVolume" => Box::new(persistent_volume::PersistentVolume),
        "PersistentVolumeClaim" => Box::new(persistent_volume_claim::PersistentVolumeClaim),
        "Pod" => Box::new(Pod::default()),
        "PodTemplate" => Box::new(PodTemplate::default()),
        "ReplicationController" => Box::new(ReplicationController::default()),
        "ResourceQuota" => Box::new(resource_quota::ResourceQuota),
        "Secret" => Box::new(secret::Secret),
        "Service" => Box::new(service::Service),
        "ServiceAccount" => Box::new(service_account::ServiceAccount),
        _ => return None,
    })
}
