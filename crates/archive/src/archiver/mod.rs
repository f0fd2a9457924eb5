//! The archiver: three loops that share one client of storage.
//!
//! ```text
//! marks        reads the current revision, so that changes get times even if they are received late
//! resume       compares the archive with storage; after a gap or a restore, begins a span with a snapshot
//!   > session  watches all keys, and creates segments
//! maintenance  takes snapshots, writes indexes, deletes what retention has dropped
//! ```
//! After a failure it drops its watch and begins again at `resume`. So the history of storage is its only buffer,
//! and a dead bucket costs storage nothing.

mod leases;
mod maintenance;
mod marks;
mod measure;
mod resume;
mod session;
mod snapshot;

pub use measure::describe_metrics;

use crate::error::{Error, Result};
use crate::files::Archive;
use crate::manifest::Manifest;
use futures_util::future::BoxFuture;
use marks::Marks;
use parking_lot::Mutex;
use pintle_retry::Backoff;
use pintle_storage::Storage;
use session::Session;
use snapshot::Proposal;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// Time for the last segment, after the request to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of files that are read back at once. It bounds the memory of an archiver.
const READ_AHEAD: usize = 2;

/// Settings of an archiver.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Time between two segments; at least 10 ms.
    pub interval: Duration,
    /// Longest time between two snapshots.
    pub snapshot_interval: Duration,
    /// How far back a restore must be able to go.
    pub retention: Duration,
    /// Size in bytes for which retention is shortened. The newest snapshot always stays.
    pub max_bytes: Option<u64>,
}

struct Archiver {
    archive: Archive,
    storage: Arc<dyn Storage>,
    settings: Settings,
    stop: CancellationToken,
    marks: Mutex<Marks>,
    handover: Mutex<Handover>,
}

/// What the session and the maintenance pass to each other.
#[derive(Default)]
struct Handover {
    /// Manifest of the last own segment. An archiver that stands by writes none, and so does no maintenance.
    written: Option<Manifest>,
    /// A snapshot for the next segment.
    proposal: Option<Arc<Proposal>>,
    /// Name of the snapshot before the last proposed one. A manifest that ends with it needs no second proposal.
    proposed_after: Option<String>,
}

/// Archives `storage` until `stop`, and then writes a last segment. It logs failures, and tries again.
///
/// # Errors
/// If the bucket ignores conditional writes, or the archive has another key or a later format.
pub fn run(
    mut archive: Archive,
    mut storage: Arc<dyn Storage>,
    settings: Settings,
    stop: CancellationToken,
) -> BoxFuture<'static, Result<()>> {
    archive.read_ahead = READ_AHEAD;
    measure::start();

    Box::pin(async move {
        loop {
            // Marks and snapshots of replaced storage are not valid for the next one.
            let archiver = Archiver {
                archive: archive.clone(),
                storage: Arc::clone(&storage),
                settings,
                stop: stop.clone(),
                marks: Mutex::default(),
                handover: Mutex::default(),
            };

            storage = tokio::select! {
                outcome = archiver.write_segments() => return outcome,
                never = archiver.mark_times() => match never {},
                never = archiver.maintain() => match never {},
                replacement = archiver.storage.replaced() => replacement,
                () = stop_timeout(&stop) => {
                    tracing::warn!("the last segment of the archive timed out; the next start catches up");
                    return Ok(());
                }
            };
        }
    })
}

async fn stop_timeout(stop: &CancellationToken) {
    stop.cancelled().await;
    sleep(STOP_TIMEOUT).await;
}

impl Archiver {
    async fn write_segments(&self) -> Result<()> {
        let interval = self.settings.interval;
        let mut backoff = Backoff::new(interval / 10, interval * 5);
        let mut skipped_after = None;

        loop {
            let Err(error) = self.attempt(skipped_after, &mut backoff).await else { return Ok(()) };
            if error.is_permanent() {
                return Err(error);
            }
            if let Error::Skipped(revision) = error {
                skipped_after = Some(revision);
            }

            measure::failure();
            tracing::warn!(%error, "archiving failed; trying again");
            if self.stop.run_until_cancelled(sleep(backoff.next_delay())).await.is_none() {
                return Ok(());
            }
        }
    }

    /// Succeeds only when the archiver is stopped.
    async fn attempt(&self, skipped_after: Option<u64>, backoff: &mut Backoff) -> Result<()> {
        let Some(head) = self.stop.run_until_cancelled(self.resume(skipped_after)).await else {
            return Ok(());
        };
        let head = head?;
        measure::observe(&head.manifest);

        Session::open(self, head).await?.run(backoff).await
    }
}
