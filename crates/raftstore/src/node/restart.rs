//! Stops a member that has found damage, so that its next start repairs it (see `recovery`). A member must not restart
//! in two cases: if it was removed from its cluster, and while its memory and its open files are the only copy of the
//! data.

use super::repairs::Part;
use super::{FatalError, Inner, Node};
use crate::executor::{self, Device};
use crate::files::remove_if_exists;
use crate::snapshots::SnapshotError;
use pintle_wire::pintle::command::ClusterVersion;
use pintle_wire::pintle::command::command::Command;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Time for a running `rm -r` to finish, so that it does not delete the files of the repair, too.
const DELETION_WAIT: Duration = Duration::from_secs(1);
/// Timeout of a check whether files exist. A member must be able to stop while its disk hangs.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval at which a member that waits for an operator repeats its message.
const REMINDER_INTERVAL: Duration = Duration::from_secs(60);

/// The file with which an operator lets a sole voter write its data into a directory that was emptied.
const WRITE_BACK_FILE: &str = "write-back";

const ONLY_COPY: &str = "the storage rejects writes, because its Raft log was deleted. Don't stop its process, which \
                         has the only copy of the data. If this error lasts, the output of that process says what to do";

impl Node {
    /// Why this member rejects all writes, if it is the sole voter and its log was deleted.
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
        self.look_up(Inner::has_lost_log).await
    }

    pub(super) async fn is_emptied(self: &Arc<Self>) -> bool {
        self.look_up(|inner| inner.data_dir.is_emptied()).await
    }

    async fn look_up(self: &Arc<Self>, check: fn(&Inner) -> bool) -> bool {
        // A sole voter must not guess, because a wrong guess would lose its data.
        let limit = if self.is_sole_voter() { Duration::MAX } else { LOOKUP_TIMEOUT };
        let lookup = self.on_disk(move |inner| Ok(check(inner)));
        matches!(timeout(limit, lookup).await, Ok(Ok(true)))
    }

    async fn prepare_repair(self: &Arc<Self>, mut part: Part, details: String) -> FatalError {
        let is_sole_voter = self.is_sole_voter();
        if is_sole_voter {
            part = self.save_only_copy(part, &details).await;
        }

        self.is_damaged.store(true, Ordering::Relaxed);
        if !is_sole_voter {
            if self.is_log_deleted().await {
                sleep(DELETION_WAIT).await;
            }
            if self.is_removed_before_repair().await {
                return FatalError::Removed { member: self.identity.member };
            }
        }

        tracing::error!(part = part.name(), details, "found damaged data; restarting to repair it");

        // The next start may find nothing after an error of the disk, and still has to count the repair.
        let recording = self.on_disk_unless_replaced(move |inner| {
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

    /// Learners don't count, because a write is acknowledged without them.
    fn is_sole_voter(&self) -> bool {
        let members = self.consensus.members().into_iter().map(|member| member.id);
        let voters = members.filter(|id| !self.consensus.is_learner(*id));
        // A member in doubt passes through earlier memberships while it catches up.
        voters.eq([self.identity.member]) && self.consensus.doubt().is_none()
    }

    /// Waits until the next start would find all data of this sole voter. Returns the part that the start must repair.
    async fn save_only_copy(self: &Arc<Self>, mut part: Part, details: &str) -> Part {
        loop {
            let is_log_deleted = self.is_log_deleted().await;
            if is_log_deleted {
                part = Part::Log;
                self.end_writes().await;
                sleep(DELETION_WAIT).await;
                if self.look_up(Inner::has_lost_directory).await {
                    self.wait_for_write_back().await;
                }
            }

            executor::wait_for(Device::State).await;
            executor::wait_for(Device::Snapshots).await;
            let saved = self.on_disk(move |inner| inner.write_for_next_start(part, is_log_deleted)).await;

            let has_lost_more = self.is_log_deleted().await != is_log_deleted
                || self.look_up(Inner::has_lost_directory).await;
            match saved {
                _ if has_lost_more => {}
                Ok(()) => return part,
                // A damaged state yields no backup either, and a start may rebuild it from an older snapshot.
                Err(_) if !is_log_deleted && self.store.damage().is_some() => return part,
                Err(error) => {
                    tracing::error!(details, %error, "data is damaged, and its repair needs a snapshot; save a backup now");
                    sleep(self.resource_limits.scrub_rest).await;
                }
            }
        }
    }

    /// An emptied directory [has to stay empty](crate::files::refuse_emptied) until an operator asks for the data.
    async fn wait_for_write_back(self: &Arc<Self>) {
        let permitted = async || {
            while !self.look_up(Inner::may_write_back).await {
                sleep(DELETION_WAIT).await;
            }
        };

        loop {
            tracing::error!(
                "the data directory was emptied or replaced, and this process has the only copy of the data. To get \
                 the data back, move all files out of it and create the empty file {}, or save a backup now",
                self.data_dir.path().join(WRITE_BACK_FILE).display()
            );
            if timeout(REMINDER_INTERVAL, permitted()).await.is_ok() {
                return;
            }
        }
    }

    /// Whether an operator has asked for the data, or has moved the original files back. Blocks.
    fn may_write_back(&self) -> bool {
        let names = self.data_dir.files().list();
        let is_requested = names.is_ok_and(|names| names.iter().any(|name| name == WRITE_BACK_FILE));
        (is_requested && !self.data_dir.is_replaced()) || !self.has_lost_log()
    }

    /// A replaced directory may have a segment with the same name. Blocks.
    fn has_lost_log(&self) -> bool {
        self.log_scrubber.is_newest_segment_missing() || self.data_dir.is_replaced()
    }

    /// Blocks.
    fn has_lost_directory(&self) -> bool {
        self.data_dir.is_emptied() || self.data_dir.is_replaced()
    }

    /// Rejects new writes, and waits until the state has all those that can still be acknowledged.
    async fn end_writes(&self) {
        if self.write_refusal.set(ONLY_COPY).is_err() {
            return;
        }

        self.no_new_members.get_or_init(|| ONLY_COPY);

        // This command changes nothing. If it fails or times out, the writes before it can't be acknowledged either.
        let unchanged = ClusterVersion { version: self.store.cluster_version() };
        if let Err(error) = self.propose(Command::ClusterVersion(unchanged), None).await {
            tracing::debug!(%error, "the last writes before a repair have failed");
        }
    }

    /// Writes the files from which a start can repair `part`, unless they exist. Blocks.
    fn write_for_next_start(&self, part: Part, is_log_deleted: bool) -> io::Result<()> {
        // This creates the directory if it was deleted.
        self.data_dir.snapshot_files().map_err(io::Error::other)?;

        let saved = match self.store.newest_snapshot() {
            _ if part == Part::Log => self.store.verified_snapshot(),
            // The log has everything after the newest snapshot.
            Some(newest) => self.store.replace_if_damaged(&newest).map(drop),
            None => Ok(()),
        };
        match saved {
            // A store that has stopped serves no backup either, so nothing is gained by waiting.
            Ok(()) | Err(SnapshotError::Empty | SnapshotError::Stopped) => {}
            // Only a start can repair a state from which no snapshot can be written, but it needs the log for that.
            Err(SnapshotError::State(_) | SnapshotError::Disk(_)) if !is_log_deleted => {}
            Err(error) => return Err(io::Error::other(error)),
        }

        if is_log_deleted {
            // Without these files, a start can't know that the snapshot has all entries of the missing log.
            self.repair_small_files()?;
            self.member_file.change(|contents| contents.repairing = Some(part)).map_err(io::Error::other)?;
            remove_if_exists(&*self.data_dir.files(), WRITE_BACK_FILE)?;
        }
        Ok(())
    }

    /// Saves the data of a sole voter with a deleted log once more, when consensus has stopped. A signal may have
    /// interrupted the repair, and logins and lease checkpoints may have followed its snapshot.
    pub(super) async fn save_last_entries(self: &Arc<Self>) {
        if self.write_refusal.get().is_none() || self.look_up(Inner::has_lost_directory).await {
            return;
        }

        if let Err(error) = self.on_disk(|inner| inner.write_for_next_start(Part::Log, true)).await {
            tracing::error!(%error, "can't save the entries of the deleted log; the next start says what is lost");
        }
    }
}
