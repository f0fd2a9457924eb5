//! `WatchListCompression`: streaming lists in gzip.

use crate::fixtures::CONFIG_MAPS;
use flate2::read::GzDecoder;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_tests::{Apiserver, Connection, Protocol, TOKEN, request};
use serde_json::json;
use std::io::Read;

/// Its gate is on by default.
const VERSION: &str = "--emulated-version=1.37";
const STREAMING_LIST: &str =
    "watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";
/// Length of the text in a ConfigMap: more than is compressed or framed at once.
const LARGE: usize = 100_000;

async fn create(server: &Apiserver, name: &str, length: usize) {
    server.create(CONFIG_MAPS, &json!({"metadata": {"name": name}, "data": {"a": "a".repeat(length)}})).await;
}

/// Starts a watch, which lasts as long as its connection.
async fn open(
    server: &Apiserver,
    protocol: Protocol,
    query: &str,
    encodings: &str,
) -> (Connection, http::Response<Incoming>) {
    let headers = [("authorization", TOKEN), ("accept-encoding", encodings)];
    let watch = request("GET", &format!("{CONFIG_MAPS}?{query}"), &headers, "");

    let mut connection = server.connect(protocol).await;
    let response = connection.open(watch).await.unwrap();
    assert_eq!(response.status(), 200);
    (connection, response)
}

/// The complete events in the start of a response, and whether its gzip has ended.
fn decode(received: &[u8]) -> (Vec<Value>, bool) {
    let mut text = Vec::new();
    let has_ended = GzDecoder::new(received).read_to_end(&mut text).is_ok();

    let lines = text.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n"));
    (lines.map(|line| parse(line).unwrap()).collect(), has_ended)
}

/// Reads until an event fulfils `is_last`. Returns the name and the length of the text of each added object.
async fn read_until(
    body: &mut Incoming,
    received: &mut Vec<u8>,
    is_last: impl Fn(&Value) -> bool,
) -> Vec<(String, usize)> {
    loop {
        let (events, _) = decode(received);
        if events.iter().any(&is_last) {
            let added = events.iter().filter(|event| event.text_at(&["type"]) == "ADDED");
            let length = |event: &Value| event.text_at(&["object", "data", "a"]).len();
            return added.map(|event| (name(event).to_owned(), length(event))).collect();
        }

        let frame = body.frame().await.expect("the watch is open").unwrap();
        received.extend_from_slice(&frame.into_data().unwrap());
    }
}

fn name(event: &Value) -> &str {
    event.text_at(&["object", "metadata", "name"])
}

#[tokio::test]
async fn initial_events_are_compressed_and_later_ones_arrive_at_once() {
    for protocol in [Protocol::H1, Protocol::H2] {
        let server = Apiserver::in_memory(&[VERSION]).await;
        let mut expected = vec![("a".to_owned(), LARGE), ("b".to_owned(), 1), ("c".to_owned(), LARGE)];
        for (name, length) in &expected {
            create(&server, name, *length).await;
        }

        let (_connection, response) = open(&server, protocol, STREAMING_LIST, "deflate, gzip").await;
        assert_eq!(response.headers()["content-encoding"], "gzip");
        assert_eq!(response.headers()["vary"], "Accept-Encoding");
        let mut body = response.into_body();
        let mut received = Vec::new();

        let is_bookmark = |event: &Value| event.text_at(&["type"]) == "BOOKMARK";
        assert_eq!(read_until(&mut body, &mut received, is_bookmark).await, expected);
        assert!(received.len() < LARGE / 10, "{} bytes", received.len());

        for (later, length) in [("d", 1), ("e", LARGE)] {
            create(&server, later, length).await;
            expected.push((later.to_owned(), length));
            assert_eq!(read_until(&mut body, &mut received, |event| name(event) == later).await, expected);
        }
    }
}

#[tokio::test]
async fn watch_that_times_out_ends_its_gzip() {
    let server = Apiserver::in_memory(&[VERSION]).await;
    create(&server, "a", LARGE).await;

    let query = format!("{STREAMING_LIST}&timeoutSeconds=1");
    let (_connection, response) = open(&server, Protocol::H2, &query, "gzip").await;
    let received = response.into_body().collect().await.unwrap().to_bytes();

    let (events, has_ended) = decode(&received);
    assert_eq!(name(&events[0]), "a");
    assert!(has_ended);
}

#[tokio::test]
async fn compression_needs_the_gate_a_streaming_list_and_a_client_that_accepts_it() {
    let with_gate = Apiserver::in_memory(&[VERSION]).await;
    let without_gate = Apiserver::in_memory(&[VERSION, "--feature-gates=WatchListCompression=false"]).await;

    for (server, query, encodings) in [
        (&without_gate, STREAMING_LIST, "gzip"),
        (&with_gate, STREAMING_LIST, "deflate"),
        (&with_gate, "watch=true", "gzip"),
        (&with_gate, "watch=true&resourceVersion=1&allowWatchBookmarks=true", "gzip"),
    ] {
        let (_connection, response) = open(server, Protocol::H2, query, encodings).await;
        assert!(!response.headers().contains_key("content-encoding"), "{query} {encodings}");
    }
}
