//! Reads the files of a member, and finds out whether they are whole. It moves and removes nothing.
//!
//! A start, a running member that has found damage, `pintle ctl check` and the offline procedure all ask this code.

use super::Directory;
use crate::executor::BlockingTask;
use crate::log::{self, EntryId, FoundLog, WitnessLocation};
use crate::node::directory::member_file::MemberJson;
use crate::node::{DataDir, DataDirError, MemberFile, Part, StartError};
use crate::raft::{self, Gap};
use crate::store::{self, FoundState};
use std::io;
use std::sync::Arc;

/// The log and the state of a directory, as they are on disk.
#[derive(Debug)]
pub(crate) struct FoundFiles {
    pub(crate) log: FoundLog,
    pub(crate) state: FoundState,
}

/// Why a directory is not whole.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Flaw {
    #[error("it is empty")]
    Empty,
    #[error("it has data, but no member.json says whose it is ({0})")]
    NoIdentity(String),
    #[error("its log/ is empty or missing")]
    NoLog,
    #[error("its log/ and its other files belong to different data directories")]
    Mixed,
    #[error("{gap}{}", in_parentheses(damage))]
    Gap { gap: Gap, damage: Vec<String> },
    #[error("its member has lost data, and has begun to rejoin with a new ID")]
    Rejoining,
}

impl Flaw {
    pub(super) fn directory(&self) -> Directory {
        match self {
            Flaw::Empty => Directory::Empty,
            Flaw::NoLog => Directory::NoLog,
            Flaw::Gap { .. } | Flaw::Rejoining => Directory::Damaged,
            Flaw::NoIdentity(_) | Flaw::Mixed => Directory::Mixed,
        }
    }

    /// The flaw that `member.json` and the names of the files show. It creates no directory, and opens no database. Blocks.
    pub(crate) fn of_names(
        data_dir: &dyn DataDir,
        member_file: &MemberFile,
    ) -> Result<Option<Flaw>, DataDirError> {
        if member_file.identity().is_none() {
            for part in [Part::Log, Part::Snapshot, Part::State] {
                if !data_dir.names(part)?.is_empty() {
                    return Ok(Some(Flaw::NoIdentity(member_file.why_unreadable())));
                }
            }
            return Ok(Some(Flaw::Empty));
        }

        let contents = member_file.contents();
        if contents.state == super::State::Rejoining {
            return Ok(Some(Flaw::Rejoining));
        }
        let has_log = data_dir.names(Part::Log)?.iter().any(|name| log::is_segment(name));
        Ok((contents.log && !has_log).then_some(Flaw::NoLog))
    }

    /// The flaw of a log beside the state whose last entry is `applied`.
    pub(super) fn of_log(
        log: &FoundLog,
        applied: Option<EntryId>,
        member: &MemberJson,
    ) -> io::Result<Option<Flaw>> {
        if log.is_empty() && (applied.is_some() || !log.damage().is_empty()) {
            return Ok(Some(Flaw::NoLog));
        }
        if !raft::are_of_one_log(log.votes())? {
            return Ok(Some(Flaw::Mixed));
        }

        Ok(match raft::find_gap(log, applied)? {
            // Releases before 0.5.0 write entries to the state before their own log has them.
            Some(Gap::StateAhead(_)) if !member.logs_first => None,
            gap => gap.map(|gap| Flaw::Gap { gap, damage: describe_damage(log).into_iter().collect() }),
        })
    }
}

impl FoundFiles {
    /// Reads the log and the state in parallel. Blocks until all data is read.
    pub(crate) fn read(
        data_dir: &Arc<dyn DataDir>,
        member: &MemberJson,
        log_options: log::Options,
        store_options: store::Options,
    ) -> Result<FoundFiles, StartError> {
        let reading = {
            let (data_dir, member) = (Arc::clone(data_dir), member.clone());
            BlockingTask::begin(move || read_log(&*data_dir, &member, log_options))
        };
        let state = FoundState::read(store_options);
        let log = reading.finish()?;

        let mut state = state?;
        if let Some(logged) = raft::logged_state(&log).map_err(unreadable_log)? {
            state.find_received(logged)?;
        }
        Ok(FoundFiles { log, state })
    }

    /// Why these files are not whole; `None` if they are.
    pub(crate) fn flaw(&self, member: &MemberJson) -> Result<Option<Flaw>, StartError> {
        if let Some(membership) = self.state.membership()
            && raft::has_other_members(&self.log, membership).map_err(unreadable_log)?
        {
            return Ok(Some(Flaw::Mixed));
        }

        let mut flaw = Flaw::of_log(&self.log, self.state.applied(), member).map_err(unreadable_log)?;
        if let Some(Flaw::Gap { damage, .. }) = &mut flaw {
            damage.extend(self.state.damage());
        }
        Ok(flaw)
    }

    /// Whether the disk has returned an error for some file. The error may pass.
    pub(super) fn has_read_errors(&self) -> bool {
        self.log.has_read_errors() || self.state.has_read_errors()
    }

    /// Whether there is more than the initial membership.
    pub(super) fn has_entries(&self) -> bool {
        let last_in_log = self.log.run().range().map(|(_, last)| last);
        last_in_log.max(self.state.applied().map(|applied| applied.index)) > Some(0)
    }
}

/// Reads the log of a directory. Blocks.
pub(super) fn read_log(
    data_dir: &dyn DataDir,
    member: &MemberJson,
    options: log::Options,
) -> Result<FoundLog, StartError> {
    let witness = WitnessLocation { directory: data_dir.files(), is_expected: member.witness };
    let mut log = FoundLog::read(data_dir.log_files()?, Some(witness), options)?;
    if member.log {
        log.expect_segments();
    }
    Ok(log)
}

/// Describes the first damaged place, and counts the others.
pub(super) fn describe_damage(log: &FoundLog) -> Option<String> {
    match log.damage() {
        [] => None,
        [only] => Some(only.to_string()),
        [first, others @ ..] => Some(format!("{first}; damaged places after it: {}", others.len())),
    }
}

fn in_parentheses(damage: &[String]) -> String {
    if damage.is_empty() { String::new() } else { format!(" ({})", damage.join("; ")) }
}

/// The error for an entry or a vote that was intact a moment ago.
pub(crate) fn unreadable_log(source: io::Error) -> StartError {
    StartError::Log(log::OpenError::Io { file: "the log".to_owned(), source })
}
