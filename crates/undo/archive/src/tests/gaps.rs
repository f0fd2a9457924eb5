//! Gaps that are filled from the members' history. Here that history is an archive in memory, which storage serves.

use super::{HOUR, POLL, SETTINGS, Setup, state};
use crate::files::segment_name;
use crate::{Error, Keys, Reader, Settings, Target, Timestamp, run};
use object_store::ObjectStoreExt;
use object_store::memory::InMemory;
use object_store::path::Path;
use pintle_storage::memory::Memory;
use pintle_storage::{
    KeyRange, Lease, LeaseId, LeaseTimeToLive, Op, RangeRequest, RangeResponse, Revision, Status, Storage,
    StorageFuture, Txn, TxnResponse, WatchRequest, WatchStream,
};
use pintle_wire::pintle::history::read_response::Outcome;
use pintle_wire::pintle::history::{Chunk, Directory, ReadRequest, ReadResponse};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tokio::time::sleep;

/// Storage with members that serve their histories.
struct Served {
    memory: Arc<Memory>,
    key: String,
    members: Vec<(Arc<InMemory>, crate::Archive)>,
    /// Number of reads of files that fail before the first one succeeds.
    failures: AtomicU32,
}

impl Served {
    async fn read(&self, path: &str) -> Option<Outcome> {
        let Some((member, name)) = path.split_once('/') else {
            let names = (0..self.members.len()).map(|member| member.to_string()).collect();
            return Some(Outcome::Directory(Directory { names }));
        };
        if self.failures.load(Ordering::Relaxed) > 0 {
            self.failures.fetch_sub(1, Ordering::Relaxed);
            return Some(Outcome::Failure("it is down".to_owned()));
        }

        let (bucket, archive) = &self.members[member.parse::<usize>().unwrap()];
        let data = match bucket.get(&Path::from(name)).await {
            Ok(file) => file.bytes().await.unwrap(),
            Err(_) if name == "key" => self.key.clone().into(),
            Err(_) => {
                return Some(Outcome::Directory(Directory { names: archive.names(name).await.unwrap() }));
            }
        };
        Some(Outcome::Chunk(Chunk { data, is_last: true }))
    }
}

impl Storage for Served {
    fn read_history(&self, request: ReadRequest) -> StorageFuture<'_, ReadResponse> {
        Box::pin(async move { Ok(ReadResponse { outcome: self.read(&request.path).await }) })
    }

    fn range(&self, request: RangeRequest) -> StorageFuture<'_, RangeResponse> {
        self.memory.range(request)
    }

    fn txn(&self, txn: Txn) -> StorageFuture<'_, TxnResponse> {
        self.memory.txn(txn)
    }

    fn watch(&self, request: WatchRequest) -> StorageFuture<'_, WatchStream> {
        self.memory.watch(request)
    }

    fn request_progress(&self) -> StorageFuture<'_, ()> {
        self.memory.request_progress()
    }

    fn revision(&self) -> StorageFuture<'_, Revision> {
        self.memory.revision()
    }

    fn compact(&self, revision: Revision) -> StorageFuture<'_, Revision> {
        self.memory.compact(revision)
    }

    fn lease_grant(&self, ttl: Duration, id: Option<LeaseId>) -> StorageFuture<'_, Lease> {
        self.memory.lease_grant(ttl, id)
    }

    fn lease_revoke(&self, id: LeaseId) -> StorageFuture<'_, Revision> {
        self.memory.lease_revoke(id)
    }

    fn lease_keep_alive(&self, id: LeaseId) -> StorageFuture<'_, Lease> {
        self.memory.lease_keep_alive(id)
    }

    fn lease_time_to_live(&self, id: LeaseId, keys: bool) -> StorageFuture<'_, LeaseTimeToLive> {
        self.memory.lease_time_to_live(id, keys)
    }

    fn status(&self) -> StorageFuture<'_, Status> {
        self.memory.status()
    }
}

/// An archive whose archiver has stopped at revision 2, and the members of its storage, whose histories run.
struct Outage {
    own: Setup,
    members: Vec<Setup>,
    key: String,
}

impl Outage {
    async fn begin(members: usize) -> Outage {
        let mut outage = Outage { own: Setup::new(), members: Vec::new(), key: Keys::generate() };
        for _ in 0..members {
            outage.add_member().await;
        }

        outage.own.start(SETTINGS).await;
        outage.own.put_archived("key", "2").await;
        outage.own.stop().await;
        outage
    }

    async fn add_member(&mut self) {
        let mut member = Setup { storage: Arc::clone(&self.own.storage), ..Setup::with_key(&self.key) };
        member.start(SETTINGS).await;
        self.members.push(member);
    }

    /// Waits until the running members have the current revision.
    async fn settle(&self) {
        for member in self.members.iter().filter(|member| !member.archivers.is_empty()) {
            member.caught_up().await;
        }
    }

    /// The value of each write is its revision, and each has its own segment.
    async fn write(&self, count: usize) {
        for _ in 0..count {
            let next = self.own.storage.revision().await.unwrap().get() + 1;
            self.own.apply(Op::put("key", next.to_string())).await;
            self.settle().await;
        }
    }

    async fn compact(&self) {
        self.settle().await;
        self.own.storage.compact(self.own.storage.revision().await.unwrap()).await.unwrap();
    }

