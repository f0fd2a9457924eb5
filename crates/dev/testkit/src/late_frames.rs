//! An HTTP/2 server whose frames arrive after the client has forgotten their requests, as after a cancellation.

use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// More requests than h2 by default accepts late frames for.
pub const REQUESTS: usize = 1100;

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
/// The flags END_STREAM and END_HEADERS.
const COMPLETE: u8 = 5;
/// `:status: 200` in HPACK.
const OK: u8 = 0x88;

/// Responds to each request with 200, and sends a frame for an earlier one. Returns when the connection ends.
///
/// # Errors
/// The end of the connection.
pub async fn serve(mut socket: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    let mut preface = [0; 24];
    socket.read_exact(&mut preface).await?;
    socket.write_all(&[0, 0, 0, SETTINGS, 0, 0, 0, 0, 0]).await?;

    loop {
        let length_and_kind = socket.read_u32().await?;
        let _flags = socket.read_u8().await?;
        let stream = socket.read_u32().await?;
        socket.read_exact(&mut vec![0; (length_and_kind >> 8) as usize]).await?;

        if length_and_kind.to_be_bytes()[3] == HEADERS {
            let late = stream.checked_sub(4).map(|earlier| frame(DATA, 0, earlier, 0)).unwrap_or_default();
            socket.write_all(&[late, frame(HEADERS, COMPLETE, stream, OK)].concat()).await?;
        }
    }
}

fn frame(kind: u8, flags: u8, stream: u32, payload: u8) -> Vec<u8> {
    [&[0, 0, 1, kind, flags][..], &stream.to_be_bytes(), &[payload]].concat()
}
