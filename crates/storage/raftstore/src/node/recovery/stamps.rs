//! Shows whether the files in `snapshots/` and `state/` belong to the rest of their data directory.
//!
//! A start uses the newest snapshot and the newest state database that it finds. Those are the wrong ones if they are on
//! the volume of another directory, or if `cp` has left them when it put a copy over the directory. Their content can't
//! show that, because snapshots move between members. So a member notes the newest file of each part twice:
//!
//! ```text
//! member.json                has the random ID of the directory, and the number of the file, which only grows
//! state/.stamp-state-2-ID    is empty
//! ```
//!
//! `cp` overwrites the first note and leaves the second. The rule is that `member.json` must know each file that has a
//! stamp. The log needs no stamps, because it has its own ID and its witness.
//!
//! Releases before 0.4.0 write neither note. The log judges their files: see [`Stamps::find_leftover`].

use crate::files::{Files, remove_if_exists};
use crate::log::FoundLog;
use crate::node::{DataDir, DataDirError, MemberFile, Part};
use crate::{disk, snapshots};
use parking_lot::Mutex;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;

const PREFIX: &str = ".stamp-";

/// The choice that loses nothing comes first. A voter that goes back in time can make a cluster forget writes.
pub(in crate::node) const CHOICES_AFTER_COPY: &str = "If another member has an intact directory that no copy was put over, \
     move this data directory away, and start all members: this one then \
     gets the data, or says what to do. Otherwise choose: to go back to the copy, move the data directory away, and put \
     the copy in its place. To go on with the newest files, save the directory, and run \
     `pintle ctl accept-loss --newest-files DIRECTORY`. Do that only if there was no copy, or if the copy is an earlier \
     state of this same directory: any other copy mixes two histories. Writes that the copy has overwritten are lost. In \
     a cluster, stop all members first, and then restore them from a backup of this one";

/// Whether a name in a data directory can hold data. The root of a new file system has `lost+found`.
pub(crate) fn is_data(name: &str) -> bool {
    name != "lost+found" && Stamp::parse(name).is_none()
}

/// The number by which a start chooses among snapshots, or among state databases. `None` for any other file.
fn rank(name: &str) -> Option<u64> {
    snapshots::entry_id(name).map(|entry| entry.index).or_else(|| disk::database_number(name))
}

/// The files that have a rank, with the newest one last.
fn ranked(names: &[String]) -> Vec<(u64, String)> {
    let mut files: Vec<_> = names.iter().filter_map(|name| Some((rank(name)?, name.clone()))).collect();
    files.sort();
    files
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Stamp {
    directory: u64,
    file: String,
}

impl Stamp {
    fn parse(name: &str) -> Option<Stamp> {
        let (file, directory) = name.strip_prefix(PREFIX)?.rsplit_once('-')?;
        let directory = u64::from_str_radix(directory, 16).ok()?;
        Some(Stamp { directory, file: file.to_owned() })
    }

    /// It does not end as its file does, so that a search for `*.snapshot` finds only snapshots.
    fn name(&self) -> String {
        format!("{PREFIX}{}-{:016x}", self.file, self.directory)
    }
}

/// A snapshot or a state database that may be of another history than the rest of its data directory.
#[derive(Debug, thiserror::Error)]
#[error(
    "{} does not fit the other files, as after a copy was put over the data directory. {CHOICES_AFTER_COPY}",
    directory.join(name).display()
)]
pub struct Leftover {
    pub(super) part: Part,
    pub(super) name: String,
    /// Whether it has entries after the end of the log. If not, the older file may as well be the wrong one.
    pub(crate) is_ahead: bool,
    directory: PathBuf,
}

/// The stamps of one data directory. All methods block.
#[derive(Debug)]
pub(crate) struct Stamps {
    member_file: Arc<MemberFile>,
    /// The lock keeps other threads from seeing half of a change.
    parts: Mutex<Vec<StampedPart>>,
}

