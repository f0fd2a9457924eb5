//! Opens the log and the state at a start, and repairs them. All repairs of these two happen here: a running member that
//! finds damage stops, and starts again.
//!
//! ```text
//! read the log and the state database
//!   state lost?     build it from a snapshot and the log, or fetch a snapshot from another member
//!   vote lost?      ask all other voters for their terms, and take the latest
//!   entries lost?   record the doubt, see doubt.rs; the only member of a cluster can only refuse to start
//!   log damaged?    write a snapshot, and replace the log by the entries that continue it
//! ```
//!
//! A crash between two steps loses nothing: the doubt is durable before the evidence for it is destroyed.

use super::data_dir::{DataDir, DataDirError};
use super::identity::Identity;
use super::join::{self, MissingState};
use super::member_file::{BootstrapState, MemberFile, MemberJson};
use super::repairs::Part;
use super::start::{Options, ResourceLimits, StartError};
use crate::compression::Compression;
use crate::disk::Volume;
use crate::executor::{self, BlockingTask};
use crate::files::Files;
use crate::log::{self, FoundLog, Log, LogError, WitnessLocation};
use crate::raft::{self, Doubt, Peers, Salvage, Transport};
use crate::snapshots::SnapshotError;
use crate::store::{self, Store};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::sync::oneshot;

/// What is needed to open log and state. It is used again after the other members have helped.
#[derive(Clone)]
struct Storage {
    data_dir: Arc<dyn DataDir>,
    member_file: Arc<MemberFile>,
    member: u64,
    logs: Arc<dyn Files>,
    snapshots: Arc<dyn Files>,
    volume: Arc<dyn Volume>,
    resource_limits: ResourceLimits,
    /// Whether the flags name other members, or say that this one was added.
    has_others_in_flags: bool,
    /// Whether the other members have just said which terms there are.
    knows_term: bool,
}

/// Result of one attempt.
enum Opened {
    Ready(Box<Log>, Arc<Store>),
    NeedsSnapshot(MissingState),
    NeedsTerm,
}

/// Opens log and state, with the help of the other members if necessary. `knows_term`: whether they were just asked
/// for their terms.
pub(super) async fn open(
    data_dir: &Arc<dyn DataDir>,
    member_file: &Arc<MemberFile>,
    identity: &Identity,
    knows_term: bool,
    options: &Options,
    transport: &dyn Transport,
    peers: &dyn Peers,
) -> Result<(Log, Arc<Store>), StartError> {
    let mut storage = Storage {
        logs: data_dir.log_files()?,
        snapshots: data_dir.snapshot_files()?,
        volume: data_dir.volume(options.resource_limits.cache_bytes)?,
        data_dir: Arc::clone(data_dir),
        member_file: Arc::clone(member_file),
        member: identity.member,
        resource_limits: options.resource_limits,
        has_others_in_flags: options.existing || options.members.len() > 1,
        knows_term,
    };

    let mut has_fetched = false;
    loop {
        let attempt = storage.clone();
        let opened = executor::blocking(move || attempt.open()).await;
        match opened.map_err(|error| StartError::Inconsistent(error.to_string()))?? {
            Opened::Ready(mut log, store) => {
                record_log(member_file, &mut log).await?;
                return Ok((*log, store));
            }
            Opened::NeedsSnapshot(MissingState { needed, damaged }) if has_fetched => {
                return Err(store::OpenError::NeedsSnapshot { needed, damaged }.into());
            }
            Opened::NeedsSnapshot(missing) => {
                let others = join::others(member_file, options, identity, transport).await;
                join::fetch_snapshot(others, peers, Arc::clone(&storage.snapshots), missing).await?;
                has_fetched = true;
            }
            Opened::NeedsTerm => {
                join::recover_term(&**data_dir, member_file, options, identity, transport).await?;
                storage.knows_term = true;
            }
        }
    }
}

