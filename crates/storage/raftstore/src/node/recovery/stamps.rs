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
//! Releases before 0.4.0 write neither note. If one of them has written `member.json`, the state database that came with
//! it takes the place of the first note: no file with a stamp may be newer than that database.

use crate::files::{Files, remove_if_exists};
use crate::node::{DataDir, DataDirError, MemberFile, Part};
use crate::{disk, snapshots};
use parking_lot::Mutex;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;

const PREFIX: &str = ".stamp-";

/// Whether a name in a data directory can hold data. The root of a new file system has `lost+found`.
pub(crate) fn is_data(name: &str) -> bool {
    name != "lost+found" && Stamp::parse(name).is_none()
}

/// The number by which a start chooses among snapshots, or among state databases. `None` for any other file.
fn rank(name: &str) -> Option<u64> {
    snapshots::entry_id(name).map(|entry| entry.index).or_else(|| disk::database_number(name))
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

    /// The same for a `member.json` of an earlier release. `applied` is the last entry of the state database.
    pub(crate) fn check_against_database(&self, applied: Option<u64>) -> Result<(), DataDirError> {
        if self.member_file.contents().directory.is_some() {
            return Ok(());
        }

        for part in self.parts.lock().iter() {
            let known = match part.part {
                Part::State => part.names()?.iter().filter_map(|name| rank(name)).min(),
                _ => applied,
            };
            part.check_none_above(known)?;
        }
        Ok(())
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
            let ranked = names.iter().filter_map(|name| Some((rank(name)?, name)));
            let Some((number, file)) = ranked.max() else { continue };

            // `member.json` comes first, so that a crash never leaves a stamp that is ahead of it.
            let directory = self.member_file.contents().directory.unwrap_or_else(rand_of_openraft::random);
            self.member_file.change(|contents| {
                contents.directory = Some(directory);
                let highest = contents.highest.entry(part.part).or_default();
                *highest = number.max(*highest);
            })?;

            if !stamps_in(&names).any(|stamp| stamp.file == *file) {
                part.add_stamp(&Stamp { directory, file: file.clone() })?;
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

        for stamp in stamps_in(&names).filter(|stamp| names.contains(&stamp.file)) {
            let has_other_id = contents.directory.is_some_and(|own| own != stamp.directory);
            if has_other_id || member_file.identity().is_none() {
                return Err(DataDirError::ForeignPart(self.path.clone()));
            }
        }
        match contents.directory {
            Some(_) => self.check_none_above(contents.highest.get(&self.part).copied()),
            None => Ok(()),
        }
    }

    /// Fails if a file with a stamp has a higher rank than `known`.
    fn check_none_above(&self, known: Option<u64>) -> Result<(), DataDirError> {
        let names = self.names()?;
        match stamps_in(&names).find(|stamp| names.contains(&stamp.file) && rank(&stamp.file) > known) {
            Some(stamp) => Err(DataDirError::NewerFile(self.path.join(stamp.file))),
            None => Ok(()),
        }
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
