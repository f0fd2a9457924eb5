//! Objects and patches like those of a real cluster, for `compare` and `cluster`.

pub(crate) mod status;

use crate::objects::{MANAGED_BY, PROGRAM};
use pintle_meta::value::parse;
use pintle_meta::{ObjectMut, Value};
use rand::distr::{Alphanumeric, SampleString};
use std::sync::LazyLock;

/// Name of the ConfigMap that Pods mount.
pub(crate) const POD_CONFIG_MAP: &str = "web";
/// Number of container images in the status of a Node.
const NODE_IMAGES: usize = 20;

static POD: LazyLock<Value> = LazyLock::new(|| manifest(include_str!("pod.json")));
static NODE: LazyLock<Value> = LazyLock::new(|| manifest(include_str!("node.json")));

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
    manifest(&format!(r#"{{"apiVersion":"v1","kind":"{kind}","metadata":{{"name":"{name}"}}}}"#))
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
        manifest(&format!(
            r#"{{"names":["{repository}@sha256:{number:064x}","{repository}:1.0"],"sizeBytes":100000000}}"#
        ))
    };

    let mut node = NODE.clone();
    node.set_meta("name", name);
    set(&mut node, &["metadata", "labels", MANAGED_BY], PROGRAM);
    set(&mut node, &["metadata", "labels", "kubernetes.io/hostname"], name);
    set(&mut node, &["status", "images"], (0..NODE_IMAGES).map(image).collect::<Value>());
    node
}

/// A ConfigMap with 1 KB of random text.
pub(crate) fn config_map(name: &str) -> Value {
    let mut config_map = named("ConfigMap", name);
    set(&mut config_map, &["data", "settings"], Alphanumeric.sample_string(&mut rand::rng(), 1000));
    config_map
}

pub(crate) fn deployment(name: &str, replicas: usize) -> Value {
    let mut deployment = manifest(&format!(
        r#"{{"apiVersion":"apps/v1","kind":"Deployment","metadata":{{"name":"{name}"}},
            "spec":{{"replicas":{replicas},"selector":{{"matchLabels":{{"app":"web"}}}}}}}}"#
    ));
    set(&mut deployment, &["spec", "template", "metadata"], POD["metadata"].clone());
    set(&mut deployment, &["spec", "template", "spec"], POD["spec"].clone());
    deployment
}

/// A CRD with defaults and three validation rules.
pub(crate) fn widget_crd() -> Value {
    manifest(include_str!("widget-crd.json"))
}

pub(crate) fn widget(name: &str, replicas: usize) -> Value {
    manifest(&format!(
        r#"{{"apiVersion":"load.example.com/v1","kind":"Widget","metadata":{{"name":"{name}","labels":{{"app":"web"}}}},
            "spec":{{"replicas":{replicas},"image":"web:1.2","settings":{{"mode":"serve","region":"west"}},
            "ports":[{{"name":"http","port":80}},{{"name":"https","port":443}}]}}}}"#
    ))
}

/// An Event about a Pod.
pub(crate) fn event(pod: &Value, reason: &str) -> Value {
    let metadata = |field| pod.text_at(&["metadata", field]);
    let name = metadata("name");
    let namespace = metadata("namespace");
    let uid = metadata("uid");

    manifest(&format!(
        r#"{{"apiVersion":"v1","kind":"Event","metadata":{{"generateName":"{name}."}},
            "involvedObject":{{"apiVersion":"v1","kind":"Pod","namespace":"{namespace}","name":"{name}","uid":"{uid}"}},
            "type":"Normal","reason":"{reason}","message":"{reason}: container web of Pod {namespace}/{name}",
            "source":{{"component":"pintle-load"}},"count":1,
            "firstTimestamp":"2026-01-01T00:00:00Z","lastTimestamp":"2026-01-01T00:00:00Z"}}"#
    ))
}