impl Storage {
    /// Opens log and state. Blocks until all data is read.
    fn open(self) -> Result<Opened, StartError> {
        // A snapshot may have been renamed just before a crash. Make that durable before the log is purged up to it.
        self.snapshots
            .sync()
            .map_err(|source| DataDirError::Io { path: self.data_dir.path().join("snapshots"), source })?;

        let member_file = Arc::clone(&self.member_file);
        let compression =
            Compression::new(move || member_file.record_compression().map_err(io::Error::other));
        let (mut found, store) = match self.read(&compression) {
            Err(StartError::Store(store::OpenError::NeedsSnapshot { needed, damaged })) => {
                self.begin_state_repair();
                return Ok(Opened::NeedsSnapshot(MissingState { needed, damaged }));
            }
            read => read?,
        };
        store.set_reserve(self.resource_limits.reserve_bytes);
        self.note_repairs_of_store(&store, &found);

        let contents = self.member_file.contents();
        if contents.log || store.applied().is_some() {
            found.expect_segments();
        }

        let salvage = raft::salvage(&found, store.applied()).map_err(inconsistent)?;
        let is_sole = is_sole_member(&contents, &store, self.has_others_in_flags);
        if is_sole {
            self.check_nothing_is_lost(&found, &salvage)?;
        } else if found.may_have_lost_vote() && !self.knows_term {
            return Ok(Opened::NeedsTerm);
        }

        // The log is dropped below if it ends before the state, and the state database alone is not durable.
        let is_state_ahead = store.applied().is_some_and(|applied| applied.index > found.end().synced);
        if is_sole && is_state_ahead && !found.end().is_intact() {
            store.verified_snapshot().map_err(store::OpenError::Snapshot)?;
        }

        let mut log = self.open_log(found, &salvage, &store, is_sole, compression)?;
        if let Some(applied) = store.applied() {
            raft::drop_conflicting_entries(&mut log, applied).map_err(inconsistent)?;
        }

        // The snapshot was damaged, or the state is ahead of the entries that were durable in this member's log,
        // because a majority had them. The log then continues after the state.
        let purged = log.state().purged.map(|purged| purged.index);
        if store.newest_snapshot().map(|file| file.entry_id.index) < purged
            && let Err(error) = store.snapshot()
        {
            tracing::error!(%error, "can't write a snapshot; until then only the state database has all data");
        }
        Ok(Opened::Ready(Box::new(log), Arc::new(store)))
    }

    /// Reads the log and the state database in parallel.
    fn read(&self, compression: &Compression) -> Result<(FoundLog, Store), StartError> {
        let is_expected = self.member_file.contents().witness;
        let witness = WitnessLocation { directory: self.data_dir.files(), is_expected };
        let (logs, log_options) = (Arc::clone(&self.logs), self.resource_limits.log);
        let mut reading = Some(BlockingTask::begin(move || FoundLog::read(logs, Some(witness), log_options)));

        let options = store::Options {
            volume: Arc::clone(&self.volume),
            snapshots: Arc::clone(&self.snapshots),
            memory_limits: self.resource_limits.store,
            compression: compression.clone(),
        };
        let mut found = None;
        let store = Store::open(options, || {
            found = reading.take().map(BlockingTask::finish).transpose()?;
            found.as_ref().map_or(Ok(None), raft::required_state).map_err(inconsistent)
        });

        // Close the log before another attempt.
        drop(reading.map(BlockingTask::finish));
        let store = store?;
        Ok((found.expect("the store reads the log before it asks for the needed entry"), store))
    }

    /// Makes the attempt after the fetch of a snapshot count the repair, which no longer finds the damage.
    fn begin_state_repair(&self) {
        if let Err(error) = self.member_file.change(|contents| contents.repairing = Some(Part::State)) {
            tracing::warn!(%error, "can't record a repair; the metric may not count it");
        }
    }

    fn note_repairs_of_store(&self, store: &Store, found: &FoundLog) {
        let contents = self.member_file.contents();
        let counters = store.counters();

        // A member that has recorded its peers has had a state database. A restored one has only a snapshot.
        let was_lost =
            counters.disks_missing.load(Ordering::Relaxed) > 0 && contents.peers.is_some() && contents.log;
        // sled takes a damaged file for an incomplete one. A member that stops leaves a complete one.
        let was_emptied = counters.disks_unusable.load(Ordering::Relaxed) > 0 && found.was_closed();
        if counters.disks_set_aside.load(Ordering::Relaxed) > 0 || was_emptied {
            self.member_file.note_repair(Part::State, "the state database is damaged");
        } else if was_lost || contents.repairing == Some(Part::State) {
            self.member_file.note_repair(Part::State, "the state database is missing or can't be read");
        }

        let purged =
            found.runs().iter().filter_map(|run| run.state().purged).map(|purged| purged.index).max();
        if counters.snapshots_damaged.swap(0, Ordering::Relaxed) > 0 {
            self.member_file.note_repair(Part::Snapshot, "a snapshot is damaged");
        } else if store.newest_snapshot().map(|file| file.entry_id.index) < purged {
            self.member_file.note_repair(Part::Snapshot, "the snapshot is missing");
        }
    }

