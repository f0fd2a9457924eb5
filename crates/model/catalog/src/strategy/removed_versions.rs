//! Versions that kube-apiserver no longer serves, but decodes from storage.
//!
//! Their types are in `data/removed/types.facts`, and their constant defaults in
//! `data/removed/overlay.facts`. Both are parsed on first use. The functions here do the rest: they set the
//! dependent defaults that differ from those of the storage version, and move fields to the places that they
//! have there.
//!
//! Workloads need such functions in extensions/v1beta1 and apps/v1beta1. Those of apps/v1beta2 are like those of
//! apps/v1.

use super::{events, policy};
use crate::catalog;
use crate::cells::{count_at, is_set};
use crate::fields::{at_mut, items_mut, put};
use crate::load::types::Definitions;
use crate::strategy::apps::{GENERATION, ROLLBACK};
use crate::validation::parse_certificate_request;
use pintle_meta::{GroupVersion, GroupVersionKind, Str, Value, base64};
use pintle_schema::resource::RemovedVersion;
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, LazyLock};

/// Removed versions of the stored resource with this kind, in all groups.
pub(crate) fn removed_versions(kind: &str) -> &'static [RemovedVersion] {
    static BY_KIND: LazyLock<HashMap<Str, Vec<RemovedVersion>>> = LazyLock::new(load);
    BY_KIND.get(kind).map_or(&[], Vec::as_slice)
}

fn load() -> HashMap<Str, Vec<RemovedVersion>> {
    let types = include_str!("../../data/removed/types.facts");
    let overlay = include_str!("../../data/removed/overlay.facts");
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
        ("CertificateSigningRequest", _) => default_signer_name,
        ("ClusterRoleBinding" | "RoleBinding", "v1alpha1") => convert_binding,
        ("DaemonSet", "v1beta1") => convert_daemon_set,
        ("Deployment", "v1beta1") if kind.group == "extensions" => convert_extensions_deployment,
        ("Deployment", "v1beta1") => convert_deployment,
        ("EndpointSlice", _) => convert_endpoint_slice,
        ("Event", _) => events::to_core,
        ("Ingress", _) => convert_ingress,
        ("PodDisruptionBudget", _) => policy::from_v1beta1,
        ("PriorityLevelConfiguration", "v1beta3") => convert_v1beta3_priority_level,
        ("PriorityLevelConfiguration", _) => convert_priority_level,
        ("ReplicaSet" | "StatefulSet", "v1beta1") => default_from_template_labels,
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

const SIGNER_NAME: [&str; 2] = ["spec", "signerName"];

/// In certificates.k8s.io/v1beta1, the signer of a CertificateSigningRequest follows from the request by default.
///
/// Upstream: v1beta1.DefaultSignerNameFromSpec
fn default_signer_name(object: &mut Value) {
    if !is_set(object, &SIGNER_NAME) {
        let signer = kubelet_signer(&object["spec"]).unwrap_or("kubernetes.io/legacy-unknown");
        put(object, &SIGNER_NAME, signer);
    }
}

/// Signer of a request for the client or serving certificate of a kubelet; `None` for all other requests.
///
/// Upstream: certificates.ValidateKubeletClientCSR, certificates.ValidateKubeletServingCSR
fn kubelet_signer(spec: &Value) -> Option<&'static str> {
    let pem = base64::decode(spec.text_at(&["request"]).as_bytes()).ok()?;
    let request = parse_certificate_request(&pem).ok()?;

    let subject = &request.subject;
    if subject.organizations != ["system:nodes"] || !subject.common_name.starts_with("system:node:") {
        return None;
    }

    let names = &request.names;
    if !names.emails.is_empty() || !names.uris.is_empty() {
        return None;
    }
    let has_host = !names.dns.is_empty() || !names.addresses.is_empty();

    // Only requests for RSA keys have this usage.
    let usages = spec.texts_at(&["usages"]).filter(|usage| *usage != "key encipherment");
    let usages: BTreeSet<&str> = usages.collect();
    if has_host && usages == BTreeSet::from(["digital signature", "server auth"]) {
        return Some("kubernetes.io/kubelet-serving");
    }
    if !has_host && usages == BTreeSet::from(["digital signature", "client auth"]) {
        return Some("kubernetes.io/kube-apiserver-client-kubelet");
    }
    None
}

const SHARES: [&str; 3] = ["spec", "limited", "nominalConcurrencyShares"];
const DEFAULT_SHARES: i64 = 30;
/// Annotation by which v1beta3 tells zero shares from missing ones.
const KEEPS_ZERO: [&str; 3] =
    ["metadata", "annotations", "flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares"];

/// Converts a PriorityLevelConfiguration of flowcontrol.apiserver.k8s.io/v1beta1 or v1beta2, which have another name
/// for the shares.
fn convert_priority_level(object: &mut Value) {
    move_field(object, &["spec", "limited", "assuredConcurrencyShares"], &SHARES);
}

