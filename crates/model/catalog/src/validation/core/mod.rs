//! Validation of the core group.

mod binding;
mod claim_spec;
mod config_map;
mod endpoints;
mod event;
mod limit_range;
mod namespace;
mod node;
mod persistent_volume;
mod persistent_volume_claim;
mod pod;
mod pod_log_options;
mod pod_template;
mod replication_controller;
mod resource_quota;
mod secret;
mod service;
mod service_account;
mod volume_health;

pub(super) use claim_spec::validate_persistent_volume_claim_spec;
pub(super) use event::legacy_validate_event;
pub(super) use persistent_volume::validate_inline_volume_spec;
pub(super) use persistent_volume_claim::spec_warnings as claim_warnings;
pub(crate) use service::validate_service_cluster_ips_related_fields;

use pintle_schema::Validation;

/// The annotation that named the storage class before there was a field.
const STORAGE_CLASS: &str = "volume.beta.kubernetes.io/storage-class";

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "Binding" => Box::new(binding::Binding),
        "ConfigMap" => Box::new(config_map::ConfigMap),
        "Endpoints" => Box::new(endpoints::Endpoints),
        "Event" => Box::new(event::Event),
        "LimitRange" => Box::new(limit_range::LimitRange),
        "Namespace" => Box::new(namespace::Namespace),
        "Node" => Box::new(node::Node),
        "PersistentVolume" => Box::new(persistent_volume::PersistentVolume),
        "PersistentVolumeClaim" => Box::new(persistent_volume_claim::PersistentVolumeClaim),
        "Pod" => Box::new(pod::Pod),
        "PodLogOptions" => Box::new(pod_log_options::PodLogOptions),
        "PodTemplate" => Box::new(pod_template::PodTemplate),
        "ReplicationController" => Box::new(replication_controller::ReplicationController),
        "ResourceQuota" => Box::new(resource_quota::ResourceQuota),
        "Secret" => Box::new(secret::Secret),
        "Service" => Box::new(service::Service),
        "ServiceAccount" => Box::new(service_account::ServiceAccount),
        _ => return None,
    })
}
