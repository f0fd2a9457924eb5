//! Responses above the message limit.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::{Error, KeyRange, Op, RangeRequest, Revision, Storage, Txn};
use pintle_wire::etcdserverpb as wire;
use pintle_wire::mvccpb;
use tonic::Status;

use super::fake::{Fake, header};
use crate::new_client;

/// Keys of the member with the sizes of their values, and the revision of each read.
struct Keys {
    sizes: BTreeMap<Vec<u8>, usize>,
    read_at: Mutex<Vec<i64>>,
}

/// A member with `count` keys and values of `bytes`, except for one of `large` bytes.
fn holding(count: usize, bytes: usize, large: usize) -> (Fake, Arc<Keys>) {
    let size = |number| if number == count / 2 { large } else { bytes };
    let sizes = (0..count).map(|number| (format!("/{number:05}").into_bytes(), size(number))).collect();
    let keys = Arc::new(Keys { sizes, read_at: Mutex::default() });

    let fake = Fake::start();
    let responder = Arc::clone(&keys);
    fake.on_range(move |request| {
        responder.read_at.lock().push(request.revision);
        let found: Vec<_> = responder.sizes.range(request.key.to_vec()..request.range_end.to_vec()).collect();
        let limit =
            if request.limit == 0 { found.len() } else { usize::try_from(request.limit).unwrap_or(0) };
        let kv = |(key, size): &(&Vec<u8>, &usize)| mvccpb::KeyValue {
            key: (*key).clone().into(),
            value: vec![b'x'; **size].into(),
            mod_revision: 5,
            ..mvccpb::KeyValue::default()
        };

        Some(Ok(wire::RangeResponse {
            // The revision increases during the read.
            header: header(7 + i64::try_from(responder.read_at.lock().len()).unwrap_or(0)),
            kvs: found.iter().take(limit).map(kv).collect(),
            more: found.len() > limit,
            count: i64::try_from(found.len()).unwrap_or(0),
        }))
    });
    (fake, keys)
}

fn everything() -> RangeRequest {
    RangeRequest::new(KeyRange::prefix("/"))
}

fn bounded(fake: &Fake, response_bytes: usize) -> Etcd {
    new_client(Options { response_bytes, ..fake.options() })
}

#[tokio::test]
async fn too_large_range_is_read_in_pages_at_one_revision() {
    let (fake, keys) = holding(1000, 1000, 20_000);
    let response = bounded(&fake, 50_000).range(everything()).await.expect("it is read");
    assert_eq!((response.kvs.len(), response.count, response.more), (1000, 1000, false));
    assert!(response.kvs.is_sorted_by(|one, next| one.key < next.key));

    let read_at = keys.read_at.lock();
    let first = read_at.iter().position(|revision| *revision != 0).expect("there are more pages");
    assert!(read_at[first..].iter().all(|revision| *revision == read_at[first]), "{read_at:?}");
}

#[tokio::test]
async fn paged_read_keeps_limit_and_revision() {
    let (fake, keys) = holding(1000, 1000, 20_000);
    let request = everything().limit(700).at(Revision::new(6));
    let response = bounded(&fake, 50_000).range(request).await.expect("it is read");
    assert_eq!((response.kvs.len(), response.count, response.more), (700, 1000, true));
    assert!(keys.read_at.lock().iter().all(|revision| *revision == 6));
}

#[tokio::test]
async fn too_large_value_is_rejected() {
    let (fake, _) = holding(10, 10, 60_000);
    assert_eq!(bounded(&fake, 50_000).range(everything()).await, Err(Error::TooLarge));
}

#[tokio::test]
async fn total_size_of_pages_is_limited() {
    let (fake, _) = holding(1000, 1000, 1000);
    let client = new_client(Options { response_bytes: 50_000, range_bytes: 500_000, ..fake.options() });
    assert_eq!(client.range(everything()).await, Err(Error::TooLarge));
}

#[tokio::test]
async fn compaction_during_paged_read_can_be_retried() {
    let (fake, _) = holding(1000, 1000, 1000);
    let previous = Arc::clone(&fake.script.range.lock());
    fake.on_range(move |request| match request.revision {
        0 => previous(request),
        _ => Some(Err(Status::out_of_range("etcdserver: mvcc: required revision has been compacted"))),
    });

    let error = bounded(&fake, 50_000).range(everything()).await.expect_err("it can't be read to the end");
    assert!(error.may_retry(), "{error:?}");
}

#[tokio::test]
async fn txn_with_too_large_response_is_unknown() {
    let fake = Fake::start();
    fake.on_txn(|_| {
        let kv = mvccpb::KeyValue { value: vec![0; 60_000].into(), ..mvccpb::KeyValue::default() };
        let read = wire::RangeResponse { kvs: vec![kv], ..wire::RangeResponse::default() };
        let op = wire::ResponseOp { response: Some(wire::response_op::Response::ResponseRange(read)) };
        Some(Ok(wire::TxnResponse { header: header(8), succeeded: true, responses: vec![op] }))
    });

    let txn = Txn::new().then(Op::put("/a", "1")).then(Op::get("/b"));
    let error = bounded(&fake, 50_000).txn(txn).await.expect_err("the response is too large");
    assert!(error.may_have_applied(), "{error:?}");
}
