//! Life of an API server: health checks from its start to its end, and graceful shutdown under load.

mod hanging_files;
mod health;
mod shutdown;
mod takeover;

const MEMORY: &str = "--embedded-storage=memory";

/// Collection of ConfigMaps.
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// ConfigMap with this name.
fn config_map(name: &str) -> String {
    format!(r#"{{"apiVersion":"v1","kind":"ConfigMap","metadata":{{"name":"{name}"}}}}"#)
}
