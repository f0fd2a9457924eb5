//! Verifies the files of a stopped member and predicts what its next start would do. Nothing is changed: files are only
//! read. The state database can't be opened without writing to it, so a copy is opened.
//!
//! ```text
//! member.json   log segments   snapshot files   state database (copy)
//!      '-------------'------- FoundState ------'--------------'--> expected_start: what a start would do
//! ```

mod expected_start;
mod state;

pub use expected_start::ExpectedStart;

use super::read_only::ReadOnlyFiles;
use super::{BackupError, Progress};
use crate::log::{self, Log, OpenError};
use crate::node::local_data_dir::LocalDataDir;
use crate::node::{DataDirError, Identity};
use crate::raft::required_index;
use crate::snapshots;
use expected_start::FoundState;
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
