//! Timeouts and drains.

use super::*;
use crate::server::response;
use crate::server::timeouts::{HEAD_TIMEOUT, IDLE_TIMEOUT, LINGER_TIMEOUT, STALL_TIMEOUT};
use pintle_http2::{ACK, DATA, GOAWAY, PING, RST_STREAM};
use tokio::time::{Instant, sleep, timeout};

/// Waits for the end of the connection. Returns the whole seconds until then.
async fn seconds_until_closed(server: Server) -> u64 {
    let begun = Instant::now();
    server.task.await.unwrap();
    begun.elapsed().as_secs()
}

#[tokio::test(start_paused = true)]
async fn preface_has_a_timeout() {
    let (server, mut socket) = Server::start(Connections::default());
    socket.write_all(&PREFACE[..23]).await.unwrap();
    assert_eq!(seconds_until_closed(server).await, HEAD_TIMEOUT.as_secs());
}

#[tokio::test(start_paused = true)]
async fn idle_time_starts_when_the_last_request_ends() {
    let (mut server, mut client) = connect().await;
    let response = client.get().await;
    let call = server.call().await;

    sleep(HOUR).await;
    call.respond(response::empty(200));
    response.await.unwrap();
    assert_eq!(seconds_until_closed(server).await, IDLE_TIMEOUT.as_secs());
}

#[tokio::test(start_paused = true)]
async fn idle_client_that_ignores_goaway_is_closed_later() {
    let (server, _client) = RawClient::connect().await;
    assert_eq!(seconds_until_closed(server).await, 95);
}

#[tokio::test(start_paused = true)]
async fn client_that_ignores_goaway_keeps_only_its_open_requests() {
    let (mut server, mut client) = RawClient::connect().await;
    client.get(1).await;
    let watch = server.call().await.stream(true);

    server.options.phases.drain.cancel();
    sleep(Duration::from_secs(6)).await;
    client.get(3).await;

    assert!(timeout(HOUR, server.call()).await.is_err());
    assert!(!watch.is_closed());
}

#[tokio::test(start_paused = true)]
async fn client_that_does_not_read_times_out() {
    let (mut server, mut client) = RawClient::connect().await;
    client.get(1).await;
    server.call().await.respond(endless(false));

    // A slow one does not.
    for _ in 0..20 {
        sleep(STALL_TIMEOUT / 2).await;
        client.0.read_exact(&mut [0; SOCKET_BYTES]).await.unwrap();
    }
    assert_eq!(seconds_until_closed(server).await, STALL_TIMEOUT.as_secs());
}

#[tokio::test(start_paused = true)]
async fn client_of_a_long_running_response_may_pause() {
    let (mut server, mut client) = RawClient::connect().await;
    client.get(1).await;
    server.call().await.respond(endless(true));

    assert!(timeout(HOUR, &mut server.task).await.is_err());
    for _ in 0..100 {
        client.next_of(DATA).await;
    }
}

#[tokio::test(start_paused = true)]
async fn unread_response_is_reset_beside_a_watch_whatever_it_waits_for() {
    // It waits for its own window, for that of the connection, and for the socket.
    for (stream_window, increment) in [(0_u32, 1_u32 << 30), (1 << 30, 1), (1 << 30, 1 << 30)] {
        let (mut server, mut client) = RawClient::with_windows(stream_window, increment).await;
        client.get(1).await;
        let watch = server.call().await.stream(true);
        client.get(3).await;
        server.call().await.respond(endless(false));

        // Pings are no progress.
        sleep(Duration::from_secs(59)).await;
        client.send(&frame(PING, 0, 0, &[0; 8])).await;
        assert_eq!(server.options.phases.requests.len(), 1);
        sleep(Duration::from_secs(2)).await;
        assert_eq!(server.options.phases.requests.len(), 0, "{stream_window} {increment}");

        assert_eq!(client.next_of(RST_STREAM).await.stream, 3);
        assert!(!watch.is_closed());
    }
}

