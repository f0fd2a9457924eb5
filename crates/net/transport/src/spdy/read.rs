//! Reader of SPDY frames. Data is not buffered: the caller reads it in pieces, or skips it.

use super::headers::HeaderDecompressor;
use super::{CONTROL, FLAG_FIN, GOAWAY, HEADERS, PING, RST_STREAM, SYN_REPLY, SYN_STREAM, VERSION};
use bytes::BytesMut;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};

/// Maximum length of a control frame, in bytes.
const CONTROL_MAX: usize = 64 * 1024;
/// In bytes.
const READ_BUFFER_SIZE: usize = 16 * 1024;

/// Received frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SpdyFrame {
    /// SYN_STREAM: the peer opens a stream.
    Opened {
        /// Stream ID.
        stream: u32,
        /// Headers of the stream; names in lower case.
        headers: Vec<(String, String)>,
        /// Whether this is the last frame of the peer on the stream.
        last: bool,
    },
    /// SYN_REPLY: the peer accepts a stream.
    Accepted {
        /// Stream ID.
        stream: u32,
        /// Whether this is the last frame of the peer on the stream.
        last: bool,
    },
    /// Data frame. [`SpdyReader::data`] reads its bytes.
    Data {
        /// Stream ID.
        stream: u32,
        /// Length, in bytes.
        length: usize,
        /// Whether this is the last frame of the peer on the stream.
        last: bool,
    },
    /// RST_STREAM: the peer cancels the stream with this ID.
    Reset(u32),
    /// PING, to be returned with the same ID.
    Ping(u32),
    /// GOAWAY: the peer neither opens nor accepts more streams.
    GoAway,
}

/// Reader of the frames of one connection.
#[derive(Debug)]
pub struct SpdyReader<R> {
    stream: BufReader<R>,
    headers: HeaderDecompressor,
    /// Unread bytes of the last data frame.
    unread: usize,
}

impl<R: AsyncRead + Unpin> SpdyReader<R> {
    /// Creates the reader of a connection that was just upgraded to SPDY.
    pub fn new(stream: R) -> SpdyReader<R> {
        SpdyReader {
            stream: BufReader::with_capacity(READ_BUFFER_SIZE, stream),
            headers: HeaderDecompressor::new(),
            unread: 0,
        }
    }

    /// Returns the next frame; `None` at the end of the connection. Skips unread data of the last frame.
    ///
    /// # Errors
    /// Errors of the connection, and `InvalidData` for invalid frames.
    pub async fn next(&mut self) -> io::Result<Option<SpdyFrame>> {
        loop {
            self.skip().await?;

            // The connection may end between frames, but not within one.
            let mut head = [0; 8];
            let read = self.stream.read(&mut head[..1]).await?;
            if read == 0 {
                return Ok(None);
            }
            self.stream.read_exact(&mut head[1..]).await?;

            let [a, b, c, d, flags, length_bytes @ ..] = head;
            let first = u32::from_be_bytes([a, b, c, d]);
            let last = flags & FLAG_FIN != 0;
            let length = length_bytes.iter().fold(0, |length, byte| length << 8 | usize::from(*byte));

            if first & CONTROL == 0 {
                self.unread = length;
                return Ok(Some(SpdyFrame::Data { stream: first, length, last }));
            }
            if let Some(frame) = self.control(first, last, length).await? {
                return Ok(Some(frame));
            }
        }
    }

    /// Appends up to `limit` bytes of the last data frame to `into`. Returns 0 when all of it is read.
    ///
    /// # Errors
    /// Errors of the connection, including its end.
    pub async fn data(&mut self, into: &mut BytesMut, limit: usize) -> io::Result<usize> {
        let limit = limit.min(self.unread);
        if limit == 0 {
            return Ok(0);
        }

        let read = (&mut self.stream).take(limit as u64).read_buf(into).await?;
        if read == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.unread -= read;
        Ok(read)
    }

    async fn skip(&mut self) -> io::Result<()> {
        let mut scratch = BytesMut::new();
        while self.data(&mut scratch, READ_BUFFER_SIZE).await? > 0 {
            scratch.clear();
        }
        Ok(())
    }

    /// Reads a control frame; `None` for those that are ignored.
    async fn control(&mut self, first: u32, last: bool, length: usize) -> io::Result<Option<SpdyFrame>> {
        let invalid_data = |what: &str| io::Error::new(io::ErrorKind::InvalidData, what);
        let version = first >> 16 & 0x7fff;
        let kind = first & 0xffff;
        if version != u32::from(VERSION) {
            return Err(invalid_data("not a SPDY/3 control frame"));
        }
        if length > CONTROL_MAX {
            return Err(invalid_data("SPDY control frame is too long"));
        }

        let mut payload = vec![0; length];
        self.stream.read_exact(&mut payload).await?;

        let truncated = || invalid_data("SPDY control frame is truncated");
        let (number, rest) = payload.split_first_chunk().ok_or_else(truncated)?;
        let number = u32::from_be_bytes(*number);
        let stream = number & !CONTROL;

        Ok(match u16::try_from(kind).unwrap_or_default() {
            SYN_STREAM => {
                // The header block follows the associated stream ID and the priority.
                let block = rest.get(6..).ok_or_else(truncated)?;
                Some(SpdyFrame::Opened { stream, headers: self.headers.decompress(block)?, last })
            }
            SYN_REPLY => {
                self.headers.decompress(rest)?;
                Some(SpdyFrame::Accepted { stream, last })
            }
            HEADERS => {
                // The headers are not used, but later blocks share their zlib stream.
                self.headers.decompress(rest)?;
                if last { Some(SpdyFrame::Data { stream, length: 0, last }) } else { None }
            }
            RST_STREAM => Some(SpdyFrame::Reset(stream)),
            PING => Some(SpdyFrame::Ping(number)),
            GOAWAY => Some(SpdyFrame::GoAway),
            _ => None,
        })
    }
}
