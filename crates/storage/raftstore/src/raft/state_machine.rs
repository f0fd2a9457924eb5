//! Adapter from the store to openraft's state machine.

use super::codec::{decode_membership, encode_membership};
use super::log_position::broken;
use super::log_store::SnapshotLogger;
use super::types::{Config, Entry, LogId, Snapshot, SnapshotData, SnapshotMeta, StoredMembership};
use crate::crash_point::CrashPoint;
use crate::executor::{self, Device};
use crate::log::EntryId;
use crate::snapshots::SnapshotFile;
use crate::store::{CommittedEntry, EntryContent, Store};
use futures_util::{Stream, StreamExt};
use openraft::entry::RaftEntry;
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine};
use openraft::vote::leader_id_std::CommittedLeaderId;
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use std::io;
use std::sync::Arc;
use tokio::sync::watch;

/// Maximum number of entries applied together, with a single lock and a single notification of watchers.
const APPLY_ENTRIES_MAX: usize = 256;
/// Maximum bytes of commands applied together, so that readers get their turn. A single command may be larger.
const APPLY_BYTES_MAX: usize = 1 << 20;

/// Applies the entries of openraft to the store.
#[derive(Clone, Debug)]
pub(super) struct Applier {
    store: Arc<Store>,
    log: SnapshotLogger,
    /// Index of the last applied entry.
    applied: watch::Sender<u64>,
    /// Stands in for the snapshot if none reached the beginning of the log at the start. openraft would insist on a new
    /// one, and stop if it can't be written.
    missing_snapshot: Option<SnapshotMeta>,
}

impl Applier {
    /// Creates the adapter of `store`, whose log is `purged` up to this index.
    pub(super) fn new(store: Arc<Store>, log: SnapshotLogger, purged: Option<u64>) -> io::Result<Applier> {
        let missing_snapshot = if store.newest_snapshot().map(|file| file.entry_id.index) < purged {
            let last_log_id = store.applied().map(log_id);
            Some(SnapshotMeta { last_log_id, last_membership: stored_membership(store.membership())? })
        } else {
            None
        };

        let applied = store.applied().map_or(0, |entry_id| entry_id.index);
        Ok(Applier { store, log, applied: watch::Sender::new(applied), missing_snapshot })
    }

    fn current_snapshot(&self) -> io::Result<Option<Snapshot>> {
        let newest = self.store.newest_snapshot().map(snapshot).transpose()?;
        let newest_id = newest.as_ref().and_then(|newest| newest.meta.last_log_id);

        Ok(match &self.missing_snapshot {
            Some(meta) if newest_id < meta.last_log_id => {
                Some(Snapshot { meta: meta.clone(), snapshot: None })
            }
            Some(_) | None => newest,
        })
    }

    /// Returns a receiver for the index of the last applied entry.
    pub(super) fn applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    fn note_applied(&self) {
        self.applied.send_replace(self.store.applied().map_or(0, |entry_id| entry_id.index));
    }

    /// Applies entries in order. Work that waits for the disk runs on a blocking thread.
    async fn apply_in_batches(&self, entries: Vec<EntryResponder<Config>>) -> io::Result<()> {
        let mut batch = Vec::with_capacity(entries.len());
        let mut bytes = 0;

        for (entry, responder) in entries {
            let size = match &entry.payload {
                EntryPayload::Normal(proposal) => proposal.0.len(),
                EntryPayload::Blank | EntryPayload::Membership(_) => 0,
            };
            if bytes > 0 && bytes + size > APPLY_BYTES_MAX {
                self.apply_batch_with_capacity(std::mem::take(&mut batch)).await?;
                bytes = 0;
            }

            bytes += size;
            batch.push((entry, responder));
        }
        self.apply_batch_with_capacity(batch).await
    }

    async fn apply_batch_with_capacity(&self, entries: Vec<EntryResponder<Config>>) -> io::Result<()> {
        if !self.store.has_capacity() {
            executor::wait_for(Device::Log).await;
            executor::wait_for(Device::State).await;
            let store = Arc::clone(&self.store);
            blocking(move || store.wait_for_capacity().map_err(io::Error::other)).await?;
        }
        self.apply_all(entries).await
    }

