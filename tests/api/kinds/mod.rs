//! Every verb on every stored resource: create, get, update, patch, list, watch and delete. The key in
//! storage must be the one that other API servers on the same storage use.

mod conversions;
mod devices;
mod life;
mod metadata;
mod network_policies;
mod paths;
mod spec_and_status;

use crate::fixtures::named;
use life::Lifecycle;
use pintle_samples::recordings;
use pintle_storage::etcd::Etcd;
use pintle_storage::{KeyRange, RangeRequest, Storage};
use pintle_tests::{Apiserver, Directory, Protocol, member};

#[tokio::test]
async fn every_resource_supports_all_verbs_under_its_storage_key() {
    let directory = Directory::new();
    let (plan, _member) = member::start_single(&directory).await;
    let storage = plan.etcd_servers();
    // With priority and fairness, the server itself changes FlowSchemas.
    let server = Apiserver::ready(&[&storage, "--enable-priority-and-fairness=false"]).await;

    server.create("/api/v1/namespaces", &named("ns1")).await;
    // Pods need a service account, which a controller would create.
    server.create("/api/v1/namespaces/ns1/serviceaccounts", &named("default")).await;

    let storage = plan.storage();
    let mut connection = server.connect(Protocol::H2).await;
    let mut watching = server.connect(Protocol::H2).await;
    let mut problems = Vec::new();
    let mut count = 0;
    for entry in &recordings::examples() {
        let mut life = Lifecycle::of(entry, &mut connection, &mut watching);
        let resource = entry.text_at(&["resource"]);
        // The server itself changes CRDs and ends their deletion. `custom_resources` tests their lifecycle.
        let result = if resource.ends_with("/customresourcedefinitions") {
            life.until_stored(&storage).await.map(drop)
        } else {
            life.until_deleted(&storage).await
        };
        if let Err(problem) = result {
            problems.push(format!("{resource}: {problem}"));
        }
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
