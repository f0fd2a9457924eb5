//! Reports repairs, because a disk that has damaged data once may be failing. Also the way in which an operator accepts
//! a loss that can't be repaired.

use super::data_dir::DataDirError;
use super::local_data_dir::LocalDataDir;
use super::member_file::{MEMBER_COPY, MEMBER_FILE, MemberFile, MemberJson};
use super::recovery::State;
use super::recovery::stamps::Stamps;
use crate::files::{Files, SystemFiles, read_small_file, remove_if_exists};
use crate::log::EntryId;
use serde::{Deserialize, Serialize};
use std::io;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The file with which an operator accepts a loss. It repeats the description of that loss, so it accepts no other one.
/// A last line has the [`remaining`](MemberJson::remaining) entry of that moment, or a later one that a voter has reported since.
pub(crate) const ACCEPTED_LOSS_FILE: &str = "accepted-loss";

/// A part of the data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Part {
    /// The Raft log, and its witness.
    Log,
    /// The state database.
    State,
    /// A snapshot.
    Snapshot,
    /// `member.json` and its copy.
    Member,
}

impl Part {
    /// All parts.
    pub const ALL: [Part; 4] = [Part::Log, Part::State, Part::Snapshot, Part::Member];

    /// Its name in logs and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Part::Log => "log",
            Part::State => "state",
            Part::Snapshot => "snapshot",
            Part::Member => "member",
        }
    }
}

impl MemberFile {
    /// Logs and counts a repair. Blocks.
    pub(super) fn note_repair(&self, part: Part, damage: &str) {
        tracing::warn!(
            part = part.name(),
            damage,
            "repairing damaged data; check the disk, which may be failing"
        );

        let counted = self.change(|contents| {
            *contents.repairs.entry(part).or_default() += 1;
            contents.repaired_at = Some((self.since_epoch)().as_secs());
            contents.repairing.take_if(|repairing| *repairing == part);
        });
        if let Err(error) = counted {
            tracing::warn!(%error, "can't record a repair; the metric does not count it");
        }
    }

    /// Number of repairs of this part since the data directory was created.
    pub fn repairs(&self, part: Part) -> u64 {
        self.contents().repairs.get(&part).copied().unwrap_or_default()
    }

    /// If an operator has accepted the loss that is described as `loss`, the last entry that must remain. Blocks.
    pub(crate) fn acceptance_of(&self, loss: &str) -> io::Result<Option<EntryId>> {
        let Ok(accepted) = read_small_file(&*self.directory, ACCEPTED_LOSS_FILE)? else { return Ok(None) };
        Ok(match accepted.strip_prefix(loss.as_bytes()) {
            None => None,
            Some([]) => Some(EntryId::default()),
            // A file that is still being written accepts nothing yet.
            Some(remaining) => serde_json::from_slice(remaining).ok(),
        })
    }

    /// Records the last entry that a voter has reported in a survey. No acceptance up to now gives that entry up.
    /// Returns the acceptance of the reported loss. A member that can't record the entry withdraws it. Blocks.
    pub(super) fn record_remaining(&self, last: EntryId) -> Option<EntryId> {
        self.write_remaining(last).unwrap_or_else(|error| {
            tracing::warn!(
                %error,
                "can't record which entries the voters have; free or repair the disk before you accept a loss"
            );
            if let Err(error) = self.withdraw_acceptance() {
                tracing::warn!(%error, "can't withdraw the acceptance of a loss");
            }
            None
        })
    }

    /// This needs no disk space. Blocks.
    fn withdraw_acceptance(&self) -> io::Result<()> {
        self.check_owner()?;
        remove_if_exists(&*self.directory, ACCEPTED_LOSS_FILE)?;
        self.directory.sync()
    }

    fn write_remaining(&self, last: EntryId) -> io::Result<Option<EntryId>> {
        let Some(loss) = self.contents().loss else { return Ok(None) };
        self.change(|contents| contents.remaining = Some(last)).map_err(io::Error::other)?;

        let Some(remaining) = self.acceptance_of(&loss)? else { return Ok(None) };
        if remaining < last {
            self.check_owner()?;
            write_acceptance(&*self.directory, &loss, Some(last))?;
        }
        Ok(Some(remaining.max(last)))
    }

    /// Stores the state of recovery. The acceptance of a loss ends with the doubt. Blocks.
    pub(super) fn write_state(&self, state: State) -> Result<(), DataDirError> {
        self.change(|contents| contents.set_state(state))?;
        if state.doubt().is_some() {
            return Ok(());
        }

        // Only now: a crash in between must not ask the operator again.
        let removed = remove_if_exists(&*self.directory, ACCEPTED_LOSS_FILE);
        removed.map_err(|source| DataDirError::Io { path: ACCEPTED_LOSS_FILE.into(), source })
    }
}

