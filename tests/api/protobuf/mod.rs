//! Client that uses only protobuf, like the Go clients: every verb for every stored resource. Its responses
//! must equal those in JSON.

mod bytes;
mod client;
mod life;
mod old_objects;

use crate::fixtures::PODS;
use client::{Client, from_envelope};
use life::{ExpectedEvents, Lifecycle};
use pintle_meta::{Object, Value};
use pintle_samples::recordings;
use pintle_samples::recordings::differences;
use pintle_schema::protobuf::wire::{FieldContent, Fields};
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
        watches.spawn(compare_watches(watcher, expected));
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

/// Watch streams in protobuf: each frame has a length of four bytes and an event, whose object is in an
/// envelope.
///
/// Watches a collection from before the object's creation, and compares the events with the states that were
/// read.
async fn compare_watches(mut client: Client, expected: ExpectedEvents) {
    let path =
        format!("{}?watch=true&timeoutSeconds=1&resourceVersion={}", expected.collection, expected.since);
    let reply = client.send("GET", &path, "", b"").await;
    assert_eq!(reply.status, 200);
    assert_eq!(reply.header("content-type"), "application/vnd.kubernetes.protobuf;stream=watch");

    let events = events(&reply.body);
    let mut received = events.iter().filter(|(_, object)| object.name() == expected.name);
    for (index, state) in expected.states.iter().enumerate() {
        let (kind, object) = received.next().unwrap_or_else(|| panic!("{path}: no event for state {index}"));
        assert_eq!(kind, if index == 0 { "ADDED" } else { "MODIFIED" }, "{path}");
        assert_eq!(differences(object, state), [""; 0], "{path}");
    }

    let last = received.next_back().map(|(kind, _)| kind.as_str());
    // A namespace waits for its controller, and none runs here.
    let is_deleted = !expected.collection.ends_with("/namespaces");
    assert_eq!(last, Some(if is_deleted { "DELETED" } else { "MODIFIED" }), "{path}");
}

fn events(mut body: &[u8]) -> Vec<(String, Value)> {
    let mut events = Vec::new();
    while let Some((length, rest)) = body.split_first_chunk::<4>() {
        let (frame, rest) = rest.split_at(u32::from_be_bytes(*length) as usize);
        body = rest;
        events.push(event(frame));
    }
    assert!(body.is_empty(), "incomplete frame");
    events
}

fn event(frame: &[u8]) -> (String, Value) {
    let kind = String::from_utf8(member(frame, 1).to_vec()).unwrap();
    (kind, from_envelope(member(member(frame, 2), 1)))
}

fn member(message: &[u8], wanted: u32) -> &[u8] {
    let mut fields = Fields::new(message).map(Result::unwrap);
    match fields.find(|(number, _)| *number == wanted) {
        Some((_, FieldContent::Bytes(bytes))) => bytes,
        other => panic!("field {wanted}: {other:?}"),
    }
}