    /// Compacts all revisions, and starts `archivers` archivers. The first `failures` reads of history fail.
    async fn start(&mut self, archivers: usize, failures: u32, settings: Settings) {
        self.compact().await;
        let storage = Arc::new(Served {
            memory: Arc::clone(&self.own.storage),
            key: self.key.clone(),
            members: self.members.iter().map(|it| (Arc::clone(&it.bucket), it.archive.clone())).collect(),
            failures: failures.into(),
        });

        let own = &mut self.own;
        for _ in 0..archivers {
            own.archivers.spawn(run(own.archive.clone(), storage.clone(), settings, own.stop.clone()));
        }
    }

    /// The archive after it has caught up.
    async fn end(&mut self, archivers: usize, failures: u32) -> Reader {
        self.start(archivers, failures, SETTINGS).await;
        self.own.caught_up().await;
        self.own.stop().await
    }
}

fn bounds(reader: &Reader) -> Vec<(u64, u64)> {
    reader.spans().iter().map(|span| (span.first().revision, span.last.revision)).collect()
}

async fn assert_has_each_write(reader: &Reader, last: u64) {
    assert_eq!(bounds(reader), [(1, last)]);
    assert_eq!(reader.verify(&mut |_, _| {}).await.unwrap(), []);
    for revision in 2..=last {
        let state = state(reader, Target::Revision(revision), b"").await.unwrap();
        assert_eq!(state[0].value, revision.to_string());
    }
}

#[tokio::test]
async fn filled_gap_has_the_states_times_ttls_and_key_names_of_the_history() {
    let mut outage = Outage::begin(1).await;
    let lease = outage.own.storage.lease_grant(HOUR, None).await.unwrap().id;
    outage.own.apply(Op::put_leased("leased", "k8s:enc:aescbc:v1:old:\x01", lease)).await;
    outage.settle().await;
    outage.own.storage.lease_revoke(lease).await.unwrap();
    outage.write(2).await;

    sleep(POLL).await;
    let between = Timestamp::now();
    sleep(POLL).await;
    // These need two segments.
    for index in 0..10_u8 {
        outage.own.apply(Op::put(format!("large/{index}"), vec![index; 1 << 20])).await;
    }
    let last = outage.own.apply(Op::delete_range(KeyRange::prefix("large/"))).await;

    let reader = outage.end(1, 0).await;
    let history = outage.members[0].stop().await;
    assert_eq!(bounds(&reader), [(1, last)]);
    for revision in [3, 4, 6, last - 1, last] {
        let mut states = Vec::new();
        for reader in [&reader, &history] {
            let state = state(reader, Target::Revision(revision), b"").await.unwrap();
            states.push(Vec::from_iter(
                state.into_iter().map(|it| (it.key, it.value, it.version, it.lease_ttl)),
            ));
        }
        assert!(states[0] == states[1], "revision {revision}");
    }

    assert_eq!(state(&reader, Target::Revision(3), b"leased").await.unwrap()[0].lease_ttl, 3600);
    assert_eq!(reader.encryption_keys()[0].key.name, "old");
    assert_eq!(reader.locate(Target::Time(between), None).await.unwrap().position.revision, 6);
}

#[tokio::test]
async fn two_archivers_fill_one_gap_from_members_that_each_have_a_part() {
    let mut outage = Outage::begin(1).await;
    outage.write(2).await;
    outage.add_member().await;
    outage.members[0].stop().await;
    outage.write(2).await;
    outage.compact().await;
    outage.members[0].start(SETTINGS).await;
    outage.write(1).await;

    assert_has_each_write(&outage.end(2, 0).await, 7).await;
}

#[tokio::test]
async fn member_that_is_down_for_a_moment_or_has_lost_a_file_leaves_no_gap() {
    let mut outage = Outage::begin(2).await;
    outage.write(4).await;
    let moment = outage.members[0].caught_up().await.locate(Target::Revision(4), None).await.unwrap();
    outage.members[0].archive.delete(vec![segment_name(moment.position.sequence)]).await.unwrap();

    assert_has_each_write(&outage.end(1, 6).await, 6).await;
}

#[tokio::test]
async fn gap_stays_whole_if_the_history_lacks_one_revision() {
    let mut outage = Outage::begin(1).await;
    outage.write(2).await;
    outage.members[0].stop().await;
    outage.write(1).await;
    outage.compact().await;
    outage.members[0].start(SETTINGS).await;
    outage.write(1).await;

    let reader = outage.end(1, 0).await;
    assert_eq!(bounds(&reader), [(1, 2), (6, 6)]);
    assert!(matches!(reader.locate(Target::Revision(3), None).await, Err(Error::NotArchived(_))));
}

#[tokio::test]
async fn history_of_other_storage_with_the_same_id_and_revisions_is_not_copied() {
    let mut outage = Outage::begin(0).await;
    outage.own.storage = Arc::new(Memory::new());
    outage.add_member().await;
    outage.own.apply(Op::put("key", "other")).await;
    outage.write(2).await;

    assert_eq!(bounds(&outage.end(1, 0).await), [(1, 2), (4, 4)]);
}

#[tokio::test(start_paused = true)]
async fn member_that_stays_down_does_not_stop_the_archive() {
    let mut outage = Outage::begin(1).await;
    outage.write(2).await;
    outage.members[0].stop().await;

    outage.start(1, u32::MAX, Settings { interval: Duration::from_secs(2), ..SETTINGS }).await;
    sleep(Duration::from_secs(60)).await;
    assert_eq!(bounds(&outage.own.stop().await), [(1, 2), (4, 4)]);
}
