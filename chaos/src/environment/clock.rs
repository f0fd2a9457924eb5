//! Wall clock of one process, set through libfaketime. Its monotonic clock is not changed, as in a real jump.

use crate::failure::Failure;
use std::path::{Path, PathBuf};

/// The library, below a directory of libraries.
const LIBRARY: &str = "faketime/libfaketimeMT.so.1";

/// A file with the offset of a clock. The process reads it once a second.
#[derive(Debug)]
pub(crate) struct Clock {
    library: PathBuf,
    file: PathBuf,
    /// The process that uses the clock.
    pub(crate) pid: Option<u32>,
}

impl Clock {
    /// Path of libfaketime, if it is installed.
    pub(crate) fn library() -> Option<PathBuf> {
        // Debian has a directory for each architecture.
        let architectures = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten();
        let directories = ["/usr/lib", "/usr/lib64", "/usr/local/lib"].map(PathBuf::from);

        let directories = directories.into_iter().chain(architectures.map(|entry| entry.path()));
        directories.map(|directory| directory.join(LIBRARY)).find(|library| library.is_file())
    }

    /// Creates a clock with the correct time.
    pub(crate) fn create(library: &Path, file: PathBuf) -> Result<Clock, Failure> {
        let clock = Clock { library: library.to_owned(), file, pid: None };
        clock.set_offset(0)?;

        Ok(clock)
    }

    /// Environment of a process that uses this clock.
    pub(crate) fn variables(&self) -> Vec<String> {
        vec![
            format!("LD_PRELOAD={}", self.library.display()),
            format!("FAKETIME_TIMESTAMP_FILE={}", self.file.display()),
            "FAKETIME_CACHE_DURATION=1".to_owned(),
            "FAKETIME_DONT_FAKE_MONOTONIC=1".to_owned(),
        ]
    }

    /// Sets the difference from the correct time.
    pub(crate) fn set_offset(&self, seconds: i64) -> Result<(), Failure> {
        let unfinished = self.file.with_extension("unfinished");
        std::fs::write(&unfinished, format!("{seconds:+}\n"))?;

        Ok(std::fs::rename(unfinished, &self.file)?)
    }
}

/// Removes the shared memory of libfaketime, which a killed process would leave behind.
impl Drop for Clock {
    fn drop(&mut self) {
        let Some(pid) = self.pid else { return };
        for name in ["faketime_shm", "sem.faketime_sem"] {
            // Not every version creates these files.
            let _ = std::fs::remove_file(format!("/dev/shm/{name}_{pid}"));
        }
    }
}
