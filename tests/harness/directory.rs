//! Directories for tests: temporary ones, kept when the test fails, and permanent ones.

use crate::binary;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

/// Temporary directory of one test; deleted on drop unless the test fails.
#[derive(Debug)]
pub struct Directory {
    path: PathBuf,
}

impl Directory {
    /// Creates an empty directory.
    pub fn new() -> Directory {
        Directory::below(&std::env::temp_dir())
    }

    /// Like `new`, in cargo's target directory. For files of gigabytes, since `$TMPDIR` may be in memory.
    pub fn on_disk() -> Directory {
        Directory::below(&binary::target().join("tmp"))
    }

    fn below(parent: &Path) -> Directory {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let count = COUNT.fetch_add(1, Ordering::Relaxed);
        let path = parent.join(format!("pintle-tests-{}-{count}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        std::fs::create_dir_all(&path).unwrap();
        Directory { path }
    }

    /// Permanent directory for downloads, shared by all tests that use this name.
    pub fn kept(name: &str) -> PathBuf {
        binary::kept(name)
    }

    /// Path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Writes a file in the directory and returns its path.
    pub fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.path.join(name);
        std::fs::write(&path, text).unwrap();
        path
    }
}

impl Default for Directory {
    fn default() -> Directory {
        Directory::new()
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("test failed; keeping {}", self.path.display());
        } else {
            let _ = std::fs::remove_dir_all(&self.path);
        }
    }
}

/// Whether a file, or any file in a directory, contains `text`.
pub fn files_contain(path: &Path, text: &str) -> bool {
    let mut grep = std::process::Command::new("grep");
    grep.args(["-rqF", text]).arg(path).env("LC_ALL", "C");

    let output = grep.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    // A running server may delete a file that grep has listed.
    let is_complete = errors.lines().all(|line| line.ends_with("No such file or directory"));
    assert!(path.exists() && output.status.code().is_some() && is_complete, "grep failed: {output:?}");
    output.status.success()
}
