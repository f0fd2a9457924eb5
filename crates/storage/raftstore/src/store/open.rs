//! Opens the state of a member from its state database or, if that is not possible, from a snapshot.
//!
//! [`FoundState`] only reads, because a member that turns out not to be whole must leave its files as they are. sled may
//! still rewrite its own files when it opens them, with the same content.

use super::shared::StoreState;
use super::{InstallError, MemoryLimits, OpenError, Options, Store};
use crate::counters::Counters;
use crate::disk::{BufferedDisk, Cause, Disk, DiskError};
use crate::files::is_media_error;
use crate::key_index::{KeyIndex, LeaseRecord, Record, Span};
use crate::log::EntryId;
use crate::records::{DiskBuilder, LoadError, Records, StateMetadata};
use crate::snapshots::{self, SnapshotError, SnapshotFile};
use crate::state_machine::{Leases, State};
use bytes::Bytes;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The state database and the snapshots, as they are on disk.
#[derive(Debug)]
pub struct FoundState {
    options: Options,
    counters: Arc<Counters>,
    /// The databases that are newer than `database`, newest first. A crash during a defragmentation leaves one.
    unusable_databases: Vec<UnusableDatabase>,
    /// The newest database that is usable. The error is one of the system, such as a full disk.
    database: Result<Option<StoreState>, DiskError>,
    /// The newest snapshot that is usable. All of it was verified if it is ahead of the database.
    snapshot: Option<SnapshotFile>,
    /// The names of newer snapshots, with their errors.
    unusable_snapshots: Vec<(String, SnapshotError)>,
    /// Whether `snapshot` was received, and a crash has come before it got its final name.
    is_snapshot_received: bool,
}

/// Why a state database can't be used.
#[derive(Debug)]
pub(crate) enum UnusableDatabase {
    /// It was never completed. sled also takes some damage for that.
    Incomplete,
    /// It is damaged. Contains the reason.
    Damaged(String),
}

impl FoundState {
    /// Reads and verifies the newest state. Blocks.
    ///
    /// # Errors
    /// [`OpenError`] if the snapshots can't be listed, or are of a later release. Damage is no error.
    pub fn read(options: Options) -> Result<FoundState, OpenError> {
        let mut found = FoundState {
            options,
            counters: Arc::default(),
            unusable_databases: Vec::new(),
            database: Ok(None),
            snapshot: None,
            unusable_snapshots: Vec::new(),
            is_snapshot_received: false,
        };
        found.database = found.read_databases();
        found.read_snapshots()?;
        Ok(found)
    }

    /// Looks for a received snapshot that ends at the `logged` entry, if the state lacks that entry. Blocks.
    ///
    /// # Errors
    /// As [`read`](Self::read).
    pub fn find_received(&mut self, logged: u64) -> Result<(), OpenError> {
        if self.applied().is_some_and(|applied| applied.index >= logged) {
            return Ok(());
        }

        let files = Arc::clone(&self.options.snapshots);
        for name in snapshots::unfinished_names(&*files)? {
            match snapshots::verify(&*files, &name) {
                Ok(snapshot) if snapshot.entry_id.index == logged => {
                    self.snapshot = Some(snapshot);
                    self.is_snapshot_received = true;
                }
                Err(error @ SnapshotError::Io { .. }) => self.unusable_snapshots.push((name, error)),
                // Other transfers were interrupted.
                Ok(_) | Err(_) => {}
            }
        }
        Ok(())
    }

    /// The last entry of the state with which the store would open.
    pub fn applied(&self) -> Option<EntryId> {
        self.snapshot_ahead().map(|snapshot| snapshot.entry_id).or(self.applied_in_database())
    }

    /// The membership of that state, with the entry that has set it.
    pub(crate) fn membership(&self) -> Option<&(EntryId, Bytes)> {
        match self.snapshot_ahead() {
            Some(snapshot) => snapshot.membership.as_ref(),
            None => self.database.as_ref().ok()?.as_ref()?.membership.as_ref(),
        }
    }

    /// The last entry of the newest usable database.
    pub(crate) fn applied_in_database(&self) -> Option<EntryId> {
        self.database.as_ref().ok()?.as_ref()?.applied
    }