impl Stamps {
    pub(crate) fn new(data_dir: &dyn DataDir, member_file: Arc<MemberFile>) -> Stamps {
        let parts =
            data_dir.stamped_parts().into_iter().map(|(part, path, files)| StampedPart { part, path, files });
        Stamps { member_file, parts: Mutex::new(parts.collect()) }
    }

    /// Fails if a part has a file of another directory, or a newer one than `member.json` knows. Changes nothing.
    pub(crate) fn check(&self) -> Result<(), DataDirError> {
        self.parts.lock().iter().try_for_each(|part| part.check(&self.member_file))
    }

    /// Finds a file that a start would prefer to the older ones, although `member.json` does not know it. `applied` is
    /// the last entry of the newest state database. Changes nothing.
    ///
    /// A copy may have left that file. But an earlier release leaves the same if it is killed while it installs a
    /// snapshot, so the directory alone does not show which state is the right one.
    pub(crate) fn find_leftover(
        &self,
        log: &FoundLog,
        applied: Option<u64>,
    ) -> Result<Option<Leftover>, DataDirError> {
        // Only the first run counts, because the copy may also have left later segments.
        let Some(log_end) = log.last_of_first_run() else { return Ok(None) };
        let highest = self.member_file.contents().highest;
        let known_entry = Some(log_end).max(highest.get(&Part::Snapshot).copied());

        for part in self.parts.lock().iter() {
            let mut files = ranked(&part.names()?);
            let Some((number, name)) = files.pop() else { continue };

            let (last_entry, is_known) = if part.part == Part::State {
                // A copy brings its own database, so a leftover is never the only one.
                (applied, files.is_empty() || Some(&number) <= highest.get(&Part::State))
            } else {
                (Some(number), Some(number) <= known_entry.max(applied))
            };
            let is_ahead = last_entry > known_entry;
            // A crash during a defragmentation leaves two databases that the log covers. A clean stop hardly ever does.
            let is_unexplained = is_ahead || (log.was_closed() && last_entry.is_some());
            if !is_known && is_unexplained {
                return Ok(Some(Leftover { part: part.part, name, is_ahead, directory: part.path.clone() }));
            }
        }
        Ok(None)
    }

    /// Makes `member.json` know the newest file of each part, because an operator has chosen them. Returns their paths.
    pub(in crate::node) fn accept_newest(&self) -> Result<Vec<PathBuf>, DataDirError> {
        let parts = self.parts.lock();
        for part in parts.iter() {
            part.check_directory(&part.names()?, &self.member_file)?;
        }

        let mut accepted = Vec::new();
        for part in parts.iter() {
            let Some((number, file)) = ranked(&part.names()?).pop() else { continue };
            self.member_file.change(|contents| contents.raise_highest(part.part, number))?;
            // `member.json` may be older than the ID in the stamps. The next start stamps the files again.
            part.remove_stamps(|_| true)?;
            accepted.push(part.path.join(file));
        }
        Ok(accepted)
    }

    /// Notes a snapshot in `member.json` before it gets this name, so that no crash makes it a [`Leftover`].
    pub(super) fn announce_snapshot(&self, name: &str) {
        let Some(entry) = snapshots::entry_id(name) else { return };
        if self.parts.lock().is_empty() {
            return;
        }

        let noted = self.member_file.change(|contents| contents.raise_highest(Part::Snapshot, entry.index));
        if let Err(error) = noted {
            // A member with a full disk has to write the snapshot after which it can purge its log.
            tracing::warn!(%error, name, "can't note a new snapshot in member.json");
        }
    }

    /// Removes the stamps of files that are gone. Call it before a file gets its name, because names repeat: an
    /// emptied volume may still have the stamp of another directory's `state-1`.
    pub(crate) fn remove_unused(&self) -> Result<(), DataDirError> {
        for part in self.parts.lock().iter() {
            let names = part.names()?;
            part.remove_stamps(|stamp| !names.contains(&stamp.file))?;
        }
        Ok(())
    }

