//! Responses on their way to the client.

use super::*;
use crate::server::response;
use h2::Reason;
use http::{HeaderMap, HeaderValue};
use pintle_http2::{DATA, PING};
use std::collections::BTreeMap;

#[tokio::test(start_paused = true)]
async fn client_gets_the_headers_whatever_its_table_size() {
    for table_size in [4096, 100, 0] {
        let (mut server, socket) = Server::start(Connections::default());
        let mut client = Client::connect(Builder::new().header_table_size(table_size), socket).await;

        // More values than the dynamic table takes, and blocks of several frames.
        for number in (0..20).chain(0..20) {
            let mut sent = response::text(404, "missing");
            let headers = sent.headers_mut();
            headers.insert("vary", number.into());
            headers.insert("warning", "w".repeat(number * 2000).try_into().unwrap());
            let mut want = headers.clone();
            want.insert("content-length", 7.into());

            for (name, value) in
                [("connection", "close, X-Hop"), ("x-hop", "1"), ("upgrade", "a"), ("te", "b")]
            {
                headers.insert(name, HeaderValue::from_static(value));
            }
            let response = client.get().await;
            server.call().await.respond(sent);

            let (mut head, mut body) = response.await.unwrap().into_parts();
            let date = head.headers.remove("date").unwrap();
            assert!(httpdate::parse_http_date(date.to_str().unwrap()).is_ok());
            assert_eq!(head.status, 404);
            assert_eq!(head.headers, want);
            assert_eq!(read_body(&mut body).await.unwrap(), b"missing");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn concurrent_bodies_of_all_kinds_arrive_through_small_windows() {
    for window in [1000, 65_535, 10_000_000] {
        let (mut server, socket) = Server::start(Connections::default());
        let mut builder = Builder::new();
        builder.initial_window_size(window).initial_connection_window_size(window.max(65_535));
        let mut client = Client::connect(&builder, socket).await;

        let mut readers = Vec::new();
        for number in 0..9_usize {
            let sent = Bytes::from_iter((0..40_000 * number).map(|at| (at % 251 + number) as u8));
            let pieces: Vec<_> = sent.chunks(700 << number).map(|piece| data(piece.to_vec())).collect();
            let response = client.get().await;
            server.call().await.respond(match number % 3 {
                0 => response::bytes(200, "a/b", sent.clone()),
                kind => streamed(StreamBody::new(stream::iter(pieces)), kind == 1),
            });

            readers.push(async move {
                assert!(read_body(response.await.unwrap().body_mut()).await.unwrap() == sent, "{number}");
            });
        }
        futures_util::future::join_all(readers).await;
    }
}

#[tokio::test(start_paused = true)]
async fn streamed_body_ends_with_its_trailers() {
    let (mut server, mut client) = connect().await;
    let trailers = HeaderMap::from_iter([(http::header::ETAG, HeaderValue::from_static("1"))]);

    for is_long_running in [false, true] {
        let response = client.get().await;
        let frames = server.call().await.stream(is_long_running);
        let mut body = response.await.unwrap().into_body();

        frames.send(data("a")).await.unwrap();
        frames.send(Ok(Frame::trailers(trailers.clone()))).await.unwrap();
        assert_eq!(read_body(&mut body).await.unwrap(), b"a");
        assert_eq!(body.trailers().await.unwrap().as_ref(), Some(&trailers));
    }
}

#[tokio::test(start_paused = true)]
async fn end_of_a_body_needs_no_window() {
    let (mut server, socket) = Server::start(Connections::default());
    let mut client = Client::connect(Builder::new().initial_window_size(4), socket).await;
    let response = client.get().await;
    let frames = server.call().await.stream(true);
    let mut body = response.await.unwrap().into_body();

    frames.send(data("full")).await.unwrap();
    assert_eq!(body.data().await.unwrap().unwrap(), "full");
    drop(frames);
    assert_eq!(read_body(&mut body).await.unwrap(), b"");
}

#[tokio::test(start_paused = true)]
async fn errors_and_panics_reset_only_their_stream() {
    let (mut server, mut client) = connect().await;
    let watch = client.get().await;
    let events = server.call().await.stream(true);

    let response = client.get().await;
    drop(server.call().await);
    assert_eq!(response.await.unwrap_err().reason(), Some(Reason::INTERNAL_ERROR));

    for (is_long_running, panics) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut count = 0;
        let frames = stream::repeat_with(move || {
            count += 1;
            assert!(count == 1 || !panics, "on purpose");
            if count == 1 { data("a") } else { Err(BodyError("failed".to_owned())) }
        });
        let response = client.get().await;
        server.call().await.respond(streamed(StreamBody::new(frames), is_long_running));

        let error = async { read_body(response.await?.body_mut()).await }.await.unwrap_err();
        assert_eq!(error.reason(), Some(Reason::INTERNAL_ERROR));
    }

    events.send(data("event")).await.unwrap();
    assert_eq!(watch.await.unwrap().body_mut().data().await.unwrap().unwrap(), "event");
}

#[tokio::test(start_paused = true)]
async fn reset_drops_the_body() {
    let (mut server, mut client) = connect().await;
    for is_long_running in [false, true] {
        let response = client.get().await;
        let frames = server.call().await.stream(is_long_running);
        let response = response.await.unwrap();
        assert_eq!(
            server.options.phases.requests.is_empty(),
            is_long_running,
            "only others delay a shutdown"
        );

        drop(response);
        frames.closed().await;
    }
}

#[tokio::test(start_paused = true)]
async fn events_of_all_watches_share_one_write_and_one_frame_each() {
    const WATCHES: u32 = 10;
    let (mut server, mut client) = RawClient::connect().await;
    let mut watches = Vec::new();
    for number in 0..WATCHES {
        client.get(2 * number + 1).await;
        watches.push(server.call().await.stream(true));
        client.next_of(HEADERS).await;
    }

    for event in ["a", "b", "c"] {
        for watch in &watches {
            watch.try_send(data(event)).unwrap();
        }
    }

    let mut written = [0; 1024];
    let length = client.0.read(&mut written).await.unwrap();
    let want: Vec<_> = (0..WATCHES).flat_map(|number| frame(DATA, 0, 2 * number + 1, b"abc")).collect();
    assert_eq!(written[..length], want);
}

#[tokio::test(start_paused = true)]
async fn large_responses_alternate_and_delay_no_small_one() {
    let (mut server, mut client) = RawClient::connect().await;
    for stream in [1, 3, 5] {
        client.get(stream).await;
        server.call().await.respond(endless(stream == 1));
    }
    client.get(7).await;
    server.call().await.respond(response::text(200, "small"));

    let mut received = BTreeMap::<u32, usize>::new();
    while received.values().sum::<usize>() < 1_500_000 {
        let frame = client.next_of(DATA).await;
        *received.entry(frame.stream).or_default() += frame.payload.len();
    }
    assert_eq!(received[&7], 5);
    assert!([1, 3, 5].iter().all(|stream| received[stream] > 200_000), "{received:?}");
}

#[tokio::test(start_paused = true)]
async fn data_that_waits_for_the_client_is_bounded_and_charged() {
    let (mut server, mut client) = RawClient::connect().await;
    client.get(1).await;
    server.call().await.respond(endless(true));
    settle().await;

    // What the socket has taken is charged until the next flush, which this causes.
    client.send(&frame(PING, 0, 0, &[0; 8])).await;
    settle().await;
    let before = server.options.memory.used();

    client.get(3).await;
    server.call().await.respond(response::bytes(200, "a/b", vec![0; 1_000_000]));
    client.get(5).await;
    server.call().await.respond(endless(false));
    settle().await;

    let charged = server.options.memory.used() - before;
    assert!((1_100_000..1_300_000).contains(&charged), "{charged}");
}

#[tokio::test(start_paused = true)]
async fn output_is_charged_only_while_it_waits() {
    const LENGTH: usize = SOCKET_BYTES + 20_000;
    let (mut server, mut client) = RawClient::connect().await;
    settle().await;
    let idle = server.options.memory.used();
    assert!(idle < 32 * 1024, "{idle}");

    client.get(1).await;
    server.call().await.respond(response::bytes(200, "a/b", vec![0; LENGTH]));
    settle().await;
    assert!(server.options.phases.requests.is_empty(), "all of the response is in the output");
    assert!(server.options.memory.used() >= idle + LENGTH - SOCKET_BYTES);

    client.0.read_exact(&mut vec![0; LENGTH]).await.unwrap();
    settle().await;
    assert_eq!(server.options.memory.used(), idle);
}
