//! Life of an API server: health checks from its start to its end, and graceful shutdown under load.

mod hanging_files;
mod health;
mod shutdown;
mod takeover;

use serde_json::json;

/// ConfigMap with this name.
fn config_map(name: &str) -> String {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}).to_string()
}
