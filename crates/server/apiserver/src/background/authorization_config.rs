//! Replaces the authorizers when the file of `--authorization-config` changes.

use pintle_auth::{AuthorizationFile, AuthorizerFactory};
use pintle_handlers::{ControllerAuthorizer, Server};
use pintle_retry::next_tick;
use pintle_telemetry::ConfigReloads;
use std::sync::Arc;
use std::time::Duration;

/// Interval at which the file is read.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Reads the file until the server stops. An invalid file is logged once; the old authorizers stay.
pub(crate) async fn run(server: Arc<Server>, mut file: AuthorizationFile, factory: AuthorizerFactory) {
    let reloads = ConfigReloads::new("authorization", &server.config.membership.server_id());
    let factory = Arc::new(factory);
    let mut last_error = None;

    loop {
        next_tick(POLL_INTERVAL).await;

        let shared_factory = Arc::clone(&factory);
        let reading = tokio::task::spawn_blocking(move || {
            let reloaded = file.reload(&shared_factory);
            (file, reloaded)
        });
        let reloaded = match reading.await {
            Ok((returned_file, reloaded)) => {
                file = returned_file;
                reloaded
            }
            Err(error) => {
                tracing::error!(%error, "authorization config reload panicked; it is not read any more");
                reloads.record(false, server.sources.since_epoch());
                return;
            }
        };

        match reloaded {
            // The same error in a later version of the file is another failure.
            Ok(None) => last_error = None,
            Ok(Some(authorizers)) => {
                let count = authorizers.len();
                server.access.authorization.replace(ControllerAuthorizer::before(authorizers));

                tracing::info!(authorizers = count, "authorization config reloaded");
                reloads.record(true, server.sources.since_epoch());
                last_error = None;
            }
            Err(error) => {
                if last_error.as_ref() != Some(&error) {
                    reloads.record(false, server.sources.since_epoch());
                    tracing::error!(%error, "authorization config reload failed; keeping the previous authorizers");
                }
                last_error = Some(error);
            }
        }
    }
}
