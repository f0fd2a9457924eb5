//! The data directory on disk. It belongs to one member, and only one process can use it at a time.
//!
//! ```text
//! DIR/lock         locked by the process that uses the directory
//! DIR/member.json  identity of the member
//! DIR/member/snap  keeps etcd from starting on the directory
//! DIR/log/         the Raft log
//! DIR/snapshots/   snapshot files
//! DIR/state/       the state database; built from snapshots and log if it is lost
//! DIR/reserve      reserved disk space, released when other programs have filled the disk
//! ```

use super::etcd_guard;
use super::identity::Identity;
use crate::files::permissions;
use parking_lot::Mutex;
use rustix::fs::{FlockOperation, flock};
use serde::{Deserialize, Serialize};
use std::ffi::CStr;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// Format of a directory that all releases can open.
const FORMAT_PLAIN: u32 = 1;
/// Format of a directory that may have compressed data.
const FORMAT_COMPRESSED: u32 = 2;
/// Names of all files and directories in the data directory.
const NAMES: [&CStr; 7] =
    [c"lock", c"member.json", c"member.json.new", c"log", c"snapshots", c"state", c"reserve"];

/// A locked data directory.
#[derive(Debug)]
pub(crate) struct LocalDataDir {
    path: PathBuf,
    /// Lock on the directory. `None` if the directory was never used and is only read.
    _lock: Option<File>,
    /// Locked while `member.json` is read, changed and written.
    changing: Mutex<()>,
}

/// Error of a data directory.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// I/O error.
    #[error("{path}: {source}", path = path.display())]
    Io {
        /// Path of the file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// Another process uses the directory.
    #[error("{} is in use by another process", .0.display())]
    InUse(PathBuf),
    /// `member.json` can't be read.
    #[error("{} can't be read: {reason}", path.display())]
    Unreadable {
        /// Path of the file.
        path: PathBuf,
        /// Reason.
        reason: String,
    },
    /// The directory belongs to another member.
    #[error(
        "{} belongs to member {found:x} of cluster {cluster:x}, but the flags describe member {wanted:x}; use \
         the flags that the member was created with, or another data directory",
        path.display()
    )]
    Foreign {
        /// Path of the file.
        path: PathBuf,
        /// Member ID in the directory.
        found: u64,
        /// Cluster ID in the directory.
        cluster: u64,
        /// Member ID from the flags.
        wanted: u64,
    },
}

/// Whether the member may have been in its cluster before with another data directory, which was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BootstrapState {
    /// It may have been.
    Pending,
    /// It has not been.
    Complete,
    /// It has founded its cluster alone, and has never had another member. No member has a reason to contact
    /// it.
    Alone,
    /// It was [`Alone`](Self::Alone) when a member contacted it: it has probably founded a second cluster.
    Contested,
    /// It has been, or has lost a part of its log. It must not start again.
    Lost,
}

/// Content of `member.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct MemberJson {
    format: u32,
    cluster: String,
    member: String,
    token: String,
    /// Whether it is still unknown if the member was in the cluster before.
    #[serde(rename = "unproven", default, skip_serializing_if = "std::ops::Not::not")]
    bootstrap_pending: bool,
    /// Whether the member has founded its cluster and never had another member.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    alone: bool,
    /// Whether other members have shown that this one lost data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    lost: bool,
    /// Whether a log was created. From then on the member can't start without it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    log: bool,
}

impl LocalDataDir {
    /// Locks the data directory, creates it if necessary, and restricts its permissions to the owner.
    pub(crate) fn lock(path: &Path) -> Result<LocalDataDir, DataDirError> {
        let io_error = |path: &Path| {
            let path = path.to_owned();
            move |source| DataDirError::Io { path, source }
        };

        for name in ["log", "snapshots"] {
            permissions::create_directory(&path.join(name)).map_err(io_error(path))?;
        }

        let lock_path = path.join("lock");
        let lock = permissions::file_options().create(true).truncate(false).write(true).open(&lock_path);
        let directory = LocalDataDir::with_lock(path, lock.map_err(io_error(&lock_path))?)?;

        if let Err(error) = permissions::restrict(path, &NAMES) {
            // For example if the directory belongs to another user who gave this one access.
            tracing::warn!(
                directory = %path.display(),
                %error,
                "can't restrict permissions to the owner; others may read Secrets"
            );
        }

        if directory.member_file().exists() {
            directory.guard_against_etcd();
        }

        // An earlier process may have crashed after it renamed member.json, and before it synced the directory.
        File::open(path).and_then(|directory| directory.sync_all()).map_err(io_error(path))?;
        Ok(directory)
    }

