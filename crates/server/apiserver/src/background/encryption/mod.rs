//! Loops of encryption at rest. A server without a configuration file only looks for values that need one.

mod counts;
mod history;
mod key_check;
mod reload;
mod retry;
mod unmatched;

use metrics::{Key, gauge};
use pintle_handlers::{Server, StartHook};
use std::sync::Arc;

/// Publishes the configuration that is in use, and returns the loops.
pub(super) fn start(server: Arc<Server>) -> impl Future<Output = ()> + Send {
    let has_file = server.config.encryption.file.is_some();
    if has_file {
        export_config_hash(&server);
        if server.config.encryption.automatic_reload {
            server.lifecycle.start_hooks.pass(StartHook::EncryptionReload);
        }
    }
    let checking_keys = key_check::start(Arc::clone(&server));

    async move {
        let using_file = async {
            if has_file {
                tokio::join!(
                    reload::run(&server),
                    retry::run(&server),
                    unmatched::run(&server),
                    history::run(&server)
                );
            }
        };
        tokio::join!(checking_keys, counts::run(&server), using_file);
    }
}

/// Replaces the series of the previous file.
fn export_config_hash(server: &Server) {
    const METRIC: &str = "apiserver_encryption_config_controller_last_config_info";

    let hash = server.storage.encryption.config_hash();
    let server_id_hash = server.storage.encryption.server_id_hash().to_owned();
    gauge!(METRIC, "apiserver_id_hash" => server_id_hash, "hash" => hash.clone()).set(1);

    let is_current = |key: &Key| key.labels().any(|label| label.value() == hash);
    server.monitoring.exporter.retain(|key| key.name() != METRIC || is_current(key));
}
