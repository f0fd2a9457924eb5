//! Temporary directory that only its owner can access. It is removed when the command ends, also by a signal.

use pintle_command::errln;
use pintle_command::failure::Failure;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Maximum number of names to try; a killed process leaves its directory behind.
const NAMES: u32 = 100;
/// Maximum attempts to remove the directory while another thread still writes to it.
const REMOVALS: u32 = 100;
const HELP: &str = "choose a writable directory with --scratch";

/// Temporary directory that is removed when dropped.
#[derive(Debug)]
pub(crate) struct ScratchDir(PathBuf);

impl ScratchDir {
    /// Creates a directory in `parent`, with mode 0700 regardless of the umask.
    ///
    /// # Errors
    /// If it can't be created.
    pub(crate) fn make(parent: &Path) -> Result<ScratchDir, Failure> {
        for number in 0..NAMES {
            let path = parent.join(format!("pintle-scratch-{}-{number}", std::process::id()));
            match DirBuilder::new().mode(0o700).create(&path) {
                Ok(()) => return Ok(ScratchDir(path)),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(Failure::file(parent, &error, HELP)),
            }
        }
        Err(Failure::file(parent, &io::ErrorKind::AlreadyExists.into(), HELP))
    }

    /// Path of the directory.
    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    /// Removes the directory, even while another thread still writes to it.
    pub(crate) fn remove(&self) {
        for _ in 0..REMOVALS {
            match fs::remove_dir_all(&self.0) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    // Another thread has created a file in the meantime.
                    std::thread::sleep(Duration::from_millis(10));
                }
                _ => return,
            }
        }
        errln!("warning: can't remove {}, which contains copies of stored objects", self.0.display());
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        self.remove();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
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
