//! Temporary directories and incomplete files. Each is removed when it is dropped, or when a signal ends the process.

use super::interrupt;
use pintle_command::failure::Failure;
use pintle_command::pki::check_replaceable;
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// Maximum number of names to try; a killed process leaves its directory behind.
const NAMES: u32 = 100;
const HELP: &str = "choose a writable directory with $TMPDIR, or with --scratch if the command has it";

/// Temporary directory that only its owner can access.
#[derive(Debug)]
pub struct ScratchDir(PathBuf);

impl ScratchDir {
    /// Creates a directory in `parent`, with mode 0700 regardless of the umask.
    ///
    /// # Errors
    /// If it can't be created.
    pub fn make(parent: &Path) -> Result<ScratchDir, Failure> {
        for number in 0..NAMES {
            let path = parent.join(format!("{}{number}", interrupt::own_prefix()));
            match interrupt::own(&path, || DirBuilder::new().mode(0o700).create(&path)) {
                Ok(()) => return Ok(ScratchDir(path)),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(Failure::file(parent, &error, HELP)),
            }
        }
        Err(Failure::file(parent, &io::ErrorKind::AlreadyExists.into(), HELP))
    }

    /// Path of the directory.
    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        interrupt::remove(&self.0);
    }
}

/// The name that a file has until it is complete and renamed.
#[derive(Debug)]
pub(super) struct PartFile(PathBuf);

impl PartFile {
    /// Does not create the file. Fails if that could not take the place of `file` later.
    pub(super) fn of(file: &Path) -> Result<PartFile, Failure> {
        check_replaceable(file)?;

        let path = file.with_added_extension("part");
        interrupt::own(&path, || Ok(())).map_err(Failure::no_signals)?;
        Ok(PartFile(path))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for PartFile {
    fn drop(&mut self) {
        interrupt::remove(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn directory_is_private_and_removed_on_drop() {
        let parent = std::env::temp_dir();
        let first = ScratchDir::make(&parent).unwrap();
        let second = ScratchDir::make(&parent).unwrap();
        assert_ne!(first.path(), second.path());
        assert_eq!(fs::metadata(first.path()).unwrap().permissions().mode() & 0o777, 0o700);

        fs::write(first.path().join("copy"), "secret").unwrap();
        let path = first.path().to_owned();
        drop(first);
        assert!(!path.exists() && second.path().exists());
    }
}
