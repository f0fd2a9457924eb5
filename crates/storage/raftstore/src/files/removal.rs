//! Removes large files without stalling the disk. Freeing hundreds of megabytes at once delays every sync on the file
//! system, the log's too, by hundreds of milliseconds. So a file loses its name at once, and a thread truncates it in
//! steps once it is closed.
//!
//! Code that may use a file after its removal holds a `flock` on it: a shared one from `protect`, or sled's exclusive
//! one.

use parking_lot::Mutex;
use rustix::fs::{FlockOperation, flock, fstatvfs};
use rustix::io::retry_on_intr;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

/// Smaller files are freed at once.
const SIZE_MIN: u64 = 8 << 20;
/// With fewer free bytes, files are freed at once: the space matters more than latency.
const FREE_MIN: u64 = 1 << 30;
/// Bytes freed per step.
const STEP: u64 = 2 << 20;
/// Pause between two steps.
const PAUSE: Duration = Duration::from_millis(4);

/// Locked while a file is freed, so that several files don't add up to a large step.
static FREEING: Mutex<()> = Mutex::new(());

/// Size of the removed files that are not freed yet.
static PENDING_BYTES: AtomicU64 = AtomicU64::new(0);

/// Counts a file in [`PENDING_BYTES`] while it exists.
struct Pending(u64);

impl Pending {
    fn new(bytes: u64) -> Pending {
        PENDING_BYTES.fetch_add(bytes, Ordering::Relaxed);
        Pending(bytes)
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        PENDING_BYTES.fetch_sub(self.0, Ordering::Relaxed);
    }
}

/// Size in bytes of the files that this process has removed, and whose space is not all free yet.
pub(crate) fn pending_bytes() -> u64 {
    PENDING_BYTES.load(Ordering::Relaxed)
}

/// Removes a file. The space of a large one is freed in the background.
pub(crate) fn remove_file(path: &Path) -> io::Result<()> {
    // A file that can't be opened is freed at once.
    let opened = File::options().write(true).open(path);
    fs::remove_file(path)?;

    if let Ok(file) = opened
        && is_worth_pacing(&file)
        && let Some(directory) = path.parent()
        && let Err(error) = free_in_background(file, directory.to_owned())
    {
        tracing::debug!(%error, "can't start a thread; a removed file is freed at once");
    }
    Ok(())
}

/// Keeps the content of `file` until it is closed, even if it is removed before.
pub(crate) fn protect(file: &File) -> io::Result<()> {
    match flock(file, FlockOperation::NonBlockingLockShared) {
        // It was removed after it was opened, and is being freed.
        Err(rustix::io::Errno::WOULDBLOCK) if file.metadata()?.nlink() == 0 => {
            Err(io::ErrorKind::NotFound.into())
        }
        // Where locks don't work, no file is truncated.
        _ => Ok(()),
    }
}

fn is_worth_pacing(file: &File) -> bool {
    let is_large = file.metadata().is_ok_and(|metadata| metadata.len() >= SIZE_MIN);
    let has_space = fstatvfs(file).is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) >= FREE_MIN);
    is_large && has_space
}

fn free_in_background(file: File, directory: PathBuf) -> io::Result<JoinHandle<()>> {
    let pending = Pending::new(file.metadata()?.len());
    std::thread::Builder::new().name("free-file".to_owned()).spawn(move || {
        let _pending = pending;
        if let Err(error) = free_in_steps(&file, &directory) {
            tracing::debug!(%error, "can't truncate a removed file; it is freed at once");
        }
    })
}

/// Waits until nobody uses a file that was removed from `directory`, then truncates it, unless it has another name.
fn free_in_steps(file: &File, directory: &Path) -> io::Result<()> {
    retry_on_intr(|| flock(file, FlockOperation::LockExclusive))?;
    let metadata = file.metadata()?;
    if metadata.nlink() > 0 {
        return Ok(());
    }

    // Otherwise a power loss could bring back its name without its content.
    sync_directory(directory)?;

    let _one_at_a_time = FREEING.lock();
    let mut size = metadata.len();
    while size > 0 {
        size = size.saturating_sub(STEP);
        file.set_len(size)?;
        std::thread::sleep(PAUSE);
    }
    Ok(())
}

/// Syncs a directory or, if that was removed, too, its parent.
fn sync_directory(directory: &Path) -> io::Result<()> {
    match (File::open(directory), directory.parent()) {
        (Err(error), Some(parent)) if error.kind() == io::ErrorKind::NotFound => {
            File::open(parent)?.sync_all()
        }
        (opened, _) => opened?.sync_all(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::{Files, SystemFiles};

    fn directory(name: &str) -> PathBuf {
        std::env::temp_dir().join(format!("pintle-removal-{name}-{}", std::process::id()))
    }

    #[test]
    fn a_removed_file_is_truncated_only_after_it_is_closed() {
        let directory = directory("open");
        let files = SystemFiles::open(&directory).unwrap();
        let created = files.create("a", 0).unwrap();
        created.write_at(b"x", 2 * STEP).unwrap();
        let opened = files.open("a").unwrap();
        let removed = File::options().write(true).open(directory.join("a")).unwrap();
        fs::remove_dir_all(&directory).unwrap();

        let freeing = free_in_background(removed.try_clone().unwrap(), directory).unwrap();
        for file in [created, opened] {
            assert!(flock(&removed, FlockOperation::NonBlockingLockExclusive).is_err());
            assert_eq!(file.size().unwrap(), 2 * STEP + 1);
        }

        freeing.join().unwrap();
        assert_eq!(removed.metadata().unwrap().len(), 0);
    }

    #[test]
    fn a_file_with_another_name_keeps_its_content() {
        let directory = directory("link");
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join("a"), b"content").unwrap();
        fs::hard_link(directory.join("a"), directory.join("b")).unwrap();
        let removed = File::options().write(true).open(directory.join("a")).unwrap();
        fs::remove_file(directory.join("a")).unwrap();

        free_in_steps(&removed, &directory).unwrap();

        assert_eq!(fs::read(directory.join("b")).unwrap(), b"content");
        fs::remove_dir_all(&directory).unwrap();
    }
}
