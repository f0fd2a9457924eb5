//! Validation of requests, and long and cancelled requests.

use super::members::Members;
use crate::fixtures::{delete, get, put, txn};
use futures_util::stream;
use pintle_raftstore::node::{Node, NodeError};
use pintle_storage::Error;
use pintle_wire::etcdserverpb::kv_client::KvClient;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::watch_client::WatchClient;
use pintle_wire::etcdserverpb::watch_request::RequestUnion;
use pintle_wire::etcdserverpb::{DeleteRangeRequest, RangeRequest, WatchCreateRequest, WatchRequest};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tonic::Code;
use tonic::transport::Endpoint;

async fn count(node: &Node, key: &str, range_end: &'static str) -> i64 {
    let range = RangeRequest { range_end: range_end.into(), count_only: true, ..get(key) };
    node.range(&range).await.unwrap().count
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_nested_transaction_is_rejected_or_applied_by_every_member() {
    let members = Members::start(3).await;
    let mut accepted = 0;
    let mut rejected = 0;

    for levels in 40..60 {
        let key = format!("nested-{levels}");
        let inner = txn([Request::RequestPut(put(&key, "v"))]);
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

/// Writes the keys, and deletes them in one request. Returns how many reads ended meanwhile; each sees all keys or
/// none.
async fn reads_during_deletion(node: &Node, keys: usize) -> usize {
    for first in (0..keys).step_by(100) {
        let puts = (first..first + 100).map(|number| put(&format!("many/{number:08}"), "v"));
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
        members.node(index).put(put("after", "v")).await.unwrap();
        assert_eq!(count(members.node(index), "many/", "many0").await, 0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_above_the_limit_gets_the_status_of_etcd() {
    let members = Members::start(1).await;
    let channel = Endpoint::from_shared(members.client_urls().remove(0)).unwrap().connect().await.unwrap();
    let key = "k".repeat(3 << 20);

    let of_put = KvClient::new(channel.clone()).put(put(&key, "v")).await.unwrap_err();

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