    /// The revision of that database.
    pub(crate) fn revision_in_database(&self) -> Option<u64> {
        Some(self.database.as_ref().ok()?.as_ref()?.state.revision)
    }

    /// The last entry of the newest usable snapshot.
    pub(crate) fn snapshot_entry(&self) -> Option<EntryId> {
        self.snapshot.as_ref().map(|snapshot| snapshot.entry_id)
    }

    /// Whether there are newer snapshots than that.
    pub(crate) fn has_unusable_snapshots(&self) -> bool {
        !self.unusable_snapshots.is_empty()
    }

    /// Whether there is a usable database.
    pub(crate) fn has_database(&self) -> bool {
        matches!(self.database, Ok(Some(_)))
    }

    /// The databases that are newer than the usable one.
    pub(crate) fn unusable_databases(&self) -> &[UnusableDatabase] {
        &self.unusable_databases
    }

    /// The error of the system with which the newest database that may be usable has failed.
    pub(crate) fn database_error(&self) -> Option<&DiskError> {
        self.database.as_ref().err()
    }

    /// Whether the disk has returned an error for some file. The error may pass.
    pub(crate) fn has_read_errors(&self) -> bool {
        let is_unreadable = |error: &SnapshotError| matches!(error, SnapshotError::Io { source, .. } if is_media_error(source));
        self.database_error().is_some_and(DiskError::is_read)
            || self.unusable_snapshots.iter().any(|(_, error)| is_unreadable(error))
    }

    /// An error that says nothing about the content of a file, such as a full disk or a missing permission. The state
    /// may be later than [`applied`](Self::applied) then.
    pub(crate) fn system_error(&self) -> Option<String> {
        let of_database = self.database_error().filter(|error| !error.is_read());
        let is_of_system = |error: &&SnapshotError| matches!(error, SnapshotError::Io { source, .. } if !is_media_error(source));
        let of_snapshot = || self.unusable_snapshots.iter().map(|(_, error)| error).find(is_of_system);
        of_database
            .map(|error| format!("state/: {error}"))
            .or_else(|| Some(format!("snapshots/{}", of_snapshot()?)))
    }

    /// Describes each file that can't be used.
    pub fn damage(&self) -> Vec<String> {
        let damaged = self.unusable_databases.iter().filter_map(|unusable| match unusable {
            UnusableDatabase::Damaged(reason) => Some(reason.clone()),
            UnusableDatabase::Incomplete => None,
        });
        let databases = damaged.chain(self.database_error().map(DiskError::to_string));
        let databases = databases.map(|reason| format!("the state database: {reason}"));
        databases
            .chain(self.unusable_snapshots.iter().map(|(_, error)| format!("snapshots/{error}")))
            .collect()
    }

    /// Sets damaged files aside, removes incomplete ones, and builds a new database if a snapshot is ahead. Blocks.
    ///
    /// # Errors
    /// [`OpenError`].
    pub fn open(mut self) -> Result<Store, OpenError> {
        self.clear_databases()?;
        self.clear_snapshots()?;

        let is_snapshot_ahead = self.snapshot_ahead().is_some();
        let FoundState { options, counters, database, snapshot, .. } = self;
        let database = database.unwrap_or_else(|error| {
            tracing::error!(%error, "can't open the state database; a new one is built from a snapshot and the log");
            None
        });

        let state = match (snapshot.as_ref().filter(|_| is_snapshot_ahead), database) {
            (Some(snapshot), database) => {
                let state = from_snapshot(&options, &counters, snapshot)?;
                database.inspect(|outdated| outdated.records.abandon());
                tracing::info!(
                    snapshot = snapshot.name,
                    revision = snapshot.revision,
                    "state loaded from a snapshot"
                );
                state
            }
            (None, Some(database)) => {
                // A crash may have left the database that this one has replaced.
                options.volume.retire()?;
                database
            }
            (None, None) => empty(&options, &counters)?,
        };
        Ok(Store::start(state, snapshot, counters, options))
    }

    fn snapshot_ahead(&self) -> Option<&SnapshotFile> {
        let in_database = self.applied_in_database().map(|applied| applied.index);
        self.snapshot.as_ref().filter(|snapshot| Some(snapshot.entry_id.index) > in_database)
    }

