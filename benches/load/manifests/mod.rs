//! Objects and patches like those of a real cluster, for `compare` and `cluster`.
//!
//! Fields are sent in the order of the manifests. `json!` would sort them, and so change the measured requests.

pub(crate) mod status;

use pintle_meta::time::MicroTime;
use pintle_meta::value::parse;
use pintle_meta::{ObjectMut, Value};
use rand::distr::{Alphanumeric, SampleString};
use std::sync::LazyLock;

/// Label of everything that this program creates. It deletes nothing that lacks the label.
pub(crate) const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
pub(crate) const PROGRAM: &str = "pintle-load";
/// Label with the [`RUN_ID`].
pub(crate) const RUN_LABEL: &str = "pintle-load/run";
/// Annotation with the time stamp.
pub(crate) const STAMP: &str = "pintle-load/sent";
/// Name of the ConfigMap that Pods mount.
pub(crate) const POD_CONFIG_MAP: &str = "web";
/// Number of container images in the status of a Node.
const NODE_IMAGES: usize = 20;
/// 2026-01-01, in seconds since 1970.
const EPOCH: i64 = 1_767_225_600;

/// Tells the objects and the events of this process from those of other runs on the same server.
pub(crate) static RUN_ID: LazyLock<String> = LazyLock::new(|| format!("{:08x}", rand::random::<u32>()));

static POD: LazyLock<Value> = LazyLock::new(|| manifest(pintle_soak::manifests::POD));
static NODE: LazyLock<Value> = LazyLock::new(|| manifest(pintle_soak::manifests::NODE));
static EVENT: LazyLock<Value> = LazyLock::new(|| manifest(include_str!("event.json")));
static WIDGET: LazyLock<Value> = LazyLock::new(|| manifest(include_str!("widget.json")));

/// The object that an Event is about.
#[derive(Debug)]
pub(crate) struct Reference<'a> {
    pub(crate) api_version: &'a str,
    pub(crate) kind: &'a str,
    pub(crate) name: &'a str,
    pub(crate) uid: &'a str,
}

/// Parses JSON that this program has written.
pub(crate) fn manifest(json: &str) -> Value {
    parse(json.as_bytes()).expect("manifests are valid JSON")
}

/// Sets a field of a manifest.
pub(crate) fn set(object: &mut Value, path: &[&str], value: impl Into<Value>) {
    *object.entry_at(path).expect("the path leads through maps") = value.into();
}

/// An object of the core group with only a name.
pub(crate) fn named(kind: &str, name: &str) -> Value {
    let metadata = Value::from([("name", name.into())]);
    Value::from([("apiVersion", "v1".into()), ("kind", kind.into()), ("metadata", metadata)])
}

/// A Pod of about 4 KB in a response. No real scheduler takes it.
pub(crate) fn pod(name: &str) -> Value {
    let mut pod = POD.clone();
    pod.set_meta("name", name);
    pod
}

/// A Node, with a taint that keeps other Pods away.
pub(crate) fn node(name: &str) -> Value {
    let image = |number: usize| {
        let repository = format!("registry.example.com/team/image-{number}");
        let names = [format!("{repository}@sha256:{number:064x}"), format!("{repository}:1.0")];
        let names: Value = names.into_iter().map(Value::from).collect();
        Value::from([("names", names), ("sizeBytes", Value::from(100_000_000_i64))])
    };

    let mut node = NODE.clone();
    node.set_meta("name", name);
    set(&mut node, &["metadata", "labels", MANAGED_BY], PROGRAM);
    set(&mut node, &["metadata", "labels", RUN_LABEL], RUN_ID.as_str());
    set(&mut node, &["metadata", "labels", "kubernetes.io/hostname"], name);
    set(&mut node, &["status", "images"], (0..NODE_IMAGES).map(image).collect::<Value>());
    node
}

/// A ConfigMap with 1 KB of random text.
pub(crate) fn config_map(name: &str) -> Value {
    random_config_map(name, 1000)
}

/// A ConfigMap with 900 KB of random text, like the release of a large Helm chart.
pub(crate) fn large_config_map(name: &str) -> Value {
    random_config_map(name, 900_000)
}

fn random_config_map(name: &str, bytes: usize) -> Value {
    let mut config_map = named("ConfigMap", name);
    set(&mut config_map, &["data", "settings"], Alphanumeric.sample_string(&mut rand::rng(), bytes));
    config_map
}

/// A Secret of the size of [`config_map`].
pub(crate) fn secret(name: &str) -> Value {
    let mut secret = named("Secret", name);
    set(&mut secret, &["stringData", "settings"], Alphanumeric.sample_string(&mut rand::rng(), 1000));
    secret
}

pub(crate) fn deployment(name: &str, replicas: usize) -> Value {
    let mut deployment = named("Deployment", name);
    set(&mut deployment, &["apiVersion"], "apps/v1");
    set(&mut deployment, &["spec", "replicas"], replicas as i64);
    set(&mut deployment, &["spec", "selector", "matchLabels", "app"], "web");
    set(&mut deployment, &["spec", "template", "metadata"], POD["metadata"].clone());
    set(&mut deployment, &["spec", "template", "spec"], POD["spec"].clone());
    deployment
}

pub(crate) fn replica_set(name: &str, replicas: usize) -> Value {
    let mut replica_set = deployment(name, replicas);
    set(&mut replica_set, &["kind"], "ReplicaSet");
    replica_set
}

/// A kubelet changes only the time of the Lease that the server has returned, and sends its managed fields back.
pub(crate) fn renewed(mut lease: Value, second: usize) -> Value {
    let time = MicroTime::from_unix_micros((EPOCH + second as i64) * 1_000_000);
    set(&mut lease, &["spec", "renewTime"], time.to_value());
    lease
}

/// A CRD with defaults and three validation rules.
pub(crate) fn widget_crd() -> Value {
    manifest(pintle_soak::manifests::WIDGET_CRD)
}

pub(crate) fn widget(name: &str, replicas: usize) -> Value {
    let mut widget = WIDGET.clone();
    set(&mut widget, &["metadata", "name"], name);
    set(&mut widget, &["spec", "replicas"], replicas as i64);
    widget
}

pub(crate) fn event(namespace: &str, object: &Reference<'_>, reason: &str) -> Value {
    let Reference { api_version, kind, name, uid } = *object;
    let involved_object =
        [("apiVersion", api_version), ("kind", kind), ("namespace", namespace), ("name", name), ("uid", uid)];

    let mut event = EVENT.clone();
    set(&mut event, &["metadata", "name"], format!("{name}.{:016x}", rand::random::<u64>()));
    set(&mut event, &["involvedObject"], involved_object.map(|(field, text)| (field, Value::from(text))));
    set(&mut event, &["reason"], reason);
    set(&mut event, &["message"], format!("{reason}: container web of {kind} {namespace}/{name}"));
    event
}
