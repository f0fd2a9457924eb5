//! Pintle among the stock programs of a control plane, as kubeadm sets them up. Starts are expensive, so each
//! scenario is one test with several checks.

mod checks;
mod controllers;
mod etcd;
mod kube_apiserver;
mod runbook;

use pintle_meta::Value;
use pintle_tests::{Cluster, ControlPlaneServer};

/// API server of either implementation, with a connection of its administrator.
type Api = Cluster<ControlPlaneServer>;

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";

const DEPLOYMENT: &str = r#"{"metadata": {"name": "web"}, "spec": {
    "replicas": 2,
    "selector": {"matchLabels": {"app": "web"}},
    "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [
        {"name": "web", "image": "web:1", "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}}}
    ]}}
}}"#;

/// ConfigMap with the label `group`.
fn config_map(name: &str, group: &str) -> String {
    format!(r#"{{"metadata": {{"name": "{name}", "labels": {{"group": "{group}"}}}}, "data": {{"a": "1"}}}}"#)
}

fn name(object: &Value) -> &str {
    object.text_at(&["metadata", "name"])
}

fn resource_version(object: &Value) -> &str {
    object.text_at(&["metadata", "resourceVersion"])
}

/// Whether a response is an object or a list, and not an error.
fn exists(response: &Value) -> bool {
    response.text_at(&["kind"]) != "Status"
}

fn is_not_found(response: &Value) -> bool {
    response.text_at(&["reason"]) == "NotFound"
}
