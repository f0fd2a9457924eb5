//! Requests on their way to the handler.

use super::*;
use crate::server::connection::STREAM_WINDOW;
use crate::server::request_target::HEAD_MAX;
use crate::server::{LongTarget, response};
use h2::Reason;
use http::{HeaderMap, HeaderValue, Version};
use http_body::Body;
use pintle_http2::{CONTINUATION, DATA, Field, GOAWAY, PAYLOAD_MAX, RST_STREAM};

fn post() -> http::request::Builder {
    Request::post("https://a:6443/api?b=c")
}

#[tokio::test(start_paused = true)]
async fn handler_gets_the_request_as_it_was_sent() {
    let (mut server, mut client) = connect().await;
    let token = format!("Bearer {}", "aB3_".repeat(300));

    // Later requests refer to the dynamic table, which they overflow.
    for number in 0..100 {
        let sent = post().header("authorization", &token).header("x-a", "1").header("x-a", "2");
        let sent = sent.header("x-number", format!("{number:0100}")).header("content-length", 4);
        let sent = sent.body(()).unwrap();
        let (response, mut body) = client.send(sent.clone(), false).await;
        body.send_data("body".into(), true).unwrap();

        let mut call = server.call().await;
        assert_eq!(call.request.method(), sent.method());
        assert_eq!(call.request.uri(), sent.uri());
        assert_eq!(call.request.version(), Version::HTTP_2);
        assert_eq!(call.request.headers(), sent.headers());
        assert_eq!(call.request.body().size_hint().exact(), Some(4));
        assert_eq!(call.request.body_mut().collect().await.unwrap().to_bytes(), "body");

        call.respond(response::empty(201));
        assert_eq!(response.await.unwrap().status(), 201);
    }
}

#[tokio::test(start_paused = true)]
async fn upload_waits_for_its_reader_and_ends_with_trailers() {
    let (mut server, mut client) = connect().await;
    let sent = Bytes::from_iter((0..1_000_000_u32).map(|number| (number % 251) as u8));
    let trailers = HeaderMap::from_iter([(http::header::ETAG, HeaderValue::from_static("1"))]);

    let (_response, mut body) = client.send(post().body(()).unwrap(), false).await;
    body.send_data(sent.clone(), false).unwrap();
    body.send_trailers(trailers.clone()).unwrap();

    let mut call = server.call().await;
    settle().await;
    let first = call.request.body_mut().frame().await.unwrap().unwrap().into_data().unwrap();
    assert_eq!(first.len(), STREAM_WINDOW as usize);

    let rest = call.request.body_mut().collect().await.unwrap();
    assert_eq!(rest.trailers(), Some(&trailers));
    assert!([first, rest.to_bytes()].concat() == sent);
}

#[tokio::test(start_paused = true)]
async fn unread_bodies_return_to_the_window_of_the_connection() {
    let (mut server, mut client) = connect().await;
    let sent = Bytes::from(vec![0; STREAM_WINDOW as usize]);

    // Together they exceed it.
    for _ in 0..110 {
        let (response, mut body) = client.send(post().body(()).unwrap(), false).await;
        body.send_data(sent.clone(), false).unwrap();
        let mut call = server.call().await;
        settle().await;

        call.response.send(response::empty(403)).ok();
        assert_eq!(response.await.unwrap().status(), 403);
        assert_eq!(std::future::poll_fn(|cx| body.poll_reset(cx)).await.unwrap(), Reason::NO_ERROR);
        assert!(call.request.body_mut().collect().await.is_err(), "the body is incomplete");
    }

    let (_response, mut body) = client.send(post().body(()).unwrap(), false).await;
    body.send_data(sent.clone(), true).unwrap();
    assert!(server.call().await.request.body_mut().collect().await.unwrap().to_bytes() == sent);
}

#[tokio::test(start_paused = true)]
async fn upload_is_reset_only_if_it_goes_on_after_its_response() {
    let (mut server, mut client) = RawClient::connect().await;
    let mut block = b"\x83\x87\x84".to_vec();
    Field::new("content-length", b"4000000").write(&mut block);

    let begun = tokio::time::Instant::now();
    for stream in [1, 3] {
        client.send(&frame(HEADERS, END_HEADERS, stream, &block)).await;
        server.call().await.respond(response::empty(413));
        assert_eq!(client.next_of(HEADERS).await.stream, stream);
    }
    client.send(&frame(DATA, END_STREAM, 1, b"")).await;

    assert_eq!(client.next_of(RST_STREAM).await.stream, 3);
    assert_eq!(begun.elapsed().as_millis(), 500);
    assert!(server.options.phases.requests.is_empty());
}

