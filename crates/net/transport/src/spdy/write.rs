//! Writer of SPDY frames. Each frame is written as a whole and flushed.

use super::headers::HeaderCompressor;
use super::{CONTROL, FLAG_FIN, GOAWAY, LENGTH_MAX, PING, RST_STREAM, SYN_REPLY, SYN_STREAM, VERSION};
use std::io;
use tokio::io::{AsyncWrite, AsyncWriteExt};

/// Writer of the frames of one connection.
#[derive(Debug)]
pub struct SpdyWriter<W> {
    connection: W,
    headers: HeaderCompressor,
}

impl<W: AsyncWrite + Unpin> SpdyWriter<W> {
    /// Creates the writer of a connection that was just upgraded to SPDY.
    ///
    /// # Errors
    /// When the compressor can't be initialized.
    pub fn new(connection: W) -> io::Result<SpdyWriter<W>> {
        Ok(SpdyWriter { connection, headers: HeaderCompressor::new()? })
    }

    /// Sends SYN_STREAM, which opens a stream.
    ///
    /// # Errors
    /// Errors of the connection, as in all methods that write.
    pub async fn open(&mut self, stream: u32, headers: &[(&str, &str)]) -> io::Result<()> {
        let mut payload = stream.to_be_bytes().to_vec();
        // No associated stream, and priority 0.
        payload.extend_from_slice(&[0; 6]);
        self.headers.compress(headers, &mut payload)?;
        self.control(SYN_STREAM, &payload).await
    }

    /// Sends SYN_REPLY, which accepts a stream of the peer.
    pub async fn accept(&mut self, stream: u32) -> io::Result<()> {
        let mut payload = stream.to_be_bytes().to_vec();
        self.headers.compress(&[], &mut payload)?;
        self.control(SYN_REPLY, &payload).await
    }

    /// Sends bytes on a stream, in one data frame.
    pub async fn data(&mut self, stream: u32, bytes: &[u8], last: bool) -> io::Result<()> {
        let length = match u32::try_from(bytes.len()) {
            Ok(length) if bytes.len() <= LENGTH_MAX => length,
            _ => return Err(io::Error::other("SPDY data frame is too long")),
        };
        let flags = if last { FLAG_FIN } else { 0 };

        self.connection.write_all(&head(stream, flags, length)).await?;
        self.connection.write_all(bytes).await?;
        self.connection.flush().await
    }

    /// Sends RST_STREAM, which cancels a stream.
    pub async fn reset(&mut self, stream: u32) -> io::Result<()> {
        const CANCEL: u32 = 5;
        self.control(RST_STREAM, &[stream.to_be_bytes(), CANCEL.to_be_bytes()].concat()).await
    }

    /// Sends PING, as a request or as the response to one.
    pub async fn ping(&mut self, number: u32) -> io::Result<()> {
        self.control(PING, &number.to_be_bytes()).await
    }

    /// Sends GOAWAY and closes the write side.
    pub async fn go_away(&mut self) -> io::Result<()> {
        self.control(GOAWAY, &[0; 8]).await?;
        self.connection.shutdown().await
    }

    async fn control(&mut self, kind: u16, payload: &[u8]) -> io::Result<()> {
        let first = CONTROL | u32::from(VERSION) << 16 | u32::from(kind);
        let length = u32::try_from(payload.len()).map_err(io::Error::other)?;
        let frame = [&head(first, 0, length), payload].concat();

        self.connection.write_all(&frame).await?;
        self.connection.flush().await
    }
}

fn head(first: u32, flags: u8, length: u32) -> [u8; 8] {
    let [a, b, c, d] = first.to_be_bytes();
    let [_, x, y, z] = length.to_be_bytes();
    [a, b, c, d, flags, x, y, z]
}

#[cfg(test)]
mod tests {
    use super::super::{SpdyFrame, SpdyReader};
    use super::*;
    use bytes::BytesMut;
    use tokio::io::duplex;

    #[tokio::test]
    async fn written_frames_are_read_back() {
        let (near, far) = duplex(1 << 20);
        let mut writer = SpdyWriter::new(near).unwrap();
        let mut reader = SpdyReader::new(far);

        writer.open(1, &[("streamType", "stdin")]).await.unwrap();
        writer.accept(2).await.unwrap();
        writer.data(1, b"some words", false).await.unwrap();
        writer.data(1, b"thrown away", true).await.unwrap();
        writer.reset(3).await.unwrap();
        writer.ping(7).await.unwrap();
        writer.go_away().await.unwrap();

        let headers = vec![("streamtype".to_owned(), "stdin".to_owned())];
        let mut next = async || reader.next().await.unwrap();
        assert_eq!(next().await, Some(SpdyFrame::Opened { stream: 1, headers, last: false }));
        assert_eq!(next().await, Some(SpdyFrame::Accepted { stream: 2, last: false }));
        assert_eq!(next().await, Some(SpdyFrame::Data { stream: 1, length: 10, last: false }));

        let mut data = BytesMut::new();
        assert_eq!(reader.data(&mut data, 4).await.unwrap(), 4);
        assert_eq!(reader.data(&mut data, 100).await.unwrap(), 6);
        assert_eq!((reader.data(&mut data, 100).await.unwrap(), &data[..]), (0, &b"some words"[..]));

        let mut next = async || reader.next().await.unwrap();
        assert_eq!(next().await, Some(SpdyFrame::Data { stream: 1, length: 11, last: true }));
        assert_eq!(next().await, Some(SpdyFrame::Reset(3)));
        assert_eq!(next().await, Some(SpdyFrame::Ping(7)));
        assert_eq!((next().await, next().await), (Some(SpdyFrame::GoAway), None));
    }

    #[tokio::test]
    async fn invalid_frames_are_rejected() {
        for bytes in
            [&b"HTTP/1.1 200 OK"[..], &[0x80, 3, 0, 1, 0, 255, 255, 255], &[0x80, 3, 0, 6, 0, 0, 0, 1, 0]]
        {
            let mut reader = SpdyReader::new(bytes);
            let mut outcome = reader.next().await;
            // The first bytes of HTTP are read as a stream ID; the data of that frame is incomplete.
            while matches!(outcome, Ok(Some(_))) {
                outcome = reader.next().await;
            }
            assert!(outcome.is_err(), "{bytes:?}");
        }
    }
}
