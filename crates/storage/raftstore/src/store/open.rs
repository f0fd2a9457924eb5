//! Opens the state of a member from its state database or, if that is not possible, from a snapshot.

use super::shared::StoreState;
use super::{InstallError, MemoryLimits, OpenError, Options};
use crate::counters::Counters;
use crate::disk::{BufferedDisk, Cause, Disk, DiskError};
use crate::key_index::{KeyIndex, LeaseRecord, Record, Span};
use crate::records::{DiskBuilder, LoadError, Records, StateMetadata};
use crate::snapshots::{self, SnapshotError, SnapshotFile};
use crate::state_machine::{Leases, State};
use bytes::Bytes;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Opens the state and returns it with the newest snapshot. The state must reach the entry that `needed` returns.
pub(super) fn open<E: From<OpenError>>(
    options: &Options,
    counters: &Arc<Counters>,
    needed: impl FnOnce(Result<Option<u64>, &DiskError>) -> Result<Option<u64>, E>,
) -> Result<(StoreState, Option<SnapshotFile>), E> {
    let mut damaged = Vec::new();
    let loaded = from_disk(options, counters, &mut damaged)?;
    let applied = loaded.as_ref().map(|disk| Some(disk.as_ref()?.applied?.index));
    let needed = needed(applied)?;
    let disk = loaded.unwrap_or_else(|error| {
        tracing::error!(
            %error,
            "can't open the state database; a new one is built from a snapshot and the log"
        );
        None
    });
    Ok(choose(needed, disk, options, counters, damaged)?)
}

/// Uses the state database if it reaches `needed` and the newest snapshot, otherwise a snapshot.
fn choose(
    needed: Option<u64>,
    disk: Option<StoreState>,
    options: &Options,
    counters: &Arc<Counters>,
    mut damaged: Vec<String>,
) -> Result<(StoreState, Option<SnapshotFile>), OpenError> {
    let mut newest = None;
    for name in snapshots::names(&*options.snapshots)? {
        let header = snapshots::read_header(&*options.snapshots, &name);
        newest = open_snapshot(options, &name, header, counters, &mut damaged)?;
        if newest.is_some() {
            break;
        }
    }

    let disk_index = disk.as_ref().and_then(|disk| disk.applied).map(|applied| applied.index);
    let is_enough = |index: Option<u64>| index >= needed;
    let newest_index = newest.as_ref().map(|newest| newest.entry_id.index);

    if let Some(disk) = disk {
        // A database that is behind a snapshot has lost data, or the snapshot was received from another member.
        if is_enough(disk_index) && disk_index >= newest_index {
            // A crash may have left the database that this one has replaced.
            options.volume.retire()?;
            return Ok((disk, newest));
        }

        if let Some(opened) = from_snapshots(needed, options, counters, disk_index, &mut damaged)? {
            disk.records.abandon();
            return Ok(opened);
        }

        // The newer snapshot was unusable, but the log continues this database.
        if is_enough(disk_index) {
            return Ok((disk, None));
        }

        let at = disk_index.unwrap_or_default();
        damaged.push(format!("the state database ends at entry {at}"));
    } else if let Some(opened) = from_snapshots(needed, options, counters, None, &mut damaged)? {
        return Ok(opened);
    } else if needed.is_none() {
        // The log has all entries from the first one on.
        return Ok((empty(options, counters)?, None));
    }

    Err(OpenError::NeedsSnapshot { needed: needed.unwrap_or_default(), damaged })
}

