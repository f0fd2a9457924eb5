//! Clusters of several members.

use super::members::Members;
use crate::fixtures::{count_keys, get, get_all, put};
use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::{KeyRange, Op, RangeRequest, Storage, Txn};
use pintle_wire::etcdserverpb as wire;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_member_accepts_writes_and_all_others_read_them_immediately() {
    let members = Members::start(3).await;
    for round in 0..30 {
        let writer = round % 3;
        let reader = (round + 1) % 3;
        let key = format!("key-{round}");
        let written = members.node(writer).put(put(&key, "v")).await.unwrap();
        let read = members.node(reader).range(&get(&key)).await.unwrap();
        assert_eq!(read.kvs.len(), 1, "round {round}");
        assert!(read.header.unwrap().revision >= written.header.unwrap().revision);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_continue_while_any_one_member_is_down() {
    let mut members = Members::start(3).await;
    let storage = Etcd::new(Options::new(members.client_urls())).unwrap();
    let mut expected = Vec::new();

    for round in 0..3 {
        let leaving = if round == 0 { members.leader().await } else { round };
        members.stop(leaving).await;
        members.leader().await;

        for number in 0..10 {
            let key = format!("{round}-{number}");
            storage.txn(Txn::new().then(Op::put(key.clone(), "value"))).await.unwrap();
            expected.push(key);
        }

        members.restart(leaving).await;
        members.leader().await;
        let found = members.node(leaving).range(&get_all()).await.unwrap();
        let keys: Vec<_> = found.kvs.iter().map(|kv| String::from_utf8(kv.key.to_vec()).unwrap()).collect();
        expected.sort();
        assert_eq!(keys, expected, "round {round}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_can_be_transferred() {
    let members = Members::start(3).await;
    let leader = members.leader().await;
    let next = (leader + 1) % 3;
    // A member refuses the leadership while it lacks entries.
    members.node(leader).put(put("before", "v")).await.unwrap();
    members.node(next).linearize().await.unwrap();

    members.node((leader + 2) % 3).move_leader(members.id(next)).await.unwrap();
    assert_eq!(members.leader().await, next);
    members.node(leader).put(put("after", "v")).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_return_the_same_hash_for_a_revision() {
    let members = Members::start(3).await;
    for number in 0..50 {
        members.node(number % 3).put(put(&format!("key-{}", number % 7), "v")).await.unwrap();
    }
    members.node(0).compact(wire::CompactionRequest { revision: 30, physical: true }).await.unwrap();

    let mut hashes = Vec::new();
    for index in 0..3 {
        members.node(index).linearize().await.unwrap();
        let hash = members.node(index).hash_kv(40).unwrap();
        hashes.push((hash.hash, hash.compacted, hash.revision));
    }
    assert_eq!((hashes[0], hashes[1]), (hashes[1], hashes[2]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_quorum_only_serializable_reads_succeed() {
    let mut members = Members::start(3).await;
    members.node(0).put(put("before", "v")).await.unwrap();
    let leader = members.leader().await;
    let survivor = (leader + 1) % 3;
    members.node(survivor).linearize().await.unwrap();

    for index in (0..3).filter(|index| *index != survivor) {
        members.stop(index).await;
    }

    let node = members.node(survivor);
    assert_eq!(count_keys(node, wire::RangeRequest { serializable: true, ..get("before") }).await, 1);
    let linearizable = get("before");
    let (read, written) = tokio::join!(node.range(&linearizable), node.put(put("after", "v")));
    assert!(read.is_err() && written.is_err(), "{read:?} {written:?}");

    members.restart(leader).await;
    members.leader().await;
    let storage = Etcd::new(Options::new(members.client_urls())).unwrap();
    let found = storage.range(RangeRequest::new(KeyRange::key("before"))).await.unwrap();
    assert_eq!(found.kvs.len(), 1);
}
