//! Writes right after a change of their CRD.

use super::{crd, object_schema};
use crate::fixtures::CRDS;
use pintle_tests::{Cluster, Directory, member};
use serde_json::{Value as Json, json};

const FOOS: &str = "/apis/example.com/v1/foos";

fn crd_that_allows(size: u32) -> String {
    crd("foos", "Cluster", &object_schema(json!({"size": {"type": "integer", "enum": [size]}})))
}

fn foo(size: u32) -> Json {
    json!({"apiVersion": "example.com/v1", "kind": "Foos", "metadata": {"generateName": "foo-"}, "size": size})
}

#[tokio::test]
async fn changed_checks_apply_to_the_next_write() {
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let flag = storage.etcd_servers();
    let mut first = Cluster::start_with(&[&flag]).await;
    let mut second = Cluster::start_with(&[&flag]).await;

    let path = format!("{CRDS}/foos.example.com");
    first.ok("POST", CRDS, &crd_that_allows(0)).await;
    first.ok("POST", FOOS, &foo(0)).await;

    // The server that has stored the change needs no second attempt.
    for size in 1..10 {
        first.ok("PATCH", &path, &crd_that_allows(size)).await;
        assert_eq!(first.send_once("POST", FOOS, &foo(size)).await.status, 201);
    }

    for size in 10..20 {
        first.ok("PATCH", &path, &crd_that_allows(size)).await;
        assert_eq!(second.status("POST", FOOS, &foo(size - 1)).await, 422);
    }
}

#[tokio::test]
async fn valid_writes_succeed_while_checks_change() {
    let with_maximum = |maximum: u32| {
        crd("foos", "Cluster", &object_schema(json!({"size": {"type": "integer", "maximum": maximum}})))
    };
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    let flag = storage.etcd_servers();
    let mut first = Cluster::start_with(&[&flag]).await;
    let mut second = Cluster::start_with(&[&flag]).await;

    let path = format!("{CRDS}/foos.example.com");
    let object = foo(0);
    first.ok("POST", CRDS, &with_maximum(0)).await;
    second.ok("POST", FOOS, &object).await;

    for maximum in 1..10 {
        let changed = with_maximum(maximum);
        let creates = async {
            for _ in 0..5 {
                assert_eq!(second.send_once("POST", FOOS, &object).await.status, 201);
            }
        };
        tokio::join!(first.ok("PATCH", &path, &changed), creates);
    }
}
