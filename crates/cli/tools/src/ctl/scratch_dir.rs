//! Temporary directory that only its owner can access. It is removed when it is dropped, or when a signal ends
//! [`ScratchDir::run`].

use super::interrupt;
use nix::sys::signal::SigSet;
use pintle_command::errln;
use pintle_command::failure::Failure;
use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;

/// Maximum number of names to try; a killed process leaves its directory behind.
const NAMES: u32 = 100;
/// Maximum attempts to remove the directory while another thread still writes to it.
const REMOVALS: u32 = 100;
const HELP: &str = "choose a writable directory with --scratch";
/// First argument of the program that replaces an interrupted command. The directory and the exit status follow.
const FLAG: &str = "--remove-scratch";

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
            let path = parent.join(format!("{}{number}", own_prefix()));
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

    /// Runs the blocking function `work`. On a signal, removes the directory and exits with the status of that signal.
    ///
    /// # Errors
    /// See [`interrupt::run`].
    pub(super) fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Failure> {
        interrupt::run(|status| self.remove_on_signal(status), work)
    }

    /// The work and sled create missing directories, so a removal is final only after their threads have ended. No thread
    /// can be stopped alone. Therefore the process executes the program again, which ends all of them, and continues in
    /// [`finish_interrupted`].
    fn remove_on_signal(&self, status: u8) {
        // The new program has no signal handlers, but it inherits this mask. So a second Ctrl-C can't end the cleanup.
        SigSet::all().thread_block().expect("this fails only for an unknown operation");

        let exec = |program| Command::new(program).arg(FLAG).arg(&self.0).arg(status.to_string()).exec();
        let error = std::env::current_exe().map_or_else(|error| error, exec);
        self.remove();
        errln!("warning: can't start the cleanup: {error}; remove {} if it exists", self.0.display());
    }

    /// Removes the directory, even while another thread still writes to it.
    fn remove(&self) {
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

/// How the names of the directories of this process begin.
fn own_prefix() -> String {
    format!("pintle-scratch-{}-", std::process::id())
}

/// If these are the arguments with which an interrupted command has executed the program again, removes its temporary
/// directory, and returns the exit status. The process ID is still the same, so no other directory can be removed this way.
pub fn finish_interrupted(args: &[OsString]) -> Option<ExitCode> {
    let [_, flag, path, status] = args else { return None };
    let path = PathBuf::from(path);
    if flag != FLAG || !path.file_name()?.to_str()?.starts_with(&own_prefix()) {
        return None;
    }

    let status: u8 = status.to_str()?.parse().ok()?;
    drop(ScratchDir(path));
    Some(status.into())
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

    #[test]
    fn interrupted_command_removes_only_a_directory_of_its_own_process() {
        let parent = ScratchDir::make(&std::env::temp_dir()).unwrap();
        let own = ScratchDir::make(parent.path()).unwrap();
        let other = parent.path().join("pintle-scratch-0-0");
        fs::create_dir(&other).unwrap();
        let finish =
            |path: &Path| finish_interrupted(&["pintle".into(), FLAG.into(), path.into(), "130".into()]);

        assert_eq!(finish(&other), None);
        assert_eq!(finish(own.path()), Some(ExitCode::from(130)));
        assert!(other.exists() && !own.path().exists());
    }
}
