//! Moves between two storages in memory: nothing is lost, whatever they hold and wherever a move fails.

use super::checks::Revisions;
use super::copy::Moved;
use super::error::MoveError;
use super::transfer::Transfer;
use super::*;
use pintle_storage::memory::{Memory, TxnHook};
use pintle_storage::{Error, KeyRange, KeyValue, Op, RangeRequest, Reason, Storage, Txn, TxnResponse};
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

const LEASE: &str = "/registry/leases/n/a";
const ARRIVED: &str = "/registry/pintle-places/deployments=arrived";
const SERVER_KEY: &str = "/registry/masterleases/10.0.0.1";

fn transfer<'a>(source: &'a dyn Storage, target: &'a dyn Storage) -> Transfer<'a> {
    let resources = ["/events", "coordination.k8s.io/leases"].map(|text| resource(text).unwrap());
    Transfer::new(source, target, "/registry/", &resources)
}

fn merge<'a>(source: &'a dyn Storage, target: &'a dyn Storage) -> Transfer<'a> {
    Transfer { merges: true, ..transfer(source, target) }
}

async fn renew_server_key(storage: &dyn Storage) {
    let lease = storage.lease_grant(Duration::from_secs(3600), None).await.unwrap().id;
    storage.txn(Txn::new().then(Op::put_leased(SERVER_KEY, "", lease))).await.unwrap();
}

async fn put(storage: &dyn Storage, key: &str, value: &str) {
    storage.txn(Txn::new().then(Op::put(key.to_owned(), value.to_owned()))).await.unwrap();
}

async fn all(storage: &dyn Storage) -> Vec<KeyValue> {
    storage.range(RangeRequest::new(KeyRange::all())).await.unwrap().kvs
}

/// All keys and values, as `key=value`.
async fn contents(storage: &dyn Storage) -> Vec<String> {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    all(storage).await.iter().map(|kv| format!("{}={}", text(&kv.key), text(kv.bytes().unwrap()))).collect()
}

#[tokio::test]
async fn objects_move_with_higher_revisions_and_without_history() {
    let source = Memory::new();
    let target = Memory::new();
    // More than a page, and more bytes than a transaction may have.
    for number in 0..600 {
        let size = if number < 3 { 1 << 20 } else { 1 };
        put(&source, &format!("/registry/leases/n/{number:03}"), &"x".repeat(size)).await;
    }
    let leases = contents(&source).await;
    put(&source, "/registry/leasecandidates/n/a", "stays").await;
    let seen = source.revision().await.unwrap();

    assert_eq!(transfer(&source, &target).run().await, Ok(Moved { copied: 600, present: 0 }));
    assert_eq!(contents(&source).await, ["/registry/leasecandidates/n/a=stays"]);
    assert!(contents(&target).await == leases);
    assert!(all(&target).await.iter().all(|kv| kv.mod_revision > seen));
    let past = target.range(RangeRequest::new(KeyRange::all()).at(seen.next())).await;
    assert!(matches!(past, Err(Error::Compacted { .. })));

    assert_eq!(transfer(&source, &target).run().await, Ok(Moved::default()));
    assert!(contents(&target).await == leases);
}

#[tokio::test]
async fn resource_without_objects_is_moved_only_from_its_place() {
    let second = Memory::new();
    let third = Memory::new();
    put(&second, "/registry/pintle-places/cluster", "mark").await;
    put(&second, "/registry/pintle-places/deployments", "mark").await;
    put(&second, "/registry/pintle-places/daemonsets", "moved 1").await;

    Transfer::new(&second, &third, "/registry/", &[resource("apps/*").unwrap()]).run().await.unwrap();
    assert_eq!(contents(&third).await, ["/registry/pintle-places/deployments=arrived"]);
}

#[tokio::test]
async fn source_keeps_a_record_of_the_objects_until_they_are_back() {
    let main = Memory::new();
    let second = Memory::new();
    put(&main, "/registry/deployments/n/a", "1").await;
    let apps = [resource("apps/*").unwrap()];

    for (source, target) in [(&main, &second), (&second, &main)] {
        Transfer::new(source, target, "/registry/", &apps).run().await.unwrap();
        let left = contents(source).await;
        assert!(
            left.len() == 1 && left[0].starts_with("/registry/pintle-places/deployments=moved "),
            "{left:?}"
        );
        assert_eq!(contents(target).await, ["/registry/deployments/n/a=1", ARRIVED]);
    }
}