    fn read_databases(&mut self) -> Result<Option<StoreState>, DiskError> {
        loop {
            let loaded = match self.options.volume.open(self.unusable_databases.len()) {
                Ok(None) => return Ok(None),
                Ok(Some(disk)) => load(disk, &self.options, &self.counters),
                Err(error) => Err(error.into()),
            };

            self.unusable_databases.push(match loaded {
                Ok(Some(state)) => return Ok(Some(state)),
                Ok(None) => UnusableDatabase::Incomplete,
                Err(LoadError::Disk(error)) if error.cause == Cause::System => return Err(error),
                Err(damage) => UnusableDatabase::Damaged(damage.to_string()),
            });
        }
    }

    fn read_snapshots(&mut self) -> Result<(), OpenError> {
        let files = Arc::clone(&self.options.snapshots);
        let in_database = self.applied_in_database().map(|applied| applied.index);

        for name in snapshots::complete_names(&*files)? {
            // The scrub verifies a snapshot that this start does not need.
            let read = match snapshots::read_header(&*files, &name) {
                Ok(snapshot) if Some(snapshot.entry_id.index) > in_database => {
                    snapshots::verify(&*files, &name)
                }
                read => read,
            };

            match read {
                Ok(snapshot) => {
                    self.snapshot = Some(snapshot);
                    break;
                }
                // An older snapshot would not help: the log after it contains commands that this version can't apply.
                Err(error @ SnapshotError::NewerClusterVersion { .. }) => return Err(error.into()),
                Err(error) => self.unusable_snapshots.push((name, error)),
            }
        }
        Ok(())
    }

    fn clear_databases(&self) -> Result<(), DiskError> {
        for unusable in &self.unusable_databases {
            if let UnusableDatabase::Damaged(reason) = unusable {
                let path = self.options.volume.set_aside()?;
                self.counters.disks_set_aside.fetch_add(1, Ordering::Relaxed);
                tracing::warn!(
                    reason,
                    path,
                    "damaged state database set aside; a new one is built from a snapshot and the log"
                );
            } else {
                tracing::info!("removed an incomplete state database");
                self.options.volume.remove_newest()?;
            }
        }
        Ok(())
    }

    /// A damaged snapshot is set aside, so that no log entries are purged because of it.
    fn clear_snapshots(&mut self) -> Result<(), SnapshotError> {
        let files = &*self.options.snapshots;
        for (name, error) in &self.unusable_snapshots {
            self.counters.snapshots_damaged.fetch_add(1, Ordering::Relaxed);
            tracing::error!(%error, "a snapshot can't be used");
            if matches!(error, SnapshotError::Damaged { .. })
                && let Err(error) = snapshots::set_aside(files, name)
            {
                // The next start detects the damage again.
                tracing::warn!(%error, name, "can't set a damaged snapshot aside");
            }
        }

        if let Some(received) = self.snapshot.as_mut().filter(|_| self.is_snapshot_received) {
            received.name = snapshots::rename(files, &received.name, received.entry_id)?;
            snapshots::sync_and_prune(files, 1)?;
        }
        snapshots::remove_unfinished(files)
    }
}

/// Loads a state database. `None` if it is incomplete.
fn load(
    disk: Arc<dyn Disk>,
    options: &Options,
    counters: &Arc<Counters>,
) -> Result<Option<StoreState>, LoadError> {
    let mut state_builder = StateBuilder::new(&options.memory_limits);
    let limits = options.memory_limits.limits();

    let mut add_record = |record: Record| state_builder.add(&record);
    let loaded = Records::load(disk, limits, Arc::clone(counters), &mut add_record)?;
    let Some((records, (metadata, leases))) = loaded else { return Ok(None) };

    Ok(Some(state_builder.finish(&metadata, &leases, Arc::new(records))))
}

