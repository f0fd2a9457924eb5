//! Watch streams in protobuf: each frame has a length of four bytes and an event, whose object is in an
//! envelope.

use super::client::{Client, from_envelope};
use super::life::ExpectedEvents;
use pintle_meta::{Object, Value};
use pintle_samples::recordings::differences;
use pintle_schema::protobuf::wire::{FieldContent, Fields};

/// Watches a collection from before the object's creation, and compares the events with the states that were
/// read.
pub(crate) async fn compare(mut client: Client, expected: ExpectedEvents) {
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
