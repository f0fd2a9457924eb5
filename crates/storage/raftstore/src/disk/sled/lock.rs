//! The lock on sled's file. sled's threads may hold it for a moment after the database is closed. sled does not wait
//! for it, and its error would be taken for damage.

use std::fs::{File, TryLockError};
use std::io;
use std::path::Path;
use std::time::Duration;

const RETRY: Duration = Duration::from_millis(5);

/// Blocks until nobody holds a lock on the file, if it exists.
///
/// # Errors
/// If it is still locked after `timeout`.
pub(super) fn wait_for_release(path: &Path, timeout: Duration) -> io::Result<()> {
    // On NFS, an exclusive lock needs a file that is open for writing.
    let opened = File::options().write(true).open(path);
    // sled creates a missing file, and reports one that can't be opened.
    let Ok(file) = opened else { return Ok(()) };
    wait_for_release_of(&file, timeout)
        .map_err(|error| io::Error::new(error.kind(), format!("{error} on {}", path.display())))
}

/// The same for a file that is open for writing.
pub(super) fn wait_for_release_of(file: &File, timeout: Duration) -> io::Result<()> {
    let mut waited = Duration::ZERO;
    loop {
        match file.try_lock() {
            // A child process may inherit the descriptor, so closing it does not always release the lock.
            Ok(()) => return file.unlock(),
            Err(TryLockError::Error(error)) => return Err(error),
            Err(TryLockError::WouldBlock) if waited >= timeout => {
                return Err(io::Error::other("another process holds a lock"));
            }
            Err(TryLockError::WouldBlock) => {}
        }

        std::thread::sleep(RETRY);
        waited += RETRY;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_that_stays_is_an_error() {
        let path = std::env::temp_dir().join(format!("pintle-sled-lock-{}", std::process::id()));
        let file = File::create(&path).unwrap();
        file.lock().unwrap();

        let error = wait_for_release(&path, RETRY).unwrap_err();
        assert!(error.to_string().starts_with("another process holds a lock"), "{error}");

        file.unlock().unwrap();
        wait_for_release(&path, Duration::ZERO).unwrap();
        std::fs::remove_file(&path).unwrap();
    }
}
