//! A running member whose files are damaged or gone. Only a start repairs files, but the end of the process destroys the
//! deleted files that it has open. So the member leaves Raft, serves backups, and restarts once that loses nothing.

use super::inquiry::Confirm;
use super::{Directory, Event, State, Survey};
use crate::executor::{self, Device};
use crate::node::member_file::Owner;
use crate::node::propose::WRITE_TIMEOUT;
use crate::node::{DataDirError, FatalError, Inner, Node, Part};
use crate::raft;
use crate::snapshots::SnapshotError;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::time::{sleep, sleep_until, timeout};

impl Node {
    /// Whether this member has found damage, and has left Raft until it can restart.
    pub fn awaits_repair(&self) -> bool {
        self.inner.is_frozen() && !self.is_excluded()
    }

    /// Waits until this member has found damage.
    pub async fn frozen(&self) {
        self.inner.recovery.wait_for(|state| state == State::Frozen).await;
    }

    pub(super) async fn freeze_after_damage(self) {
        self.frozen().await;
        self.leave_raft().await;

        let inner = &self.inner;
        let contacting = async {
            // The founder may have lost its directory, too, and must not found a second cluster.
            loop {
                let next_round = inner.next_multiple(inner.timeouts.election / 2);
                inner.contact_silent_members(inner.timeouts.election / 2).await;
                sleep_until(next_round).await;
            }
        };
        tokio::select! {
            () = inner.await_safe_restart() => {}
            () = contacting => {}
        }
    }

    async fn leave_raft(&self) {
        let inner = &self.inner;
        if inner.is_sole_voter() {
            inner.finish_writes().await;
        } else {
            self.resign().await;
            self.end_streams();
        }

        self.working.cancel();
        inner.consensus.stop().await;
    }
}

impl Inner {
    pub(in crate::node) fn is_frozen(&self) -> bool {
        self.recovery.state() == State::Frozen
    }

    /// Whether no write can be acknowledged without this member, and it has applied all that were. Such a member can
    /// serve linearizable reads even after it has left Raft.
    pub(in crate::node) fn is_sole_voter(&self) -> bool {
        let has_led =
            self.store.applied().is_some_and(|applied| applied.term == self.consensus.log_position().term);
        let voters = self.consensus.voter_sets().into_iter().flatten();
        has_led && self.consensus.doubt().is_none() && voters.eq([self.identity.member])
    }

    /// Waits until the writes under way are applied. A snapshot then has every entry of the log, so a start misses none.
    async fn finish_writes(&self) {
        let applied = async {
            while self.counters.pending.load(Ordering::Relaxed) > 0
                || self.consensus.progress().applied < self.consensus.log_position().last.index
            {
                sleep(self.timeouts.heartbeat).await;
            }
        };
        tokio::select! {
            () = applied => {}
            _ = self.consensus.failure() => {}
            () = sleep(WRITE_TIMEOUT) => {}
        }
    }

    /// Whether this member may still write to its log. `cp` overwrites files in place, so even the open files may now
    /// be those of a restore. A disk that hangs counts as the member's own.
    pub(in crate::node) async fn has_own_directory(self: &Arc<Self>) -> bool {
        let checked = timeout(self.timeouts.election, self.on_disk(Inner::check_directory)).await;
        !matches!(checked, Ok(Ok(Directory::Foreign | Directory::Gone)))
    }

    /// Freezes this member. Only the first damage counts if several tasks find some.
    pub(in crate::node) async fn report_damage(self: &Arc<Self>, part: Part, details: String) {
        if self.recovery.damage.set((part, details.clone())).is_ok() {
            tracing::error!(
                part = part.name(),
                details,
                "found damaged data; this member rejects writes from now on"
            );
        }
        self.handle(Event::DamageFound).await;
    }

    async fn await_safe_restart(self: &Arc<Self>) {
        // The first pause lets a running `rm -r` finish, so that the member judges its result.
        let mut pause = self.resource_limits.scrub_rest / 10;
        while self.fatal_error.borrow().is_none() {
            sleep(pause).await;
            pause = self.resource_limits.scrub_rest.min(2 * pause);

            let mut directory = self.save().await;
            let mut survey = Survey::default();
            if directory != Directory::Complete {
                survey = self.survey(Confirm::Always).await;
                // The survey can take seconds, in which an operator may have begun a restore.
                directory = self.on_disk(Inner::check_directory).await.unwrap_or(Directory::Incomplete);
            }
            self.handle(Event::DirectoryChecked(directory, &survey)).await;
        }
    }

