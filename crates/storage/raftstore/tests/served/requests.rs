//! Validation of requests, long and cancelled requests, and leases.

use super::members::Members;
use crate::fixtures::{self, delete, get, txn};
use futures_util::future::join_all;
use futures_util::stream;
use pintle_raftstore::node::{Node, NodeError};
use pintle_raftstore::raft::{PeerError, Rejection};
use pintle_storage::Error;
use pintle_testkit::eventually;
use pintle_wire::etcdserverpb::kv_client::KvClient;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::watch_client::WatchClient;
use pintle_wire::etcdserverpb::watch_request::RequestUnion;
use pintle_wire::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RangeRequest, WatchCreateRequest, WatchRequest,
};
use pintle_wire::pintle::command::{Command, command};
use pintle_wire::pintle::peer::ProposeRequest;
use prost::Message;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tonic::Code;
use tonic::transport::Endpoint;

fn put(key: &str, lease: i64) -> PutRequest {
    PutRequest { lease, ..fixtures::put(key, "v") }
}

async fn count(node: &Node, key: &str, range_end: &'static str) -> i64 {
    let range = RangeRequest { range_end: range_end.into(), count_only: true, ..get(key) };
    node.range(&range).await.unwrap().count
}

/// Waits without keep-alives until a lease can't be renewed any more.
async fn wait_for_expiry(node: &Node, id: i64, ttl: i64) {
    // Each attempt that succeeds renews the lease, so a pause must be longer than the TTL.
    let pause = Duration::from_secs(ttl.unsigned_abs()) + Duration::from_millis(500);
    loop {
        tokio::time::sleep(pause).await;
        match node.lease_keep_alive(id).await {
            // A keep-alive times out while a slow leader is still revoking the lease. A client would try again.
            Ok(_) | Err(NodeError::Storage(Error::NotApplied(_))) => {}
            Err(error) => return assert_eq!(error, NodeError::Storage(Error::LeaseNotFound)),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_nested_transaction_is_rejected_or_applied_by_every_member() {
    let members = Members::start(3).await;
    let mut accepted = 0;
    let mut rejected = 0;

    for levels in 40..60 {
        let key = format!("nested-{levels}");
        let inner = txn([Request::RequestPut(put(&key, 0))]);
        let nested = (0..levels).fold(inner, |inner, _| txn([Request::RequestTxn(inner)]));
        match members.node(levels % 3).txn(nested).await {
            Ok(_) => accepted += 1,
            Err(NodeError::Storage(Error::TooManyOps)) => rejected += 1,
            Err(error) => panic!("{levels} levels: {error}"),
        }

        for index in 0..3 {
            assert_eq!(
                count(members.node(index), &key, "").await,
                i64::from(rejected == 0),
                "{levels} levels"
            );
        }
    }
    assert!(accepted > 0 && rejected > 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lease_granted_again_starts_with_its_full_ttl() {
    let members = Members::start(1).await;
    let node = members.node(0);
    // Many leases, so that the expiry check sees some of them only before and after the change.
    let ids = 1..=40;
    for id in ids.clone() {
        node.lease_grant(2, id).await.unwrap();
        tokio::time::sleep(Duration::from_millis(10)).await;
    }

    for id in ids.clone() {
        // On a slow machine the lease may have expired.
        let revoked = node.lease_revoke(id).await;
        assert!(matches!(revoked, Ok(_) | Err(NodeError::Storage(Error::LeaseNotFound))), "{revoked:?}");
        node.lease_grant(1000, id).await.unwrap();
        node.put(put(&format!("lease-{id:02}"), id)).await.unwrap();
    }

    // This lease expires later than the old ones would have.
    node.lease_grant(3, 100).await.unwrap();
    node.put(put("last", 100)).await.unwrap();
    eventually!(count(node, "last", "").await == 0).await;
    assert_eq!(count(node, "lease-", "lease.").await, 40);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_expired_lease_has_no_keys() {
    let members = &Members::start(3).await;
    let leader = members.leader().await;
    let follower = (leader + 1) % 3;
    let ids: Vec<i64> = (1..=300).collect();

    let granted = ids.iter().map(|id| async move {
        let node = members.node(leader);
        // The member raises the TTL to its minimum.
        let (_, ttl, ..) = node.lease_grant(1, *id).await.unwrap();
        // On a slow machine the lease may have expired.
        let written = node.put(put(&format!("lease-{id}"), *id)).await;
        assert!(matches!(written, Ok(_) | Err(NodeError::Storage(Error::LeaseNotFound))), "{written:?}");
        ttl
    });
    let ttls = join_all(granted).await;

    let ends = ids.iter().zip(ttls).map(|(id, ttl)| async move {
        let node = members.node(follower);
        wait_for_expiry(node, *id, ttl).await;
        // A client that is notified of the expiry may rely on it.
        assert_eq!(count(node, &format!("lease-{id}"), "").await, 0, "lease {id}");
    });
    join_all(ends).await;
}

/// Writes the keys, and deletes them in one request. Returns how many reads ended meanwhile; each sees all keys or
/// none.
async fn reads_during_deletion(node: &Node, keys: usize) -> usize {
    for first in (0..keys).step_by(100) {
        let puts = (first..first + 100).map(|number| put(&format!("many/{number:08}"), 0));
        node.txn(txn(puts.map(Request::RequestPut))).await.unwrap();
    }

    let deletion = node.delete_range(DeleteRangeRequest { range_end: "many0".into(), ..delete("many/") });
    tokio::pin!(deletion);
    let mut reads = 0;
    let deleted = loop {
        tokio::select! {
            deleted = &mut deletion => break deleted.unwrap(),
            count = count(node, "many/", "many0") => {
                assert!(count == 0 || count == keys as i64, "{count} keys exist");
                reads += 1;
            }
        }
    };

    assert_eq!(deleted.deleted, keys as i64);
    reads
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_deletion_is_atomic_and_does_not_block_others() {
    // More than the store reads or scans in one step: at most 8192.
    let keys: usize = if pintle_skip::is_long_run() { 60_000 } else { 10_000 };
    let members = Members::start(3).await;
    let node = members.node(members.leader().await);

    // On a busy machine, a deletion can end before the first read without having blocked it.
    let mut attempts = 1;
    while reads_during_deletion(node, keys).await == 0 {
        assert!(attempts < 10, "no read ended during any of {attempts} deletions");
        attempts += 1;
    }

    for index in 0..3 {
        members.node(index).put(put("after", 0)).await.unwrap();
        assert_eq!(count(members.node(index), "many/", "many0").await, 0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_has_resigned_and_stopped_lets_forwarded_writes_be_repeated() {
    let members = Members::start(3).await;
    let former = members.node(members.leader().await);
    while former.leadership().is_leader {
        former.resign().await;
    }
    former.stop().await;

    let write = command::Command::Txn(txn([Request::RequestPut(put("key", 0))]));
    let command = Command { command: Some(write), ..Command::default() }.encode_to_vec().into();
    let error = former.propose_for_peer(ProposeRequest { command }).await.unwrap_err();

    assert!(matches!(error, PeerError::Rejected(Rejection::NotLeader(_))), "{error:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_above_the_limit_gets_the_status_of_etcd() {
    let members = Members::start_single().await;
    let channel = Endpoint::from_shared(members.client_urls().remove(0)).unwrap().connect().await.unwrap();
    let key = "k".repeat(3 << 20);

    let of_put = KvClient::new(channel.clone()).put(put(&key, 0)).await.unwrap_err();

    let create = WatchCreateRequest { key: key.into(), ..WatchCreateRequest::default() };
    let request = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
    let mut responses = WatchClient::new(channel).watch(stream::iter([request])).await.unwrap().into_inner();
    let of_watch = responses.message().await.unwrap_err();

    for status in [of_put, of_watch] {
        assert_eq!(status.code(), Code::ResourceExhausted);
        assert!(status.message().starts_with("grpc: received message larger than max (3145"), "{status}");
    }
}

// Frame types and flags of HTTP/2 (RFC 9113, section 6).
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;
const END_STREAM_AND_HEADERS: u8 = 5;
const CANCEL: u32 = 8;
/// `GET http://a/` in HPACK.
const GET: &[u8] = &[0x82, 0x86, 0x84, 0x01, 1, b'a'];

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

#[tokio::test]
async fn many_cancelled_requests_leave_the_connection_open() {
    const LAST_STREAM: u32 = 2001;
    let members = Members::start(1).await;

    // In one piece, as a member reads it after a pause.
    let mut requests = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    requests.extend(frame(SETTINGS, 0, 0, &[]));
    for stream in (1..LAST_STREAM).step_by(2) {
        requests.extend(frame(HEADERS, END_STREAM_AND_HEADERS, stream, GET));
        requests.extend(frame(RST_STREAM, 0, stream, &CANCEL.to_be_bytes()));
    }
    requests.extend(frame(HEADERS, END_STREAM_AND_HEADERS, LAST_STREAM, GET));

    for url in [&members.client_urls()[0], &members.peer_urls()[0]] {
        let mut connection = TcpStream::connect(url.trim_start_matches("http://")).await.unwrap();
        connection.write_all(&requests).await.unwrap();

        loop {
            let mut head = [0; 9];
            connection.read_exact(&mut head).await.unwrap();
            let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
            connection.read_exact(&mut payload).await.unwrap();

            assert_ne!(head[3], GOAWAY, "{url}: {}", String::from_utf8_lossy(&payload));
            if head[3] == HEADERS && head[5..] == LAST_STREAM.to_be_bytes() {
                break;
            }
        }
    }
}