#[tokio::test]
async fn merge_does_not_keep_the_stale_copy_of_an_unfinished_one() {
    const COPIED: &str = "/registry/deployments/n/copied";
    const RECORD: &str = "/registry/pintle-places/deployments";
    let source = Memory::new();
    let target = Memory::new();
    put(&target, "/registry/deployments/n/own", "own").await;
    put(&source, RECORD, "leaving 1").await;
    put(&target, RECORD, "arriving 1").await;
    put(&target, COPIED, "old").await;
    // kube-apiserver writes despite the lock.
    put(&source, COPIED, "new").await;

    let apps = [resource("apps/deployments").unwrap()];
    let merge = Transfer { merges: true, ..Transfer::new(&source, &target, "/registry/", &apps) };
    assert_eq!(merge.run().await, Err(MoveError::TargetIsLocked(RECORD.to_owned())));

    target.txn(Txn::new().then(Op::delete(COPIED)).then(Op::put(RECORD, "given-up"))).await.unwrap();
    merge.run().await.unwrap();
    assert_eq!(
        contents(&target).await,
        [&format!("{COPIED}=new"), "/registry/deployments/n/own=own", ARRIVED]
    );
}

#[tokio::test]
async fn move_of_an_emptied_resource_does_not_bring_back_stale_copies() {
    const STALE: &str = "/registry/deployments/n/deleted";
    let second = Memory::new();
    let main = Memory::new();
    put(&second, "/registry/pintle-places/cluster", "mark").await;
    put(&second, "/registry/pintle-places/deployments", "mark").await;
    put(&main, STALE, "1").await;

    let apps = [resource("apps/deployments").unwrap()];
    let moved = Transfer::new(&second, &main, "/registry/", &apps).run().await;
    assert_eq!(moved, Err(MoveError::OtherObject(STALE.to_owned())));
}

#[tokio::test]
async fn events_keep_their_time_to_live() {
    let source = Memory::new();
    let target = Memory::new();
    for (name, hours) in [("a", 1), ("b", 3)] {
        let lease = source.lease_grant(Duration::from_secs(3600 * hours), None).await.unwrap().id;
        let put = Op::put_leased(format!("/registry/events/n/{name}"), "event", lease);
        source.txn(Txn::new().then(put)).await.unwrap();
    }

    transfer(&source, &target).run().await.unwrap();
    let mut hours = Vec::new();
    for kv in all(&target).await {
        let lease = target.lease_time_to_live(kv.lease.unwrap(), false).await.unwrap();
        hours.push(lease.granted.as_secs().div_ceil(3600));
    }
    assert_eq!(hours, [1, 3]);
}

#[tokio::test]
async fn move_within_one_cluster_is_rejected() {
    let storage = Memory::new();
    put(&storage, LEASE, "1").await;

    assert_eq!(transfer(&storage, &storage).run().await, Err(MoveError::SameCluster));
    assert_eq!(merge(&storage, &storage).run().await, Err(MoveError::SameCluster));
    assert_eq!(contents(&storage).await, [format!("{LEASE}=1")]);
}

#[tokio::test]
async fn other_objects_of_the_target_are_only_kept_by_a_merge() {
    for (key, moved) in [
        (LEASE, Moved { copied: 1, present: 1 }),
        ("/registry/leases/n/new", Moved { copied: 2, present: 0 }),
    ] {
        let source = Memory::new();
        let target = Memory::new();
        put(&source, LEASE, "old").await;
        put(&source, "/registry/leases/n/b", "old").await;
        put(&target, key, "new").await;

        assert_eq!(transfer(&source, &target).run().await, Err(MoveError::OtherObject(key.to_owned())));
        assert_eq!(all(&source).await.len(), 2);
        assert_eq!(contents(&target).await, [format!("{key}=new")]);

        assert_eq!(merge(&source, &target).run().await, Ok(moved));
        assert!(all(&source).await.is_empty());
        assert!(contents(&target).await.contains(&format!("{key}=new")));
    }
}

#[tokio::test]
async fn running_api_server_is_noticed() {
    let main = Memory::new();
    let second = Memory::new();
    put(&main, SERVER_KEY, "from a backup").await;
    assert_eq!(transfer(&main, &second).check_no_api_servers(Revisions::ZERO).await, Ok(()));

    renew_server_key(&main).await;
    let deployments = [resource("apps/deployments").unwrap()];
    let merge_of_owners =
        Transfer { merges: true, ..Transfer::new(&main, &second, "/registry/", &deployments) };
    for transfer in [transfer(&main, &second), transfer(&second, &main), merge_of_owners] {
        let checked = transfer.check_no_api_servers(Revisions::ZERO).await;
        assert_eq!(checked, Err(MoveError::ApiServerRuns(SERVER_KEY.to_owned())));
    }

    assert_eq!(merge(&main, &second).check_no_api_servers(Revisions::ZERO).await, Ok(()));
}

#[tokio::test]
async fn api_server_that_starts_during_a_move_sees_no_deletion() {
    let target = WritesToSource { memory: Memory::new(), source: Memory::new(), write: Write::ServerKey };
    put(&target.source, LEASE, "old").await;

    let moved = transfer(&target.source, &target).run().await;
    assert_eq!(moved, Err(MoveError::ApiServerRuns(SERVER_KEY.to_owned())));
    assert!(contents(&target.source).await.contains(&format!("{LEASE}=old")));
}

