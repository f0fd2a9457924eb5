//! The second step of a start: reads the log and the state, and repairs them.
//!
//! ```text
//! read      errors of the disk are waited out; a lost state is built from a snapshot, or one is fetched
//! decide    whether the member may go on with what is left, and in which state
//! repair    write a snapshot, record the doubt, and only then set the damaged log aside
//! ```
//!
//! A crash between two steps loses nothing: the doubt is durable before the evidence for it is moved.

use super::inquiry::Confirm;
use super::stamps::{Leftover, Stamps};
use super::{Action, Event, Loss, Reason, Recovery, State, Survey, decide};
use crate::compression::Compression;
use crate::disk::{DiskError, Volume};
use crate::executor::{self, BlockingTask};
use crate::files::Files;
use crate::log::{self, FoundLog, Log, LogError, WitnessLocation};
use crate::node::member_file::{MemberFile, MemberJson};
use crate::node::{DataDir, DataDirError, Part, ResourceLimits, StartError};
use crate::raft::{self, Doubt, Salvage};
use crate::snapshots::{self, SnapshotError};
use crate::store::{self, Store};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

/// What is needed to open the log and the state.
#[derive(Clone)]
struct Storage {
    data_dir: Arc<dyn DataDir>,
    member_file: Arc<MemberFile>,
    stamps: Arc<Stamps>,
    logs: Arc<dyn Files>,
    snapshots: Arc<dyn Files>,
    volume: Arc<dyn Volume>,
    compression: Compression,
    resource_limits: ResourceLimits,
}

/// The log as it is on disk, and the state.
struct Found {
    log: FoundLog,
    store: Store,
    salvage: Salvage,
}

/// What an attempt does with files that it can't read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Unreadable {
    /// It ends, because the error may pass.
    Retry,
    /// It takes them for damaged, unless they are both the state and the log.
    TakeForDamage,
    /// It sets the state aside even then.
    SetAside,
}

/// Why an attempt to read has ended early.
enum Interruption {
    ReadError(String),
    /// The log is damaged, and the state database, which may have its entries, can't be opened.
    StateAndLog(String),
    Leftover(Leftover),
    Failed(StartError),
}

impl<E: Into<StartError>> From<E> for Interruption {
    fn from(error: E) -> Interruption {
        Interruption::Failed(error.into())
    }
}

impl Recovery {
    /// Opens the log and the state, with the help of the other members if necessary.
    pub(in crate::node) async fn open(&self) -> Result<(Log, Arc<Store>), StartError> {
        let data_dir = self.fenced_data_dir();
        let member_file = Arc::clone(&self.member_file);
        let storage = Storage {
            logs: data_dir.log_files()?,
            snapshots: data_dir.snapshot_files()?,
            volume: data_dir.volume(self.options.resource_limits.cache_bytes)?,
            data_dir,
            member_file: Arc::clone(&member_file),
            stamps: Arc::clone(&self.stamps),
            compression: Compression::new(move || member_file.record_compression().map_err(io::Error::other)),
            resource_limits: self.options.resource_limits,
        };
        let found = self.read(&storage).await?;

        // Earlier releases have left founders in the state of a new directory.
        let is_founder = self.identity().is_founder() && !self.member_file.contents().has_founded_alone();
        if self.state() == State::New && is_founder && found.salvage.last.index > 0 {
            self.state.send_replace(State::Member);
        }

        let (loss, description) = self.loss_in(&found);
        let state = self.judge(loss, description.as_deref(), Some(&found.store)).await?;
        self.state.send_replace(state);

        let member = self.identity().member;
        let (mut log, store) =
            blocking(move || storage.repair(found, member, state, loss, description)).await??;
        record_log(&self.member_file, &mut log).await?;
        self.stamps.update();
        Ok((log, Arc::new(store)))
    }

