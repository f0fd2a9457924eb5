//! Verifies the files of a stopped member and predicts what its next start would do. Nothing is changed: files are only
//! read. The state database can't be opened without writing to it, so a copy is opened.
//!
//! ```text
//! member.json   log segments   snapshot files   state database (copy)
//!      '-------------'------- FoundState ------'--------------'--> expected_start: what a start would do
//! ```

mod state;

use super::read_only::ReadOnlyFiles;
use super::{BackupError, Progress};
use crate::log::{self, EndCondition, EntryId, FoundLog, OpenError, WITNESS_FILE, WitnessLocation};
use crate::node::local_data_dir::LocalDataDir;
use crate::node::member_file::MemberJson;
use crate::node::recovery::open::{has_no_peers, known_loss};
use crate::node::recovery::stamps::Stamps;
use crate::node::recovery::{Loss, State};
use crate::node::{DataDirError, Identity, MEMBER_FILE, MemberFile, restore_guard};
use crate::raft;
use crate::snapshots;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Result of checking a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckReport {
    /// Identity of the member. `None` if it can't be read.
    pub identity: Option<Identity>,
    /// Result for each checked file.
    pub files: Vec<CheckedFile>,
    /// What a start would do.
    pub expected_start: ExpectedStart,
}

/// A file, or a directory whose files belong together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckedFile {
    /// Path relative to the data directory.
    pub file: String,
    /// State of the file.
    pub condition: FileCondition,
}

/// State of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileCondition {
    /// The file is intact. Describes its content.
    Good(String),
    /// The file is incomplete because the member stopped unexpectedly. This is harmless; describes how the next start
    /// handles it.
    Unfinished(String),
    /// The file is damaged.
    Damaged(String),
}

impl CheckReport {
    /// Whether nothing is damaged and the member can start.
    pub fn is_good(&self) -> bool {
        let damaged = |checked: &CheckedFile| matches!(checked.condition, FileCondition::Damaged(_));
        matches!(self.expected_start, ExpectedStart::Starts(_)) && !self.files.iter().any(damaged)
    }
}

/// Verifies all files of a stopped member. `scratch` is a directory for a temporary copy of the state
/// database and needs enough space for it. Blocks.
///
/// # Errors
/// If the directory is in use or not a data directory, or on I/O errors. Damaged files are not errors but
/// part of the report.
pub fn check(path: &Path, scratch: &Path, progress: Progress<'_>) -> Result<CheckReport, BackupError> {
    let is_data_dir = ["member.json", "log", "snapshots"].iter().any(|name| path.join(name).exists());
    if !is_data_dir {
        return Err(BackupError::NotADataDir(path.to_owned()));
    }

    let directory = LocalDataDir::lock_existing(path)?;
    let mut checker = Checker { files: Vec::new(), found: FoundState::default() };
    let member_file = Arc::new(checker.member_file(&directory)?);
    let mut log = checker.log(&directory, &member_file.contents())?;
    checker.snapshots(&directory)?;
    checker.state(&directory, scratch, progress)?;

    let identity = member_file.identity();
    let has_peers = !has_no_peers(&member_file.contents(), None, true);
    let expected_start = match identity {
        Some(_) => match check_parts(&directory, &member_file, &log, checker.found.state.flatten()) {
            Ok(()) => checker.found.expected_start_with(&mut log, &member_file),
            Err(DataDirError::Leftover(leftover)) if leftover.is_ahead && has_peers => {
                Ok(ExpectedStart::NeedsOthers(leftover.to_string()))
            }
            Err(refusal) => Ok(ExpectedStart::Fails(refusal.to_string())),
        },
        None => Ok(ExpectedStart::Fails(
            "the identity of the member can't be read; put member.json back, or move all files away so that the member \
             gets the data of the others: if there are none, restore a backup".to_owned(),
        )),
    };
    let expected_start =
        expected_start.map_err(|source| BackupError::Io { path: directory.log(), source })?;
    Ok(CheckReport { identity, files: checker.files, expected_start })
}

