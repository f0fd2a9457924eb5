//! Replaces the keys when the file of `--encryption-provider-config` changes.
//!
//! Upstream: controller.DynamicEncryptionConfigContent

use pintle_encryption::{ConfigError, ConfigFile, ReloadError};
use pintle_handlers::Server;
use pintle_retry::{Backoff, next_tick};
use pintle_telemetry::ConfigReloads;
use std::time::Duration;
use tokio::time::Instant;

/// Interval at which the file is read.
const READ_INTERVAL: Duration = Duration::from_secs(1);

/// Delays between attempts with the same file. Its plugin may start, or the values of a key may be rewritten.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(4));

/// An attempt may read many stored values, so the next one waits at least this many times its duration.
const PAUSE_FACTOR: u32 = 4;

/// The last file that could not be loaded.
struct Rejected {
    /// `None` if it can't be read.
    hash: Option<String>,
    /// End of the first attempt.
    since: Instant,
    /// The error that is in the log.
    logged: String,
    backoff: Backoff,
    retry_at: Instant,
}

/// Reads the file until the future is dropped. Returns at once without automatic reload.
pub(super) async fn run(server: &Server) {
    let settings = &server.config.encryption;
    let Some(path) = &settings.file else { return };
    if !settings.automatic_reload {
        return;
    }

    let reloads = ConfigReloads::new("encryption", &server.config.membership.server_id());
    let mut rejected: Option<Rejected> = None;
    loop {
        next_tick(READ_INTERVAL).await;

        let file = ConfigFile::read(path).await;
        let hash = file.as_ref().ok().map(|file| file.hash().to_owned());
        rejected.take_if(|rejected| rejected.hash != hash);

        let is_in_use = hash == Some(server.storage.encryption.config_hash());
        if is_in_use || rejected.as_ref().is_some_and(|rejected| Instant::now() < rejected.retry_at) {
            continue;
        }

        let started = Instant::now();
        let Err(error) = reload(server, file).await else {
            reloads.record(true, server.sources.since_epoch());
            continue;
        };

        let rejected = rejected.get_or_insert_with(|| Rejected::new(hash));
        rejected.postpone(started.elapsed());

        // k3s and RKE2 take one counted failure for a failed rotation.
        if started.saturating_duration_since(rejected.since) < error.expected_for() {
            tracing::info!(reason = %error, "encryption config reload postponed");
        } else {
            reloads.record(false, server.sources.since_epoch());
            rejected.log(&error);
        }
    }
}

async fn reload(server: &Server, file: Result<ConfigFile, ConfigError>) -> Result<(), ReloadError> {
    server.storage.encryption.reload(&file?).await?;

    super::export_config_hash(server);
    tracing::info!(hash = server.storage.encryption.config_hash(), "encryption config reloaded");
    Ok(())
}

impl Rejected {
    fn new(hash: Option<String>) -> Rejected {
        let now = Instant::now();
        Rejected { hash, since: now, logged: String::new(), backoff: BACKOFF, retry_at: now }
    }

    /// Plans the attempt after one that took `duration`.
    fn postpone(&mut self, duration: Duration) {
        self.retry_at = Instant::now() + self.backoff.next_delay().max(duration * PAUSE_FACTOR);
    }

    fn log(&mut self, error: &ReloadError) {
        let error = error.to_string();
        if error != self.logged {
            tracing::error!(%error, "encryption config reload failed; keeping the previous keys, and retrying");
            self.logged = error;
        }
    }
}
