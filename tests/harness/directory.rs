//! Temporary directories for tests, which are kept when the test fails.

use crate::binary;
use crate::shape::ShapedStorage;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};

/// Temporary directory of one test; deleted on drop unless the test fails.
#[derive(Debug)]
pub struct Directory {
    path: PathBuf,
    storage: OnceLock<Option<ShapedStorage>>,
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

        // A failed test of an earlier process with the same ID may have left it.
        let _ = std::fs::remove_dir_all(&path);
        std::fs::create_dir_all(&path).unwrap();
        Directory { path, storage: OnceLock::new() }
    }

    /// In a run with a shape, the flags for the storage of the server in this directory. It outlasts restarts of that server.
    pub(crate) fn shape_flags(&self) -> Option<&[String]> {
        self.storage.get_or_init(ShapedStorage::start).as_ref().map(|storage| &storage.flags[..])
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

    /// `FLAG=PATH` for a file in the directory.
    pub fn flag(&self, flag: &str, name: &str) -> String {
        format!("{flag}={}", self.path.join(name).display())
    }

    /// Writes a file in the directory, and returns `FLAG=PATH` for it.
    pub fn write_flag(&self, flag: &str, name: &str, text: &str) -> String {
        self.write(name, text);
        self.flag(flag, name)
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

/// Whether a file, or any file in a directory, contains `text`, as it is or in a zstd frame.
pub fn files_contain(path: &Path, text: &str) -> bool {
    assert!(path.exists(), "{} does not exist", path.display());
    let pattern = |source: &str| regex::bytes::Regex::new(source).unwrap();
    let frame = pattern(r"(?-u)\x28\xB5\x2F\xFD");
    let text = pattern(&regex::escape(text));

    any_file(path, &|bytes| {
        let mut frames = frame.find_iter(bytes).map(|found| decompress(&bytes[found.start()..]));
        text.is_match(bytes) || frames.any(|plain| text.is_match(&plain))
    })
}

fn any_file(path: &Path, is_match: &dyn Fn(&[u8]) -> bool) -> bool {
    let search = || -> io::Result<bool> {
        let kind = path.metadata()?.file_type();
        if !kind.is_dir() {
            return Ok(kind.is_file() && is_match(&std::fs::read(path)?));
        }
        let entries = std::fs::read_dir(path)?.collect::<io::Result<Vec<_>>>()?;
        Ok(entries.iter().any(|entry| any_file(&entry.path(), is_match)))
    };

    match search() {
        Ok(is_found) => is_found,
        // A running server may delete a file that was listed.
        Err(error) if error.kind() == io::ErrorKind::NotFound => false,
        Err(error) => panic!("can't search {}: {error}", path.display()),
    }
}

/// As much of the first frame as can be decompressed: a part of it may be overwritten.
fn decompress(bytes: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    let _may_be_partial = zstd::Decoder::with_buffer(bytes).unwrap().single_frame().read_to_end(&mut plain);
    plain
}