#[tokio::test(start_paused = true)]
async fn responses_that_share_a_slow_connection_are_not_reset() {
    let (mut server, mut client) = RawClient::connect().await;
    for stream in (1..).step_by(2).take(20) {
        client.get(stream).await;
        server.call().await.respond(endless(false));
    }

    for _ in 0..20 {
        sleep(Duration::from_secs(50)).await;
        client.0.read_exact(&mut vec![0; SOCKET_BYTES]).await.unwrap();
    }
    assert_eq!(server.options.phases.requests.len(), 20);
}

#[tokio::test(start_paused = true)]
async fn end_of_a_log_waits_for_a_paused_client() {
    let (mut server, mut client) = RawClient::connect().await;
    client.get(1).await;
    server.call().await.respond(streamed(response::whole(vec![0; SOCKET_BYTES + 20_000]), true));

    assert!(timeout(HOUR, &mut server.task).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn client_that_reads_no_acknowledgements_is_not_read_either() {
    let (server, mut client) = RawClient::connect().await;
    let pings = frame(PING, 0, 0, &[0; 8]).repeat(100);

    let mut sent = 0;
    while timeout(STALL_TIMEOUT / 2, client.send(&pings)).await.is_ok() {
        sent += pings.len();
        assert!(sent < 4 * SOCKET_BYTES);
        settle().await;
    }
    assert!(seconds_until_closed(server).await < STALL_TIMEOUT.as_secs());
}

#[tokio::test(start_paused = true)]
async fn drain_loses_no_request() {
    let (mut server, mut client) = RawClient::connect().await;
    client.get(1).await;
    let first = server.call().await;

    server.options.phases.drain.cancel();
    client.next_of(GOAWAY).await;
    let ping = client.next_of(PING).await;

    // The client has sent it before it saw GOAWAY.
    client.get(3).await;
    client.send(&frame(PING, ACK, 0, &ping.payload)).await;
    assert_eq!(client.next_of(GOAWAY).await.payload, [0, 0, 0, 3, 0, 0, 0, 0]);

    server.call().await.respond(response::empty(200));
    assert_eq!(client.next_of(HEADERS).await.stream, 3);
    sleep(HOUR).await;
    first.respond(response::empty(200));
    assert_eq!(client.next_of(HEADERS).await.stream, 1);
    assert!(client.next().await.is_none());

    // Until the client closes its side, what it sends is discarded.
    let begun = Instant::now();
    client.send(&[0; 2 * SOCKET_BYTES]).await;
    server.task.await.unwrap();
    assert_eq!(begun.elapsed().as_millis() / 100, LINGER_TIMEOUT.as_millis() / 100);
}

#[tokio::test(start_paused = true)]
async fn first_request_gets_a_response_during_shutdown() {
    let (mut server, mut client) = connect().await;
    server.options.phases.drain.cancel();
    sleep(Duration::from_secs(4)).await;

    let response = client.get().await;
    server.call().await.respond(response::empty(200));
    assert_eq!(response.await.unwrap().status(), 200);
    assert_eq!(seconds_until_closed(server).await, 0);
}

#[tokio::test(start_paused = true)]
async fn goaway_comes_by_chance_and_at_the_maximum_age() {
    let by_chance = Connections { goaway_chance: 1.0, ..Connections::default() };
    let by_age = Connections { age_max: Some(HOUR), ..Connections::default() };

    for (connections, earliest, latest) in
        [(by_chance, Duration::ZERO, Duration::ZERO), (by_age, HOUR * 4 / 5, HOUR)]
    {
        let (mut server, socket) = Server::start(connections);
        let mut client = RawClient(socket);
        let begun = Instant::now();
        client.send(&[PREFACE, &frame(SETTINGS, 0, 0, &[])].concat()).await;
        client.get(1).await;
        let _watch = server.call().await.stream(true);

        client.next_of(GOAWAY).await;
        assert!((earliest..=latest).contains(&begun.elapsed()), "{:?}", begun.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn end_of_the_connection_cancels_its_requests() {
    let (mut server, mut client) = RawClient::connect().await;
    client.get(1).await;
    let watch = server.call().await.stream(true);
    client.get(3).await;
    let mut call = server.call().await;

    drop(client);
    watch.closed().await;
    call.response.closed().await;
}
