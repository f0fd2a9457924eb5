//! Requests that are cancelled before the member has seen them.

use super::members::Members;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

// Frame types and flags of HTTP/2 (RFC 9113, section 6).
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;
const END_STREAM_AND_HEADERS: u8 = 5;
const CANCEL: u32 = 8;
/// `GET http://a/` in HPACK.
const GET: &[u8] = &[0x82, 0x86, 0x84, 0x01, 1, b'a'];

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

#[tokio::test]
async fn many_cancelled_requests_leave_the_connection_open() {
    const LAST_STREAM: u32 = 2001;
    let members = Members::start(1).await;

    // In one piece, as a member reads it after a pause.
    let mut requests = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    requests.extend(frame(SETTINGS, 0, 0, &[]));
    for stream in (1..LAST_STREAM).step_by(2) {
        requests.extend(frame(HEADERS, END_STREAM_AND_HEADERS, stream, GET));
        requests.extend(frame(RST_STREAM, 0, stream, &CANCEL.to_be_bytes()));
    }
    requests.extend(frame(HEADERS, END_STREAM_AND_HEADERS, LAST_STREAM, GET));

    for url in [&members.client_urls()[0], &members.peer_urls()[0]] {
        let mut connection = TcpStream::connect(url.trim_start_matches("http://")).await.unwrap();
        connection.write_all(&requests).await.unwrap();

        loop {
            let mut head = [0; 9];
            connection.read_exact(&mut head).await.unwrap();
            let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
            connection.read_exact(&mut payload).await.unwrap();

            assert_ne!(head[3], GOAWAY, "{url}: {}", String::from_utf8_lossy(&payload));
            if head[3] == HEADERS && head[5..] == LAST_STREAM.to_be_bytes() {
                break;
            }
        }
    }
}
