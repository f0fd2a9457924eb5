//! Receiving a snapshot from the leader. The received part is kept when the stream ends, and the next stream continues
//! it. openraft decides whether the snapshot is installed; until then no start uses it.

use super::codec::invalid;
use super::disk_quota::DiskQuota;
use super::messages::vote;
use super::peers::{PeerError, Rejection};
use super::snapshot_sender::read_head;
use super::types::Vote;
use crate::executor::{self, Device};
use crate::snapshots::{IncomingSnapshot, SnapshotError, SnapshotFile};
use crate::store::Store;
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use pintle_wire::pintle::peer::{InstallSnapshotRequest, SnapshotHead, SnapshotPart};
use std::sync::Arc;
use tokio::sync::Mutex;

/// Result of a stream.
#[derive(Debug)]
pub(super) enum Received {
    /// The snapshot is incomplete. Contains the offset of the next part.
    Partial(u64),
    /// The snapshot is complete and verified. Contains the vote of the leader that sent it.
    Complete(Vote, SnapshotFile),
}

/// Receives snapshots, one at a time.
#[derive(Debug)]
pub(super) struct SnapshotReceiver {
    store: Arc<Store>,
    disk_quota: DiskQuota,
    current: Mutex<Current>,
}

/// State of the snapshots that were offered.
#[derive(Debug, Default)]
struct Current {
    /// The received part of a snapshot.
    partial: Option<PartialSnapshot>,
    /// A snapshot that needs a newer version of this member, and the error. It is rejected without a transfer when it
    /// is offered again.
    rejected: Option<(SnapshotHead, String)>,
}

#[derive(Debug)]
struct PartialSnapshot {
    head: SnapshotHead,
    receiving: IncomingSnapshot,
}

impl SnapshotReceiver {
    pub(super) fn new(store: Arc<Store>, disk_quota: DiskQuota) -> SnapshotReceiver {
        SnapshotReceiver { store, disk_quota, current: Mutex::default() }
    }

    /// Receives the parts in a stream. The first message identifies the leader and the snapshot.
    pub(super) async fn receive(
        &self,
        mut requests: BoxStream<'static, Result<InstallSnapshotRequest, PeerError>>,
    ) -> Result<Received, PeerError> {
        let first = requests.next().await.ok_or_else(|| invalid_snapshot("the stream has no message"))??;
        let leader = vote(first.vote).map_err(|error| invalid_snapshot(&error.to_string()))?;
        let head = first.part.and_then(|part| part.head);
        let head = head.ok_or_else(|| invalid_snapshot("the snapshot has no header"))?;

        if let Some(file) = self.find_existing(&head)? {
            return Ok(Received::Complete(leader, file));
        }

        // Two concurrent streams can only come from an old and a new leader. The second one waits and continues.
        let mut current = self.current.lock().await;
        if let Some((rejected_head, why)) = &current.rejected
            && *rejected_head == head
        {
            return Err(invalid_snapshot(why));
        }

        let received = self.receive_parts(&mut current.partial, head.clone(), requests).await;
        match received {
            Ok(None) => {
                let offset = current.partial.as_ref().map_or(0, |partial| partial.receiving.received());
                Ok(Received::Partial(offset))
            }
            Ok(Some(file)) => Ok(Received::Complete(leader, file)),
            Err(ReceiveError::Peer(error)) => Err(error),
            Err(ReceiveError::Snapshot(
                error @ (SnapshotError::NewerClusterVersion { .. } | SnapshotError::UnknownFormat { .. }),
            )) => {
                tracing::error!(%error, "rejected the leader's snapshot; this member's data is unchanged");
                let why = error.to_string();
                let rejection = invalid_snapshot(&why);
                current.rejected = Some((head, why));
                Err(rejection)
            }
            Err(ReceiveError::Snapshot(error)) => Err(unavailable(&error)),
        }
    }

    /// Removes the received part of a snapshot if the member has applied its entries. After a change of the leader it
    /// may have got them from the log, and no further stream comes.
    pub(super) fn remove_obsolete(&self, applied: u64) {
        // If it is locked, a transfer is in progress.
        let Ok(mut current) = self.current.try_lock() else { return };
        current.partial.take_if(|partial| partial.head.last.is_none_or(|last| last.index <= applied));
    }