    async fn read(&self, storage: &Storage) -> Result<Found, StartError> {
        let patience = self.options.resource_limits.scrub_rest;
        let deadline = Instant::now() + patience;
        let mut unreadable = Unreadable::Retry;
        let mut has_fetched = false;

        loop {
            let attempt = storage.clone();
            match blocking(move || attempt.read(unreadable)).await? {
                Ok(found) => return Ok(found),
                Err(Interruption::ReadError(error)) => {
                    tracing::warn!(
                        error,
                        "can't read the data directory; trying again, because the error may pass"
                    );
                    sleep(patience / 5).await;
                    if Instant::now() >= deadline {
                        unreadable = Unreadable::TakeForDamage;
                    }
                }
                Err(Interruption::StateAndLog(description)) => {
                    let is_sole_member = self.is_sole_member(None);
                    let loss = Loss {
                        entries: Some(Doubt::UNBOUNDED),
                        may_return: true,
                        is_sole_member,
                        ..Loss::default()
                    };
                    self.judge(loss, Some(&description), None).await?;
                    unreadable = Unreadable::SetAside;
                }
                Err(Interruption::Leftover(leftover)) => self.set_leftover_aside(storage, leftover).await?,
                Err(Interruption::Failed(StartError::Store(store::OpenError::NeedsSnapshot {
                    needed,
                    damaged,
                }))) if !has_fetched => {
                    storage.begin_state_repair();
                    self.fetch_snapshot(&storage.snapshots, needed, damaged).await?;
                    has_fetched = true;
                }
                Err(Interruption::Failed(error)) => return Err(error),
            }
        }
    }

    /// A healthy majority has the right entries after the end of the log. In all other cases, only the operator knows
    /// which files are wanted.
    async fn set_leftover_aside(&self, storage: &Storage, leftover: Leftover) -> Result<(), StartError> {
        if self.is_sole_member(None) || !leftover.is_ahead {
            return Err(DataDirError::Leftover(leftover).into());
        }

        let survey = self.survey(Vec::new(), Confirm::Always).await;
        self.check_still_member(&survey)?;
        if !survey.has_healthy_majority(&self.facts()) {
            let advice = format!("no healthy majority responds, and {leftover}");
            return Err(StartError::Waiting { advice, introduction: None });
        }

        tracing::warn!(file = leftover.name, "setting aside a file that is ahead of the log");
        let storage = storage.clone();
        // The fence would stamp the next snapshot, which may be a leftover, too. So only its check of the owner applies.
        let unfenced_snapshots = self.data_dir.snapshot_files()?;
        blocking(move || {
            let path = storage.data_dir.path();
            storage.member_file.check_owner().map_err(|source| DataDirError::Io { path, source })?;
            if leftover.part == Part::State {
                storage.volume.set_aside().map_err(store::OpenError::from)?;
            } else {
                snapshots::set_aside(&*unfenced_snapshots, &leftover.name).map_err(store::OpenError::from)?;
            }
            Ok(())
        })
        .await?
    }

    /// Returns what is missing, and describes the missing entries for an operator.
    fn loss_in(&self, Found { log, store, salvage }: &Found) -> (Loss, Option<String>) {
        let contents = self.member_file.contents();
        let members = store.membership().and_then(|(_, membership)| raft::members(membership).ok());
        let mut loss = Loss {
            last: salvage.last,
            entries: salvage.doubt,
            is_vote_lost: log.may_have_lost_vote(),
            may_return: log.has_read_errors() || (log.is_empty() && contents.repairing != Some(Part::Log)),
            is_log_missing: log.is_empty(),
            is_sole_member: self.is_sole_member(members.map(|members| members.len())),
        };
        if !loss.is_sole_member {
            return (
                loss,
                salvage.doubt.map(|doubt| describe_loss(doubt, salvage, describe_damage(log).as_deref())),
            );
        }

        let description = known_loss(log, salvage, &contents);
        loss.entries = description.as_ref().map(|_| Doubt::UNBOUNDED);
        if let Some(doubt) = salvage.doubt.filter(|doubt| doubt.through.index > salvage.last.index)
            && description.is_none()
        {
            tracing::warn!(
                missing = doubt.describe(salvage.last),
                "the log ends as it does after a power loss during a write. If the disk has lost a completed write \
                 instead, that write may have been acknowledged"
            );
        }
        (loss, description)
    }

