//! Persistent storage of a member: a data directory on disk or, in simulations, memory with injected faults.

use crate::disk::{SledVolume, Volume};
use crate::files::{Expendable, Files, Room, RoomMade, SystemFiles, reserve};
use crate::node::Part;
use crate::node::directory::local_data_dir::LocalDataDir;
use crate::node::directory::restore_guard;
use std::fmt::Debug;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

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
    /// The member has stopped, and another one may use the directory.
    #[error("the member has stopped, and closed its data directory")]
    Closed,
    /// A restore into the directory has gone wrong.
    #[error(
        "{} can't be used: {fault}. To restore a backup, run `pintle ctl snapshot restore` with an empty --data-dir, \
         and use that whole directory",
        path.display()
    )]
    NotRestored {
        /// The data directory.
        path: PathBuf,
        /// What has gone wrong.
        fault: crate::node::RestoreFault,
    },
    /// The offline procedure was interrupted. The directory has the only copy of the data.
    #[error(
        "`pintle ctl accept-loss` has not finished in {}. Delete nothing there, and run that command again",
        .0.display()
    )]
    ProcedureInterrupted(PathBuf),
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

/// Data directory of one member. Only one process can use it at a time.
pub trait DataDir: Debug + Send + Sync {
    /// Path for messages.
    fn path(&self) -> PathBuf;

    /// The files in the directory itself: `member.json` with its copy, and the witness of the log.
    fn files(&self) -> Arc<dyn Files>;

    /// Keeps etcd from starting on the directory. Call it only when `member.json` exists.
    fn guard_against_etcd(&self) {}

    /// The names in the directory of a part, without those that can't hold data. It creates no directory.
    ///
    /// # Errors
    /// [`DataDirError`].
    fn names(&self, part: Part) -> Result<Vec<String>, DataDirError>;

    /// Returns the directory of the log and creates it if necessary.
    ///
    /// # Errors
    /// [`DataDirError`].
    fn log_files(&self) -> Result<Arc<dyn Files>, DataDirError>;

    /// Returns the snapshot directory and creates it if necessary.
    ///
    /// # Errors
    /// [`DataDirError`].
    fn snapshot_files(&self) -> Result<Arc<dyn Files>, DataDirError>;

    /// Returns the location of the state database, which caches `cache_bytes` in memory.
    ///
    /// # Errors
    /// [`DataDirError`].
    fn volume(&self, cache_bytes: u64) -> Result<Arc<dyn Volume>, DataDirError>;

    /// Free bytes and inodes of the disk.
    ///
    /// # Errors
    /// I/O error.
    fn free(&self) -> io::Result<Room>;

    /// Reserves this many bytes of the disk for the member, replacing the previous reservation. Returns the reserved
    /// number, which is smaller if there is not enough space. Reducing it succeeds even on a full disk.
    ///
    /// # Errors
    /// I/O error.
    fn set_reserve(&self, _bytes: u64) -> io::Result<u64> {
        Ok(0)
    }

    /// Deletes files that the member can do without, but only as many as are needed for `wanted` to be free.
    ///
    /// # Errors
    /// I/O error.
    fn make_room(&self, wanted: Room, expendable: Expendable) -> io::Result<RoomMade>;
}

impl DataDir for LocalDataDir {
    fn path(&self) -> PathBuf {
        self.own_path().to_owned()
    }

    fn files(&self) -> Arc<dyn Files> {
        Arc::new(SystemFiles::existing(self.own_path()))
    }

    fn guard_against_etcd(&self) {
        LocalDataDir::guard_against_etcd(self);
    }

    fn names(&self, part: Part) -> Result<Vec<String>, DataDirError> {
        let path = match part {
            Part::Log => self.log(),
            Part::Snapshot => self.snapshots(),
            Part::State => self.state(),
            Part::Member => self.path(),
        };
        restore_guard::names(&path).map_err(|source| DataDirError::Io { path, source })
    }

    fn log_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        open_files(self.log())
    }

    fn snapshot_files(&self) -> Result<Arc<dyn Files>, DataDirError> {
        open_files(self.snapshots())
    }

    fn volume(&self, cache_bytes: u64) -> Result<Arc<dyn Volume>, DataDirError> {
        let path = self.state();
        match SledVolume::open_in(&path, cache_bytes) {
            Ok(volume) => Ok(Arc::new(volume)),
            Err(source) => Err(DataDirError::Io { path, source }),
        }
    }

    fn free(&self) -> io::Result<Room> {
        LocalDataDir::free(self)
    }

    fn set_reserve(&self, bytes: u64) -> io::Result<u64> {
        reserve::set_reserve(&self.own_path().join(reserve::FILE), bytes)
    }

    fn make_room(&self, wanted: Room, expendable: Expendable) -> io::Result<RoomMade> {
        self.expendable.make_room(wanted, expendable)
    }
}

fn open_files(path: PathBuf) -> Result<Arc<dyn Files>, DataDirError> {
    match SystemFiles::open(&path) {
        Ok(files) => Ok(Arc::new(files)),
        Err(source) => Err(DataDirError::Io { path, source }),
    }
}
