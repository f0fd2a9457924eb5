//! Restart of the API server after one of its storage clusters was restored or replaced. The watch cache and
//! all that is built on it (roles, admission, CRDs, watches) rely on revisions that only increase, so none of
//! it is kept.
//!
//! After the restart, watches from an earlier resourceVersion, or from one that storage has not reached, fail
//! with 410. A client that returns only after storage has passed its resourceVersion is not noticed;
//! `--bump-revision` prevents that.

use super::frontend::Frontend;
use super::{StartError, start_and_serve};
use pintle_config::{Config, ShutdownSignals};
use pintle_storage::StorageClusters;
use pintle_telemetry::Exporter;
use std::net::SocketAddr;

/// Runs one server after the other, until `stopping.begun` is cancelled. `ready` is called for the first that
/// is ready.
pub(super) async fn serve_with_restarts(
    mut config: Config,
    mut storage: StorageClusters,
    exporter: Exporter,
    frontend: Frontend<'_>,
    ready: Box<dyn FnOnce(SocketAddr) + '_>,
    stopping: ShutdownSignals,
) -> Result<(), StartError> {
    let mut ready = Some(ready);
    loop {
        let signals = ShutdownSignals {
            announced: stopping.announced.child_token(),
            begun: stopping.begun.child_token(),
        };
        let report_ready = Box::new(|address| {
            if let Some(ready) = ready.take() {
                ready(address);
            }
        });

        let mut serving = Box::pin(start_and_serve(
            config.clone(),
            storage.clone(),
            exporter.clone(),
            frontend,
            report_ready,
            signals.clone(),
        ));

        let successor = tokio::select! {
            served = &mut serving => {
                served?;
                return Ok(());
            }
            successor = storage.replaced() => successor,
        };

        tracing::warn!("restarting the API server on the restored or replaced storage");
        signals.begun.cancel();
        // With port 0 in the settings, clients know the port that was chosen.
        config.bind_address = serving.await?;
        if stopping.announced.is_cancelled() || stopping.begun.is_cancelled() {
            return Ok(());
        }

        storage = successor;
    }
}
