//! `RangeStream`: its chunks merge into the response of `Range`, whatever happens between them.

use super::members::{Members, socket, wait_listening};
use crate::fixtures::{delete, get, get_all, put, txn};
use futures_util::{StreamExt, TryStreamExt};
use pintle_raftstore::node::{Node, NodeError};
use pintle_storage::Error;
use pintle_testkit::eventually;
use pintle_wire::etcdserverpb::kv_client::KvClient;
use pintle_wire::etcdserverpb::range_request::{SortOrder, SortTarget};
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{CompactionRequest, RangeRequest, RangeResponse};
use prost::Message;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

/// Maximum size of a chunk with several keys, in bytes.
const CHUNK_BYTES: usize = 1 << 20;

/// Starts a member with the keys `k0` to `k7`, of which three fit into a chunk.
async fn start() -> Members {
    let members = Members::start(1).await;
    // Not in key order, which a stream must restore.
    for number in (0..8_u8).rev() {
        members.node(0).put(put(&format!("k{number}"), vec![number; 300_000])).await.unwrap();
    }
    members
}

async fn connect(members: &Members, index: usize) -> KvClient<Channel> {
    let url = members.client_urls().remove(index);
    wait_listening(&url).await;
    KvClient::new(Endpoint::from_shared(url).unwrap().connect().await.unwrap())
}

async fn chunks_over_grpc(
    client: &mut KvClient<Channel>,
    request: RangeRequest,
) -> Result<Vec<RangeResponse>, Status> {
    let responses = client.range_stream(request).await?.into_inner();
    responses.map_ok(|response| response.range_response.unwrap()).try_collect().await
}

async fn chunks(node: &Node, request: RangeRequest) -> Vec<RangeResponse> {
    node.range_stream(request).await.unwrap().try_collect().await.unwrap()
}

fn key_counts(chunks: &[RangeResponse]) -> Vec<usize> {
    chunks.iter().map(|chunk| chunk.kvs.len()).collect()
}