    /// Adds the parts of a stream to those received before. Returns the verified file when it is complete; otherwise
    /// `partial` keeps the received part.
    async fn receive_parts(
        &self,
        partial: &mut Option<PartialSnapshot>,
        head: SnapshotHead,
        mut requests: BoxStream<'static, Result<InstallSnapshotRequest, PeerError>>,
    ) -> Result<Option<SnapshotFile>, ReceiveError> {
        // The part of another snapshot only takes space.
        partial.take_if(|partial| partial.head != head);

        let received = partial.as_ref().map_or(0, |partial| partial.receiving.received());
        let needed = self.store.space_for_install(head.bytes).saturating_sub(received);
        if !self.disk_quota.admit_snapshot(needed) {
            return Err(PeerError::Rejected(Rejection::NoSpace).into());
        }
        let store = Arc::clone(&self.store);
        let making_room = executor::blocking(move || store.make_room(needed));
        making_room.await.map_err(|_| SnapshotError::Aborted("its thread has ended"))?;

        let mut current = match partial.take() {
            Some(current) => current,
            None => PartialSnapshot { head, receiving: self.store.receive()? },
        };

        while let Some(request) = requests.next().await {
            // A broken stream is no error: what it has delivered is kept for the next one.
            let Ok(request) = request else { break };
            let Some(part) = request.part else { continue };
            if crc32c::crc32c(&part.data) != part.crc32c {
                tracing::warn!(
                    offset = part.offset,
                    "a part of a snapshot was damaged in transit; it is sent again"
                );
                break;
            }
            current = current.add_part(part).await?;
        }

        if current.receiving.received() < current.head.bytes {
            *partial = Some(current);
            return Ok(None);
        }

        let verifying = executor::blocking(move || current.receiving.verify());
        let verified = verifying.await.map_err(|error| unavailable(&error))?;
        Ok(Some(verified?))
    }

    /// Returns the newest snapshot if it is the one described by `head`.
    fn find_existing(&self, head: &SnapshotHead) -> Result<Option<SnapshotFile>, PeerError> {
        let head = read_head(head.clone()).map_err(|error| invalid_snapshot(&error.to_string()))?;
        let newest = self.store.newest_snapshot();
        Ok(newest.filter(|file| {
            file.entry_id == head.last && file.membership == head.membership && file.size == head.bytes
        }))
    }
}

impl PartialSnapshot {
    /// Adds a part. After an error, the parts before it are dropped, too.
    async fn add_part(mut self, part: SnapshotPart) -> Result<PartialSnapshot, ReceiveError> {
        let end = part.offset.saturating_add(part.data.len() as u64);
        if part.offset != self.receiving.received() || end > self.head.bytes {
            return Err(invalid_snapshot("the part of the snapshot is not the next one").into());
        }

        executor::wait_for(Device::Snapshots).await;
        let writing = executor::blocking(move || {
            let written: Result<(), SnapshotError> = self.receiving.write_chunk(&part.data);
            written.map(|()| self)
        });
        Ok(writing.await.map_err(|error| unavailable(&error))??)
    }
}

/// Error of receiving a snapshot.
enum ReceiveError {
    /// Error to return to the leader.
    Peer(PeerError),
    /// The file can't be written or used.
    Snapshot(SnapshotError),
}

impl From<PeerError> for ReceiveError {
    fn from(error: PeerError) -> ReceiveError {
        ReceiveError::Peer(error)
    }
}

impl From<SnapshotError> for ReceiveError {
    fn from(error: SnapshotError) -> ReceiveError {
        ReceiveError::Snapshot(error)
    }
}

fn invalid_snapshot(why: &str) -> PeerError {
    PeerError::Rejected(Rejection::Invalid(invalid(why.to_owned()).to_string()))
}

fn unavailable(error: &dyn std::error::Error) -> PeerError {
    PeerError::Rejected(Rejection::Unavailable(error.to_string()))
}
