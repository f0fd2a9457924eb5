//! Loops of encryption at rest, for a server with a configuration file.

mod counts;
mod reload;
mod retry;

use metrics::{Key, gauge};
use pintle_config::StartHook;
use pintle_handlers::Server;
use std::sync::Arc;

/// Publishes the configuration that is in use, and returns the loops.
pub(super) fn start(server: Arc<Server>) -> impl Future<Output = ()> + Send {
    export_config_hash(&server);
    if server.config.encryption.automatic_reload {
        server.start_hooks.pass(StartHook::EncryptionReload);
    }

    async move {
        tokio::join!(reload::run(&server), retry::run(&server), counts::run(&server));
    }
}

/// Replaces the series of the previous file.
fn export_config_hash(server: &Server) {
    const METRIC: &str = "apiserver_encryption_config_controller_last_config_info";

    let hash = server.encryption.config_hash();
    let server_id_hash = server.encryption.server_id_hash().to_owned();
    gauge!(METRIC, "apiserver_id_hash" => server_id_hash, "hash" => hash.clone()).set(1);

    let is_current = |key: &Key| key.labels().any(|label| label.value() == hash);
    server.metrics.exporter.retain(|key| key.name() != METRIC || is_current(key));
}