    /// The only member of a cluster has nobody to ask. It refuses to start if damage has destroyed entries, and starts
    /// after what can be an interrupted write.
    fn check_nothing_is_lost(&self, found: &FoundLog, salvage: &Salvage) -> Result<(), StartError> {
        let Some(loss) = known_loss(found, salvage, &self.member_file.contents()) else {
            if let Some(doubt) = salvage.doubt.filter(|doubt| doubt.through.index > salvage.last.index) {
                tracing::warn!(
                    missing = doubt.describe(salvage.last),
                    "the log ends as it does after a power loss during a write. If the disk has lost a completed \
                     write instead, that write may have been acknowledged"
                );
            }
            return Ok(());
        };

        let path = self.data_dir.path();
        let is_accepted = self.member_file.is_accepted(&loss);
        if is_accepted.map_err(|source| DataDirError::Io { path: path.clone(), source })? {
            tracing::warn!(loss, "an operator has accepted the loss; starting without these entries");
            return Ok(());
        }

        if let Err(error) = self.member_file.change(|contents| contents.loss = Some(loss.clone())) {
            tracing::warn!(%error, "can't record the loss, so it can't be accepted yet");
        }
        if found.is_empty() {
            return Err(StartError::LostLog { data_dir: path, member: self.member });
        }
        Err(StartError::LostEntries { data_dir: path, loss, is_read_error: found.has_read_errors() })
    }

    /// Records what may be lost, and replaces a damaged log by what is left of it.
    fn open_log(
        &self,
        mut found: FoundLog,
        salvage: &Salvage,
        store: &Store,
        is_sole: bool,
        compression: Compression,
    ) -> Result<Log, StartError> {
        let contents = self.member_file.contents();
        let doubts = contents.doubt.into_iter().chain(salvage.doubt);
        let doubt = doubts.reduce(Doubt::merge).filter(|doubt| doubt.through > salvage.last);

        // The term of a doubt may be all that is known of a lost vote.
        let term_min = doubt.map_or(salvage.last.term, |doubt| doubt.through.term);
        let vote = raft::latest_vote(&found, self.member, term_min).map_err(inconsistent)?;

        let doubt = doubt.filter(|_| !is_sole);
        // A sole member that has lost everything initializes its cluster again, which a vote would prevent.
        let has_lost_all =
            !found.damage().is_empty() && store.applied().is_none() && salvage.entries.is_empty();
        let vote = vote.filter(|_| !(is_sole && has_lost_all));

        let damage = describe_damage(&found);
        let record_doubt = || match doubt {
            // An operator may have accepted the loss as it was described before.
            Some(doubt) if contents.doubt == Some(doubt) && contents.loss.is_some() => Ok(()),
            Some(doubt) => self.member_file.change(|contents| {
                contents.doubt = Some(doubt);
                contents.loss = Some(describe_loss(doubt, salvage, damage.as_deref()));
            }),
            None => Ok(()),
        };

        let has_lost_witness = found.has_lost_witness();
        if damage.is_some() {
            // The state database is not durable, and the new log begins after the state.
            match store.verified_snapshot() {
                Ok(()) | Err(SnapshotError::Empty) => {}
                Err(error) if is_sole => return Err(store::OpenError::Snapshot(error).into()),
                Err(error) => {
                    tracing::error!(%error, "can't write a snapshot; until then this member relies on the others")
                }
            }

            let state = raft::state_after(store.applied(), vote.clone());
            let replacement = found.write_replacement(&state, &salvage.entries)?;
            record_doubt()?;
            found = replacement.install()?;
        } else {
            record_doubt()?;
        }

        let mut log = found.open(vote.clone(), compression)?;
        if let Some(vote) = vote.filter(|vote| log.state().vote.as_ref() != Some(vote)) {
            // Nobody needs to wait for it, because the witness has it already. A failure is final for the whole log.
            log.save_vote(vote, Box::new(drop));
        }
        if doubt.is_none()
            && let Err(error) = self.member_file.end_doubt()
        {
            // A member with a full disk has to start.
            tracing::warn!(%error, "can't record that no entries are in doubt; the next start tries again");
        }

        if let Some(damage) = &damage {
            self.member_file.note_repair(Part::Log, damage);
        } else if has_lost_witness {
            self.member_file.note_repair(Part::Log, &format!("{} is missing or damaged", log::WITNESS_FILE));
        } else if contents.repairing == Some(Part::Log) {
            self.member_file.note_repair(Part::Log, "the log has failed before the restart");
        }
        Ok(log)
    }
}

