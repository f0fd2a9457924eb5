//! Reads a state database without changing it, using a copy.

use crate::backup::{BackupError, Progress, Stage};
use crate::compression::Compression;
use crate::counters::Counters;
use crate::disk::{Disk, SledVolume, Volume};
use crate::files::permissions::file_options;
use crate::key_index::{KeyIndex, Record};
use crate::records::{LoadError, RecordLimits, Records, StateMetadata};
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Cache size for the copy in bytes.
const CACHE_BYTES: u64 = 64 << 20;
/// Maximum depth of directories to copy.
const DEPTH_MAX: usize = 4;
/// A start ignores a database that was set aside.
const SET_ASIDE: &str = "damaged";
/// These do not matter, because nothing is written.
const LIMITS: RecordLimits = RecordLimits {
    recent_bytes: 0,
    unwritten_bytes: 1 << 20,
    cached_bytes: 0,
    write_after: Duration::from_secs(1),
    write_bytes: 1 << 20,
};

/// Result of reading the state database.
pub(super) enum Read {
    /// There is no state database.
    None,
    /// All of it is intact.
    Good(StateMetadata),
    /// It is damaged. Contains the reason.
    Damaged(String),
}

/// Reads the state database in `directory`, using a copy in a new directory in `scratch`.
pub(super) fn read(directory: &Path, scratch: &Path, progress: Progress<'_>) -> Result<Read, BackupError> {
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source| BackupError::Io { path, source }
    };
    if !directory.exists() {
        return Ok(Read::None);
    }

    let total = size(directory, DEPTH_MAX).map_err(failed(directory))?;
    let copy = Copy::begin(scratch).map_err(failed(scratch))?;

    let mut copied = 0;
    let mut report = |bytes| {
        copied += bytes;
        progress(Stage::Copying, copied, total);
    };
    copy_directory(directory, &copy.0, DEPTH_MAX, &mut report).map_err(failed(&copy.0))?;

    Ok(match load(&copy.0) {
        Ok(Some(metadata)) => Read::Good(metadata),
        Ok(None) => Read::None,
        Err(unusable) => Read::Damaged(unusable.to_string()),
    })
}

fn load(directory: &Path) -> Result<Option<StateMetadata>, LoadError> {
    let volume =
        SledVolume::open_in(directory, CACHE_BYTES).map_err(|error| LoadError::Damaged(error.to_string()))?;

    // As at a start: a crash during a defragmentation leaves an incomplete or damaged database after the one in use.
    let mut unusable = Ok(None);
    loop {
        let loaded = match volume.open() {
            Ok(None) => return unusable,
            Ok(Some(disk)) => load_database(disk),
            Err(error) => Err(error.into()),
        };

        match loaded {
            Ok(Some(metadata)) => return Ok(Some(metadata)),
            Ok(None) => {}
            Err(error) => unusable = Err(error),
        }
        volume.remove_newest()?;
    }
}

/// `None` if the database is incomplete.
fn load_database(disk: Arc<dyn Disk>) -> Result<Option<StateMetadata>, LoadError> {
    let mut index = KeyIndex::default();
    let mut add_to_index = |record: Record| {
        if index.push(&record).is_some() {
            return Ok(());
        }
        let at = record.version.at;
        Err(format!("there are two records of revision {}.{}", at.revision, at.sub))
    };

    let counters = Arc::new(Counters::default());
    let loaded = Records::load(disk, LIMITS, counters, Compression::default(), &mut add_to_index)?;
    Ok(loaded.map(|(_, (metadata, _))| metadata))
}

/// A directory that is removed on drop.
struct Copy(PathBuf);

impl Copy {
    fn begin(scratch: &Path) -> io::Result<Copy> {
        let path = scratch.join(format!("pintle-check-{}", std::process::id()));
        create_private_directory(&path)?;
        Ok(Copy(path))
    }
}

impl Drop for Copy {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            tracing::warn!(%error, directory = %self.0.display(), "can't remove the copy of the state database");
        }
    }
}

fn size(directory: &Path, depth: usize) -> io::Result<u64> {
    let mut total = 0;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        total += match entry.file_type()? {
            kind if kind.is_dir() && entry.file_name() == SET_ASIDE => 0,
            kind if kind.is_dir() && depth > 0 => size(&entry.path(), depth - 1)?,
            kind if kind.is_file() => entry.metadata()?.len(),
            _ => 0,
        };
    }
    Ok(total)
}

fn copy_directory(from: &Path, to: &Path, depth: usize, on_copied: &mut dyn FnMut(u64)) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        match entry.file_type()? {
            kind if kind.is_dir() && entry.file_name() == SET_ASIDE => {}
            kind if kind.is_dir() && depth > 0 => {
                create_private_directory(&target)?;
                copy_directory(&entry.path(), &target, depth - 1, on_copied)?;
            }
            kind if kind.is_file() => on_copied(copy_file(&entry.path(), &target)?),
            _ => {}
        }
    }
    Ok(())
}

/// Creates a directory that only its owner can read, regardless of the umask: the state contains Secrets.
fn create_private_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path)
}

/// Copies the content of a file to a new one that only its owner can read.
fn copy_file(from: &Path, to: &Path) -> io::Result<u64> {
    let mut target = file_options().write(true).create_new(true).open(to)?;
    io::copy(&mut fs::File::open(from)?, &mut target)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::DiskBuilder;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn only_the_owner_can_read_copies() {
        let scratch = std::env::temp_dir().join(format!("pintle-private-copy-{}", std::process::id()));
        let from = scratch.join("from");
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode();
        fs::create_dir_all(from.join("sub")).unwrap();
        fs::write(from.join("sub/db"), "secret").unwrap();
        fs::set_permissions(from.join("sub/db"), fs::Permissions::from_mode(0o644)).unwrap();

        let copy = Copy::begin(&scratch).unwrap();
        copy_directory(&from, &copy.0, DEPTH_MAX, &mut |_| ()).unwrap();

        assert_eq!(fs::read(copy.0.join("sub/db")).unwrap(), b"secret");
        assert_eq!(mode(&copy.0) & 0o777, 0o700);
        assert_eq!(mode(&copy.0.join("sub")) & 0o777, 0o700);
        assert_eq!(mode(&copy.0.join("sub/db")) & 0o777, 0o600);

        drop(copy);
        fs::remove_dir_all(&scratch).unwrap();
    }

    #[test]
    fn an_incomplete_database_does_not_hide_the_one_before_it() {
        let directory = Copy::begin(&std::env::temp_dir()).unwrap();
        let metadata = StateMetadata {
            applied: None,
            revision: 1,
            compacted: 0,
            cluster_version: 1,
            membership: None,
            rights: Default::default(),
        };

        let volume = SledVolume::open_in(&directory.0, CACHE_BYTES).unwrap();
        let builder = DiskBuilder::new(volume.create().unwrap(), Compression::default()).unwrap();
        drop(builder.complete(metadata.clone(), &[], LIMITS, Arc::default()).unwrap());
        drop(volume.create().unwrap());
        drop(volume);

        assert_eq!(load(&directory.0).unwrap(), Some(metadata));
    }
}
