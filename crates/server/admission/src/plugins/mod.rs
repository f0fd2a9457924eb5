//! Admission plugins, one per file or directory. `../plugin_registry.rs` registers them.

mod always_deny;
mod amounts;
mod certificates;
mod default_class;
mod event_rate_limit;
mod external_ips;
mod images;
mod limit_ranger;
mod namespace_lifecycle;
mod node_restriction;
mod owner_references;
mod pod_groups;
mod pod_security;
mod pods;
mod service_account;
mod storage;
mod taint_nodes_by_condition;

pub(super) use always_deny::AlwaysDeny;
pub(super) use certificates::{
    CertificateApproval, CertificateSigning, CertificateSubjectRestriction, ClusterTrustBundleAttest,
};
pub(super) use default_class::{DefaultIngressClass, DefaultStorageClass};
pub(super) use event_rate_limit::EventRateLimit;
pub(super) use external_ips::DenyServiceExternalIps;
pub(super) use images::{AlwaysPullImages, ImagePolicyWebhook};
pub(super) use limit_ranger::LimitRanger;
pub(super) use namespace_lifecycle::{NamespaceExists, NamespaceLifecycle};
pub use namespace_lifecycle::{is_about_terminating_namespace, missing_namespace, terminating_namespace};
pub(super) use node_restriction::NodeRestriction;
pub(super) use owner_references::OwnerReferencesPermissionEnforcement;
pub(super) use pod_groups::{JobValidation, PodGroupProtection, PodGroupWorkloadExists};
pub(super) use pod_security::PodSecurity;
pub(super) use pods::{
    DefaultTolerationSeconds, ExtendedResourceToleration, LimitPodHardAntiAffinityTopology,
    NodeDeclaredFeatureValidator, PodNodeSelector, PodResizeValidator, PodTolerationRestriction,
    PodTopologyLabels, Priority, RuntimeClass, SelectorError, TolerationsError,
};
pub(super) use service_account::ServiceAccount;
pub(super) use storage::{PersistentVolumeClaimResize, StorageObjectInUseProtection};
pub(super) use taint_nodes_by_condition::TaintNodesByCondition;

use pintle_meta::Value;

/// Copy of the list at `path` with `item` appended.
fn with_item(object: &Value, path: &[&str], item: Value) -> Value {
    let mut list = object.at(path).and_then(Value::as_list).cloned().unwrap_or_default();
    list.push(item);
    Value::List(list)
}