/// Fails as a start does if the parts of the directory don't belong together.
fn check_parts(
    directory: &LocalDataDir,
    member_file: &Arc<MemberFile>,
    log: &FoundLog,
    applied: Option<EntryId>,
) -> Result<(), DataDirError> {
    restore_guard::check(directory.own_path())?;
    let stamps = Stamps::new(directory, Arc::clone(member_file));
    stamps.check()?;
    if let Some(leftover) = stamps.find_leftover(log, applied.map(|entry| entry.index))? {
        return Err(DataDirError::Leftover(leftover));
    }
    match raft::are_of_one_log(log.votes()) {
        Ok(true) => Ok(()),
        Ok(false) => Err(DataDirError::ForeignPart(directory.log())),
        Err(source) => Err(DataDirError::Io { path: directory.log(), source }),
    }
}

/// Results of a check so far.
struct Checker {
    files: Vec<CheckedFile>,
    found: FoundState,
}

impl Checker {
    fn note(&mut self, file: String, condition: FileCondition) {
        self.files.push(CheckedFile { file, condition });
    }

    fn member_file(&mut self, directory: &LocalDataDir) -> Result<MemberFile, BackupError> {
        let path = directory.own_path();
        let member_file = MemberFile::read(Arc::new(ReadOnlyFiles::new(path)), path)?;

        let is_damaged = member_file.damage().iter().any(|(name, _)| *name == MEMBER_FILE);
        if let Some(identity) = member_file.identity().filter(|_| !is_damaged) {
            let description = format!("member {:x} of cluster {:x}", identity.member, identity.cluster);
            self.note(MEMBER_FILE.to_owned(), FileCondition::Good(description));
        }
        for (name, reason) in member_file.damage() {
            self.note((*name).to_owned(), FileCondition::Damaged(reason.clone()));
        }
        Ok(member_file)
    }

    fn log(&mut self, directory: &LocalDataDir, member: &MemberJson) -> Result<FoundLog, BackupError> {
        let root = Arc::new(ReadOnlyFiles::new(directory.own_path()));
        let witness = WitnessLocation { directory: root, is_expected: member.witness };
        let files = Arc::new(ReadOnlyFiles::new(&directory.log()));
        let mut log =
            FoundLog::read(files, Some(witness), log::Options::default()).map_err(|error| match error {
                OpenError::Io { file, source } => {
                    BackupError::Io { path: directory.log().join(file), source }
                }
                damaged => BackupError::Io { path: directory.log(), source: io::Error::other(damaged) },
            })?;
        if member.log {
            log.expect_segments();
        }

        let needed = raft::required_state(&log);
        self.found.needed = needed.map_err(|source| BackupError::Io { path: directory.log(), source })?;
        if let ([run], []) = (log.runs(), log.damage()) {
            self.found.log = run.range();
            let description = match run.range() {
                Some((first, last)) => format!("entries {first} to {last}, {} bytes", log.size()),
                None => format!("no entries, {} bytes", log.size()),
            };
            self.note("log".to_owned(), FileCondition::Good(description));
        }

        for damage in log.damage() {
            let description = format!("at byte {}: {}", damage.offset, damage.reason);
            self.note(damage.file(), FileCondition::Damaged(description));
        }
        if log.end().condition == EndCondition::Uncertain
            || (log.end().is_intact() && log.has_incomplete_record())
        {
            let description =
                "it ends as it does after a crash during a write; a start drops the incomplete record";
            self.note("log".to_owned(), FileCondition::Unfinished(description.to_owned()));
        }
        if log.has_lost_witness() {
            self.note(WITNESS_FILE.to_owned(), FileCondition::Damaged("it is missing or damaged".to_owned()));
        }
        Ok(log)
    }

    fn snapshots(&mut self, directory: &LocalDataDir) -> Result<(), BackupError> {
        let files = ReadOnlyFiles::new(&directory.snapshots());
        for name in snapshots::names(&files)? {
            let file = format!("snapshots/{name}");
            match snapshots::verify(&files, &name) {
                Ok(snapshot) => {
                    self.found.note_membership(snapshot.membership.clone());
                    self.found.snapshots.push((name, snapshot.entry_id));
                    let revision = snapshot.revision;
                    let index = snapshot.entry_id.index;
                    let description =
                        format!("revision {revision} at entry {index}, {} bytes", snapshot.size);
                    self.note(file, FileCondition::Good(description));
                }
                Err(error) => self.note(file, FileCondition::Damaged(error.to_string())),
            }
        }

        for description in files.skipped_changes() {
            self.note("snapshots".to_owned(), FileCondition::Unfinished(description));
        }
        Ok(())
    }

