//! HTTP/2 frames (RFC 9113) for requests that no client library would send.

use tokio::io::{AsyncReadExt, AsyncWriteExt};

pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
pub(crate) const DATA: u8 = 0;
pub(crate) const HEADERS: u8 = 1;
pub(crate) const RST_STREAM: u8 = 3;
pub(crate) const SETTINGS: u8 = 4;
pub(crate) const PING: u8 = 6;
pub(crate) const GOAWAY: u8 = 7;
pub(crate) const WINDOW_UPDATE: u8 = 8;
pub(crate) const CONTINUATION: u8 = 9;
pub(crate) const END_STREAM: u8 = 1;
pub(crate) const ACK: u8 = 1;
pub(crate) const END_HEADERS: u8 = 4;
/// Default of SETTINGS_MAX_FRAME_SIZE.
const PAYLOAD_MAX: usize = 16 * 1024;

pub(crate) fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// HEADERS and CONTINUATION frames of a request, its fields neither compressed nor indexed.
pub(crate) fn head(flags: u8, stream: u32, fields: &[(&str, &str)]) -> Vec<u8> {
    let mut block = Vec::new();
    for (name, value) in fields {
        block.push(0);
        string(&mut block, name);
        string(&mut block, value);
    }

    let pieces: Vec<&[u8]> = block.chunks(PAYLOAD_MAX).collect();
    let last = pieces.len() - 1;
    let mut frames = Vec::new();
    for (index, piece) in pieces.iter().enumerate() {
        let (kind, flags) = if index == 0 { (HEADERS, flags) } else { (CONTINUATION, 0) };
        let end = if index == last { END_HEADERS } else { 0 };
        frames.extend(frame(kind, flags | end, stream, piece));
    }
    frames
}

/// Appends a string literal of HPACK, whose length is an integer with a prefix of 7 bits (RFC 7541, section 5).
fn string(block: &mut Vec<u8>, text: &str) {
    let mut rest = text.len();
    if rest >= 127 {
        block.push(127);
        rest -= 127;
        while rest >= 128 {
            block.push(u8::try_from(rest % 128).unwrap() | 128);
            rest /= 128;
        }
    }
    block.push(u8::try_from(rest).unwrap());
    block.extend_from_slice(text.as_bytes());
}

/// Received frame.
#[derive(Clone, Debug)]
pub(crate) struct Frame {
    pub(crate) kind: u8,
    pub(crate) flags: u8,
    pub(crate) stream: u32,
    pub(crate) payload: Vec<u8>,
}

/// Reads the next frame and acknowledges a PING; `None` when the server has closed the connection.
pub(crate) async fn next(stream: &mut (impl AsyncReadExt + AsyncWriteExt + Unpin)) -> Option<Frame> {
    let mut head = [0; 9];
    stream.read_exact(&mut head).await.ok()?;
    let [a, b, c, kind, flags, number @ ..] = head;
    let mut payload = vec![0; u32::from_be_bytes([0, a, b, c]) as usize];
    stream.read_exact(&mut payload).await.ok()?;

    if kind == PING && flags & ACK == 0 {
        let _ = stream.write_all(&frame(PING, ACK, 0, &payload)).await;
    }
    Some(Frame { kind, flags, stream: u32::from_be_bytes(number), payload })
}

/// Reads all frames up to the end of a stream, or of the connection.
pub(crate) async fn until_end(
    stream: &mut (impl AsyncReadExt + AsyncWriteExt + Unpin),
    number: u32,
) -> Vec<Frame> {
    let mut frames = Vec::new();
    while let Some(frame) = next(stream).await {
        let is_end = frame.stream == number
            && (frame.kind == RST_STREAM || (frame.kind <= HEADERS && frame.flags & END_STREAM != 0));
        frames.push(frame);
        if is_end {
            break;
        }
    }
    frames
}