    /// Applies entries in order and sends the results to the waiting clients.
    async fn apply_all(&self, entries: Vec<EntryResponder<Config>>) -> io::Result<()> {
        for (entry, _) in &entries {
            if self.changes_voters(entry)? {
                CrashPoint::VotersChanging.reach();
            }
        }

        let (batch, waiting): (Vec<_>, Vec<Option<ApplyResponder<Config>>>) = entries
            .into_iter()
            .map(|(entry, waiting)| (committed_entry(entry, waiting.is_some()), waiting))
            .unzip();

        let next = self.store.applied().map_or(0, |applied| applied.index + 1);
        if let Some((entry, _)) = batch.iter().zip(next..).find(|(entry, next)| entry.entry_id.index != *next)
        {
            return Err(broken(format!("entry {} is to be applied out of order", entry.entry_id)));
        }

        let batch = self.store.decode(batch).map_err(io::Error::other)?;
        let replies = if batch.is_long() {
            let store = Arc::clone(&self.store);
            blocking(move || store.apply_batch(batch).map_err(io::Error::other)).await?
        } else {
            self.store.apply_batch(batch).map_err(io::Error::other)?
        };

        // Before the responses: a client that has its response must find the write applied on this member.
        self.note_applied();
        for (responder, reply) in waiting.into_iter().zip(replies) {
            if let Some(responder) = responder {
                responder.send(reply);
            }
        }
        Ok(())
    }

    /// Whether an entry has other voters than the applied state, if that has any.
    fn changes_voters(&self, entry: &Entry) -> io::Result<bool> {
        let EntryPayload::Membership(next) = &entry.payload else { return Ok(false) };
        let Some((_, applied)) = self.store.membership() else { return Ok(false) };
        Ok(decode_membership(applied)?.get_joint_config() != next.get_joint_config())
    }
}

impl RaftStateMachine<Config> for Applier {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Applier;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let membership = stored_membership(self.store.membership())?;
        Ok((self.store.applied().map(log_id), membership))
    }

    async fn apply<Strm>(&mut self, entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<Config>, io::Error>> + Unpin + OptionalSend,
    {
        let mut chunks = entries.ready_chunks(APPLY_ENTRIES_MAX);
        while let Some(entries) = chunks.next().await {
            let entries = entries.into_iter().collect::<io::Result<Vec<_>>>()?;
            self.apply_in_batches(entries).await?;
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Applier {
        self.clone()
    }

    async fn install_snapshot(&mut self, _: &SnapshotMeta, file: SnapshotData) -> Result<(), io::Error> {
        let file = file.ok_or_else(|| io::Error::other("the snapshot to install has no file"))?;
        executor::wait_for(Device::Snapshots).await;
        executor::wait_for(Device::State).await;

        file.retain();
        self.log.begin_after(log_id(file.entry_id)).await?;
        CrashPoint::SnapshotInstallBegun.reach();

        let store = Arc::clone(&self.store);
        blocking(move || store.install(&file).map_err(io::Error::other)).await?;
        self.note_applied();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        self.current_snapshot()
    }
}

impl RaftSnapshotBuilder<Config> for Applier {
    type SnapshotData = SnapshotData;

    /// Returns the newest snapshot file. `Node` creates snapshots itself, because openraft stops when one can't be
    /// written.
    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        self.current_snapshot()?.ok_or_else(|| io::Error::other("no snapshot was written"))
    }
}

/// Converts a snapshot file for openraft.
pub(super) fn snapshot(file: SnapshotFile) -> io::Result<Snapshot> {
    let meta = SnapshotMeta {
        last_log_id: Some(log_id(file.entry_id)),
        last_membership: stored_membership(file.membership.clone())?,
    };
    Ok(Snapshot { meta, snapshot: Some(file) })
}

/// Runs work that may take long, like writing a snapshot, on a blocking thread.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    executor::blocking(work).await.map_err(io::Error::other)?
}

fn stored_membership(membership: Option<(EntryId, bytes::Bytes)>) -> io::Result<StoredMembership> {
    match membership {
        Some((entry_id, bytes)) => {
            Ok(StoredMembership::new(Some(log_id(entry_id)), decode_membership(bytes)?))
        }
        None => Ok(StoredMembership::default()),
    }
}

pub(super) fn committed_entry(entry: Entry, is_awaited: bool) -> CommittedEntry {
    let entry_id = entry_id(&entry.log_id());
    let content = match entry.payload {
        EntryPayload::Blank => EntryContent::Blank,
        EntryPayload::Normal(proposal) => EntryContent::Command(proposal.0),
        EntryPayload::Membership(membership) => EntryContent::Membership(encode_membership(&membership)),
    };
    CommittedEntry { entry_id, content, is_awaited }
}

pub(super) fn entry_id(id: &LogId) -> EntryId {
    EntryId { term: id.leader_id.term, index: id.index }
}

pub(super) fn log_id(entry_id: EntryId) -> LogId {
    LogId::new(CommittedLeaderId::new(entry_id.term), entry_id.index)
}