/// Writes the content of a snapshot to a new state database and removes the others.
pub(super) fn from_snapshot(
    options: &Options,
    counters: &Arc<Counters>,
    snapshot: &SnapshotFile,
) -> Result<StoreState, InstallError> {
    on_new_disk(options, |disk| {
        let mut disk_builder = DiskBuilder::new(disk)?;
        let mut state_builder = StateBuilder::new(&options.memory_limits);

        let header = snapshot.visit::<InstallError>(|_| Ok(()), &mut |record| {
            state_builder.add(&record).map_err(|reason| {
                let file = snapshot.name.clone();
                SnapshotError::Damaged { file, offset: 0, reason }
            })?;
            Ok(disk_builder.add(&record)?)
        })?;

        let limits = options.memory_limits.limits();
        let records =
            disk_builder.finish(header.metadata.clone(), &header.leases, limits, Arc::clone(counters))?;
        Ok(state_builder.finish(&header.metadata, &header.leases, Arc::new(records)))
    })
}

fn empty(options: &Options, counters: &Arc<Counters>) -> Result<StoreState, InstallError> {
    let State { revision, compacted, cluster_version, rights, .. } = State::default();
    let metadata =
        StateMetadata { applied: None, revision, compacted, cluster_version, membership: None, rights };
    on_new_disk(options, |disk| {
        let disk_builder = DiskBuilder::new(disk)?;
        let limits = options.memory_limits.limits();
        let records = disk_builder.finish(metadata.clone(), &[], limits, Arc::clone(counters))?;
        Ok(StateBuilder::new(&options.memory_limits).finish(&metadata, &[], Arc::new(records)))
    })
}

/// Creates a new state database with `fill` and removes the others. If it can't be written, for example because the
/// disk is full, the state is kept in memory until there is space, and the other databases stay.
fn on_new_disk(
    options: &Options,
    fill: impl Fn(Arc<dyn Disk>) -> Result<StoreState, InstallError>,
) -> Result<StoreState, InstallError> {
    let error = match options.volume.create() {
        Err(error) if error.cause == Cause::System => error,
        Err(error) => return Err(error.into()),
        Ok(disk) => match fill(disk) {
            Ok(state) => {
                // Without a sync: if a power loss damages the new database, the next start builds it again.
                options.volume.retire()?;
                return Ok(state);
            }
            Err(error) => {
                options.volume.remove_newest()?;
                match error {
                    InstallError::Disk(error) if error.cause == Cause::System => error,
                    error => return Err(error),
                }
            }
        },
    };

    tracing::error!(
        %error,
        "can't write the state database; the state is kept in memory until it can be written"
    );
    fill(Arc::new(BufferedDisk::in_memory()))
}

/// Builds the state from the records of a state database or a snapshot.
#[derive(Debug)]
struct StateBuilder {
    state: State,
}

impl StateBuilder {
    fn new(memory_limits: &MemoryLimits) -> StateBuilder {
        StateBuilder {
            state: State { index: KeyIndex::new(memory_limits.shares_values), ..State::default() },
        }
    }

    /// Adds the next record. Returns an error if it does not fit the records before.
    fn add(&mut self, record: &Record) -> Result<(), String> {
        if self.state.index.push(record).is_some() {
            return Ok(());
        }

        let at = record.version.at;
        Err(format!("the record of revision {}.{} changes a key a second time", at.revision, at.sub))
    }

    /// Completes the state after all records were added.
    fn finish(
        mut self,
        metadata: &StateMetadata,
        leases: &[LeaseRecord],
        records: Arc<Records>,
    ) -> StoreState {
        self.state.revision = metadata.revision;
        self.state.compacted = metadata.compacted;
        self.state.cluster_version = metadata.cluster_version;
        self.state.leases = self.leases(leases);
        self.state.set_rights(Arc::clone(&metadata.rights));

        StoreState {
            state: self.state,
            applied: metadata.applied,
            membership: metadata.membership.clone(),
            records,
        }
    }

    fn leases(&self, granted: &[LeaseRecord]) -> Leases {
        let mut leases = Leases::default();
        for lease in granted {
            leases.grant(*lease);
        }

        // The keys of a lease are not stored with it: each record names its lease.
        let all = Span::From(Bytes::new());
        for found in self.state.index.range(&all, None) {
            if found.version.lease != 0 {
                leases.reattach(&found.key.to_bytes(), 0, found.version.lease);
            }
        }
        leases
    }
}