/// Lets the member in the data directory at `path` go on without the data that it has reported as lost. The member may
/// be running. Returns the description of that loss, or `None` if it has reported none.
///
/// # Errors
/// [`DataDirError`].
pub fn accept_loss(path: &Path) -> Result<Option<String>, DataDirError> {
    let accepted = accept_loss_in(Arc::new(SystemFiles::existing(path)), path)?;

    if accepted.is_some() {
        give_to(owner_of(path)?, path.join(ACCEPTED_LOSS_FILE))?;
    }
    Ok(accepted)
}

/// Lets the stopped member at `path` start with its newest snapshot and state database, although they don't fit its
/// other files. Returns their paths.
///
/// # Errors
/// [`DataDirError`], also if they are those of another data directory.
pub fn accept_newest_files(path: &Path) -> Result<Vec<PathBuf>, DataDirError> {
    let owner = owner_of(path)?;
    let directory = LocalDataDir::lock_existing(path)?;
    let member_file = MemberFile::read(Arc::new(SystemFiles::existing(path)), path)?;
    if member_file.identity().is_none() {
        return Err(member_file.unreadable());
    }

    let accepted = Stamps::new(&directory, Arc::new(member_file)).accept_newest();
    for file in [MEMBER_FILE, MEMBER_COPY].map(|name| path.join(name)) {
        if file.exists() {
            give_to(owner, file)?;
        }
    }
    accepted
}

/// The user ID of the member in a data directory.
fn owner_of(data_dir: &Path) -> Result<u32, DataDirError> {
    let path = data_dir.join(MEMBER_FILE);
    let metadata = std::fs::metadata(&path).map_err(|source| DataDirError::Io { path, source })?;
    Ok(metadata.uid())
}

/// An operator may be root, and the member must be able to read what the operator's command has written.
fn give_to(owner: u32, path: PathBuf) -> Result<(), DataDirError> {
    chown(&path, Some(owner), None).map_err(|source| DataDirError::Io { path, source })
}

/// As [`accept_loss`], for the files of a data directory. `path` is only for messages.
///
/// # Errors
/// [`DataDirError`].
pub fn accept_loss_in(directory: Arc<dyn Files>, path: &Path) -> Result<Option<String>, DataDirError> {
    let member_file = MemberFile::read(Arc::clone(&directory), path)?;
    if member_file.identity().is_none() {
        return Err(member_file.unreadable());
    }
    let MemberJson { loss: Some(loss), remaining, .. } = member_file.contents() else { return Ok(None) };

    write_acceptance(&*directory, &loss, remaining)
        .map_err(|source| DataDirError::Io { path: path.join(ACCEPTED_LOSS_FILE), source })?;
    Ok(Some(loss))
}

fn write_acceptance(directory: &dyn Files, loss: &str, remaining: Option<EntryId>) -> io::Result<()> {
    let text = match remaining {
        Some(remaining) => format!("{loss}\n{}", serde_json::to_string(&remaining)?),
        None => loss.to_owned(),
    };

    let file = directory.create(ACCEPTED_LOSS_FILE, 0)?;
    file.write_at(text.as_bytes(), 0)?;
    file.sync()?;
    directory.sync()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::MemoryFiles;
    use crate::node::Identity;

    const SHORT_LOG: EntryId = EntryId { term: 1, index: 5 };
    const LONG_LOG: EntryId = EntryId { term: 1, index: 9 };

    /// A member that waits for its log reads its files again for each attempt to start.
    fn survey(files: &MemoryFiles, last: EntryId) -> Option<EntryId> {
        MemberFile::read(Arc::new(files.clone()), Path::new("data")).unwrap().record_remaining(last)
    }

    fn with_accepted_loss() -> MemoryFiles {
        let files = MemoryFiles::new();
        let member_file = MemberFile::read(Arc::new(files.clone()), Path::new("data")).unwrap();
        let identity = Identity { cluster: 0xc, member: 0xa, token: "t".to_owned() };
        member_file.write_identity(&identity, State::Member).unwrap();
        member_file.change(|contents| contents.loss = Some("entries 6 to 9".to_owned())).unwrap();
        assert_eq!(survey(&files, SHORT_LOG), None);

        accept_loss_in(Arc::new(files.clone()), Path::new("data")).unwrap();
        assert_eq!(survey(&files, SHORT_LOG), Some(SHORT_LOG));
        files
    }

    #[test]
    fn a_report_that_does_not_fit_on_the_disk_withdraws_the_acceptance() {
        let files = with_accepted_loss();
        files.set_full(true);
        assert_eq!(survey(&files, LONG_LOG), None);

        files.set_full(false);
        assert_eq!(survey(&files.after_power_loss(|| false), SHORT_LOG), None);
    }

    #[test]
    fn an_acceptance_keeps_a_reported_entry_whichever_write_fails() {
        for operations in 0.. {
            let files = with_accepted_loss();
            files.fail_once_after(operations);
            survey(&files, LONG_LOG);

            let acceptance = survey(&files, SHORT_LOG);
            if files.failures() == 0 {
                assert!(operations > 0);
                assert_eq!(acceptance, Some(LONG_LOG));
                return;
            }
            assert_eq!(acceptance, None, "after {operations} operations");
        }
    }
}
