//! Durability: objects in a directory, API servers on shared storage, elections and restores.

mod directory;
mod elections;
mod etcd_tls;
mod killed;
#[cfg(target_os = "linux")]
mod lone_requests;
mod replaced;
mod several_clusters;
mod shared_storage;

use serde_json::json;

/// ConfigMap with this name.
fn config_map(name: &str) -> String {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"a": "1"}})
        .to_string()
}

/// First resource version in a JSON text: that of the object or the list.
fn resource_version(text: &str) -> u64 {
    let (_, after) = text.split_once(r#""resourceVersion":""#).unwrap();
    after.split('"').next().unwrap().parse().unwrap()
}