    /// Only call it when `member.json` exists: without that, earlier releases take the guard for data of etcd.
    fn guard_against_etcd(&self) {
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
                Ok(LocalDataDir { path: path.to_owned(), _lock: None, changing: Mutex::default() })
            }
            Err(source) => Err(DataDirError::Io { path: path.join("lock"), source }),
        }
    }

    fn with_lock(path: &Path, lock: File) -> Result<LocalDataDir, DataDirError> {
        match flock(&lock, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {
                Ok(LocalDataDir { path: path.to_owned(), _lock: Some(lock), changing: Mutex::default() })
            }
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

    /// Returns the identity of its member. `None` for a new directory. It is an error if the directory was
    /// used but has no `member.json`.
    pub(crate) fn identity(&self) -> Result<Option<Identity>, DataDirError> {
        let Some(contents) = self.read_checked()? else { return Ok(None) };
        let id = |text: &str| u64::from_str_radix(text, 16).map_err(|error| self.unreadable(error));
        Ok(Some(Identity {
            cluster: id(&contents.cluster)?,
            member: id(&contents.member)?,
            token: contents.token,
        }))
    }

    /// Returns whether the member may vote.
    pub(crate) fn bootstrap_state(&self) -> Result<BootstrapState, DataDirError> {
        Ok(match self.read_checked()? {
            Some(MemberJson { lost: true, alone: true, .. }) => BootstrapState::Contested,
            Some(MemberJson { lost: true, .. }) => BootstrapState::Lost,
            Some(MemberJson { alone: true, .. }) => BootstrapState::Alone,
            Some(MemberJson { bootstrap_pending: false, .. }) => BootstrapState::Complete,
            _ => BootstrapState::Pending,
        })
    }

    /// Stores the identity durably.
    pub(crate) fn write_identity(
        &self,
        identity: &Identity,
        bootstrap_state: BootstrapState,
    ) -> Result<(), DataDirError> {
        let _changing = self.changing.lock();
        let before = self.read()?;
        let contents = MemberJson {
            format: before.as_ref().map_or(FORMAT_PLAIN, |before| before.format),
            cluster: format!("{:x}", identity.cluster),
            member: format!("{:x}", identity.member),
            token: identity.token.clone(),
            bootstrap_pending: matches!(bootstrap_state, BootstrapState::Pending | BootstrapState::Lost),
            alone: matches!(bootstrap_state, BootstrapState::Alone | BootstrapState::Contested),
            lost: matches!(bootstrap_state, BootstrapState::Lost | BootstrapState::Contested),
            log: before.is_some_and(|before| before.log),
        };

        self.write(&contents)?;
        self.guard_against_etcd();
        Ok(())
    }

    /// Whether a log was created.
    pub(crate) fn has_log(&self) -> Result<bool, DataDirError> {
        Ok(self.read_checked()?.is_some_and(|contents| contents.log))
    }

    /// Records durably that a log was created.
    pub(crate) fn record_log(&self) -> Result<(), DataDirError> {
        self.change(|contents| contents.log = true)
    }

    /// Records durably that the directory may have compressed data. Earlier releases then reject it.
    pub(crate) fn record_compression(&self) -> Result<(), DataDirError> {
        self.change(|contents| contents.format = FORMAT_COMPRESSED)
    }

    /// Changes `member.json`. Needs no disk space if that has no effect.
    fn change(&self, change: impl FnOnce(&mut MemberJson)) -> Result<(), DataDirError> {
        let _changing = self.changing.lock();
        let before = self.read_checked()?.ok_or_else(|| self.unreadable("it is missing"))?;

        let mut after = before.clone();
        change(&mut after);
        if after == before { self.sync() } else { self.write(&after) }
    }

    /// Makes the name `member.json` durable, even if an earlier attempt has failed after its renaming.
    fn sync(&self) -> Result<(), DataDirError> {
        let synced = File::open(&self.path).and_then(|directory| directory.sync_all());
        synced.map_err(|source| DataDirError::Io { path: self.member_file(), source })
    }

    fn write(&self, contents: &MemberJson) -> Result<(), DataDirError> {
        let path = self.member_file();
        let temporary = self.path.join("member.json.new");
        let write = || -> io::Result<()> {
            let mut file =
                permissions::file_options().write(true).create(true).truncate(true).open(&temporary)?;
            file.write_all(&serde_json::to_vec_pretty(contents)?)?;
            // Synced before the rename, so that a crash leaves either the old or the new file, and never a part.
            file.sync_all()?;
            fs::rename(&temporary, &path)
        };

        write().map_err(|source| DataDirError::Io { path: path.clone(), source })?;
        self.sync()
    }

    /// Reads `member.json`. It can only be missing in a new directory.
    fn read_checked(&self) -> Result<Option<MemberJson>, DataDirError> {
        let contents = self.read()?;
        if contents.is_none() && self.is_used()? {
            return Err(self.unreadable("it is missing"));
        }
        Ok(contents)
    }

    fn read(&self) -> Result<Option<MemberJson>, DataDirError> {
        let path = self.member_file();
        let text = match fs::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(DataDirError::Io { path, source }),
        };

        let contents: MemberJson = serde_json::from_slice(&text).map_err(|error| self.unreadable(error))?;
        if !(FORMAT_PLAIN..=FORMAT_COMPRESSED).contains(&contents.format) {
            let format = contents.format;
            return Err(self.unreadable(format_args!(
                "it has format {format}, but this version supports formats up to {FORMAT_COMPRESSED}"
            )));
        }
        Ok(Some(contents))
    }

    /// Whether there is a log or a snapshot.
    fn is_used(&self) -> Result<bool, DataDirError> {
        for path in [self.log(), self.snapshots()] {
            match fs::read_dir(&path).map(|mut entries| entries.next().is_some()) {
                Ok(true) => return Ok(true),
                Ok(false) => {}
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(source) => return Err(DataDirError::Io { path, source }),
            }
        }
        Ok(false)
    }

    fn member_file(&self) -> PathBuf {
        self.path.join("member.json")
    }

    fn unreadable(&self, reason: impl std::fmt::Display) -> DataDirError {
        DataDirError::Unreadable { path: self.member_file(), reason: reason.to_string() }
    }

    /// Free disk space for this user in bytes.
    pub(crate) fn free(&self) -> io::Result<u64> {
        let disk = rustix::fs::statvfs(&self.path)?;
        Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::DataDir;
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn one_process_and_one_member_use_a_data_directory() {
        let path = std::env::temp_dir().join(format!("pintle-directory-{}", std::process::id()));
        let directory = LocalDataDir::lock(&path).unwrap();
        assert!(directory.identity().unwrap().is_none());
        assert!(!path.join("member").exists(), "the guard must not come before member.json");

        let identity = Identity { cluster: 0xc, member: 0xa, token: "t".to_owned() };
        assert_eq!(directory.bootstrap_state().unwrap(), BootstrapState::Pending);
        for bootstrap_state in [
            BootstrapState::Pending,
            BootstrapState::Complete,
            BootstrapState::Alone,
            BootstrapState::Contested,
            BootstrapState::Lost,
        ] {
            directory.write_identity(&identity, bootstrap_state).unwrap();
            assert_eq!(
                (directory.identity().unwrap(), directory.bootstrap_state().unwrap()),
                (Some(identity.clone()), bootstrap_state)
            );
        }

        assert!(directory.check(&identity, 0xa).is_ok());
        assert!(directory.check(&identity, 0xb).unwrap_err().to_string().contains("belongs to member a"));
        assert!(matches!(LocalDataDir::lock(&path), Err(DataDirError::InUse(_))));

        drop(directory);
        fs::write(path.join("member.json"), b"{}").unwrap();
        assert!(matches!(
            LocalDataDir::lock(&path).unwrap().identity(),
            Err(DataDirError::Unreadable { .. })
        ));

        fs::remove_file(path.join("member.json")).unwrap();
        assert_eq!(LocalDataDir::lock(&path).unwrap().identity().unwrap(), None);

        fs::write(path.join("log/1"), b"").unwrap();
        let error = LocalDataDir::lock(&path).unwrap().identity().unwrap_err();
        assert!(error.to_string().ends_with("member.json can't be read: it is missing"), "{error}");

        fs::remove_dir_all(&path).unwrap();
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
        directory.write_identity(&identity, BootstrapState::Complete).unwrap();
        DataDir::log_files(&directory).unwrap().create("new", 100).unwrap();

        let mode = |name: &&str| fs::metadata(path.join(name)).unwrap().permissions().mode() & 0o7777;
        assert!(directories.iter().map(mode).all(|mode| mode == 0o700));
        assert!(files.iter().map(mode).all(|mode| mode == 0o600));

        fs::remove_dir_all(&path).unwrap();
    }

    #[test]
    fn remembers_its_format_and_that_a_log_was_created() {
        let path = std::env::temp_dir().join(format!("pintle-directory-log-{}", std::process::id()));
        let directory = LocalDataDir::lock(&path).unwrap();
        let identity = Identity { cluster: 1, member: 2, token: String::new() };
        directory.write_identity(&identity, BootstrapState::Pending).unwrap();
        assert!(!directory.has_log().unwrap());

        directory.record_log().unwrap();
        assert_eq!(directory.read().unwrap().unwrap().format, FORMAT_PLAIN);

        directory.record_compression().unwrap();
        directory.write_identity(&identity, BootstrapState::Complete).unwrap();
        assert_eq!(directory.read().unwrap().unwrap().format, FORMAT_COMPRESSED);
        assert!(
            directory.has_log().unwrap() && directory.bootstrap_state().unwrap() == BootstrapState::Complete
        );

        fs::remove_dir_all(&path).unwrap();
    }
}
