//! The mark on a data directory whose place a restored one has taken. Without it, a rollback of the member's flags would serve
//! the data from before the restore, and hide all later writes.
//!
//! A restore is complete when its member starts, so that sets the mark. Until then, going back loses nothing.

use super::permanent;
use pintle_command::failure::Failure;
use pintle_command::pki::write_atomically;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// File in the superseded directory, with the absolute path of its successor.
const MARK: &str = "superseded";
/// Every release opens this file for writing first. As a directory, it also stops a rollback to one that knows no mark.
const LOCK: &str = "lock";
const HELP: &str = "check the disk and the permissions, or delete the superseded directory";

/// Rejects a marked directory.
///
/// # Errors
/// [`Failure::Permanent`] with the ways out, or if the mark can't be read.
pub(crate) fn reject(directory: &Path) -> Result<(), Failure> {
    let Some(successor) = successor(directory)? else { return Ok(()) };
    Err(permanent(format!(
        "{mark} says that a restore has replaced this data, and that the member has run on {successor} since; nothing was \
         changed\n\
         help: start the member on {successor} again; after `helm rollback`, return to the revision that you have left. To give \
         up all writes since the restore instead, set --cancel-restore={successor}",
        mark = directory.join(MARK).display(),
        successor = successor.display(),
    )))
}

/// Marks those of the `earlier` directories that exist.
///
/// # Errors
/// If `current` is among them, or a mark can't be written.
pub(super) fn mark(earlier: &[PathBuf], current: &Path) -> Result<(), Failure> {
    let current = resolve(current)?;
    for directory in earlier {
        if !directory.try_exists().map_err(|error| Failure::file(directory, &error, HELP))? {
            continue;
        }
        if resolve(directory)? == current {
            return Err(permanent(format!(
                "{} is --data-dir, and can't supersede itself",
                directory.display()
            )));
        }

        if successor(directory)?.as_ref() != Some(&current) {
            write_atomically(&directory.join(MARK), current.as_os_str().as_bytes())?;
        }
        let lock = directory.join(LOCK);
        if !lock.is_dir() {
            let replaced = unless_missing(fs::remove_file(&lock)).and_then(|()| fs::create_dir(&lock));
            replaced.map_err(|error| Failure::file(&lock, &error, HELP))?;
        }
        sync(directory)?;
    }
    Ok(())
}

/// If `restored` has superseded `directory`, reverses that. So the flag can stay: it does not cancel a later restore.
///
/// # Errors
/// If a mark can't be read or changed.
pub(super) fn cancel_restore(directory: &Path, restored: &Path) -> Result<(), Failure> {
    if successor(directory)? != Some(resolve(restored)?) {
        return Ok(());
    }

    // In this order, a crash never leaves both directories usable.
    mark(&[restored.to_owned()], directory)?;
    unless_missing(fs::remove_dir(directory.join(LOCK)))
        .and_then(|()| fs::remove_file(directory.join(MARK)))
        .map_err(|error| Failure::file(directory, &error, HELP))?;
    sync(directory)
}

fn unless_missing(removed: io::Result<()>) -> io::Result<()> {
    removed.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

fn successor(directory: &Path) -> Result<Option<PathBuf>, Failure> {
    let path = directory.join(MARK);
    match pintle_input::file::read_text_or_bytes(&path) {
        Ok(text) => Ok(Some(std::ffi::OsStr::from_bytes(&text).into())),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            Ok(None)
        }
        Err(error) => {
            Err(Failure::file(&path, &error, "check the disk, and the permissions of the data directory"))
        }
    }
}

/// One spelling for each directory, also if it was deleted.
fn resolve(directory: &Path) -> Result<PathBuf, Failure> {
    let resolved = directory.canonicalize().or_else(|_| std::path::absolute(directory));
    resolved.map_err(|error| Failure::file(directory, &error, HELP))
}

fn sync(directory: &Path) -> Result<(), Failure> {
    File::open(directory)
        .and_then(|opened| opened.sync_all())
        .map_err(|error| Failure::file(directory, &error, HELP))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_directory_in_use_is_accepted() {
        let volume = tempfile::tempdir().unwrap();
        let all = ["data", "missing", "data-1", "data-2"].map(|name| volume.path().join(name));
        let [old, missing, first, second] = &all;
        [old, first, second].into_iter().for_each(|directory| fs::create_dir(directory).unwrap());
        let accepted = || {
            [old, first, second].map(|directory| {
                let by_earlier_releases = File::create(directory.join(LOCK)).is_ok();
                assert_eq!(reject(directory).is_ok(), by_earlier_releases);
                by_earlier_releases
            })
        };

        mark(&all[..2], first).unwrap();
        assert_eq!(accepted(), [false, true, true]);
        assert!(!missing.exists());
        assert!(mark(&all[..3], first).is_err());

        cancel_restore(old, first).unwrap();
        assert_eq!(accepted(), [true, false, true]);

        mark(&all[..3], second).unwrap();
        cancel_restore(old, first).unwrap();
        assert_eq!(accepted(), [false, false, true], "only the restore that the flag names is cancelled");
    }
}