    fn state(
        &mut self,
        directory: &LocalDataDir,
        scratch: &Path,
        progress: Progress<'_>,
    ) -> Result<(), BackupError> {
        match state::read(&directory.state(), scratch, progress)? {
            state::Read::None => {}
            state::Read::Good(metadata) => {
                let applied = metadata.applied.map_or(0, |applied| applied.index);
                self.found.state = Some(metadata.applied);
                self.found.note_membership(metadata.membership.clone());
                let description = format!("revision {} at entry {applied}", metadata.revision);

                // The state database is flushed before a snapshot is written. One that was received is beyond the log.
                let newest = self.found.snapshots.first().map_or(0, |(_, last)| last.index);
                let is_received = self.found.log.is_none_or(|(first, last)| newest < first || newest > last);
                let condition = if applied < newest && is_received {
                    FileCondition::Unfinished(format!(
                        "{description}; a start builds it from the snapshot of entry {newest}"
                    ))
                } else if applied < newest {
                    FileCondition::Damaged(format!(
                        "{description}, but there is a snapshot of entry {newest}: the records between them are lost"
                    ))
                } else {
                    FileCondition::Good(description)
                };
                self.note("state".to_owned(), condition);
            }
            state::Read::Damaged(reason) => {
                self.found.state_is_damaged = true;
                self.note("state".to_owned(), FileCondition::Damaged(reason));
            }
        }
        Ok(())
    }
}

/// What a start would do. The prediction has to match the decisions of `store::open`. Those about the log are the
/// start's own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExpectedStart {
    /// The member starts. Says with which state.
    Starts(String),
    /// The member recovers only with the help of other members. Says why, and what to do otherwise.
    NeedsOthers(String),
    /// The start fails. Says why, and what to do.
    Fails(String),
}

/// The files found, as far as they matter for the decision.
#[derive(Clone, Debug, Default)]
struct FoundState {
    /// Last entry that the state has to contain, because the log begins after it.
    needed: Option<u64>,
    /// First and last entry of the log.
    log: Option<(u64, u64)>,
    /// Last applied entry of an intact state database.
    state: Option<Option<EntryId>>,
    state_is_damaged: bool,
    /// Names and last entries of intact snapshots, newest first.
    snapshots: Vec<(String, EntryId)>,
    /// The latest membership in those: the entry that has set it, and the number of members.
    members: Option<(EntryId, usize)>,
}

impl FoundState {
    fn note_membership(&mut self, membership: Option<(EntryId, bytes::Bytes)>) {
        let members = membership.and_then(|(at, encoded)| Some((at, raft::members(encoded).ok()?.len())));
        self.members = self.members.max(members);
    }

    /// What a start would do with this state and this log.
    fn expected_start_with(&self, log: &mut FoundLog, member_file: &MemberFile) -> io::Result<ExpectedStart> {
        let member = &member_file.contents();
        let with_state = self.expected_start();
        let ExpectedStart::Starts(state) = with_state else { return Ok(with_state) };
        let applied = self.state.flatten().max(self.snapshots.first().map(|(_, last)| *last));
        if applied.is_some() {
            log.expect_segments();
        }

        let salvage = raft::salvage(log, applied)?;
        let has_other_members = member.state() != State::Alone && self.members.is_none();
        if has_no_peers(member, self.members.map(|(_, count)| count), has_other_members) {
            if let Some(loss) = known_loss(log, &salvage, member)
                && member_file.acceptance_of(&loss)?.is_none()
            {
                let missing = Loss { last: salvage.last, is_log_missing: log.is_empty(), ..Loss::default() };
                if missing.is_total() {
                    let problem =
                        "it has none of its data; mount log/, snapshots/ and state/, or restore a backup";
                    return Ok(ExpectedStart::Fails(problem.to_owned()));
                }
                return Ok(ExpectedStart::Fails(format!(
                    "it has lost {loss}, and its cluster has no other member; restore a backup, or start it once and \
                     then accept the loss with `pintle ctl accept-loss`"
                )));
            }
        } else if let Some(doubt) = salvage.doubt.or(member.state().doubt()).filter(|doubt| doubt.is_damage) {
            let entries = doubt.describe(salvage.last);
            let hint = if log.is_empty() { "; if log/ is on another disk, mount that first" } else { "" };
            return Ok(ExpectedStart::NeedsOthers(format!(
                "it has lost {entries}, and gets them from the other members{hint}"
            )));
        } else if log.may_have_lost_vote() || member.state() == State::Rejoining {
            return Ok(ExpectedStart::NeedsOthers(
                "it has lost its vote, and asks a majority for a new member ID".to_owned(),
            ));
        }

        let repair = if log.damage().is_empty() {
            ""
        } else {
            "; the damaged log is replaced by what the state lacks"
        };
        Ok(ExpectedStart::Starts(format!("{state}{repair}")))
    }

