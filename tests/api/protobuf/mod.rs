//! Client that uses only protobuf, like the Go clients: every verb for every stored resource. Its responses
//! must equal those in JSON.

mod bytes;
mod client;
mod life;
mod old_objects;
mod watched;

use crate::fixtures::PODS;
use client::Client;
use life::Lifecycle;
use pintle_samples::recordings;
use pintle_tests::Server;
use tokio::task::JoinSet;

#[tokio::test]
async fn every_resource_supports_all_verbs_in_protobuf() {
    let server = Server::in_memory();
    let mut client = Client::connect(&server).await;
    client.create_namespace("ns1").await;

    let mut watches = JoinSet::new();
    let mut count = 0;
    for entry in &recordings::examples_without_crds() {
        let mut life = Lifecycle::new(&mut client, entry);
        let expected = life.run().await;
        let watcher = Client::connect(&server).await;
        watches.spawn(watched::compare(watcher, expected));
        count += 1;
    }

    watches.join_all().await;
    assert!(count >= 59, "only {count} resources");
    server.stop().await;
}

#[tokio::test]
async fn errors_and_discovery_support_protobuf() {
    let server = Server::in_memory();
    let mut client = Client::connect(&server).await;
    let status = client.rejected("GET", "/api/v1/namespaces/default/pods/nobody", b"", 404).await;
    assert_eq!(status.text_at(&["reason"]), "NotFound");
    assert_eq!(status.text_at(&["details", "kind"]), "pods");
    let status = client.rejected("POST", PODS, b"k8s\0\xff", 400).await;
    assert_eq!(status.text_at(&["reason"]), "BadRequest");
    let status = client.rejected("GET", "/api/v1/pods?labelSelector=a==b==c", b"", 400).await;
    assert_eq!(status.text_at(&["status"]), "Failure");

    for (path, kind, member) in [
        ("/api", "APIVersions", "versions"),
        ("/apis", "APIGroupList", "groups"),
        ("/api/v1", "APIResourceList", "resources"),
        ("/apis/apps", "APIGroup", "versions"),
        ("/apis/apps/v1", "APIResourceList", "resources"),
    ] {
        let document = client.document("GET", path, b"", 200).await;
        assert_eq!(document.text_at(&["kind"]), kind, "{path}");
        assert!(!document[member].is_empty(), "{path}");
    }
    server.stop().await;
}
