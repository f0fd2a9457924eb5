//! Versions that kube-apiserver no longer serves, but decodes from storage.
//!
//! Their types are in `data/removed/types.facts`, and their constant defaults in
//! `data/removed/overlay.facts`. Both are parsed on first use. The functions here do the rest: they set the
//! dependent defaults that differ from those of the storage version, and move fields to the places that they
//! have there.

mod certificates;
mod flowcontrol;
mod networking;
mod rbac;
mod workloads;

use super::{events, policy};
use crate::catalog;
use crate::fields::put;
use crate::load::types::Definitions;
use pintle_meta::{GroupVersionKind, Str, Value};
use pintle_schema::resource::RemovedVersion;
use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

/// Removed versions of the stored resource with this kind, in all groups.
pub(crate) fn removed_versions(kind: &str) -> &'static [RemovedVersion] {
    static BY_KIND: LazyLock<HashMap<Str, Vec<RemovedVersion>>> = LazyLock::new(load);
    BY_KIND.get(kind).map_or(&[], Vec::as_slice)
}

fn load() -> HashMap<Str, Vec<RemovedVersion>> {
    let types = include_str!("../../../data/removed/types.facts");
    let overlay = include_str!("../../../data/removed/overlay.facts");
    let structs = catalog().definitions.clone();
    let mut kinds = Definitions::read_with(structs, types, overlay, catalog().release).kinds;

    // The events of the core group share their keys with those of events.k8s.io, but do not have this
    // version.
    let event = GroupVersionKind::new("events.k8s.io", "v1", "Event");
    let schema = catalog().kind(&event).expect("events.k8s.io/v1 is served");
    kinds.insert(event, Arc::clone(schema));

    let mut by_kind: HashMap<Str, Vec<RemovedVersion>> = HashMap::new();
    for (kind, schema) in kinds {
        let convert = conversion(&kind);
        by_kind.entry(kind.kind.clone()).or_default().push(RemovedVersion { kind, schema, convert });
    }
    by_kind
}

/// Conversion from this version to the storage version.
fn conversion(kind: &GroupVersionKind) -> fn(&mut Value) {
    match (kind.kind.as_str(), kind.version.as_str()) {
        ("CertificateSigningRequest", _) => certificates::default_signer_name,
        ("ClusterRoleBinding" | "RoleBinding", "v1alpha1") => rbac::convert_binding,
        ("DaemonSet", "v1beta1") => workloads::convert_daemon_set,
        ("Deployment", "v1beta1") if kind.group == "extensions" => workloads::convert_extensions_deployment,
        ("Deployment", "v1beta1") => workloads::convert_deployment,
        ("EndpointSlice", _) => networking::convert_endpoint_slice,
        ("Event", _) => events::to_core,
        ("Ingress", _) => networking::convert_ingress,
        ("PodDisruptionBudget", _) => policy::from_v1beta1,
        ("PriorityLevelConfiguration", "v1beta3") => flowcontrol::convert_v1beta3_priority_level,
        ("PriorityLevelConfiguration", _) => flowcontrol::convert_priority_level,
        ("ReplicaSet" | "StatefulSet", "v1beta1") => workloads::default_from_template_labels,
        ("RuntimeClass", "v1alpha1") => runtime_class,
        // The fields have the names of the storage version.
        _ => |_| {},
    }
}

/// Upstream: v1alpha1.Convert_v1alpha1_RuntimeClass_To_node_RuntimeClass
fn runtime_class(object: &mut Value) {
    move_field(object, &["spec", "runtimeHandler"], &["handler"]);
    move_field(object, &["spec", "overhead"], &["overhead"]);
    move_field(object, &["spec", "scheduling"], &["scheduling"]);
    object.take_at(&["spec"]);
}

/// Moves the value at `from`, if there is one.
fn move_field(object: &mut Value, from: &[&str], to: &[&str]) {
    if let Some(value) = object.take_at(from) {
        put(object, to, value);
    }
}