/// Loads the newest state database. A damaged one is set aside and an incomplete one removed. One that can't be read
/// now, for example because the disk is full, stays, and is the inner error.
fn from_disk(
    options: &Options,
    counters: &Arc<Counters>,
    damaged: &mut Vec<String>,
) -> Result<Result<Option<StoreState>, DiskError>, OpenError> {
    // After a database is removed or set aside, the one before it is tried: a crash during a defragmentation or an
    // installation leaves two.
    let mut is_first = true;
    loop {
        let opened = options.volume.open();
        if matches!(opened, Ok(None)) {
            let counter = if is_first { &counters.disks_missing } else { &counters.disks_unusable };
            counter.fetch_add(1, Ordering::Relaxed);
        }
        is_first = false;

        let loaded = match opened {
            Ok(None) => return Ok(Ok(None)),
            Ok(Some(disk)) => load(disk, options, counters),
            Err(error) => Err(error.into()),
        };

        match loaded {
            Ok(Some(state)) => return Ok(Ok(Some(state))),
            Ok(None) => {
                tracing::info!("removed an incomplete state database");
                options.volume.remove_newest()?;
            }
            Err(LoadError::Disk(error)) if error.cause == Cause::System => {
                damaged.push(format!("the state database: {error}"));
                if error.is_read() {
                    counters.disks_missing.fetch_add(1, Ordering::Relaxed);
                }
                return Ok(Err(error));
            }
            Err(unusable) => {
                let name = options.volume.set_aside()?;
                counters.disks_set_aside.fetch_add(1, Ordering::Relaxed);
                damaged.push(format!("the state database: {unusable}"));
                tracing::warn!(
                    reason = %unusable,
                    path = name,
                    "damaged state database set aside; a new one is built from a snapshot and the log"
                );
            }
        }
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
    let compression = options.compression.clone();

    let mut add_record = |record: Record| state_builder.add(&record);
    let loaded = Records::load(disk, limits, Arc::clone(counters), compression, &mut add_record)?;
    let Some((records, (metadata, leases))) = loaded else { return Ok(None) };

    Ok(Some(state_builder.finish(&metadata, &leases, Arc::new(records))))
}

/// Loads the newest usable snapshot that reaches `needed` and is ahead of the state database.
fn from_snapshots(
    needed: Option<u64>,
    options: &Options,
    counters: &Arc<Counters>,
    ahead_of: Option<u64>,
    damaged: &mut Vec<String>,
) -> Result<Option<(StoreState, Option<SnapshotFile>)>, OpenError> {
    for name in snapshots::names(&*options.snapshots)? {
        let verified = snapshots::verify(&*options.snapshots, &name);
        let Some(snapshot) = open_snapshot(options, &name, verified, counters, damaged)? else { continue };

        let index = Some(snapshot.entry_id.index);
        if index < needed || index <= ahead_of {
            continue;
        }

        let state = from_snapshot(options, counters, &snapshot)?;
        tracing::info!(
            snapshot = snapshot.name,
            revision = snapshot.revision,
            "state loaded from a snapshot"
        );
        return Ok(Some((state, Some(snapshot))));
    }
    Ok(None)
}

/// Writes the content of a snapshot to a new state database and removes the others.
pub(super) fn from_snapshot(
    options: &Options,
    counters: &Arc<Counters>,
    snapshot: &SnapshotFile,
) -> Result<StoreState, InstallError> {
    options.compression.follow(snapshot.cluster_version);

    on_new_disk(options, |disk| {
        let mut disk_builder = DiskBuilder::new(disk, options.compression.clone())?;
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
        let disk_builder = DiskBuilder::new(disk, options.compression.clone())?;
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

/// Returns a usable snapshot. One that can't be read is reported and skipped. A damaged one is set aside, so that no
/// log entries are purged because of it.
fn open_snapshot(
    options: &Options,
    name: &str,
    read: Result<SnapshotFile, SnapshotError>,
    counters: &Counters,
    damaged: &mut Vec<String>,
) -> Result<Option<SnapshotFile>, OpenError> {
    let error = match read {
        Ok(snapshot) => return Ok(Some(snapshot)),
        // An older snapshot would not help: the log after it contains commands that this version can't apply.
        Err(error @ SnapshotError::NewerClusterVersion { .. }) => return Err(error.into()),
        Err(error) => error,
    };

    counters.snapshots_damaged.fetch_add(1, Ordering::Relaxed);
    tracing::error!(%error, "a snapshot can't be used");
    if matches!(error, SnapshotError::Damaged { .. })
        && let Err(error) = snapshots::set_aside(&*options.snapshots, name)
    {
        // The next start detects the damage again.
        tracing::warn!(%error, name, "can't set a damaged snapshot aside");
    }
    damaged.push(error.to_string());
    Ok(None)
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
