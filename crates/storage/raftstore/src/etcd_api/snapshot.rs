//! Streams a backup to a client: the content of a snapshot file, padded to whole blocks and followed by its SHA-256.
//! etcd's tools expect this format (etcdutl's snapshot: the size of a file modulo 512 is that of the hash). It is sent
//! while the state is read, without writing to the member's disk.
//!
//! ```text
//! thread that reads the state (pinned) --> blobs in a bounded channel --> gRPC, at the speed of the client
//! ```

use crate::node::ETCD_VERSION;
use crate::snapshots::SnapshotError;
use crate::store::Store;
use aws_lc_rs::digest::{Context, SHA256};
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use pintle_wire::etcdserverpb::{ResponseHeader, SnapshotResponse};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::mpsc::{self, Sender};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};
use tonic::Status;

/// Size of a message in bytes, as in etcd.
const BLOB_BYTES: usize = 32 << 10;
/// Maximum number of messages waiting for a client.
const WAITING_MAX: usize = 32;
/// The size of a backup without its hash is a multiple of this.
const BLOCK: u64 = 512;

/// Timeouts for slow clients. Compacted revisions can't be removed from the disk while a backup is read.
#[derive(Clone, Copy, Debug)]
struct ClientTimeouts {
    /// Maximum time without progress.
    stalled: Duration,
    /// Maximum time for the whole backup...
    whole: Duration,
    /// ...and additional time for each MiB.
    per_mebibyte: Duration,
}

const CLIENT_TIMEOUTS: ClientTimeouts = ClientTimeouts {
    stalled: Duration::from_secs(30),
    whole: Duration::from_secs(60),
    per_mebibyte: Duration::from_secs(4),
};

type SnapshotResult = Result<SnapshotResponse, Status>;

/// Streams a backup of the applied state.
pub(super) fn stream(store: Arc<Store>, header: ResponseHeader) -> BoxStream<'static, SnapshotResult> {
    stream_to(store, header, CLIENT_TIMEOUTS)
}

fn stream_to(
    store: Arc<Store>,
    header: ResponseHeader,
    timeouts: ClientTimeouts,
) -> BoxStream<'static, SnapshotResult> {
    let (sender, receiver) = mpsc::channel(WAITING_MAX);
    let (end, ended) = oneshot::channel();
    let runtime = Handle::current();

    tokio::task::spawn_blocking(move || {
        // An estimate: the exact size is known only after the last record.
        let expected = store.stored_size();
        let client = Client { sender, runtime, timeouts, started: Instant::now() };
        let mut snapshot_stream = SnapshotStream {
            client,
            header,
            blob: BytesMut::new(),
            sent: 0,
            expected,
            hash: Context::new(&SHA256),
        };

        let written = store.stream_snapshot(&mut |bytes, _| snapshot_stream.write(bytes));
        let written = written.and_then(|()| snapshot_stream.finish());
        if let Err(error) = &written {
            tracing::warn!(%error, "backup aborted; the client received an incomplete file");
        }

        // Nobody receives this if the client has disconnected.
        let _ = end.send(written);
    });

    let blobs = stream::unfold(receiver, async |mut receiver| Some((receiver.recv().await?, receiver)));
    // An incomplete backup must end with an error, even if the client reads the earlier messages much later.
    let failure = stream::once(ended).filter_map(async |ended| match ended {
        Ok(Ok(())) => None,
        Ok(Err(error)) => Some(Err(status(&error))),
        Err(_) => Some(Err(Status::internal("the backup was aborted"))),
    });
    blobs.map(Ok).chain(failure).boxed()
}

fn status(error: &SnapshotError) -> Status {
    match error {
        SnapshotError::Aborted(_) => Status::deadline_exceeded(error.to_string()),
        SnapshotError::State(_) => Status::data_loss(error.to_string()),
        _ => Status::unavailable(error.to_string()),
    }
}

/// Client that receives the backup.
struct Client {
    sender: Sender<SnapshotResponse>,
    runtime: Handle,
    timeouts: ClientTimeouts,
    started: Instant,
}

impl Client {
    /// Sends a message. Waits for a slow client until a timeout.
    fn send(&self, response: SnapshotResponse, sent: u64) -> Result<(), SnapshotError> {
        let mebibytes = u32::try_from(sent >> 20).unwrap_or(u32::MAX);
        let ClientTimeouts { stalled, whole, per_mebibyte } = self.timeouts;
        let deadline = (self.started + whole + per_mebibyte * mebibytes).min(Instant::now() + stalled);

        match self.runtime.block_on(timeout_at(deadline, self.sender.send(response))) {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(SnapshotError::Aborted("the client disconnected")),
            Err(_) => Err(SnapshotError::Aborted("the client is too slow")),
        }
    }
}

/// Splits a backup into messages.
struct SnapshotStream {
    client: Client,
    header: ResponseHeader,
    blob: BytesMut,
    sent: u64,
    /// Estimated total size in bytes.
    expected: u64,
    hash: Context,
}

impl SnapshotStream {
    /// Adds the next bytes of the snapshot.
    fn write(&mut self, mut bytes: &[u8]) -> Result<(), SnapshotError> {
        while !bytes.is_empty() {
            let (part, rest) = bytes.split_at(bytes.len().min(BLOB_BYTES - self.blob.len()));
            self.blob.extend_from_slice(part);
            bytes = rest;
            if self.blob.len() == BLOB_BYTES {
                self.send_blob()?;
            }
        }
        Ok(())
    }

