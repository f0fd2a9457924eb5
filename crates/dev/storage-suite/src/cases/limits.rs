//! The maximum size of a request with etcd's default limits, and the status of a member.

use crate::Subject;
use crate::steps::{all_keys, get, put, put_op, revision, txn, txn_error};
use pintle_storage::{Compare, Error, Op, OpResponse, Txn};

/// etcd's default limit for the size of a request.
const REQUEST_BYTES: usize = 1536 * 1024;

/// etcd's default limit for the number of operations in a transaction.
const TXN_OPS: usize = 128;

pub(super) async fn value_below_request_limit_is_accepted(subject: &dyn Subject) {
    let storage = subject.storage();
    let value = vec![b'x'; REQUEST_BYTES - 4096];
    txn(&*storage, Txn::new().then(Op::put("/a", value.clone()))).await;

    let kv = get(&*storage, "/a").await.expect("it exists");
    assert_eq!(kv.bytes().map(|bytes| bytes.len()), Ok(value.len()));
}

pub(super) async fn value_above_request_limit_is_rejected(subject: &dyn Subject) {
    let storage = subject.storage();
    let before = revision(&*storage).await;
    let value = vec![b'x'; REQUEST_BYTES + 1];

    let error = txn_error(&*storage, Txn::new().then(Op::put("/a", value))).await;
    assert_eq!(error, Error::TooLarge);
    assert_eq!(error.to_string(), "etcdserver: request is too large");
    assert_eq!(revision(&*storage).await, before);
}

pub(super) async fn maximum_number_of_operations_is_accepted(subject: &dyn Subject) {
    let storage = subject.storage();
    let mut write = puts(TXN_OPS);
    for number in 0..TXN_OPS {
        write = write.when(Compare::absent(format!("/{number}"))).otherwise(Op::get("/1"));
    }

    assert!(txn(&*storage, write).await.succeeded);
    assert_eq!(all_keys(&*storage).await.len(), TXN_OPS);
}

pub(super) async fn too_many_operations_are_rejected(subject: &dyn Subject) {
    let storage = subject.storage();
    let error = txn_error(&*storage, puts(TXN_OPS + 1)).await;
    assert_eq!(error, Error::TooManyOps);
    assert_eq!(error.to_string(), "etcdserver: too many operations in txn request");
    assert_eq!(all_keys(&*storage).await, [""; 0]);
}

pub(super) async fn too_many_compares_are_rejected(subject: &dyn Subject) {
    let storage = subject.storage();
    let compares = (0..=TXN_OPS).map(|number| Compare::absent(format!("/{number}")));
    let write = Txn { compares: compares.collect(), ..Txn::new() };
    assert_eq!(txn_error(&*storage, write).await, Error::TooManyOps);
}

pub(super) async fn nested_transactions_share_the_limit_with_their_path(subject: &dyn Subject) {
    let storage = subject.storage();
    let error = txn_error(&*storage, Txn::new().then(Op::Txn(puts(TXN_OPS)))).await;
    assert_eq!(error, Error::TooManyOps);

    let twice = Txn::new().then(Op::Txn(puts(1))).then(Op::Txn(puts(2)));
    assert_eq!(txn_error(&*storage, twice).await, Error::DuplicateKey);

    // The compare does not see the put before it.
    let after_put =
        Txn::new().when(Compare::absent("/a")).then(Op::put("/b", "")).otherwise(Op::put("/b", "2"));
    let write = Txn::new().then(Op::put("/a", "")).then(Op::Txn(after_put)).then(Op::Txn(puts(TXN_OPS - 3)));
    let response = txn(&*storage, write).await;

    assert_eq!(response.responses[1], OpResponse::Txn { succeeded: true, responses: vec![OpResponse::Put] });
    assert_eq!(all_keys(&*storage).await.len(), TXN_OPS - 1);
    assert_eq!(get(&*storage, "/b").await.map(|kv| kv.mod_revision), Some(response.revision));
}

pub(super) async fn status_describes_the_member(subject: &dyn Subject) {
    let storage = subject.storage();
    let at = put(&*storage, "/a", "1").await;

    let status = storage.status().await.expect("the member responds");
    assert!(status.version.starts_with("3.6."), "{}", status.version);
    assert!(status.revision <= at);
    assert!(status.leader.is_some());
    assert!(!status.learner);
    assert!(status.size >= status.size_in_use);
}

fn puts(count: usize) -> Txn {
    (0..count).fold(Txn::new(), |write, number| write.then(put_op(&format!("/{number}"), "1")))
}
