//! Finds damage while a member runs, so that it is repaired while the other copies are still good. A slow scrub reads
//! all files again and again, and a place where a request has failed is verified at once.
//!
//! | damaged | repair |
//! |---|---|
//! | `member.json`, its copy, the witness of the log | written again from memory |
//! | a snapshot | set aside; `retention` writes a new one from the state |
//! | the log, the state database | the member freezes, and its next start repairs them, see `recovery` |

use crate::executor;
use crate::files::is_media_error;
use crate::log::{self, EntryId, Scrubbed};
use crate::node::directory::member_file::{Owner, RecordedPeers};
use crate::node::recovery::repairs::Part;
use crate::node::{FatalError, Inner};
use crate::raft::members;
use bytes::Bytes;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::sleep;

/// Bytes that are read at once, and the pause after them. A sync of the log never waits behind more than one step.
const STEP_BYTES: u64 = 256 << 10;
const STEP_PAUSE: Duration = Duration::from_millis(100);
/// Bytes that are read in a second on average, with the rest between two passes. A gibibyte takes 2.3 hours.
const AVERAGE_RATE: u64 = 128 << 10;
/// Interval between the checks for failed reads and for a new membership, while entries arrive and while none does.
const BUSY_TICK: Duration = Duration::from_millis(250);
const IDLE_TICK: Duration = Duration::from_secs(1);

/// Why the verification of a part has ended early.
enum Interruption {
    Damage(String),
    Error(io::Error),
}

/// Verifies all files, one pass after the other.
pub(in crate::node) async fn scrub(inner: Arc<Inner>) {
    let mut pass = Pass { inner, bytes: 0, unpaused_bytes: 0 };
    loop {
        let rest = pass.inner.resource_limits.scrub_rest.max(Duration::from_secs(pass.bytes / AVERAGE_RATE));
        sleep(rest).await;
        // An idle member wakes up for this tick anyway.
        pass.inner.next_tick(rest.min(IDLE_TICK)).await;

        pass.bytes = 0;
        if let Some((part, details)) = pass.run().await {
            pass.inner.report_damage(part, details);
            return;
        }
    }
}

struct Pass {
    inner: Arc<Inner>,
    /// Bytes that this pass has read.
    bytes: u64,
    /// Bytes that were read since the last pause.
    unpaused_bytes: u64,
}

impl Pass {
    /// Returns the first damage that needs a restart.
    async fn run(&mut self) -> Option<(Part, String)> {
        let mut is_complete = true;
        // The member's files come last, because their repair needs a disk that can be written.
        for part in [Part::Log, Part::Snapshot, Part::State, Part::Member] {
            let outcome = match part {
                Part::Log => self.log().await,
                Part::Snapshot => self.snapshots().await,
                Part::State => self.state().await,
                Part::Member => self.on_disk(Inner::repair_small_files).await,
            };

            match outcome {
                Ok(()) => {}
                Err(Interruption::Damage(details)) => return Some((part, details)),
                Err(Interruption::Error(error)) => {
                    tracing::warn!(part = part.name(), %error, "the scrub can't verify this part; trying again later");
                    is_complete = false;
                }
            }
        }

        if is_complete {
            self.inner.counters.scrubs.fetch_add(1, Ordering::Relaxed);
        }
        None
    }

    async fn log(&mut self) -> Result<(), Interruption> {
        // New entries may arrive faster than they are verified. They wait for the next pass.
        let limit = self.bytes + self.inner.log.bytes();
        let mut position = log::ScrubPosition::default();

        while self.bytes <= limit {
            match self.on_disk(move |inner| inner.log_scrubber.step(position, STEP_BYTES)).await? {
                Scrubbed::Intact(bytes, next) => {
                    position = next;
                    self.pace(bytes).await;
                }
                Scrubbed::Done => break,
                Scrubbed::Damaged(damage) => return Err(Interruption::Damage(damage.to_string())),
            }
        }
        Ok(())
    }

    async fn snapshots(&mut self) -> Result<(), Interruption> {
        let list = |inner: &Inner| {
            if let Ok(names) = inner.store.snapshot_names() {
                return Ok(names);
            }

            // This creates the directory if it was deleted. Without it, no further snapshot could be written.
            inner.data_dir.snapshot_files().map_err(io::Error::other)?;
            inner.store.snapshot_names().map_err(io::Error::other)
        };

        for name in self.on_disk(list).await? {
            let mut offset = 0;
            loop {
                let name = name.clone();
                let step = move |inner: &Inner| inner.store.scrub_snapshot(&name, offset, STEP_BYTES);
                let Some(next) = self.on_disk(move |inner| step(inner).map_err(io::Error::other)).await?
                else {
                    break;
                };
                self.pace(next - offset).await;
                offset = next;
            }
        }
        Ok(())
    }

    async fn state(&mut self) -> Result<(), Interruption> {
        let last_revision = self.inner.store.revision();
        let mut from = Some(crate::key_index::ChangeId { revision: 0, sub: 0 });

        while let Some(start) = from.filter(|from| from.revision <= last_revision) {
            let step = self.on_disk(move |inner| Ok(inner.store.scrub_records(start, STEP_BYTES))).await?;
            let (bytes, next) = step.map_err(|damaged| Interruption::Damage(damaged.to_string()))?;
            from = next;
            self.pace(bytes).await;
        }
        Ok(())
    }

