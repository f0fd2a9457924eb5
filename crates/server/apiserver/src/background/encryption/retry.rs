//! Reads the values of the watch cache again that could not be decrypted, so that their resources are served
//! as soon as the key or the KMS plugin is back.

use pintle_catalog::catalog;
use pintle_handlers::Server;
use pintle_meta::Str;
use pintle_retry::{Backoff, Outage, OutageChange};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Delays between attempts that nothing has asked for. A plugin may fail a call and still be healthy.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

/// An attempt reads all values between the first and the last that are missing, also if their key is lost for
/// good. So the next one waits at least this many times its duration.
const PAUSE_FACTOR: u32 = 10;

/// Runs until the future is dropped.
pub(super) async fn run(server: &Server) {
    let mut backoff = BACKOFF;
    let mut outage = Outage::default();
    let mut duration = Duration::ZERO;

    loop {
        let pause = backoff.next_delay().max(duration * PAUSE_FACTOR);
        let is_requested = timeout(pause, server.storage.encryption.retry_requested()).await.is_ok();

        let started = Instant::now();
        let outcome = server.storage.encryption.retry(reload_all(server)).await;
        duration = if outcome.is_ok() { Duration::ZERO } else { started.elapsed() };
        if is_requested || outcome.is_ok() {
            backoff.reset();
        }

        match outage.record(&outcome) {
            Some(OutageChange::Began(error)) => {
                tracing::error!(%error, "stored values can't be decrypted; lists of their resources fail");
            }
            Some(OutageChange::Ended(_)) => tracing::info!("all stored values can be decrypted again"),
            None => {}
        }
    }
}

/// Why a stored value is still missing from the watch cache.
#[derive(Debug, thiserror::Error)]
enum MissingValue {
    #[error("{0}")]
    Undecryptable(String),
    #[error("{prefix} can't be read again: {source}")]
    Unreadable { prefix: Str, source: pintle_watchcache::Error },
}

/// Tries all resources, and returns the first failure.
async fn reload_all(server: &Server) -> Result<(), MissingValue> {
    let mut outcome = Ok(());
    for prefix in prefixes(server) {
        let reloaded = match server.storage.cache.resource(&prefix).reload_undecryptable().await {
            Ok(None) => Ok(()),
            Ok(Some(reason)) => Err(MissingValue::Undecryptable(reason)),
            Err(source) => Err(MissingValue::Unreadable { prefix, source }),
        };
        if outcome.is_ok() {
            outcome = reloaded;
        }
    }
    outcome
}

/// Key prefixes of all built-in and custom resources.
pub(super) fn prefixes(server: &Server) -> BTreeSet<Str> {
    let served = server.served();
    let versions = served.groups().flat_map(|group| &group.versions);
    let resources = versions.flat_map(|version| &version.resources).map(|(resource, _)| resource);

    let stored = resources.chain(catalog().resources()).filter_map(|resource| resource.storage.as_ref());
    stored.map(|storage| storage.prefix.clone()).collect()
}
