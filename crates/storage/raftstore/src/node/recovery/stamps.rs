//! Shows whether the files in `snapshots/` and `state/` belong to the rest of their data directory.
//!
//! A start uses the newest snapshot and the newest state database that it finds. Those are the wrong ones if they are on
//! the volume of another directory, or if `cp` has left them when it put an earlier copy over the directory. Their
//! content can't show that, because snapshots move between members. So both parts have an empty file:
//!
//! ```text
//! .stamp-ID-N    ID is the random ID of the directory, and N the sequence number that member.json had
//!                when the member last began a snapshot or a state database
//! ```
//!
//! `cp` overwrites `member.json`, but leaves the later stamp. A part without a stamp is accepted, because releases before
//! 0.4.0 write none. The log needs no stamp, because it has its own ID and its witness.

use crate::files::{Files, remove_if_exists};
use crate::node::{DataDir, DataDirError, MemberFile};
use parking_lot::Mutex;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;

const PREFIX: &str = ".stamp-";

/// Whether a name in a data directory can hold data. The root of a new file system has `lost+found`.
pub(crate) fn is_data(name: &str) -> bool {
    name != "lost+found" && Stamp::parse(name).is_none()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stamp {
    directory: u64,
    sequence: u64,
}

impl Stamp {
    fn parse(name: &str) -> Option<Stamp> {
        let (directory, sequence) = name.strip_prefix(PREFIX)?.split_once('-')?;
        Some(Stamp { directory: u64::from_str_radix(directory, 16).ok()?, sequence: sequence.parse().ok()? })
    }

    fn name(self) -> String {
        format!("{PREFIX}{:016x}-{}", self.directory, self.sequence)
    }
}

/// The stamps of one data directory. All methods block.
#[derive(Debug)]
pub(crate) struct Stamps {
    member_file: Arc<MemberFile>,
    /// The lock keeps a check from seeing half of a renewal.
    parts: Mutex<Vec<StampedPart>>,
}

impl Stamps {
    pub(crate) fn new(data_dir: &dyn DataDir, member_file: Arc<MemberFile>) -> Stamps {
        Stamps { member_file, parts: Mutex::new(StampedPart::all(data_dir)) }
    }

    /// Removes the stamps of a directory whose restore has failed.
    pub(crate) fn remove_all(data_dir: &dyn DataDir) -> Result<(), DataDirError> {
        StampedPart::all(data_dir).iter().try_for_each(|part| part.remove_stamps(|_| true))
    }

    /// Fails if a part has data of another directory, or of a later time than `member.json`. Changes nothing.
    pub(crate) fn check(&self) -> Result<(), DataDirError> {
        self.parts.lock().iter().try_for_each(|part| part.check(&self.member_file))
    }

    /// Stamps a directory that an earlier release has used last, or that has lost a stamp.
    pub(super) fn complete(&self) -> Result<(), DataDirError> {
        let mut is_complete = true;
        for part in self.parts.lock().iter() {
            let names = part.names()?;
            let has_stamp =
                self.member_file.contents().directory.is_some() && stamps_in(&names).next().is_some();
            is_complete &= has_stamp || !names.iter().any(|name| is_data(name));
        }
        if is_complete { Ok(()) } else { self.renew() }
    }

    /// Gives the parts a stamp that no earlier copy of `member.json` accepts. Call it before a part gets a new file.
    pub(crate) fn renew(&self) -> Result<(), DataDirError> {
        let parts = self.parts.lock();
        if parts.is_empty() {
            return Ok(());
        }

        // An emptied volume may still have the stamp of its last directory, which would then reject the new data.
        for part in parts.iter() {
            part.check(&self.member_file)?;
            let contents = self.member_file.contents();
            part.remove_stamps(|stamp| {
                Some(stamp.directory) != contents.directory || stamp.sequence > contents.sequence
            })?;
        }

        if let Err(error) = self.write(&parts) {
            // A member with a full disk has to start, and to write the snapshot after which it can purge its log.
            tracing::warn!(%error, "can't stamp the data directory; files of another directory may go unnoticed");
        }
        Ok(())
    }

    /// `member.json` comes first, so that a crash never leaves a stamp that is ahead of it.
    fn write(&self, parts: &[StampedPart]) -> Result<(), DataDirError> {
        let directory = self.member_file.contents().directory.unwrap_or_else(rand_of_openraft::random);
        self.member_file.change(|contents| {
            contents.directory = Some(directory);
            contents.sequence += 1;
        })?;

        let stamp = Stamp { directory, sequence: self.member_file.contents().sequence };
        for part in parts {
            part.add_stamp(stamp)?;
            part.remove_stamps(|other| other != stamp)?;
        }
        Ok(())
    }
}

#[derive(Debug)]
struct StampedPart {
    path: PathBuf,
    files: Arc<dyn Files>,
}

impl StampedPart {
    fn all(data_dir: &dyn DataDir) -> Vec<StampedPart> {
        data_dir.stamped_parts().into_iter().map(|(path, files)| StampedPart { path, files }).collect()
    }

    fn check(&self, member_file: &MemberFile) -> Result<(), DataDirError> {
        let names = self.names()?;
        if !names.iter().any(|name| is_data(name)) {
            return Ok(());
        }

        let contents = member_file.contents();
        for stamp in stamps_in(&names) {
            // An earlier release drops the ID when it changes `member.json`.
            let has_other_id = contents.directory.is_some_and(|own| own != stamp.directory);
            if has_other_id || member_file.identity().is_none() {
                return Err(DataDirError::ForeignPart(self.path.clone()));
            }
            if stamp.sequence > contents.sequence {
                return Err(DataDirError::NewerPart(self.path.clone()));
            }
        }
        Ok(())
    }

    fn add_stamp(&self, stamp: Stamp) -> Result<(), DataDirError> {
        match self.files.create(&stamp.name(), 0) {
            Ok(_) => self.files.sync().map_err(|source| self.io(source)),
            // A part that was deleted gets its stamp with its next file.
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            Err(source) => Err(self.io(source)),
        }
    }

    fn remove_stamps(&self, is_obsolete: impl Fn(Stamp) -> bool) -> Result<(), DataDirError> {
        for stamp in stamps_in(&self.names()?).filter(|stamp| is_obsolete(*stamp)) {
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
