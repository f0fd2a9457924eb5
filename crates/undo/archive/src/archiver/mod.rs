//! The archiver: loops that share one client of storage.
//!
//! ```text
//! marks        reads the current revision, so that changes get times even if they are received late; heartbeats
//! resume       compares the archive with storage; after a gap or a restore, begins a span with a snapshot
//!   > gap      first tries to copy the compacted revisions from the members' history
//!   > session  watches all keys, reads the users, roles and tenants, and creates segments
//! maintenance  takes snapshots, writes summaries, deletes what retention has dropped
//! watch_keys   reads the file of keys again, so that a new key needs no restart
//! ```
//! After a failure it drops its watch and begins again at `resume`. So storage and its members' history are its only
//! buffer, and a dead bucket costs storage nothing.

mod gap;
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
use crate::manifest::{Manifest, Users};
use crate::refusal::Refusal;
use futures_util::future::BoxFuture;
use marks::{Clock, Marks, Offset};
use parking_lot::Mutex;
use pintle_retry::{Backoff, Outage};
use pintle_storage::Storage;
use pintle_storage::dial::CONNECTION_HELP;
use session::Session;
use snapshot::Proposal;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// Time for the last segment, after the request to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of files that are read back at once. It bounds the memory of an archiver.
const READ_AHEAD: usize = 2;
/// Number of refusals that end an archiver that has never worked.
const REFUSALS_AT_START_MAX: u32 = 3;
/// The same for an archiver that has worked, counted since its last segment. Its bucket may be restarting, or its
/// credentials be renewed.
const REFUSALS_MAX: u32 = 12;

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
    clock: Clock,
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
    /// Offset of the clock at the newest known segment.
    offset: Offset,
    /// Number of the newest segment that this archiver has written or followed; 0 before the first.
    newest: u64,
    /// ID of the last segment that this process has written, also for storage that was replaced since.
    own_segment: String,
    /// The users as they were last read, until the archive is known to have them.
    users: Option<Users>,
    /// Whether storage has denied that read.
    is_denied_users: bool,
}

/// Archives `storage` until `stop`, and then writes a last segment. It logs failures, and tries again.
///
/// # Errors
/// If a setting is wrong: the bucket refuses requests or ignores conditional writes, the archive has another key
/// or a later format, or the archiver of another cluster is writing to it.
pub fn run(
    mut archive: Archive,
    mut storage: Arc<dyn Storage>,
    settings: Settings,
    stop: CancellationToken,
) -> BoxFuture<'static, Result<()>> {
    archive.read_ahead = READ_AHEAD;
    measure::start();

    Box::pin(async move {
        let mut own_segment = String::new();
        loop {
            // Marks and snapshots of replaced storage are not valid for the next one.
            let archiver = Archiver {
                archive: archive.clone(),
                storage: Arc::clone(&storage),
                settings,
                stop: stop.clone(),
                clock: Clock::new(),
                marks: Mutex::default(),
                handover: Mutex::new(Handover { own_segment, ..Handover::default() }),
            };

            storage = tokio::select! {
                outcome = archiver.write_segments() => return outcome,
                never = archiver.mark_times() => match never {},
                never = archiver.send_heartbeats() => match never {},
                never = archiver.maintain() => match never {},
                never = archiver.poll_users() => match never {},
                never = archiver.watch_keys() => match never {},
                replacement = archiver.storage.replaced() => replacement,
                () = stop_timeout(&stop) => {
                    tracing::warn!("the last segment of the archive timed out; the next start catches up");
                    return Ok(());
                }
            };
            own_segment = archiver.handover.into_inner().own_segment;
        }
    })
}

/// Storage that is down may come back, but a rejected certificate or another protocol is a mistake in the settings.
fn with_storage_refusal(error: Error) -> Error {
    match error {
        Error::Storage(_) => {
            Refusal::of_connection(&error.to_string(), CONNECTION_HELP).map_or(error, Error::Refused)
        }
        other => other,
    }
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
        let mut refusals = 0;

        loop {
            let before = self.handover.lock().newest;
            let Err(error) = self.attempt(skipped_after, &mut backoff).await else { return Ok(()) };
            let error = with_storage_refusal(error);
            if let Error::Skipped(revision) = error {
                skipped_after = Some(revision);
            }

            let newest = self.handover.lock().newest;
            // Other errors don't reset the count: a server that rejects a certificate may also just close the connection.
            if newest != before {
                refusals = 0;
            } else if matches!(error, Error::Refused(_)) {
                refusals += 1;
            }
            let refusals_max = if newest == 0 { REFUSALS_AT_START_MAX } else { REFUSALS_MAX };

            // Another archiver may use a new key that has only just reached this machine.
            let has_new_keys = matches!(error, Error::WrongKey(_)) && self.archive.reload_keys().await?;
            if (error.is_permanent() && !has_new_keys) || refusals >= refusals_max {
                return Err(error);
            }

            measure::failure();
            tracing::warn!(%error, "archiving failed; trying again");
            if self.stop.run_until_cancelled(sleep(backoff.next_delay())).await.is_none() {
                return Ok(());
            }
        }
    }

    async fn watch_keys(&self) -> Infallible {
        let mut outage = Outage::default();
        loop {
            sleep(self.settings.interval).await;
            match self.archive.reload_keys().await {
                Ok(has_changed) => {
                    outage.end();
                    if has_changed {
                        tracing::info!("the keys of the archive have changed; new files use the first one");
                    }
                }
                Err(error) => {
                    measure::failure();
                    if outage.begin() {
                        tracing::error!(%error, "reading the keys of the archive failed; keeping the former ones");
                    }
                }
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
