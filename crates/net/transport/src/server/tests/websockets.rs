//! Every end of a WebSocket has a Close frame, and waits for the client for a limited time.

use super::*;
use crate::server::{UpgradedConnections, websocket};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter};
use tokio::time::Instant;
use tokio_tungstenite::tungstenite::Message;

const CLOSE_OF_CLIENT: &[u8] = b"\x88\x82\0\0\0\0\x03\xe8";

/// WebSocket that sends the frames of a body.
struct Open {
    options: ServeOptions,
    client: DuplexStream,
    body: Option<mpsc::Sender<Result<Frame<Bytes>, BodyError>>>,
}

impl Open {
    async fn new() -> Open {
        let options = options(Connections::default());
        let (mut client, socket) = duplex(SOCKET_BYTES);
        let (forwarder, mut calls) = mpsc::channel(1);
        let task_options = options.clone();
        TaskTracker::new().spawn(async move {
            // Like TLS, it sends nothing before a flush.
            let socket = BufWriter::new(socket);
            let address = ([127, 0, 0, 1], 1).into();
            serve_connection(&task_options, Forwarder(forwarder), socket, false, address, Arc::default())
                .await;
        });

        let head = "GET / HTTP/1.1\r\nconnection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n\
                    sec-websocket-key: a\r\n\r\n";
        client.write_all(head.as_bytes()).await.unwrap();
        let Call { request, response } = calls.recv().await.unwrap();
        let (head, _) = request.into_parts();

        let (body, mut frames) = mpsc::channel(1);
        let frames = StreamBody::new(stream::poll_fn(move |cx| frames.poll_recv(cx)));
        let sending = websocket::send(websocket::takeover(&head).unwrap(), None, frames, Message::Binary);
        let accepted = websocket::accept(&head.headers, "").unwrap();
        let connections = UpgradedConnections::new(&TaskTracker::new(), &options.phases.close);
        assert!(response.send(connections.serve(accepted, sending)).is_ok());

        let mut received = Vec::new();
        while !received.ends_with(b"\r\n\r\n") {
            received.push(client.read_u8().await.unwrap());
        }
        Open { options, client, body: Some(body) }
    }

    /// Reads the Close frame, and returns its code.
    async fn close_code(&mut self) -> u16 {
        assert_eq!(self.client.read_u16().await.unwrap(), 0x8802);
        self.client.read_u16().await.unwrap()
    }

    async fn seconds_until_the_end(mut self) -> u64 {
        let started = Instant::now();
        assert_eq!(self.client.read_to_end(&mut Vec::new()).await.unwrap(), 0);
        started.elapsed().as_secs()
    }
}

#[tokio::test(start_paused = true)]
async fn close_frame_or_invalid_frame_of_a_client_is_answered() {
    for (sent, code) in [
        (CLOSE_OF_CLIENT, 1000),
        (&b"\x88\x82\0\0\0\0\x0f\xa0"[..], 4000),
        (&b"\x82\x01a"[..], 1002),
        (&b"\x81\x81\0\0\0\0\xff"[..], 1007),
        (&b"\x82\xff\0\0\0\0\x10\0\0\0\0\0\0\0"[..], 1009),
    ] {
        let mut open = Open::new().await;
        open.client.write_all(sent).await.unwrap();
        assert_eq!(open.close_code().await, code);
        assert!(open.body.as_ref().unwrap().is_closed());
        assert_eq!(open.seconds_until_the_end().await, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn end_of_the_body_is_a_normal_closure_and_its_failure_is_not() {
    let mut open = Open::new().await;
    open.body = None;
    assert_eq!(open.close_code().await, 1000);
    open.client.write_all(CLOSE_OF_CLIENT).await.unwrap();
    assert_eq!(open.seconds_until_the_end().await, 0);

    let mut open = Open::new().await;
    open.body.as_ref().unwrap().send(Err(BodyError("lost".to_owned()))).await.unwrap();
    assert_eq!(open.close_code().await, 1011);
    assert_eq!(open.seconds_until_the_end().await, 10, "the client does not answer");
}

#[tokio::test(start_paused = true)]
async fn shutdown_sends_a_close_frame_and_waits_1_s_for_the_answer() {
    let mut open = Open::new().await;
    open.options.phases.close.cancel();
    assert_eq!(open.close_code().await, 1001);
    assert_eq!(open.seconds_until_the_end().await, 1);
}

#[tokio::test(start_paused = true)]
async fn close_frame_of_a_client_that_does_not_read_ends_the_body() {
    let mut open = Open::new().await;
    let body = open.body.take().unwrap();
    body.send(data(vec![0; 4 * SOCKET_BYTES])).await.unwrap();
    settle().await;

    open.client.write_all(CLOSE_OF_CLIENT).await.unwrap();
    settle().await;
    assert!(body.is_closed());

    let mut rest = Vec::new();
    open.client.read_to_end(&mut rest).await.unwrap();
    assert!(rest.len() > 4 * SOCKET_BYTES && rest.ends_with(b"\x88\x02\x03\xe8"));
}
