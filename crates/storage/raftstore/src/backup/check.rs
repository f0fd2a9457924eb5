//! Verifies all files of a stopped member, and changes nothing.

use super::remains::{Remains, Summary, read_files};
use super::stopped_dir::{self, StoppedDataDir};
use super::{BackupError, Progress};
use crate::files::Files;
use crate::log::{FoundLog, WITNESS_FILE};
use crate::node::directory::restore_guard;
use crate::node::{DataDir, DataDirError, MEMBER_FILE, MemberFile};
use crate::snapshots;
use crate::store::{FoundState, UnusableDatabase};
use std::path::Path;
use std::sync::Arc;

/// Result of checking a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckReport {
    /// Result for each checked file.
    pub files: Vec<CheckedFile>,
    /// Whether the directory is whole, and how far it is intact.
    pub summary: Summary,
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
    /// The file is incomplete because the member stopped unexpectedly. This is harmless.
    Unfinished(String),
    /// The file is damaged.
    Damaged(String),
}

impl CheckReport {
    /// Whether the directory is whole, and nothing is damaged.
    pub fn is_good(&self) -> bool {
        let damaged = |checked: &CheckedFile| matches!(checked.condition, FileCondition::Damaged(_));
        self.summary.flaw.is_none() && !self.files.iter().any(damaged)
    }
}

/// Verifies all files of a stopped member. `scratch` needs space for a copy of the state database. Blocks.
///
/// # Errors
/// If the directory is in use or not a data directory, or on I/O errors. Damaged files are not errors but
/// part of the report.
pub fn check(path: &Path, scratch: &Path, progress: Progress<'_>) -> Result<CheckReport, BackupError> {
    let stopped = StoppedDataDir::open(stopped_dir::lock(path)?, scratch, progress)?;
    let unreadable_databases = stopped.unreadable_databases.clone();
    let data_dir: Arc<dyn DataDir> = Arc::new(stopped);
    let member_file = MemberFile::open(&*data_dir)?;
    let found = read_files(&data_dir, &member_file)?;

    let mut checker = Checker::default();
    checker.member_file(&member_file);
    checker.log(&found.log);
    checker.snapshots(&*data_dir.snapshot_files()?)?;
    checker.state(&found.state, unreadable_databases);

    let mut summary = Remains::of(data_dir, &member_file, found)?.summary;
    match restore_guard::check(path) {
        Err(DataDirError::NotRestored { fault, .. }) => summary.flaw = Some(fault.to_string()),
        checked => checked?,
    }
    Ok(CheckReport { files: checker.files, summary })
}

/// Results of a check so far.
#[derive(Default)]
struct Checker {
    files: Vec<CheckedFile>,
}

impl Checker {
    fn note(&mut self, file: &str, condition: FileCondition) {
        self.files.push(CheckedFile { file: file.to_owned(), condition });
    }

    fn member_file(&mut self, member_file: &MemberFile) {
        let is_damaged = member_file.damage().iter().any(|(name, _)| *name == MEMBER_FILE);
        if let Some(identity) = member_file.identity().filter(|_| !is_damaged) {
            let description = format!("member {:x} of cluster {:x}", identity.member, identity.cluster);
            self.note(MEMBER_FILE, FileCondition::Good(description));
        }
        for (name, reason) in member_file.damage() {
            self.note(name, FileCondition::Damaged(reason.clone()));
        }
    }

    fn log(&mut self, log: &FoundLog) {
        if log.damage().is_empty() && !log.is_empty() {
            let description = match log.run().range() {
                Some((first, last)) => format!("entries {first} to {last}, {} bytes", log.size()),
                None => format!("no entries, {} bytes", log.size()),
            };
            self.note("log", FileCondition::Good(description));
        }

        for damage in log.damage() {
            let description = format!("at byte {}: {}", damage.offset, damage.reason);
            self.note(&damage.file(), FileCondition::Damaged(description));
        }
        if log.damage().is_empty() && log.has_incomplete_record() {
            self.note("log", FileCondition::Unfinished("a crash has interrupted its last write".to_owned()));
        }
        if log.has_lost_witness() {
            self.note(WITNESS_FILE, FileCondition::Damaged("it is missing or damaged".to_owned()));
        }
    }

    fn snapshots(&mut self, files: &dyn Files) -> Result<(), BackupError> {
        for name in snapshots::complete_names(files)? {
            let condition = match snapshots::verify(files, &name) {
                Ok(snapshot) => FileCondition::Good(format!(
                    "revision {} at entry {}, {} bytes",
                    snapshot.revision, snapshot.entry_id.index, snapshot.size
                )),
                Err(error) => FileCondition::Damaged(error.to_string()),
            };
            self.note(&format!("snapshots/{name}"), condition);
        }

        for name in snapshots::unfinished_names(files)? {
            let description = "the member has stopped while it wrote or received it".to_owned();
            self.note(&format!("snapshots/{name}"), FileCondition::Unfinished(description));
        }
        Ok(())
    }

    fn state(&mut self, state: &FoundState, unreadable_databases: Vec<String>) {
        for reason in unreadable_databases {
            self.note("state", FileCondition::Damaged(reason));
        }
        for unusable in state.unusable_databases() {
            self.note(
                "state",
                match unusable {
                    UnusableDatabase::Damaged(reason) => FileCondition::Damaged(reason.clone()),
                    UnusableDatabase::Incomplete => {
                        FileCondition::Unfinished("a database is incomplete".to_owned())
                    }
                },
            );
        }

        if let Some(revision) = state.revision_in_database() {
            let applied = state.applied_in_database().map_or(0, |applied| applied.index);
            self.note("state", FileCondition::Good(format!("revision {revision} at entry {applied}")));
        }
    }
}