/// Merges the chunks of a stream, and checks that all but the last have only keys.
fn merged(mut chunks: Vec<RangeResponse>) -> RangeResponse {
    let mut last = chunks.pop().unwrap();
    let mut kvs = Vec::new();
    for chunk in chunks {
        assert_eq!((chunk.header, chunk.more, chunk.count), (None, false, 0));
        assert!(!chunk.kvs.is_empty(), "kube-apiserver fails a list with an empty chunk before the last");
        kvs.extend(chunk.kvs);
    }

    kvs.append(&mut last.kvs);
    RangeResponse { kvs, ..last }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chunks_merge_into_the_response_of_range() {
    let members = start().await;
    let mut client = connect(&members, 0).await;
    let limited = |limit| RangeRequest { limit, ..get_all() };

    for (request, expected_counts) in [
        (get_all(), vec![3, 3, 2]),
        (limited(-1), vec![3, 3, 2]),
        (limited(1), vec![1]),
        (limited(3), vec![3]),
        (limited(4), vec![3, 1]),
        (limited(6), vec![3, 3]),
        (limited(8), vec![3, 3, 2]),
        (limited(i64::MAX), vec![3, 3, 2]),
        (RangeRequest { range_end: "k7".into(), ..get("k1") }, vec![3, 3]),
        (RangeRequest { revision: 5, ..get_all() }, vec![3, 1]),
        (RangeRequest { serializable: true, ..get_all() }, vec![3, 3, 2]),
        (RangeRequest { sort_order: SortOrder::Ascend.into(), ..get_all() }, vec![3, 3, 2]),
        (RangeRequest { keys_only: true, ..get_all() }, vec![8]),
        (RangeRequest { count_only: true, ..limited(2) }, vec![0]),
        (get("k3"), vec![1]),
        (get("missing"), vec![0]),
    ] {
        let expected = members.node(0).range(&request).await.unwrap();
        let chunks = chunks_over_grpc(&mut client, request.clone()).await.unwrap();

        assert_eq!(key_counts(&chunks), expected_counts, "{request:?}");
        assert!(merged(chunks) == expected, "{request:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_single_value_exceeds_the_size_of_a_chunk() {
    let members = Members::start(1).await;
    let node = members.node(0);
    for (key, length) in [("a", 1), ("b", CHUNK_BYTES + 1), ("c", 1), ("d", 1)] {
        node.put(put(key, vec![0_u8; length])).await.unwrap();
    }
    let revision = node.revision() as i64;
    // The size of the version that is read counts, not that of the newest.
    node.put(put("b", "small")).await.unwrap();

    assert_eq!(key_counts(&chunks(node, RangeRequest { revision, ..get_all() }).await), [1, 1, 2]);
    assert_eq!(key_counts(&chunks(node, get_all()).await), [4]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_without_values_fill_chunks_too() {
    let members = Members::start(1).await;
    let node = members.node(0);
    for first in (0..1200).step_by(100) {
        let puts = (first..first + 100).map(|number| put(&format!("{number:01000}"), ""));
        node.txn(txn(puts.map(Request::RequestPut))).await.unwrap();
    }

    let request = RangeRequest { keys_only: true, ..get_all() };
    let expected = node.range(&request).await.unwrap();
    let chunks = chunks(node, request).await;

    assert_eq!(chunks.len(), 2);
    assert!(chunks.iter().all(|chunk| chunk.encoded_len() <= CHUNK_BYTES));
    assert!(merged(chunks) == expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_between_chunks_change_neither_keys_nor_header_nor_count() {
    for revision in [0, -1] {
        let members = start().await;
        let node = members.node(0);
        let request = RangeRequest { revision, limit: 7, ..get_all() };
        let expected = node.range(&request).await.unwrap();

        let mut stream = node.range_stream(request).await.unwrap();
        let mut chunks = vec![stream.next().await.unwrap().unwrap()];
        node.put(put("k4", "changed")).await.unwrap();
        node.delete_range(delete("k5")).await.unwrap();
        node.put(put("k8", "new")).await.unwrap();
        node.put(put("k9", "new")).await.unwrap();

        chunks.extend(stream.try_collect::<Vec<_>>().await.unwrap());
        assert!(merged(chunks) == expected, "revision {revision}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_compaction_does_not_wait_for_a_stream_and_ends_it() {
    let members = start().await;
    let node = members.node(0);
    let mut stream = node.range_stream(get_all()).await.unwrap();
    stream.next().await.unwrap().unwrap();

    // The revision of the stream itself stays readable.
    node.compact(CompactionRequest { revision: node.revision() as i64, physical: true }).await.unwrap();
    assert_eq!(stream.next().await.unwrap().unwrap().kvs.len(), 3);

    node.delete_range(delete("k7")).await.unwrap();
    node.compact(CompactionRequest { revision: node.revision() as i64, physical: true }).await.unwrap();
    let error = stream.next().await.unwrap().err();
    assert!(matches!(error, Some(NodeError::Storage(Error::Compacted { .. }))), "{error:?}");
    assert!(stream.next().await.is_none());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn errors_have_the_codes_and_texts_of_etcd() {
    let members = Members::start(1).await;
    members.node(0).put(put("key", "value")).await.unwrap();
    members.node(0).compact(CompactionRequest { revision: 2, physical: false }).await.unwrap();
    let mut client = connect(&members, 0).await;

    let sorted = |target: SortTarget, order: SortOrder| RangeRequest {
        sort_target: target.into(),
        sort_order: order.into(),
        ..get_all()
    };
    let sorts = (Code::Unimplemented, "RangeStream does not support custom sort orders");
    let filters = (Code::Unimplemented, "RangeStream does not support revision filters");

    for (request, expected) in [
        (get(""), (Code::InvalidArgument, "etcdserver: key is not provided")),
        (
            RangeRequest { sort_order: 9, ..get_all() },
            (Code::InvalidArgument, "etcdserver: invalid sort option"),
        ),
        (sorted(SortTarget::Key, SortOrder::Descend), sorts),
        (sorted(SortTarget::Value, SortOrder::Ascend), sorts),
        (sorted(SortTarget::Mod, SortOrder::None), sorts),
        (RangeRequest { min_mod_revision: 1, ..get_all() }, filters),
        (RangeRequest { max_create_revision: 1, ..get_all() }, filters),
        (
            RangeRequest { revision: 1, ..get_all() },
            (Code::OutOfRange, "etcdserver: mvcc: required revision has been compacted"),
        ),
        (
            RangeRequest { revision: 3, ..get_all() },
            (Code::OutOfRange, "etcdserver: mvcc: required revision is a future revision"),
        ),
    ] {
        let status = chunks_over_grpc(&mut client, request.clone()).await.unwrap_err();
        assert_eq!((status.code(), status.message()), expected, "{request:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_learner_serves_a_serializable_range_but_not_its_stream() {
    let mut members = Members::start(1).await;
    let peer = socket("http").await;
    members.node(0).add_member(vec![peer.url.clone()], true).await.unwrap();
    let learner = members.join(peer).await;
    eventually!(members.node(learner).is_learner()).await;

    let mut client = connect(&members, learner).await;
    let request = RangeRequest { serializable: true, ..get_all() };
    client.range(request.clone()).await.unwrap();

    let status = chunks_over_grpc(&mut client, request).await.unwrap_err();
    assert_eq!(status.code(), Code::Unimplemented, "kube-apiserver then sends a Range to another member");
}
