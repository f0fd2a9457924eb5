//! Stops a member that has found damage, so that its next start repairs it (see `recovery`). Two members must not
//! restart: one that was removed from its cluster, and a sole member whose memory and open files are the last copy of
//! its data.

use super::recovery::has_no_peers;
use super::repairs::Part;
use super::{FatalError, Inner, Node};
use crate::executor::{self, Device};
use crate::snapshots::SnapshotError;
use pintle_wire::pintle::command::ClusterVersion;
use pintle_wire::pintle::command::command::Command;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time for a program that has deleted the log to delete the other files. It would also delete those of a repair.
const DELETION_WAIT: Duration = Duration::from_secs(1);
/// Timeout of a check whether files exist. A member must be able to stop while its disk hangs.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

const ONLY_COPY: &str = "this member's log was deleted, so it rejects writes. Its process has the only copy of the \
                         data: run `pintle ctl snapshot save` before you stop it";

impl Node {
    /// Why this member rejects all writes, if it has no peers and its log was deleted.
    pub fn write_refusal(&self) -> Option<&'static str> {
        self.inner.write_refusal.get().copied()
    }
}

impl Inner {
    /// Stops this member as soon as a restart loses nothing, and returns the error with which it stops. Only the first
    /// damage counts if several tasks find some.
    pub(super) async fn stop_for_repair(self: &Arc<Self>, part: Part, details: String) -> FatalError {
        let error = self.prepared_repair.get_or_init(|| self.prepare_repair(part, details)).await;
        self.fail(error.clone());
        error.clone()
    }

    /// Whether the file to which the log is written no longer exists. Writes to it still succeed.
    pub(super) async fn is_log_deleted(self: &Arc<Self>) -> bool {
        self.look_up(|inner| inner.log_scrubber.is_newest_segment_missing()).await
    }

    pub(super) async fn is_emptied(self: &Arc<Self>) -> bool {
        self.look_up(|inner| inner.data_dir.is_emptied()).await
    }

    async fn look_up(self: &Arc<Self>, is_missing: fn(&Inner) -> bool) -> bool {
        matches!(
            timeout(LOOKUP_TIMEOUT, self.on_disk(move |inner| Ok(is_missing(inner)))).await,
            Ok(Ok(true))
        )
    }

    async fn prepare_repair(self: &Arc<Self>, mut part: Part, details: String) -> FatalError {
        if self.is_sole_member() {
            part = self.save_only_copy(part, &details).await;
        } else if self.is_log_deleted().await {
            sleep(DELETION_WAIT).await;
        }

        self.is_damaged.store(true, Ordering::Relaxed);
        if self.is_removed_before_repair().await {
            return FatalError::Removed { member: self.identity.member };
        }

        tracing::error!(part = part.name(), details, "found damaged data; restarting to repair it");

        // The next start may find nothing after an error of the disk, and still has to count the repair.
        let recording = self.on_disk(move |inner| {
            // An emptied directory accepts no file before this.
            let reopened = inner.data_dir.log_files();
            let recorded = inner.member_file.change(|contents| contents.repairing = Some(part));
            recorded.and(reopened).map_err(io::Error::other)
        });
        if !matches!(timeout(self.timeouts.election, recording).await, Ok(Ok(_))) {
            tracing::warn!("can't record a repair; the metric may not count it");
        }
        FatalError::Damaged { part, details }
    }

    fn is_sole_member(&self) -> bool {
        has_no_peers(&self.member_file.contents(), Some(self.consensus.members().len()), false)
    }

    /// Waits until the next start would find all data of this sole member. Returns the part that the start must repair.
    async fn save_only_copy(self: &Arc<Self>, mut part: Part, details: &str) -> Part {
        loop {
            let is_log_deleted = self.is_log_deleted().await;
            if is_log_deleted {
                part = Part::Log;
                self.end_writes().await;
                sleep(DELETION_WAIT).await;
            }

            if self.is_emptied().await {
                // The member never tries again, because the next files there may be those of a restored backup.
                tracing::error!(
                    "the data directory was emptied; save a backup now, before this member stops"
                );
                return std::future::pending().await;
            }

            executor::wait_for(Device::State).await;
            executor::wait_for(Device::Snapshots).await;
            let Err(error) = self.on_disk(move |inner| inner.write_for_next_start(part)).await else {
                return part;
            };

            // Only a start can repair a state from which no snapshot can be written, but it needs the log for that.
            let is_state_damaged = self.store.has_failed_read() || self.store.damage().is_some();
            if is_state_damaged && !is_log_deleted {
                return part;
            }

            tracing::error!(details, %error, "data is damaged, and its repair needs a snapshot; save a backup now");
            sleep(self.resource_limits.scrub_rest).await;
        }
    }

    /// Rejects new writes, and waits until the state has all those that can still be acknowledged.
    async fn end_writes(&self) {
        if self.write_refusal.set(ONLY_COPY).is_err() {
            return;
        }

        // This command changes nothing. If it fails or times out, so have the writes that were still before it.
        let unchanged = ClusterVersion { version: self.store.cluster_version() };
        if let Err(error) = self.propose(Command::ClusterVersion(unchanged), None).await {
            tracing::debug!(%error, "the last writes before a repair have failed");
        }
    }

    /// Writes the files from which a start can repair `part`, unless they exist. Blocks.
    fn write_for_next_start(&self, part: Part) -> io::Result<()> {
        // This creates the directory if it was deleted.
        self.data_dir.snapshot_files().map_err(io::Error::other)?;

        let saved = match self.store.newest_snapshot() {
            _ if part == Part::Log => self.store.verified_snapshot(),
            // The log has everything after the newest snapshot.
            Some(newest) => self.store.replace_if_damaged(&newest).map(drop),
            None => Ok(()),
        };
        match saved {
            Ok(()) | Err(SnapshotError::Empty) => self.repair_small_files(),
            Err(error) => Err(io::Error::other(error)),
        }
    }
}
