//! Replaces the policies and webhooks of each `staticManifestsDir` when its files change.

use metrics::{Key, gauge};
use pintle_admission::ManifestLoad;
use pintle_handlers::Server;
use pintle_retry::next_tick;
use pintle_telemetry::ConfigReloads;
use std::sync::Arc;
use std::time::Duration;

/// Interval at which the directories are read.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Reports the manifests that the start has loaded. Returns the loop that reloads them; `None` if no plugin
/// has a directory.
pub(super) fn start(server: Arc<Server>) -> Option<impl Future<Output = ()>> {
    let loaded = server.access.admission.loaded_manifests();
    if loaded.is_empty() {
        return None;
    }

    for load in loaded {
        report(&server, load);
    }
    Some(run(server))
}

async fn run(server: Arc<Server>) {
    loop {
        next_tick(POLL_INTERVAL).await;

        let shared = Arc::clone(&server);
        match tokio::task::spawn_blocking(move || shared.access.admission.reload_manifests()).await {
            Ok(loads) => {
                for load in loads {
                    report(&server, load);
                }
            }
            Err(error) => tracing::error!(%error, "admission manifest reload panicked"),
        }
    }
}

fn report(server: &Server, ManifestLoad { plugin, hash }: ManifestLoad) {
    let server_id = server.config.membership.server_id();
    match &hash {
        Ok(hash) => {
            tracing::info!(plugin, hash, "admission manifests loaded");
            export_hash(server, &server_id, plugin, hash);
        }
        Err(error) => {
            tracing::error!(plugin, %error, "admission manifest reload failed; keeping the previous manifests");
        }
    }

    ConfigReloads::of_manifests(plugin, &server_id).record(hash.is_ok(), server.sources.since_epoch());
}

/// Replaces the series of the previous files.
fn export_hash(server: &Server, server_id: &str, plugin: &'static str, hash: &str) {
    const METRIC: &str = "apiserver_manifest_admission_config_controller_last_config_info";

    let labels = [
        ("plugin", plugin.to_owned()),
        ("apiserver_id_hash", ConfigReloads::hash(server_id.as_bytes())),
        ("hash", hash.to_owned()),
    ];
    gauge!(METRIC, &labels).set(1);

    let has_label = |key: &Key, value: &str| key.labels().any(|label| label.value() == value);
    let is_stale = |key: &Key| key.name() == METRIC && has_label(key, plugin) && !has_label(key, hash);
    server.monitoring.exporter.retain(|key| !is_stale(key));
}
