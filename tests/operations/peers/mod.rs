//! Pintle among the stock programs of a control plane, as kubeadm sets them up. Starts are expensive, so each
//! scenario is one test with several checks.

mod checks;
mod controllers;
mod copy;
mod elections;
mod etcd;
mod faults;
mod kube_apiserver;
mod runbook;
mod undelete;

use pintle_meta::Value;
use pintle_tests::{Cluster, ControlPlaneServer};
use serde_json::json;

/// API server of either implementation, with a connection of its administrator.
type Api = Cluster<ControlPlaneServer>;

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
    json!({"metadata": {"name": name, "labels": {"group": group}}, "data": {"a": "1"}}).to_string()
}

/// Whether a response is an object or a list, and not an error.
fn exists(response: &Value) -> bool {
    response.text_at(&["kind"]) != "Status"
}

fn is_not_found(response: &Value) -> bool {
    response.text_at(&["reason"]) == "NotFound"
}