    /// Stamps the newest file of each part. It writes nothing if both have their stamps.
    pub(crate) fn update(&self) {
        if let Err(error) = self.try_update() {
            // A member with a full disk has to start, and to write the snapshot after which it can purge its log.
            tracing::warn!(%error, "can't stamp the data directory; files of another directory may go unnoticed");
        }
    }

    fn try_update(&self) -> Result<(), DataDirError> {
        let parts = self.parts.lock();
        let stored_id = self.member_file.contents().directory;
        for part in parts.iter() {
            part.check(&self.member_file)?;
            part.remove_stamps(|stamp| Some(stamp.directory) != stored_id)?;
        }

        for part in parts.iter() {
            let names = part.names()?;
            let Some((number, file)) = ranked(&names).pop() else { continue };

            // `member.json` comes first, so that a crash never leaves a stamp that is ahead of it.
            let directory = self.member_file.contents().directory.unwrap_or_else(rand_of_openraft::random);
            self.member_file.change(|contents| {
                contents.directory = Some(directory);
                contents.raise_highest(part.part, number);
            })?;

            if !stamps_in(&names).any(|stamp| stamp.file == file) {
                part.add_stamp(&Stamp { directory, file })?;
            }
        }
        Ok(())
    }
}

#[derive(Debug)]
struct StampedPart {
    part: Part,
    path: PathBuf,
    files: Arc<dyn Files>,
}

impl StampedPart {
    fn check(&self, member_file: &MemberFile) -> Result<(), DataDirError> {
        let names = self.names()?;
        let contents = member_file.contents();

        self.check_directory(&names, member_file)?;

        let known = match (contents.directory, self.part) {
            (Some(_), _) => contents.highest.get(&self.part).copied(),
            // An earlier release has written `member.json`, and the oldest state database came with that file.
            (None, Part::State) => ranked(&names).first().map(|(number, _)| *number),
            (None, _) => return Ok(()),
        };
        match stamps_in(&names).find(|stamp| names.contains(&stamp.file) && rank(&stamp.file) > known) {
            Some(stamp) => Err(DataDirError::NewerFile(self.path.join(stamp.file))),
            None => Ok(()),
        }
    }

    fn check_directory(&self, names: &[String], member_file: &MemberFile) -> Result<(), DataDirError> {
        let own_id = member_file.contents().directory;
        for stamp in stamps_in(names).filter(|stamp| names.contains(&stamp.file)) {
            let has_other_id = own_id.is_some_and(|own| own != stamp.directory);
            if has_other_id || member_file.identity().is_none() {
                return Err(DataDirError::ForeignPart(self.path.clone()));
            }
        }
        Ok(())
    }

    fn add_stamp(&self, stamp: &Stamp) -> Result<(), DataDirError> {
        self.files.create(&stamp.name(), 0).map_err(|source| self.io(source))?;
        self.files.sync().map_err(|source| self.io(source))
    }

    fn remove_stamps(&self, is_obsolete: impl Fn(&Stamp) -> bool) -> Result<(), DataDirError> {
        for stamp in stamps_in(&self.names()?).filter(is_obsolete) {
            remove_if_exists(&*self.files, &stamp.name()).map_err(|source| self.io(source))?;
            self.files.sync().map_err(|source| self.io(source))?;
        }
        Ok(())
    }

    fn names(&self) -> Result<Vec<String>, DataDirError> {
        match self.files.list() {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
            names => names.map_err(|source| self.io(source)),
        }
    }

    fn io(&self, source: io::Error) -> DataDirError {
        DataDirError::Io { path: self.path.clone(), source }
    }
}

fn stamps_in(names: &[String]) -> impl Iterator<Item = Stamp> {
    names.iter().filter_map(|name| Stamp::parse(name))
}
