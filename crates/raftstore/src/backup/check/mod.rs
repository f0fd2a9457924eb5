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
use crate::log::{self, Log, OpenError};
use crate::node::local_data_dir::LocalDataDir;
use crate::node::{DataDirError, Identity};
use crate::raft::required_index;
use crate::snapshots;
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
    let identity = checker.identity(&directory)?;
    checker.log(&directory)?;
    checker.snapshots(&directory)?;
    checker.state(&directory, scratch, progress)?;

    let expected_start = checker.found.expected_start();
    Ok(CheckReport { identity, files: checker.files, expected_start })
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

    fn identity(&mut self, directory: &LocalDataDir) -> Result<Option<Identity>, BackupError> {
        let file = "member.json".to_owned();

        match directory.identity() {
            Ok(Some(identity)) => {
                let description = format!("member {:x} of cluster {:x}", identity.member, identity.cluster);
                self.note(file, FileCondition::Good(description));
                Ok(Some(identity))
            }
            Ok(None) => {
                self.note(file, FileCondition::Damaged("it is missing".to_owned()));
                self.found.identity_is_lost = true;
                Ok(None)
            }
            Err(DataDirError::Unreadable { reason, .. }) => {
                self.note(file, FileCondition::Damaged(reason));
                self.found.identity_is_lost = true;
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }

    fn log(&mut self, directory: &LocalDataDir) -> Result<(), BackupError> {
        let files = Arc::new(ReadOnlyFiles::new(&directory.log()));
        match Log::open(Arc::clone(&files) as Arc<dyn crate::files::Files>, log::Options::default()) {
            Ok(log) => {
                self.found.needed = required_index(&log)
                    .map_err(|source| BackupError::Io { path: directory.log(), source })?;
                self.found.log = log.range();
                let description = match log.range() {
                    Some((first, last)) => format!("entries {first} to {last}, {} bytes", log.size()),
                    None => format!("no entries, {} bytes", log.size()),
                };
                self.note("log".to_owned(), FileCondition::Good(description));
            }
            Err(OpenError::Damaged { file, offset, reason }) => {
                self.found.log_is_damaged = Some(format!("log/{file}"));
                let description = format!("at byte {offset}: {reason}");
                self.note(format!("log/{file}"), FileCondition::Damaged(description));
            }
            Err(OpenError::Io { file, source }) => {
                return Err(BackupError::Io { path: directory.log().join(file), source });
            }
        }

        for description in files.skipped_changes() {
            self.note("log".to_owned(), FileCondition::Unfinished(description));
        }
        Ok(())
    }

    fn snapshots(&mut self, directory: &LocalDataDir) -> Result<(), BackupError> {
        let files = ReadOnlyFiles::new(&directory.snapshots());
        for name in snapshots::names(&files)? {
            let file = format!("snapshots/{name}");
            match snapshots::verify(&files, &name) {
                Ok(snapshot) => {
                    self.found.snapshots.push((name, snapshot.entry_id.index));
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
                self.found.state = Some(metadata.applied.map(|applied| applied.index));
                let description = format!("revision {} at entry {applied}", metadata.revision);

                // The state database is flushed before a snapshot is written.
                let newest = self.found.snapshots.first().map_or(0, |(_, index)| *index);
                let condition = if applied < newest {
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

/// What a start would do. The prediction has to match the decisions of `store::open` and `log::recover`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExpectedStart {
    /// The member starts. Says with which state.
    Starts(String),
    /// The member starts only if it gets a snapshot from another member. Says why, and what to do otherwise.
    NeedsSnapshot(String),
    /// The start fails. Says why, and what to do.
    Fails(String),
}

/// The files found, as far as they matter for the decision.
#[derive(Clone, Debug, Default)]
struct FoundState {
    identity_is_lost: bool,
    /// Name of the damaged segment.
    log_is_damaged: Option<String>,
    /// Last entry that the state has to contain, because the log begins after it.
    needed: Option<u64>,
    /// First and last entry of the log.
    log: Option<(u64, u64)>,
    /// Last applied entry of an intact state database.
    state: Option<Option<u64>>,
    state_is_damaged: bool,
    /// Names and last entries of intact snapshots, newest first.
    snapshots: Vec<(String, u64)>,
}

impl FoundState {
    fn expected_start(&self) -> ExpectedStart {
        if self.identity_is_lost {
            return ExpectedStart::Fails(
                "the identity of the member can't be read; remove this member and add it again with an empty data \
                 directory or, if it is the only one, restore a backup"
                    .to_owned(),
            );
        }
        if let Some(segment) = &self.log_is_damaged {
            return ExpectedStart::Fails(format!(
                "{segment} is damaged, and a log with missing entries can't be used; remove this member and add it \
                 again with an empty data directory or, if it is the only one, restore a backup"
            ));
        }

        let is_sufficient = |index: Option<u64>| index >= self.needed;
        let snapshot = self.snapshots.iter().find(|(_, index)| is_sufficient(Some(*index)));
        let state = self.state.filter(|applied| is_sufficient(*applied));
        match (state, snapshot) {
            (Some(applied), Some((_, index))) if applied < Some(*index) => self.rebuilt(snapshot),
            (Some(applied), _) => {
                ExpectedStart::Starts(format!("the state database is used{}", self.rest(applied)))
            }
            (None, Some(_)) => self.rebuilt(snapshot),
            (None, None) if self.needed.is_none() => self.rebuilt(None),
            (None, None) => ExpectedStart::NeedsSnapshot(format!(
                "the log lacks everything up to entry {}, and neither the state database nor a snapshot has it; the \
                 member asks the others for a snapshot: if there is none, restore a backup",
                self.needed.unwrap_or_default()
            )),
        }
    }

    fn rebuilt(&self, snapshot: Option<&(String, u64)>) -> ExpectedStart {
        let reason = match (self.state_is_damaged, self.state) {
            (true, _) => "the state database is damaged: it is set aside, and a new one is",
            (false, Some(_)) => "the state database is outdated: a new one is",
            (false, None) => "the state database is missing or incomplete: a new one is",
        };

        ExpectedStart::Starts(match snapshot {
            Some((name, index)) => {
                format!("{reason} built from snapshots/{name}{}", self.rest(Some(*index)))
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

    fn found() -> FoundState {
        FoundState {
            needed: Some(10),
            log: Some((11, 30)),
            state: Some(Some(25)),
            snapshots: vec![("b".to_owned(), 20), ("a".to_owned(), 10)],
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
            ExpectedStart::NeedsSnapshot(reason) => reason,
            other => panic!("{other:?}"),
        }
    }

    fn start_error(found: &FoundState) -> String {
        match found.expected_start() {
            ExpectedStart::Fails(reason) => reason,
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

        let behind = FoundState { state: Some(Some(15)), ..found() };
        assert!(
            starts(&behind)
                .starts_with("the state database is outdated: a new one is built from snapshots/b")
        );

        let older = FoundState { state: None, snapshots: vec![("a".to_owned(), 10)], ..found() };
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

        let short = FoundState { state: Some(Some(9)), snapshots: vec![("a".to_owned(), 8)], ..found() };
        needs_snapshot(&short);

        let log = FoundState { log_is_damaged: Some("log/1.log".to_owned()), ..found() };
        assert!(start_error(&log).contains("log/1.log is damaged"));
        start_error(&FoundState { identity_is_lost: true, ..found() });
    }
}
