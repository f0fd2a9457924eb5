//! The data directory on disk. It belongs to one member, and only one process can use it at a time.
//!
//! ```text
//! DIR/lock         locked by the process that uses the directory
//! DIR/member.json  identity of the member
//! DIR/member.copy  a copy of that
//! DIR/log.end      the witness of the log
//! DIR/member/snap  keeps etcd from starting on the directory
//! DIR/log/         the Raft log
//! DIR/snapshots/   snapshot files
//! DIR/state/       the state database; built from snapshots and log if it is lost
//! DIR/history/     an archive of the last changes, for undo; the member runs without it
//! DIR/reserve      reserved disk space, released when other programs have filled the disk
//! ```

use crate::files::expendable::ExpendableFiles;
use crate::files::{Room, permissions};
use crate::node::directory::data_dir::DataDirError;
use crate::node::directory::member_file::MEMBER_FILE;
use crate::node::directory::{etcd_guard, restore_guard};
use rustix::fs::{FlockOperation, flock};
use std::ffi::CStr;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

/// Names of all files and directories in the data directory.
const NAMES: [&CStr; 9] = [
    c"lock",
    c"member.json",
    c"member.copy",
    c"member.json.new",
    c"log",
    c"log.end",
    c"snapshots",
    c"state",
    c"reserve",
];

/// A locked data directory.
#[derive(Debug)]
pub(crate) struct LocalDataDir {
    path: PathBuf,
    /// Lock on the directory. `None` if the directory was never used and is only read.
    lock: Option<File>,
    pub(in crate::node) expendable: ExpendableFiles,
}

impl LocalDataDir {
    /// Locks the data directory, creates it if necessary, and restricts its permissions to the owner.
    pub(crate) fn lock(path: &Path) -> Result<LocalDataDir, DataDirError> {
        let io_error = |path: &Path| {
            let path = path.to_owned();
            move |source| DataDirError::Io { path, source }
        };

        restore_guard::check(path)?;
        permissions::create_directory(path).map_err(io_error(path))?;

        let lock_path = path.join("lock");
        let lock = permissions::file_options().create(true).truncate(false).write(true).open(&lock_path);
        let directory = LocalDataDir::with_lock(path, lock.map_err(io_error(&lock_path))?)?;

        restore_guard::unmark_restored(path).map_err(io_error(path))?;

        if let Err(error) = permissions::restrict(path, &NAMES) {
            // For example if the directory belongs to another user who gave this one access.
            tracing::warn!(
                directory = %path.display(),
                %error,
                "can't restrict permissions to the owner; others may read Secrets"
            );
        }

        if path.join(MEMBER_FILE).exists() {
            directory.guard_against_etcd();
        }

        // An earlier process may have crashed after it renamed member.json, and before it synced the directory.
        File::open(path).and_then(|directory| directory.sync_all()).map_err(io_error(path))?;
        Ok(directory)
    }

    /// Only call it when `member.json` exists: without that, earlier releases take the guard for data of etcd.
    pub(in crate::node) fn guard_against_etcd(&self) {
        if let Err(error) = etcd_guard::create(&self.path) {
            // A member must also start on a full disk.
            tracing::warn!(
                directory = %self.path.display(),
                %error,
                "can't create the file `member/snap`; etcd could start on this directory with no data"
            );
        }
    }

    /// Locks an existing data directory to read it. Creates nothing.
    pub(crate) fn lock_existing(path: &Path) -> Result<LocalDataDir, DataDirError> {
        match File::open(path.join("lock")) {
            Ok(lock) => LocalDataDir::with_lock(path, lock),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                Ok(LocalDataDir { path: path.to_owned(), lock: None, expendable: ExpendableFiles::of(path) })
            }
            Err(source) => Err(DataDirError::Io { path: path.join("lock"), source }),
        }
    }

    fn with_lock(path: &Path, lock: File) -> Result<LocalDataDir, DataDirError> {
        match flock(&lock, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(LocalDataDir {
                path: path.to_owned(),
                lock: Some(lock),
                expendable: ExpendableFiles::of(path),
            }),
            Err(rustix::io::Errno::WOULDBLOCK) => Err(DataDirError::InUse(path.to_owned())),
            Err(error) => Err(DataDirError::Io { path: path.join("lock"), source: error.into() }),
        }
    }

    pub(crate) fn own_path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn log(&self) -> PathBuf {
        self.path.join("log")
    }

    pub(crate) fn snapshots(&self) -> PathBuf {
        self.path.join("snapshots")
    }

    pub(crate) fn state(&self) -> PathBuf {
        self.path.join("state")
    }

    /// What this user can still take of the disk.
    pub(crate) fn free(&self) -> io::Result<Room> {
        Ok(Room::free_on(&rustix::fs::statvfs(&self.path)?))
    }
}

impl Drop for LocalDataDir {
    fn drop(&mut self) {
        // A child process that is just starting has a copy of the descriptor, so closing it may not release the lock.
        if let Some(Err(error)) = self.lock.as_ref().map(File::unlock) {
            tracing::debug!(%error, "can't unlock the data directory; closing its lock file does that");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::recovery::State;
    use crate::node::{DataDir, Identity, MemberFile};
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn one_process_uses_a_data_directory() {
        let path = tempfile::TempDir::new().unwrap();
        let directory = LocalDataDir::lock(path.path()).unwrap();
        assert!(!path.path().join("member").exists(), "the guard must not come before member.json");
        assert!(matches!(LocalDataDir::lock(path.path()), Err(DataDirError::InUse(_))));

        drop(directory);
        LocalDataDir::lock(path.path()).unwrap();
    }

    #[test]
    fn only_the_owner_can_read_a_new_or_existing_data_directory() {
        let path = std::env::temp_dir().join(format!("pintle-directory-modes-{}", std::process::id()));
        for old in ["log", "snapshots", "state/state-1"] {
            fs::create_dir_all(path.join(old)).unwrap();
        }
        let files = ["log/1", "snapshots/1", "state/state-1/db", "lock", "member.json", "log/new"];
        for old in &files[..4] {
            fs::write(path.join(old), b"").unwrap();
        }

        let set_mode = |path: &Path, mode| fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
        let directories = ["", "log", "snapshots", "state", "state/state-1"];
        directories.iter().for_each(|directory| set_mode(&path.join(directory), 0o755));
        files[..4].iter().for_each(|file| set_mode(&path.join(file), 0o666));

        let directory = LocalDataDir::lock(&path).unwrap();
        let identity = Identity { cluster: 1, member: 2, token: String::new() };
        MemberFile::open(&directory).unwrap().write_identity(&identity, State::Member).unwrap();
        DataDir::log_files(&directory).unwrap().create("new", 100).unwrap();

        let mode = |name: &&str| fs::metadata(path.join(name)).unwrap().permissions().mode() & 0o7777;
        assert!(directories.iter().map(mode).all(|mode| mode == 0o700));
        assert!(files.iter().map(mode).all(|mode| mode == 0o600));

        fs::remove_dir_all(&path).unwrap();
    }
}