    fn is_sole_member(&self, members: Option<usize>) -> bool {
        has_no_peers(
            &self.member_file.contents(),
            members,
            self.options.existing || self.options.members.len() > 1,
        )
    }

    /// Returns the state in which the member goes on after this loss. After an error, its files are as they were.
    async fn judge(
        &self,
        loss: Loss,
        description: Option<&str>,
        store: Option<&Store>,
    ) -> Result<State, StartError> {
        let mut facts = self.facts();
        // An ID that this start has adopted has promised nothing, and a majority has just committed its claim.
        if self.state() == State::Member && facts.claimed.is_some() {
            return Ok(State::Member);
        }

        let data_dir = self.data_dir.path();
        let accepted =
            description.map_or(Ok(None), |description| self.member_file.acceptance_of(description));
        facts.accepted_after =
            accepted.map_err(|source| DataDirError::Io { path: data_dir.clone(), source })?;

        let mut survey = Survey::default();
        let mut introduction = None;
        if loss.may_return && loss.entries.is_some() && !loss.is_sole_member {
            survey = self.survey(Vec::new(), Confirm::Always).await;
            self.check_still_member(&survey)?;

            let own = self.introduce_without_log(store, loss).map_err(inconsistent)?;
            survey.reports.push(self.report(facts.address, &own));
            // A member without a state has nothing to offer. A new member would take its report for an empty cluster.
            introduction = (!own.members.is_empty()).then(|| Box::new(own));
        }

        let (next, action) = decide(self.state(), &facts, Event::LogRead(loss, &survey));
        if action == Action::Continue {
            self.record_remaining(&survey);
            return Ok(next);
        }
        if next == State::Rejoining && self.state() != next {
            return self.rejoin_without_vote().await;
        }

        let lost = description.unwrap_or_default().to_owned();
        let acceptable = (action != Action::Wait(Reason::NoData)).then(|| lost.clone());
        if let Err(error) = self.member_file.change(|contents| contents.loss = acceptable) {
            tracing::warn!(%error, "can't record the loss, so it can't be accepted yet");
        }
        self.record_remaining(&survey);
        Err(match action {
            Action::Wait(reason) if !loss.is_sole_member => {
                let advice = format!("this member misses {lost}; {}", self.advice(reason, &survey));
                StartError::Waiting { advice, introduction }
            }
            Action::Wait(Reason::NoData) => StartError::LostData { data_dir, member: facts.member },
            _ if loss.is_log_missing => StartError::LostLog { data_dir, member: facts.member },
            _ => StartError::LostEntries { data_dir, loss: lost, is_read_error: loss.may_return },
        })
    }

    /// Records what an acceptance of the loss has to keep, if the members were asked. Blocks.
    fn record_remaining(&self, survey: &Survey) {
        if !survey.reports.is_empty() {
            self.member_file.record_remaining(survey.last_entry(&self.facts()));
        }
    }

    /// The directory keeps its ID until it has a new one, because the files with its vote may return.
    async fn rejoin_without_vote(&self) -> Result<State, StartError> {
        self.state.send_replace(State::Rejoining);
        let advice = match self.join().await? {
            (Action::Adopt(_), _) => return Ok(State::Member),
            (Action::Wait(reason @ (Reason::NotListed | Reason::ReplacementForbidden(_))), survey) => {
                self.advice(reason, &survey)
            }
            (_, survey) => self.advice(Reason::NoMajority, &survey),
        };
        let advice = format!("this member has lost its vote, so it needs a new ID; {advice}");
        Err(StartError::Waiting { advice, introduction: None })
    }
}