    async fn pace(&mut self, bytes: u64) {
        self.bytes += bytes;
        self.unpaused_bytes += bytes;
        if self.unpaused_bytes >= STEP_BYTES / 2 {
            self.unpaused_bytes = 0;
            sleep(STEP_PAUSE).await;
        }
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Inner) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Interruption> {
        // The scrub would take the files of a restored backup for damaged ones, and overwrite them.
        let done = self.inner.on_disk(|inner| match inner.missing_file()? {
            Some((_, details)) => Ok(Err(Interruption::Damage(details))),
            None => work(inner).map(Ok),
        });
        done.await.map_err(Interruption::Error)?
    }
}

/// Follows up on reads that have failed, and keeps the peers in `member.json` up to date, on which a repair relies.
pub(in crate::node) async fn watch(inner: Arc<Inner>) {
    let mut recorded_at = None;
    let mut has_failed = false;

    loop {
        let applied = inner.consensus.progress().applied;
        let counters = inner.store.counters();
        let membership = inner.store.membership();
        let membership_at = membership.as_ref().map(|(entry_id, _)| *entry_id);
        let has_work = recorded_at != membership_at
            || inner.store.has_failed_read()
            || counters.snapshots_damaged.load(Ordering::Relaxed) > 0;

        if has_work {
            let working = Arc::clone(&inner);
            let Ok(outcome) = executor::blocking(move || working.follow_up(membership)).await else { return };
            if let Err(error) = &outcome
                && !has_failed
            {
                tracing::warn!(%error, "can't record the other members; trying again");
            }
            has_failed = outcome.is_err();
            recorded_at = membership_at.filter(|_| outcome.is_ok());
        }

        // This can't wait for the scrub, because the member would acknowledge writes to a deleted log for hours.
        inner.check_for_damage().await;
        inner.next_tick_or_entry(applied, BUSY_TICK, IDLE_TICK).await;
    }
}

impl Inner {
    /// Damage that a read of the log or of the state has run into.
    fn known_damage(&self) -> Option<(Part, String)> {
        let in_log = self.log_reader.damage().map(|details| (Part::Log, details.to_owned()));
        in_log.or_else(|| self.store.damage().map(|details| (Part::State, details)))
    }

    /// Freezes this member after [known damage](Self::known_damage), or if its files were deleted or replaced. Ends it if
    /// its volume fails.
    pub(in crate::node) async fn check_for_damage(self: &Arc<Self>) {
        let missing = self.on_disk(Inner::missing_file).await.unwrap_or_else(|error| {
            if is_media_error(&error) {
                self.fail(FatalError::Disk(format!("{}: {error}", self.data_dir.path().display())));
            } else {
                tracing::debug!(%error, "can't check whether the files of this member still exist");
            }
            None
        });

        if let Some((part, details)) = missing.or_else(|| self.known_damage()) {
            self.report_damage(part, details);
        }
    }

    /// Describes `member.json` or the end of the log, if a start would not find it. Writes to a deleted log still
    /// succeed, so only this check shows the deletion. Blocks.
    pub(in crate::node) fn missing_file(&self) -> io::Result<Option<(Part, String)>> {
        let (part, details) = match self.member_file.owner()? {
            Owner::Other => (Part::Member, "the data directory was replaced"),
            _ if !self.log_scrubber.is_end_in_place()? => {
                (Part::Log, "the end of the log was deleted or replaced")
            }
            Owner::Nobody => (Part::Member, "member.json and its copy are missing"),
            Owner::This => return Ok(None),
        };
        Ok(Some((part, details.to_owned())))
    }

    /// Runs work that blocks on the disk.
    pub(in crate::node) async fn on_disk<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Inner) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let inner = Arc::clone(self);
        executor::blocking(move || work(&inner)).await.map_err(io::Error::other)?
    }

    /// Blocks.
    fn follow_up(&self, membership: Option<(EntryId, Bytes)>) -> io::Result<()> {
        self.store.verify_failed_read();
        if self.store.counters().snapshots_damaged.swap(0, Ordering::Relaxed) > 0 {
            self.member_file.note_repair(Part::Snapshot, "a snapshot is damaged or missing");
        }

        membership.map_or(Ok(()), |(entry_id, membership)| self.record_peers(entry_id, membership))
    }

    /// Records the other members, whom this one has to ask if it loses its state and its log.
    fn record_peers(&self, entry_id: EntryId, membership: Bytes) -> io::Result<()> {
        let mut members = members(membership)?;
        // A member that has joined with a new ID passes through the memberships from before that.
        let Some(own) = members.remove(&self.identity.member) else { return Ok(()) };
        // The member that it replaces has its URLs.
        let others = members.into_iter().filter(|(_, other)| other.peer_urls != own.peer_urls);
        let peers = RecordedPeers {
            index: entry_id.index,
            urls: others.map(|(id, other)| (id, other.peer_urls)).collect(),
        };

        let recorded = self.member_file.change(|contents| {
            // A state that was rebuilt passes through earlier memberships.
            if contents.peers.as_ref().is_none_or(|before| before.index <= peers.index) {
                contents.peers = Some(peers);
            }
        });
        recorded.map_err(io::Error::other)
    }

    /// Blocks.
    fn repair_small_files(&self) -> io::Result<()> {
        if let Some(damage) = self.member_file.repair().map_err(io::Error::other)? {
            self.member_file.note_repair(Part::Member, &damage);
        }
        if self.log_scrubber.repair_witness()? {
            self.member_file.note_repair(Part::Log, &format!("{} is missing or damaged", log::WITNESS_FILE));
        }
        Ok(())
    }
}