    /// What a start would do with this state.
    fn expected_start(&self) -> ExpectedStart {
        let is_sufficient = |index: Option<u64>| index >= self.needed;
        let snapshot = self.snapshots.iter().find(|(_, last)| is_sufficient(Some(last.index)));
        let state = self.state.map(|applied| applied.map(|applied| applied.index));
        let state = state.filter(|applied| is_sufficient(*applied));
        match (state, snapshot) {
            (Some(applied), Some((_, last))) if applied < Some(last.index) => self.rebuilt(snapshot),
            (Some(applied), _) => {
                ExpectedStart::Starts(format!("the state database is used{}", self.rest(applied)))
            }
            (None, Some(_)) => self.rebuilt(snapshot),
            (None, None) if self.needed.is_none() => self.rebuilt(None),
            (None, None) => ExpectedStart::NeedsOthers(format!(
                "the log lacks everything up to entry {}, and neither the state database nor a snapshot has it; the \
                 member asks the others for a snapshot: if there is none, restore a backup",
                self.needed.unwrap_or_default()
            )),
        }
    }

    fn rebuilt(&self, snapshot: Option<&(String, EntryId)>) -> ExpectedStart {
        let reason = match (self.state_is_damaged, self.state) {
            (true, _) => "the state database is damaged: it is set aside, and a new one is",
            (false, Some(_)) => "the state database is outdated: a new one is",
            (false, None) => "the state database is missing or incomplete: a new one is",
        };

        ExpectedStart::Starts(match snapshot {
            Some((name, last)) => {
                format!("{reason} built from snapshots/{name}{}", self.rest(Some(last.index)))
            }
            None => format!("{reason} built from the beginning{}", self.rest(None)),
        })
    }

    /// Describes the log entries after `applied`.
    fn rest(&self, applied: Option<u64>) -> String {
        match self.log {
            Some((first, last)) if Some(last) > applied => {
                let from = applied.map_or(first, |applied| first.max(applied + 1));
                format!(" with log entries {from} to {last}")
            }
            _ => String::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(index: u64) -> EntryId {
        EntryId { term: 1, index }
    }

    fn found() -> FoundState {
        FoundState {
            needed: Some(10),
            log: Some((11, 30)),
            state: Some(Some(at(25))),
            snapshots: vec![("b".to_owned(), at(20)), ("a".to_owned(), at(10))],
            ..FoundState::default()
        }
    }

    fn starts(found: &FoundState) -> String {
        match found.expected_start() {
            ExpectedStart::Starts(description) => description,
            other => panic!("{other:?}"),
        }
    }

    fn needs_snapshot(found: &FoundState) -> String {
        match found.expected_start() {
            ExpectedStart::NeedsOthers(reason) => reason,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn uses_the_newest_intact_and_sufficient_state() {
        let good = found();
        assert_eq!(starts(&good), "the state database is used with log entries 26 to 30");

        let damaged = FoundState { state: None, state_is_damaged: true, ..found() };
        assert_eq!(
            starts(&damaged),
            "the state database is damaged: it is set aside, and a new one is built from snapshots/b with log \
             entries 21 to 30"
        );

        let behind = FoundState { state: Some(Some(at(15))), ..found() };
        assert!(
            starts(&behind)
                .starts_with("the state database is outdated: a new one is built from snapshots/b")
        );

        let older = FoundState { state: None, snapshots: vec![("a".to_owned(), at(10))], ..found() };
        assert!(starts(&older).contains("snapshots/a with log entries 11 to 30"));

        let complete_log = FoundState { log: Some((0, 3)), ..FoundState::default() };
        assert_eq!(
            starts(&complete_log),
            "the state database is missing or incomplete: a new one is built from the beginning with log entries 0 to 3"
        );
    }

    #[test]
    fn does_not_start_with_missing_entries() {
        let nothing = FoundState { state: None, snapshots: Vec::new(), ..found() };
        assert!(needs_snapshot(&nothing).contains("up to entry 10"));

        let short =
            FoundState { state: Some(Some(at(9))), snapshots: vec![("a".to_owned(), at(8))], ..found() };
        needs_snapshot(&short);
    }
}