impl Storage {
    /// Reads the log and the state database in parallel. Blocks until all data is read.
    fn read(&self, unreadable: Unreadable) -> Result<Found, Interruption> {
        // A snapshot may have been renamed just before a crash. Make that durable before the log is purged up to it.
        self.snapshots
            .sync()
            .map_err(|source| DataDirError::Io { path: self.data_dir.path().join("snapshots"), source })?;

        let contents = self.member_file.contents();
        let witness = WitnessLocation { directory: self.data_dir.files(), is_expected: contents.witness };
        let logs = Arc::clone(&self.logs);
        let log_options = self.resource_limits.log;
        let mut reading = Some(BlockingTask::begin(move || FoundLog::read(logs, Some(witness), log_options)));

        let options = store::Options {
            volume: Arc::clone(&self.volume),
            snapshots: Arc::clone(&self.snapshots),
            memory_limits: self.resource_limits.store,
            compression: self.compression.clone(),
        };
        let mut found = None;
        let store = Store::open(options, |applied| {
            let log = found.insert(reading.take().expect("the store asks only once").finish()?);
            if contents.log {
                log.expect_segments();
            }
            if !raft::are_of_one_log(log.votes()).map_err(inconsistent)? {
                return Err(DataDirError::ForeignPart(self.data_dir.path().join("log")).into());
            }
            self.check_readable(log, applied.err(), unreadable)?;
            if let Some(leftover) = self.stamps.find_leftover(log, applied.unwrap_or(None))? {
                return Err(Interruption::Leftover(leftover));
            }
            Ok::<_, Interruption>(raft::required_state(log).map_err(inconsistent)?)
        });
        // Close the log before another attempt.
        drop(reading.map(BlockingTask::finish));

        let store = store?;
        let mut log = found.expect("the store has asked for the needed entry");
        store.set_reserve(self.resource_limits.reserve_bytes);
        self.note_repairs_of_store(&store, &log);
        if store.applied().is_some() {
            log.expect_segments();
        }
        let salvage = raft::salvage(&log, store.applied()).map_err(inconsistent)?;
        Ok(Found { log, store, salvage })
    }