/// Upstream: v1beta3.SetDefaults_PriorityLevelConfiguration
fn convert_v1beta3_priority_level(object: &mut Value) {
    let keeps_zero = object.take_at(&KEEPS_ZERO).is_some();
    if !keeps_zero && object.at(&SHARES) == Some(&Value::Int(0)) {
        put(object, &SHARES, DEFAULT_SHARES);
    }
}

const ZONE: [&str; 2] = ["topology", "topology.kubernetes.io/zone"];
const HOSTNAME: [&str; 2] = ["topology", "kubernetes.io/hostname"];

/// Converts an Ingress of extensions/v1beta1 or networking.k8s.io/v1beta1.
///
/// Upstream: v1beta1.Convert_v1beta1_IngressSpec_To_networking_IngressSpec
fn convert_ingress(object: &mut Value) {
    move_field(object, &["spec", "backend"], &["spec", "defaultBackend"]);
    convert_backend(object, &["spec", "defaultBackend"]);

    for rule in items_mut(object, &["spec", "rules"]) {
        for path in items_mut(rule, &["http", "paths"]) {
            convert_backend(path, &["backend"]);
        }
    }
}

/// Upstream: v1beta1.Convert_v1beta1_IngressBackend_To_networking_IngressBackend
fn convert_backend(parent: &mut Value, path: &[&str]) {
    let Some(backend) = at_mut(parent, path) else { return };
    move_field(backend, &["serviceName"], &["service", "name"]);

    match backend.take_at(&["servicePort"]) {
        // A backend that is a resource has no Service, and the port 0.
        None | Some(Value::Int(0)) => {}
        Some(name @ Value::String(_)) => put(backend, &["service", "port", "name"], name),
        Some(number) => put(backend, &["service", "port", "number"], number),
    }
}

/// Upstream: v1beta1.Convert_v1beta1_Endpoint_To_discovery_Endpoint
fn convert_endpoint_slice(object: &mut Value) {
    for endpoint in items_mut(object, &["endpoints"]) {
        move_field(endpoint, &ZONE, &["zone"]);
        if endpoint.at(&HOSTNAME) == endpoint.get("nodeName") {
            endpoint.take_at(&HOSTNAME);
        }
        move_field(endpoint, &["topology"], &["deprecatedTopology"]);
    }
}

/// Converts a binding of rbac.authorization.k8s.io/v1alpha1, whose subjects have an `apiVersion` instead of an
/// `apiGroup`.
///
/// Upstream: v1alpha1.Convert_v1alpha1_Subject_To_rbac_Subject
fn convert_binding(object: &mut Value) {
    for subject in items_mut(object, &["subjects"]) {
        let api_version = subject.take_at(&["apiVersion"]).unwrap_or_default();

        // The group of the known kinds does not depend on their apiVersion; it is set as a default.
        if !matches!(subject.text_at(&["kind"]), "ServiceAccount" | "User" | "Group")
            && let Some(Ok(group_version)) = api_version.as_str().map(GroupVersion::parse)
        {
            put(subject, &["apiGroup"], group_version.group);
        }

        if subject.text_at(&["kind"]) == "User" && subject.text_at(&["name"]) == "*" {
            put(subject, &["kind"], "Group");
            put(subject, &["name"], "system:authenticated");
        }
    }
}

/// Without a selector or labels of its own, a workload gets the labels of its pod template.
fn default_from_template_labels(object: &mut Value) {
    let Some(labels) = object.at(&["spec", "template", "metadata", "labels"]).cloned() else { return };
    if !is_set(object, &["spec", "selector"]) {
        put(object, &["spec", "selector", "matchLabels"], labels.clone());
    }
    if !is_set(object, &["metadata", "labels"]) {
        put(object, &["metadata", "labels"], labels);
    }
}

/// Upstream: v1beta1.SetDefaults_DaemonSet, v1.Convert_apps_DaemonSet_To_v1_DaemonSet
fn convert_daemon_set(object: &mut Value) {
    default_from_template_labels(object);

    let generation = count_at(object, &["spec", "templateGeneration"]);
    object.take_at(&["spec", "templateGeneration"]);
    put(object, &GENERATION, generation.to_string());
}

/// Upstream: v1beta1.SetDefaults_Deployment, v1.Convert_apps_Deployment_To_v1_Deployment
fn convert_deployment(object: &mut Value) {
    default_from_template_labels(object);

    let annotation = ["metadata", "annotations", ROLLBACK];
    object.take_at(&annotation);
    if let Some(rollback) = object.take_at(&["spec", "rollbackTo"]) {
        put(object, &annotation, count_at(&rollback, &["revision"]).to_string());
    }
}

/// In the group extensions, a rolling update replaces one pod at a time by default, not a quarter of them.
fn convert_extensions_deployment(object: &mut Value) {
    convert_deployment(object);

    let is_rolling = object.text_at(&["spec", "strategy", "type"]) == "RollingUpdate";
    if !is_rolling && !is_set(object, &["spec", "strategy", "rollingUpdate"]) {
        return;
    }

    for limit in ["maxUnavailable", "maxSurge"] {
        let path = ["spec", "strategy", "rollingUpdate", limit];
        if !is_set(object, &path) {
            put(object, &path, 1);
        }
    }
}