/// Whether the cluster has no other member. The flags count only if neither the state nor `member.json` knows.
fn is_sole_member(contents: &MemberJson, store: &Store, has_others_in_flags: bool) -> bool {
    let applied = store.membership().and_then(|(_, membership)| raft::members(membership).ok());
    has_no_peers(contents, applied.map(|members| members.len()), has_others_in_flags)
}

/// As [`is_sole_member`], with the number of members in the state.
pub(crate) fn has_no_peers(contents: &MemberJson, members: Option<usize>, has_others_in_flags: bool) -> bool {
    // Only a member with others records a doubt. While it catches up, its state passes through earlier memberships.
    if contents.doubt.is_some() {
        return false;
    }

    let recorded = contents.peers.as_ref().map(|peers| peers.urls.len() + 1);
    match members.max(recorded) {
        Some(members) => members == 1 && (recorded.is_some() || !has_others_in_flags),
        None => !has_others_in_flags || contents.bootstrap_state() == BootstrapState::Alone,
    }
}

/// Describes the entries that the only member of a cluster knows to be lost; `None` if it may start.
pub(crate) fn known_loss(found: &FoundLog, salvage: &Salvage, contents: &MemberJson) -> Option<String> {
    let damage = describe_damage(found);
    // A log that is missing as a whole is more likely on a disk that is not mounted, unless the member has just seen
    // it vanish.
    if found.is_empty() && damage.is_some() && contents.repairing != Some(Part::Log) {
        return Some(format!("the log after entry {}", salvage.last.index));
    }

    let doubt = salvage.doubt.filter(|doubt| doubt.is_damage && doubt.through.index > salvage.last.index)?;
    Some(describe_loss(doubt, salvage, damage.as_deref()))
}

fn describe_loss(doubt: Doubt, salvage: &Salvage, damage: Option<&str>) -> String {
    let entries = doubt.describe(salvage.last);
    damage.map_or_else(|| entries.clone(), |damage| format!("{entries} ({damage})"))
}

/// Describes the first damaged place, and counts the others.
fn describe_damage(found: &FoundLog) -> Option<String> {
    match found.damage() {
        [] => None,
        [only] => Some(only.to_string()),
        [first, others @ ..] => Some(format!("{first}; damaged places after it: {}", others.len())),
    }
}

/// Creates the log and records that it exists. From then on it must not be missing.
async fn record_log(member_file: &MemberFile, log: &mut Log) -> Result<(), StartError> {
    if log.is_new() {
        let (sender, written) = oneshot::channel();
        log.append(Vec::new(), Box::new(move |outcome| drop(sender.send(outcome))));
        let outcome = written.await.unwrap_or(Err(LogError::Closed));
        outcome.map_err(|error| log::OpenError::Io {
            file: "the first segment".to_owned(),
            source: io::Error::other(error),
        })?;
    }

    // Only after the first segment is durable. Otherwise a crash in between would look like a lost log.
    let has_witness = log.scrubber().has_witness();
    let recorded = member_file.change(|contents| {
        contents.log = true;
        contents.witness = has_witness;
    });
    if let Err(error) = recorded {
        // A member with a full disk has to start. The next start tries again.
        tracing::warn!(%error, "can't record that this member has a log; a lost log may go unnoticed");
    }
    Ok(())
}

#[expect(clippy::needless_pass_by_value, reason = "it is the argument of `map_err`")]
fn inconsistent(error: io::Error) -> StartError {
    StartError::Inconsistent(format!("the log: {error}"))
}