    /// After this, the store replaces a state database that it could not open.
    fn check_readable(
        &self,
        log: &FoundLog,
        state_error: Option<&DiskError>,
        unreadable: Unreadable,
    ) -> Result<(), Interruption> {
        match (unreadable, state_error, describe_damage(log)) {
            (Unreadable::Retry, _, Some(damage)) if log.has_read_errors() => {
                Err(Interruption::ReadError(damage))
            }
            (Unreadable::Retry, Some(error), _) if error.is_read() => {
                Err(Interruption::ReadError(error.to_string()))
            }
            (Unreadable::SetAside, Some(_), Some(_)) => {
                self.volume.set_aside().map_err(store::OpenError::from)?;
                Ok(())
            }
            (_, Some(error), Some(damage)) => Err(Interruption::StateAndLog(format!(
                "its state database (it {}) and log entries ({damage})",
                error.doing
            ))),
            _ => Ok(()),
        }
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

    /// Records the state of the member, and replaces a damaged log by what is left of it. Blocks.
    fn repair(
        &self,
        found: Found,
        member: u64,
        state: State,
        loss: Loss,
        description: Option<String>,
    ) -> Result<(Log, Store), StartError> {
        let Found { log: mut found, store, salvage } = found;
        let damage = describe_damage(&found);
        let has_lost_witness = found.has_lost_witness();

        // In a directory of 0.3.0, the term of a doubt may be all that is known of a lost vote.
        let term_min = state.doubt().map_or(salvage.last.term, |doubt| doubt.through.term);
        let mut vote = raft::latest_vote(&found, member, term_min).map_err(inconsistent)?;
        // A sole member that has lost everything initializes its cluster again, which a vote would prevent.
        if loss.is_sole_member && damage.is_some() && store.applied().is_none() && salvage.entries.is_empty()
        {
            vote = None;
        }

        // The log is about to begin after the state, and the state database alone is not durable.
        let is_state_ahead = store.applied().is_some_and(|applied| applied.index > found.end().synced);
        if damage.is_some() || (loss.is_sole_member && is_state_ahead && !found.end().is_intact()) {
            match store.verified_snapshot() {
                Ok(()) | Err(SnapshotError::Empty) => {}
                Err(error) => return Err(store::OpenError::Snapshot(error).into()),
            }
        }

        if let (Some(_), Some(description)) = (state.doubt(), &description) {
            self.member_file.change(|contents| {
                contents.set_state(state);
                contents.loss = Some(description.clone());
            })?;
        }
        if damage.is_some() {
            let hard_state = raft::state_after(store.applied(), vote.clone());
            found = found.write_replacement(&hard_state, &salvage.entries)?.install()?;
        }
        if loss.is_sole_member && loss.entries.is_some() {
            tracing::warn!(
                loss = description,
                "an operator has accepted the loss; starting without these entries"
            );
        }

        let mut log = found.open(vote.clone(), self.compression.clone())?;
        if let Some(vote) = vote.filter(|vote| log.state().vote.as_ref() != Some(vote)) {
            // Nobody needs to wait for it, because the witness has it already. A failure is final for the whole log.
            log.save_vote(vote, Box::new(drop));
        }
        if let Err(error) = self.member_file.write_state(state) {
            // A member with a full disk has to start.
            tracing::warn!(%error, "can't record that no entries are in doubt; the next start tries again");
        }

        self.note_repair_of_log(damage, has_lost_witness);
        continue_after_state(&mut log, &store)?;
        Ok((log, store))
    }

    fn note_repair_of_log(&self, damage: Option<String>, has_lost_witness: bool) {
        if let Some(damage) = damage {
            self.member_file.note_repair(Part::Log, &damage);
        } else if has_lost_witness {
            self.member_file.note_repair(Part::Log, &format!("{} is missing or damaged", log::WITNESS_FILE));
        } else if self.member_file.contents().repairing == Some(Part::Log) {
            self.member_file.note_repair(Part::Log, "the log has failed before the restart");
        }
    }
}

/// Makes the log continue the state, and makes a snapshot reach the beginning of the log.
fn continue_after_state(log: &mut Log, store: &Store) -> Result<(), StartError> {
    if let Some(applied) = store.applied() {
        raft::drop_conflicting_entries(log, applied).map_err(inconsistent)?;
    }

    // The snapshot was damaged, or the state is ahead of the entries that were durable in this member's log, because a
    // majority had them.
    let purged = log.state().purged.map(|purged| purged.index);
    if store.newest_snapshot().map(|file| file.entry_id.index) < purged
        && let Err(error) = store.snapshot()
    {
        tracing::error!(%error, "can't write a snapshot; until then only the state database has all data");
    }
    Ok(())
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, StartError> {
    executor::blocking(work).await.map_err(|error| StartError::Inconsistent(error.to_string()))
}

/// Whether the cluster has no other member. `members` is their number in the state. The flags count only if neither the
/// state nor `member.json` knows.
pub(crate) fn has_no_peers(contents: &MemberJson, members: Option<usize>, has_others_in_flags: bool) -> bool {
    // Only a member with others records a doubt. While it catches up, its state passes through earlier memberships.
    if contents.state().doubt().is_some() {
        return false;
    }

    let recorded = contents.peers.as_ref().map(|peers| peers.urls.len() + 1);
    match members.max(recorded) {
        Some(members) => members == 1 && (recorded.is_some() || !has_others_in_flags),
        None => !has_others_in_flags || contents.has_founded_alone(),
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
        // Nobody receives the outcome if the start was cancelled.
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