#[tokio::test(start_paused = true)]
async fn first_read_of_the_body_sends_100_continue() {
    let (mut server, mut client) = RawClient::connect().await;
    client.send(&frame(HEADERS, END_HEADERS, 1, b"\x83\x87\x84\x0f\x14\x0c100-continue")).await;
    let mut call = server.call().await;
    assert!(tokio::time::timeout(HOUR, client.next_of(HEADERS)).await.is_err());

    tokio::select! {
        _ = call.request.body_mut().frame() => panic!("no data was sent"),
        head = client.next_of(HEADERS) => assert_eq!(head.payload, b"\x08\x03100"),
    }
}

#[tokio::test(start_paused = true)]
async fn reset_cancels_the_handler_and_frees_its_memory() {
    let (mut server, mut client) = connect().await;
    settle().await;
    let idle = server.options.memory.used();

    let (_response, mut body) = client.send(post().body(()).unwrap(), false).await;
    let mut call = server.call().await;
    assert!(server.options.memory.used() > idle);
    assert_eq!(server.options.phases.requests.len(), 1);

    body.send_reset(Reason::CANCEL);
    call.response.closed().await;
    assert!(call.request.body_mut().collect().await.is_err());

    drop(call);
    settle().await;
    assert_eq!(server.options.memory.used(), idle);
    assert_eq!(server.options.phases.requests.len(), 0);
}

/// Frames of a GET whose fields are literals.
fn get(stream: u32, path: &[u8], header: &[u8]) -> Vec<u8> {
    let mut block = b"\x82\x87".to_vec();
    Field::new(":path", path).write(&mut block);
    Field::new("x", header).write(&mut block);

    let mut frames = frame(HEADERS, END_STREAM, stream, &[]);
    for fragment in block.chunks(PAYLOAD_MAX) {
        frames.extend(frame(CONTINUATION, 0, stream, fragment));
    }
    frames.extend(frame(CONTINUATION, END_HEADERS, stream, &[]));
    frames
}

#[tokio::test(start_paused = true)]
async fn targets_that_uri_cannot_hold_are_escaped_or_moved() {
    let (mut server, mut client) = RawClient::connect().await;
    client.send(&get(1, b"/a?b=<c#", b"")).await;
    assert_eq!(server.call().await.request.uri(), "/a?b=%3Cc%23");

    let query = "x".repeat(200_000);
    client.send(&get(3, format!("/a?{query}").as_bytes(), b"")).await;
    let request = server.call().await.request;
    assert_eq!(request.uri(), "/");
    assert!(request.extensions().get::<LongTarget>().unwrap().parts() == ("/a", Some(&query)));

    client.send(&get(5, b"/a b", b"")).await;
    while client.next_of(RST_STREAM).await.stream != 5 {}
}

#[tokio::test(start_paused = true)]
async fn headers_of_http1_get_400_and_no_handler() {
    let (mut server, mut client) = RawClient::connect().await;
    for (stream, name, message) in [
        (1, "upgrade", "request header \"Upgrade\" is not valid in HTTP/2\n"),
        (3, "te", "request header \"TE\" may only be \"trailers\" in HTTP/2\n"),
    ] {
        let mut block = b"\x82\x87\x84".to_vec();
        Field::new(name, b"a").write(&mut block);
        client.send(&frame(HEADERS, END_HEADERS | END_STREAM, stream, &block)).await;

        assert!(client.next_of(HEADERS).await.payload.starts_with(b"\x08\x03400"));
        assert_eq!(client.next_of(DATA).await.payload, message.as_bytes());
    }

    settle().await;
    assert!(server.calls.try_recv().is_err());
}

#[tokio::test(start_paused = true)]
async fn large_heads_get_431_and_huge_ones_close_the_connection() {
    let (_server, mut client) = RawClient::connect().await;
    client.send(&get(1, b"/", &vec![b'x'; 3 * HEAD_MAX])).await;
    assert!(client.next_of(HEADERS).await.payload.starts_with(b"\x08\x03431"));

    // Its escaped form is too large.
    client.send(&get(3, &[b"/", &vec![b'<'; HEAD_MAX / 2][..]].concat(), b"")).await;
    assert!(client.next_of(HEADERS).await.payload.starts_with(b"\x08\x03431"));

    client.send(&get(5, b"/", &vec![b'x'; 4 * HEAD_MAX])).await;
    assert!(client.next_of(GOAWAY).await.payload.ends_with(b"a header block is too large"));
}

#[tokio::test(start_paused = true)]
async fn incomplete_headers_count_against_the_budget() {
    let (server, mut client) = RawClient::connect().await;
    client.send(&frame(HEADERS, 0, 1, &[])).await;
    client.send(&frame(CONTINUATION, 0, 1, &[0; PAYLOAD_MAX]).repeat(64)).await;
    settle().await;
    assert!(server.options.memory.used() > HEAD_MAX, "{}", server.options.memory.used());

    drop(client);
    server.task.await.unwrap();
    assert_eq!(server.options.memory.used(), 0);
}
