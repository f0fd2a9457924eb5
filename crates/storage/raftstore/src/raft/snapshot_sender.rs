//! Sending a snapshot in checksummed parts. An interrupted transfer is continued.

use super::codec::{
    encode_membership, invalid, read_log_id, read_membership, wire_log_id, wire_membership, wire_vote,
};
use super::peers::{Peer, PeerError, Rejection};
use super::state_machine::{entry_id, log_id};
use super::types::Vote;
use crate::executor::{self, Device};
use crate::log::EntryId;
use crate::snapshots::SnapshotFile;
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use pintle_wire::pintle::peer::{
    InstallSnapshotRequest, InstallSnapshotResponse, SnapshotHead, SnapshotPart,
};
use std::io;
use std::sync::Arc;

/// Bytes of the file per message.
const PART_BYTES: u64 = 1 << 20;

/// Sends a snapshot to a peer: asks first how much of it the peer has, then sends the rest.
pub(super) async fn send_snapshot(
    peer: &dyn Peer,
    leader: &Vote,
    file: SnapshotFile,
) -> Result<InstallSnapshotResponse, PeerError> {
    let head = head(&file).map_err(|error| PeerError::Unreachable(error.to_string()))?;
    let first = InstallSnapshotRequest {
        vote: Some(wire_vote(leader)),
        part: Some(SnapshotPart { head: Some(head), ..SnapshotPart::default() }),
    };

    let probe = stream::iter([first.clone()]).boxed();
    let mut response = peer.install_snapshot(probe).await?;

    // The peer responds with its vote only when it has the whole snapshot.
    while response.vote.is_none() {
        let offset = response.offset;
        let requests =
            parts(file.clone(), offset).map(|part| InstallSnapshotRequest { vote: None, part: Some(part) });
        response = peer.install_snapshot(stream::iter([first.clone()]).chain(requests).boxed()).await?;

        // The file may be unreadable from there on. This error makes the caller verify it.
        if response.vote.is_none() && response.offset <= offset {
            let why = format!("the transfer of the snapshot does not get beyond byte {offset}");
            return Err(PeerError::Rejected(Rejection::Unavailable(why)));
        }
    }
    Ok(response)
}

/// Describes a snapshot file for a message.
pub(super) fn head(file: &SnapshotFile) -> io::Result<SnapshotHead> {
    let (membership_at, membership) = match &file.membership {
        Some((at, bytes)) => {
            let membership = super::codec::decode_membership(bytes.clone())?;
            (Some(wire_log_id(&log_id(*at))), Some(wire_membership(&membership)))
        }
        None => (None, None),
    };

    let last = Some(wire_log_id(&log_id(file.entry_id)));
    Ok(SnapshotHead { last, membership_at, membership, bytes: file.size })
}

/// Description of a snapshot.
pub(super) struct Head {
    pub(super) last: EntryId,
    pub(super) membership: Option<(EntryId, Bytes)>,
    pub(super) bytes: u64,
}

/// Decodes the description of a snapshot: its last entry and the membership.
pub(super) fn read_head(head: SnapshotHead) -> io::Result<Head> {
    let last = head.last.map(read_log_id).ok_or_else(|| invalid("the snapshot has no last entry"))?;
    let membership = match (head.membership_at, head.membership) {
        (Some(at), Some(membership)) => {
            let membership = read_membership(membership)?;
            Some((entry_id(&read_log_id(at)), encode_membership(&membership)))
        }
        _ => None,
    };
    Ok(Head { last: entry_id(&last), membership, bytes: head.bytes })
}

/// Returns the content of the file from `offset`. The stream ends early if the file can't be read; the receiver notices
/// that parts are missing.
pub(super) fn parts(file: SnapshotFile, offset: u64) -> BoxStream<'static, SnapshotPart> {
    let file = Arc::new(file);
    stream::unfold(offset, move |offset| {
        let file = Arc::clone(&file);
        async move {
            let length = file.size.saturating_sub(offset).min(PART_BYTES);
            if length == 0 {
                return None;
            }

            executor::wait_for(Device::Snapshots).await;
            let reading = executor::blocking(move || read(&file, offset, length)).await;
            match reading.map_err(io::Error::other).and_then(|read| read) {
                Ok(data) => {
                    let crc32c = crc32c::crc32c(&data);
                    Some((SnapshotPart { head: None, offset, data, crc32c }, offset + length))
                }
                Err(error) => {
                    tracing::error!(%error, offset, "can't read a snapshot to send it");
                    None
                }
            }
        }
    })
    .boxed()
}

fn read(file: &SnapshotFile, offset: u64, length: u64) -> io::Result<Bytes> {
    file.read(offset, usize::try_from(length).map_err(invalid)?).map_err(io::Error::other)
}
