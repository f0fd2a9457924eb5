//! Every verb on every stored resource: create, get, update, patch, list, watch and delete. The key in
//! storage must be the one that other API servers on the same storage use.

mod conversions;
mod life;
mod metadata;
mod paths;
mod spec_and_status;

use life::Life;
use pintle_samples::recordings;
use pintle_storage::etcd::Etcd;
use pintle_storage::{KeyRange, RangeRequest, Storage};
use pintle_tests::{Apiserver, Directory, Protocol, member};

#[tokio::test]
async fn every_resource_supports_all_verbs_under_its_storage_key() {
    let directory = Directory::new();
    let (plan, _member) = member::one(&directory).await;
    let storage = format!("--etcd-servers={}", plan.clients[0]);
    // With priority and fairness, the server itself changes FlowSchemas.
    let server = Apiserver::start(&[&storage, "--enable-priority-and-fairness=false"]);
    server.until("/readyz", 200).await;
    for (path, object) in [
        ("/api/v1/namespaces", r#"{"metadata":{"name":"ns1"}}"#),
        // Pods need a service account, which a controller would create.
        ("/api/v1/namespaces/ns1/serviceaccounts", r#"{"metadata":{"name":"default"}}"#),
    ] {
        assert_eq!(server.post(path, object).await.status, 201);
    }
    let storage = plan.storage();
    let mut connection = server.connect(Protocol::H2).await;
    let mut watching = server.connect(Protocol::H2).await;
    let mut problems = Vec::new();
    let mut count = 0;
    for entry in &recordings::examples() {
        let mut life = Life::of(entry, &mut connection, &mut watching);
        let resource = entry.text_at(&["resource"]);
        // The server itself changes CRDs and ends their deletion. `custom_resources` tests their lifecycle.
        let result = match resource.ends_with("/customresourcedefinitions") {
            true => life.until_stored(&storage).await.map(drop),
            false => life.until_deleted(&storage).await,
        };
        problems.extend(result.err().map(|problem| format!("{resource}: {problem}")));
        count += 1;
    }
    assert!(problems.is_empty(), "{} problems:\n{}", problems.len(), problems.join("\n"));
    assert!(count >= 60, "only {count} resources");
    server.stop().await;
}

/// Value stored under `key`.
async fn stored(storage: &Etcd, key: &str) -> Option<bytes::Bytes> {
    let range = RangeRequest::new(KeyRange::key(key.to_owned()));
    let found = storage.range(range).await.unwrap();
    found.kvs.first().map(|kv| kv.bytes().unwrap().clone())
}
