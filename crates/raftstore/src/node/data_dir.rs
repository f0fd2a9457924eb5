//! Persistent storage of a member: a data directory on disk or, in simulations, memory with injected faults.

use super::identity::Identity;
use super::local_data_dir::{BootstrapState, DataDirError, LocalDataDir};
use crate::disk::{SledVolume, Volume};
use crate::files::{Files, SystemFiles, reserve};
use std::fmt::Debug;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// Data directory of one member. Only one process can use it at a time.
pub trait DataDir: Debug + Send + Sync {
    /// Path for messages.
    fn path(&self) -> PathBuf;

    /// Identity of its member. `None` for a new directory.
    ///
    /// # Errors
    /// [`DataDirError`].
    fn identity(&self) -> Result<Option<Identity>, DataDirError>;

    /// Whether the member may vote.
    ///
    /// # Errors
    /// [`DataDirError`].
    fn bootstrap_state(&self) -> Result<BootstrapState, DataDirError>;

    /// Stores the identity durably.
    ///
    /// # Errors
    /// [`DataDirError`].
    fn write_identity(
        &self,
        identity: &Identity,
        bootstrap_state: BootstrapState,
    ) -> Result<(), DataDirError>;

    /// Whether the member has a log, see [`record_log`](Self::record_log).
    ///
    /// # Errors
    /// [`DataDirError`].
    fn has_log(&self) -> Result<bool, DataDirError>;

    /// Records durably that the member has a log. After that, it can't start without it.
    ///
    /// # Errors
    /// [`DataDirError`].
    fn record_log(&self) -> Result<(), DataDirError>;

    /// Records durably that the directory may have compressed data, so that earlier releases reject it.
    ///
    /// # Errors
    /// [`DataDirError`].
    fn record_compression(&self) -> Result<(), DataDirError> {
        Ok(())
    }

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

    /// Free disk space in bytes.
    ///
    /// # Errors
    /// I/O error.
    fn free(&self) -> io::Result<u64>;

    /// Reserves this many bytes of the disk for the member, replacing the previous reservation. Returns the reserved
    /// number, which is smaller if there is not enough space. Reducing it succeeds even on a full disk.
    ///
    /// # Errors
    /// I/O error.
    fn set_reserve(&self, _bytes: u64) -> io::Result<u64> {
        Ok(0)
    }

    /// Rejects the data directory of another member.
    ///
    /// # Errors
    /// [`DataDirError::Foreign`].
    fn check(&self, found: &Identity, wanted: u64) -> Result<(), DataDirError> {
        if found.member == wanted {
            return Ok(());
        }

        let path = self.path().join("member.json");
        Err(DataDirError::Foreign { path, found: found.member, cluster: found.cluster, wanted })
    }
}

impl DataDir for LocalDataDir {
    fn path(&self) -> PathBuf {
        self.own_path().to_owned()
    }

    fn identity(&self) -> Result<Option<Identity>, DataDirError> {
        LocalDataDir::identity(self)
    }

    fn bootstrap_state(&self) -> Result<BootstrapState, DataDirError> {
        LocalDataDir::bootstrap_state(self)
    }

    fn write_identity(
        &self,
        identity: &Identity,
        bootstrap_state: BootstrapState,
    ) -> Result<(), DataDirError> {
        LocalDataDir::write_identity(self, identity, bootstrap_state)
    }

    fn has_log(&self) -> Result<bool, DataDirError> {
        LocalDataDir::has_log(self)
    }

    fn record_log(&self) -> Result<(), DataDirError> {
        LocalDataDir::record_log(self)
    }

    fn record_compression(&self) -> Result<(), DataDirError> {
        LocalDataDir::record_compression(self)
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

    fn free(&self) -> io::Result<u64> {
        LocalDataDir::free(self)
    }

    fn set_reserve(&self, bytes: u64) -> io::Result<u64> {
        reserve::set_reserve(&self.own_path().join(reserve::FILE), bytes)
    }
}

fn open_files(path: PathBuf) -> Result<Arc<dyn Files>, DataDirError> {
    match SystemFiles::open(&path) {
        Ok(files) => Ok(Arc::new(files)),
        Err(source) => Err(DataDirError::Io { path, source }),
    }
}