#[tokio::test]
async fn wrong_storage_prefix_is_rejected() {
    let source = Memory::new();
    put(&source, "/other/leases/n/a", "1").await;

    assert_eq!(
        transfer(&source, &Memory::new()).run().await,
        Err(MoveError::NoKeys("/registry/".to_owned()))
    );
}

#[tokio::test]
async fn move_can_be_repeated_after_a_failure_at_any_write() {
    for writes in 0.. {
        let source = Memory::new();
        put(&source, "/registry/events/n/a", "1").await;
        put(&source, LEASE, "2").await;
        let objects = contents(&source).await;
        let target = Failing { memory: Memory::new(), writes_left: AtomicI64::new(writes) };

        let is_complete = transfer(&source, &target).run().await.is_ok();
        if !is_complete {
            assert_eq!(contents(&source).await, objects, "after {writes} writes");
            transfer(&source, &target.memory).run().await.unwrap();
        }
        assert_eq!(contents(&target.memory).await, objects, "after {writes} writes");
        assert!(all(&source).await.is_empty());
        if is_complete {
            return;
        }
    }
}

#[tokio::test]
async fn write_to_the_source_during_a_move_is_not_lost() {
    let target = WritesToSource { memory: Memory::new(), source: Memory::new(), write: Write::Object };
    put(&target.source, LEASE, "old").await;

    assert_eq!(transfer(&target.source, &target).run().await, Err(MoveError::SourceChanged));
    assert_eq!(contents(&target.source).await, [format!("{LEASE}=new")]);
}

#[test]
fn only_resources_that_an_override_moves_are_accepted() {
    for text in ["events", "/", "events.k8s.io/events", "apps/widgets", "/events#http://a"] {
        assert!(resource(text).is_err(), "{text}");
    }
}

#[tokio::test]
async fn custom_resource_moves_with_its_record_and_back() {
    const RECORD: &str = "/registry/apiextensions-placements/example.com/tabs";
    const TAB: &str = "/registry/example.com/tabs/a";

    async fn run(source: &Memory, target: &Memory, entry: &str) -> Result<Moved, MoveError> {
        let mut transfer = Transfer::new(source, target, "/registry/", &[resource(entry).unwrap()]);
        transfer.find_custom_resources().await?;
        transfer.run().await
    }

    let main = Memory::new();
    let second = Memory::new();
    let third = Memory::new();
    put(&main, "/registry/apiextensions.k8s.io/customresourcedefinitions/tabs.example.com", "crd").await;
    put(&main, TAB, "tab").await;
    let before = contents(&main).await;

    assert_eq!(
        run(&main, &second, "example.com/tab").await,
        Err(MoveError::NoCrd("example.com/tab".to_owned()))
    );
    assert_eq!(run(&main, &second, "example.com/*").await, Ok(Moved { copied: 1, present: 0 }));
    assert_eq!(run(&main, &second, "example.com/tabs").await, Ok(Moved::default()));

    let moved = contents(&second).await;
    assert_eq!(moved[1..], [format!("{TAB}=tab")]);
    assert_eq!(
        contents(&main).await,
        [format!("{RECORD}={}", moved[0].trim_end_matches('=')), before[0].clone()]
    );

    let elsewhere = Err(MoveError::InThirdCluster("example.com/tabs".to_owned()));
    assert_eq!(run(&main, &third, "example.com/tabs").await, elsewhere);
    assert_eq!(run(&third, &main, "example.com/tabs").await, elsewhere);
    assert_eq!(run(&second, &third, "example.com/tabs").await, Err(MoveError::NoMainCluster));

    assert_eq!(run(&second, &main, "example.com/tabs").await, Ok(Moved { copied: 1, present: 0 }));
    assert_eq!(contents(&main).await, before);
    assert!(contents(&second).await.is_empty());
}

/// Applies every transaction, but loses the responses after some.
struct Failing {
    memory: Memory,
    writes_left: AtomicI64,
}

impl TxnHook for Failing {
    fn memory(&self) -> &Memory {
        &self.memory
    }

    async fn on_txn(&self, txn: Txn) -> Result<TxnResponse, Error> {
        let response = self.memory.txn(txn).await?;
        if self.writes_left.fetch_sub(1, Ordering::SeqCst) <= 0 {
            return Err(Error::Unknown(Reason::TimedOut));
        }
        Ok(response)
    }
}

/// Writes to the source while a copy is written.
struct WritesToSource {
    memory: Memory,
    source: Memory,
    write: Write,
}

enum Write {
    Object,
    ServerKey,
}

impl TxnHook for WritesToSource {
    fn memory(&self) -> &Memory {
        &self.memory
    }

    async fn on_txn(&self, txn: Txn) -> Result<TxnResponse, Error> {
        if matches!(txn.success.first(), Some(Op::Txn(_))) {
            match self.write {
                Write::Object => put(&self.source, LEASE, "new").await,
                Write::ServerKey => renew_server_key(&self.source).await,
            }
        }
        self.memory.txn(txn).await
    }
}