    /// Completes the files of this member if the directory is still its own, and returns what a start would find.
    pub(in crate::node) async fn save(self: &Arc<Self>) -> Directory {
        executor::wait_for(Device::State).await;
        executor::wait_for(Device::Snapshots).await;

        let saved = self.on_disk(|inner| {
            let before = inner.check_directory()?;
            if before != Directory::Incomplete {
                return Ok(before);
            }
            inner.complete_files()?;
            let after = inner.check_directory()?;
            Ok(if after == Directory::Incomplete { Directory::Complete } else { after })
        });
        saved.await.unwrap_or_else(|error| {
            tracing::error!(%error, "can't save the data of this member in its directory");
            Directory::Incomplete
        })
    }

    /// Three things show that the directory is as this process has left it: `member.json`, the witness, and
    /// the end of the log. One of them may be damaged. If two are, somebody has deleted or replaced files. This does
    /// not verify the data, so it never returns [`Directory::Complete`]. Blocks.
    fn check_directory(&self) -> io::Result<Directory> {
        let owner = self.member_file.owner()?;
        let has_foreign_part = match self.recovery.stamps.check() {
            Err(DataDirError::Io { source, .. }) => return Err(source),
            checked => checked.is_err(),
        };
        if owner == Owner::Other || has_foreign_part || self.log_scrubber.is_replaced()? {
            return Ok(Directory::Foreign);
        }

        let log = &self.log_scrubber;
        let signs = [owner == Owner::This, log.is_witness_in_place()?, log.is_end_in_place()?];
        let is_own = signs.into_iter().filter(|sign| *sign).count() >= 2;
        Ok(if is_own { Directory::Incomplete } else { Directory::Gone })
    }

    /// Makes sure that verified files have everything that this member has applied or logged. Blocks.
    fn complete_files(&self) -> io::Result<()> {
        self.repair_small_files()?;
        // This creates the directory if it was deleted.
        self.data_dir.snapshot_files().map_err(io::Error::other)?;

        let is_log_intact = self.log_scrubber.is_intact()?;
        let purged = self.log_reader.state().purged.map(|purged| purged.index);
        let saved = match self.store.newest_snapshot() {
            None if is_log_intact && purged.is_none() => Ok(()),
            Some(newest) if is_log_intact && Some(newest.entry_id.index) >= purged => {
                self.store.replace_if_damaged(&newest).map(drop)
            }
            _ => self.store.verified_snapshot(),
        };
        match saved {
            Ok(()) | Err(SnapshotError::Empty) => {}
            Err(error) => return Err(io::Error::other(error)),
        }

        if !is_log_intact {
            self.save_unapplied_entries()?;
        }

        let part = if is_log_intact { self.damage().0 } else { Part::Log };
        match self.member_file.change(|contents| contents.repairing = Some(part)) {
            Err(error) if is_log_intact => {
                tracing::warn!(%error, "can't record a repair; the metric may not count it");
                Ok(())
            }
            // Without the record, a start would take a deleted log for a disk that is not mounted.
            recorded => recorded.map_err(io::Error::other),
        }
    }

    /// The snapshot lacks the entries that are not applied yet, and a leader may have committed them. Blocks.
    fn save_unapplied_entries(&self) -> io::Result<()> {
        let applied = self.store.newest_snapshot().map(|file| file.entry_id);
        let Some(range) = raft::entries_after(&self.log_reader, applied)? else { return Ok(()) };

        // This creates the directory if it was deleted.
        self.data_dir.log_files().map_err(io::Error::other)?;
        let state = raft::state_after(applied, self.log_reader.state().vote);
        self.log_scrubber.write_copy(self.resource_limits.log, &state, (self.log_reader.clone(), range))
    }

    /// Ends the process. A member that has to rejoin leaves its peers in the directory, because its flags may name none.
    pub(super) async fn restart(self: &Arc<Self>, next: State) -> io::Result<()> {
        if next == State::Rejoining {
            let noted = self.store(|recovery| {
                recovery.data_dir.log_files()?;
                recovery.member_file.begin_again()
            });
            noted.await?;
        }

        let (part, details) = self.damage().clone();
        tracing::warn!(part = part.name(), "the data is safe; restarting to repair the damage");
        self.fail(FatalError::Damaged { part, details });
        Ok(())
    }

    fn damage(&self) -> &(Part, String) {
        self.recovery.damage.get().expect("only `report_damage` freezes a member")
    }
}