    /// Sends the last bytes, the padding and the hash.
    fn finish(&mut self) -> Result<(), SnapshotError> {
        let length = self.sent + self.blob.len() as u64;
        let padding = usize::try_from(length.next_multiple_of(BLOCK) - length).unwrap_or_default();
        self.write(&[0; BLOCK as usize][..padding])?;
        self.send_blob()?;

        let hash = Bytes::copy_from_slice(self.hash.clone().finish().as_ref());
        self.send(hash, 0)
    }

    fn send_blob(&mut self) -> Result<(), SnapshotError> {
        let blob = self.blob.split().freeze();
        if blob.is_empty() {
            return Ok(());
        }

        self.hash.update(&blob);
        self.sent += blob.len() as u64;
        // Only the last message may say that nothing remains.
        let remaining = self.expected.saturating_sub(self.sent).max(1);
        self.send(blob, remaining)
    }

    fn send(&self, blob: Bytes, remaining_bytes: u64) -> Result<(), SnapshotError> {
        let version = ETCD_VERSION.to_owned();
        let response = SnapshotResponse { header: Some(self.header), remaining_bytes, blob, version };
        self.client.send(response, self.sent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::MemoryVolume;
    use crate::files::MemoryFiles;
    use crate::log::EntryId;
    use crate::store::{EntryContent, MemoryLimits, Options};
    use pintle_wire::etcdserverpb::request_op::Request;
    use pintle_wire::etcdserverpb::{CompactionRequest, PutRequest, RequestOp, TxnRequest};
    use pintle_wire::pintle::command::Command;
    use pintle_wire::pintle::command::command::Command as Body;
    use prost::Message;

    const PUTS: u64 = 200;

    fn apply(store: &Store, index: u64, command: Body) {
        let command = Command { command: Some(command), ..Command::default() }.encode_to_vec().into();
        store.apply(vec![(EntryId { term: 1, index }, EntryContent::Command(command))]).unwrap();
    }

    /// Creates a store with more data than the channel holds. Every key is written twice.
    fn store() -> Arc<Store> {
        let options = Options {
            volume: Arc::new(MemoryVolume::new()),
            snapshots: Arc::new(MemoryFiles::new()),
            memory_limits: MemoryLimits::default(),
        };
        let store = Store::open(options).unwrap();
        let mut rng = pintle_testkit::random::Rng::new(1);
        for index in 0..PUTS {
            let key = (index % (PUTS / 2)).to_string().into();
            let put = PutRequest { key, value: rng.bytes(BLOB_BYTES), ..PutRequest::default() };
            let success = vec![RequestOp { request: Some(Request::RequestPut(put)) }];
            apply(&store, index, Body::Txn(TxnRequest { success, ..TxnRequest::default() }));
        }
        Arc::new(store)
    }

    #[tokio::test]
    async fn a_stalled_client_delays_compaction_only_until_the_timeout() {
        let store = store();
        let short = Duration::from_millis(50);
        let timeouts =
            ClientTimeouts { stalled: short, whole: Duration::from_secs(600), per_mebibyte: short };

        let mut stream = stream_to(Arc::clone(&store), ResponseHeader::default(), timeouts);
        assert!(!stream.next().await.unwrap().unwrap().blob.is_empty());

        let revision = store.revision().cast_signed();
        apply(&store, PUTS, Body::Compact(CompactionRequest { revision, physical: true }));
        let compacting = Arc::clone(&store);
        tokio::task::spawn_blocking(move || compacting.wait_for_compaction_gc()).await.unwrap();

        let status = loop {
            if let Err(status) = stream.next().await.expect("an incomplete backup ends with an error") {
                break status;
            }
        };
        assert_eq!(status.code(), tonic::Code::DeadlineExceeded, "{status}");
        assert!(stream.next().await.is_none());
    }

    #[tokio::test]
    async fn closing_the_store_does_not_wait_for_a_backup_but_aborts_it() {
        let store = store();
        let mut stream = stream(Arc::clone(&store), ResponseHeader::default());
        stream.next().await.unwrap().unwrap();

        store.close().unwrap();

        let last = stream.collect::<Vec<_>>().await.pop().unwrap();
        assert_eq!(last.err().map(|status| status.code()), Some(tonic::Code::Unavailable));
    }

    #[tokio::test]
    async fn a_backup_is_the_snapshot_and_its_hash() {
        let store = store();
        let mut backup = Vec::new();
        let mut stream = stream(Arc::clone(&store), ResponseHeader::default());

        let mut remaining = 1;
        while let Some(response) = stream.next().await {
            assert!(remaining > 0, "only the last message says that nothing remains");
            let SnapshotResponse { blob, remaining_bytes, .. } = response.unwrap();
            backup.extend_from_slice(&blob);
            remaining = remaining_bytes;
        }
        assert_eq!(remaining, 0);

        let (padded, hash) = backup.split_at(backup.len() - 32);
        assert_eq!(aws_lc_rs::digest::digest(&SHA256, padded).as_ref(), hash);

        let file = store.snapshot().unwrap().read(0, usize::MAX).unwrap();
        assert_eq!(padded.len(), file.len().next_multiple_of(512));
        assert!(padded[..file.len()] == file && padded[file.len()..].iter().all(|byte| *byte == 0));
    }
}
