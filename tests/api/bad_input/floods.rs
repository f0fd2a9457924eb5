//! HTTP/2 floods: reset streams, endless headers, PING and SETTINGS frames.

use super::Victim;
use super::frames::{
    CONTINUATION, END_HEADERS, END_STREAM, GOAWAY, HEADERS, PING, PREFACE, RST_STREAM, SETTINGS, frame, next,
};
use pintle_tests::{Identity, Server};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// `GET /` over https with an authority, in HPACK with the static table.
const GET: &[u8] = &[0x82, 0x84, 0x87, 0x41, 0x01, b'a'];

/// Sends frames until the server closes the connection, and reads at the same time so that neither side
/// blocks the other.
async fn flood(server: &Server, frames: impl Iterator<Item = Vec<u8>>) {
    let stream = server.tls(Identity::Anonymous, &["h2"]).await;
    let (mut reading, mut writing) = tokio::io::split(stream);

    let send = async {
        let mut sent = writing.write_all(&[PREFACE, &frame(SETTINGS, 0, 0, &[])].concat()).await;
        for frame in frames {
            if sent.is_err() {
                break;
            }
            sent = writing.write_all(&frame).await;
        }
        let _ = writing.shutdown().await;
    };

    let receive = async {
        let mut buffer = vec![0; 16 * 1024];
        while reading.read(&mut buffer).await.is_ok_and(|bytes| bytes > 0) {}
    };
    tokio::join!(send, receive);
}

#[tokio::test]
async fn server_survives_http2_rapid_reset() {
    let victim = Victim::new().await;
    let frames = (0..20_000_u32).map(|number| {
        let stream = 2 * number + 1;
        let cancel = 8_u32.to_be_bytes();
        [frame(HEADERS, END_STREAM | END_HEADERS, stream, GET), frame(RST_STREAM, 0, stream, &cancel)]
            .concat()
    });
    flood(&victim.server, frames).await;
    victim.assert_healthy().await;
}

/// A server reads the requests that were sent and cancelled during a pause of its process all at once.
#[tokio::test]
async fn some_cancelled_requests_leave_the_connection_open() {
    const LAST_STREAM: u32 = 121;
    const CANCEL: u32 = 8;
    let victim = Victim::new().await;

    let mut requests = [PREFACE, &frame(SETTINGS, 0, 0, &[])].concat();
    for stream in (1..LAST_STREAM).step_by(2) {
        requests.extend(frame(HEADERS, END_STREAM | END_HEADERS, stream, GET));
        requests.extend(frame(RST_STREAM, 0, stream, &CANCEL.to_be_bytes()));
    }
    requests.extend(frame(HEADERS, END_STREAM | END_HEADERS, LAST_STREAM, GET));

    let mut connection = victim.server.tls(Identity::Admin, &["h2"]).await;
    connection.write_all(&requests).await.unwrap();
    loop {
        let received = next(&mut connection).await.expect("the connection stays open");
        assert_ne!(received.kind, GOAWAY, "{}", String::from_utf8_lossy(&received.payload));
        if received.kind == HEADERS && received.stream == LAST_STREAM {
            break;
        }
    }

    drop(connection);
    victim.assert_healthy().await;
}

#[tokio::test]
async fn server_survives_http2_continuation_flood() {
    let victim = Victim::new().await;
    // Literal header fields that are never indexed, 13 kB in each frame.
    let field = [&[0x10, 0x01, b'x', 0x7e][..], &[b'y'; 126]].concat();
    let more = field.repeat(100);
    let first = std::iter::once(frame(HEADERS, 0, 1, GET));
    let frames = first.chain(std::iter::repeat_with(|| frame(CONTINUATION, 0, 1, &more)).take(10_000));
    flood(&victim.server, frames).await;
    victim.assert_healthy().await;
}

#[tokio::test]
async fn server_survives_http2_ping_and_settings_flood() {
    let victim = Victim::new().await;
    let both = [frame(PING, 0, 0, &[0; 8]), frame(SETTINGS, 0, 0, &[])].concat();
    flood(&victim.server, std::iter::repeat_n(both, 20_000)).await;
    victim.assert_healthy().await;
}
