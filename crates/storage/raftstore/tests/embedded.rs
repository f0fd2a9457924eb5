//! Runs the common storage test suite on an embedded member, and tests its durability.

use crate::fixtures::{get, operation, options, put, suite_subject, txn};
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::node::Node;
use pintle_raftstore::peers::InProcessTransport;
use pintle_storage::{KeyRange, Op, RangeRequest, Storage, Txn};
use pintle_storage_suite::{Subject, run};
use pintle_wire::etcdserverpb as pb;
use pintle_wire::etcdserverpb::request_op::Request;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;

async fn start(directory: &Path) -> Node {
    let mut options = options(directory, 0, &["http://localhost:2380".to_owned()]);
    options.timeouts.election = Duration::from_millis(500);
    Node::start(options, &InProcessTransport::default()).await.unwrap()
}

async fn new_node() -> Arc<dyn Subject> {
    let directory = TempDir::new().unwrap();
    let node = start(directory.path()).await;
    suite_subject(Arc::new(Embedded::new(node)), directory)
}

macro_rules! a_test_each {
    ($($group:ident { $($case:ident)* })*) => {
        $(mod $group {
            $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $case() {
                super::run(concat!(stringify!($group), "::", stringify!($case)), super::new_node).await;
            })*
        })*
    };
}

pintle_storage_suite::for_each_storage_case!(a_test_each);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_writes_survive_every_kind_of_stop() {
    let directory = TempDir::new().unwrap();
    let mut expected = Vec::new();

    for key in ["a", "b", "c", "d"] {
        let node = start(directory.path()).await;
        let storage = Embedded::new(node.clone());
        let found = storage.range(RangeRequest::new(KeyRange::all())).await.unwrap();
        let values: Vec<_> = found.kvs.iter().map(|kv| (kv.key.clone(), kv.mod_revision)).collect();
        assert_eq!(values, expected, "before {key}");

        let response = storage.txn(Txn::new().then(Op::put(key, "value"))).await.unwrap();
        expected.push((key.into(), response.revision));
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_only_transaction_adds_no_log_entry() {
    let directory = TempDir::new().unwrap();
    let node = start(directory.path()).await;
    node.put(put("a", "1")).await.unwrap();
    let written = node.put(put("b", "2")).await.unwrap().header.unwrap().revision;

    let range = |key: &str| operation(Request::RequestRange(get(key)));
    let compare = |version: i64| pb::Compare {
        key: "a".into(),
        target: pb::compare::CompareTarget::Version.into(),
        target_union: Some(pb::compare::TargetUnion::Version(version)),
        ..pb::Compare::default()
    };

    let before = node.progress().last;
    for (version, holds, found) in [(1, true, vec!["1", "2"]), (7, false, vec!["2"])] {
        let request = pb::TxnRequest {
            compare: vec![compare(version)],
            success: vec![range("a"), range("b")],
            failure: vec![range("b")],
        };
        let response = node.txn(request).await.unwrap();
        assert_eq!((response.succeeded, response.header.unwrap().revision), (holds, written));
        let values = response.responses.into_iter().map(|op| match op.response {
            Some(pb::response_op::Response::ResponseRange(range)) => range.kvs[0].value.clone(),
            other => panic!("{other:?}"),
        });
        assert_eq!(values.collect::<Vec<_>>(), found);
    }
    assert_eq!(node.progress().last, before);

    let future = Request::RequestRange(pb::RangeRequest { revision: written + 1, ..get("a") });
    let error = node.txn(txn([future])).await.unwrap_err().to_string();
    assert_eq!(error, "etcdserver: mvcc: required revision is a future revision");
    node.stop().await;
}
