//! What is intact in the data directory of a stopped member: its newest usable state, with every log entry that continues
//! it. Of several directories, the newest is the one whose last intact entry has the highest term, and then index.

use super::stopped_dir::{self, StoppedDataDir};
use super::{BackupError, Progress, add_hash};
use crate::files::permissions::file_options;
use crate::log::{self, EntryId};
use crate::node::directory::restore_guard;
use crate::node::recovery::inspection::{Flaw, FoundFiles, unreadable_log};
use crate::node::{DataDir, DataDirError, Identity, MemberFile, StartError};
use crate::raft::{self, Member};
use crate::snapshots::SnapshotError;
use crate::store::{self, MemoryLimits, Store};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Size of the cache of the state database in bytes.
const CACHE_BYTES: u64 = 64 << 20;
/// The size of a backup without its hash is a multiple of this.
const BLOCK: u64 = 512;

/// The intact data of a directory.
#[derive(Debug)]
pub struct Remains {
    /// What the directory has.
    pub summary: Summary,
    store: Store,
    /// Dropped after the store, because it may have the copy that the store uses.
    _data_dir: Arc<dyn DataDir>,
}

/// What a directory has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Path of the directory.
    pub path: PathBuf,
    /// Identity of its member. `None` if it can't be read.
    pub identity: Option<Identity>,
    /// Why the directory is not whole. `None` if it is.
    pub flaw: Option<String>,
    /// The last intact entry.
    pub last: Option<EntryId>,
    /// The revision after that entry.
    pub revision: u64,
    /// The number of keys after that entry.
    pub keys: usize,
    /// The members after that entry, by ID.
    pub members: BTreeMap<u64, Member>,
    /// Whether `member.json` names other members. It may know of a later membership than the intact entries do.
    pub knows_peers: bool,
}

impl Remains {
    /// Reads a data directory, and changes nothing in it. `scratch` needs space for a copy of the state database. Blocks.
    ///
    /// # Errors
    /// If the directory is in use or not a data directory. Damage is no error.
    pub fn read(path: &Path, scratch: &Path, progress: Progress<'_>) -> Result<Remains, BackupError> {
        if restore_guard::is_procedure_interrupted(path) {
            return Err(DataDirError::ProcedureInterrupted(path.to_owned()).into());
        }
        Remains::read_at(Arc::new(StoppedDataDir::open(stopped_dir::lock(path)?, scratch, progress)?))
    }

    /// Reads a data directory whose state database and snapshots may be changed. Blocks.
    ///
    /// # Errors
    /// As [`read`](Self::read).
    pub fn read_at(data_dir: Arc<dyn DataDir>) -> Result<Remains, BackupError> {
        let member_file = MemberFile::open(&*data_dir)?;
        let files = read_files(&data_dir, &member_file)?;
        Ok(Remains::of(data_dir, &member_file, files)?)
    }

    /// Applies the intact entries of `files` to their state.
    pub(super) fn of(
        data_dir: Arc<dyn DataDir>,
        member_file: &MemberFile,
        files: FoundFiles,
    ) -> Result<Remains, StartError> {
        let member = member_file.contents();
        let of_files = files.flaw(&member)?;
        let is_mixed = of_files == Some(Flaw::Mixed);
        let flaw = Flaw::of_names(&*data_dir, member_file)?.or(of_files);

        let store = files.state.open()?;
        // The entries of another directory would mix two histories.
        if !is_mixed {
            raft::replay_intact_entries(&files.log, &store).map_err(unreadable_log)?;
        }

        let members = store.membership().map(|(_, encoded)| raft::members(encoded)).transpose();
        let summary = Summary {
            path: data_dir.path(),
            identity: member_file.identity(),
            flaw: flaw.map(|flaw| flaw.to_string()),
            last: store.applied(),
            revision: store.revision(),
            keys: store.key_count(),
            members: members.map_err(unreadable_log)?.unwrap_or_default(),
            knows_peers: member.peers.is_some_and(|peers| !peers.urls.is_empty()),
        };
        Ok(Remains { summary, store, _data_dir: data_dir })
    }

    /// Saves the data as a backup. The file gets its name only when it is complete and durable. Blocks.
    ///
    /// # Errors
    /// [`BackupError::NoKeys`] if there is nothing to save, because an empty cluster would make kubelets stop their Pods.
    pub fn save(&self, path: &Path) -> Result<(), BackupError> {
        if self.summary.keys == 0 {
            return Err(BackupError::NoKeys(self.summary.path.clone()));
        }

        let part = path.with_added_extension("part");
        let saved = self.write(&part).and_then(|()| {
            let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
            let renamed = fs::rename(&part, path);
            let synced = renamed.and_then(|()| File::open(directory.unwrap_or(Path::new(".")))?.sync_all());
            synced.map_err(|source| BackupError::Io { path: path.to_owned(), source })
        });
        if saved.is_err() {
            // An incomplete file that can't be removed is harmless.
            let _ = fs::remove_file(&part);
        }
        saved
    }

    fn write(&self, path: &Path) -> Result<(), BackupError> {
        let failed = |source| SnapshotError::Io { file: path.display().to_string(), source };
        let file =
            file_options().read(true).write(true).create(true).truncate(true).open(path).map_err(failed)?;
        self.store.stream_snapshot(&mut |bytes, offset| file.write_all_at(bytes, offset).map_err(failed))?;

        let size = file.metadata().map_err(failed)?.len();
        file.set_len(size.next_multiple_of(BLOCK)).map_err(failed)?;
        Ok(add_hash(file).map_err(failed)?)
    }
}

/// Reads the log and the state as a start does. Blocks.
pub(super) fn read_files(
    data_dir: &Arc<dyn DataDir>,
    member_file: &MemberFile,
) -> Result<FoundFiles, StartError> {
    let options = store::Options {
        volume: data_dir.volume(CACHE_BYTES)?,
        snapshots: data_dir.snapshot_files()?,
        memory_limits: MemoryLimits::default(),
    };
    let files = FoundFiles::read(data_dir, &member_file.contents(), log::Options::default(), options)?;
    files.state.system_error().map_or(Ok(files), |error| Err(StartError::StateUnavailable(error)))
}
