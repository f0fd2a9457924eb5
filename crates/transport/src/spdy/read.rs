//! Reader of SPDY frames. Data is not buffered: the caller reads it in pieces, or skips it.

use super::headers::Unpacker;
use super::{CONTROL, GOAWAY, HEADERS, LAST, PING, RST_STREAM, SYN_REPLY, SYN_STREAM, VERSION};
use bytes::BytesMut;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};

/// Maximum length of a control frame, in bytes.
const CONTROL_MAX: usize = 64 * 1024;
/// Size of the read buffer, in bytes.
const AHEAD: usize = 16 * 1024;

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
    from: BufReader<R>,
    headers: Unpacker,
    /// Unread bytes of the last data frame.
    left: usize,
}

impl<R: AsyncRead + Unpin> SpdyReader<R> {
    /// Creates the reader of a connection that was just upgraded to SPDY.
    pub fn new(from: R) -> SpdyReader<R> {
        SpdyReader { from: BufReader::with_capacity(AHEAD, from), headers: Unpacker::new(), left: 0 }
    }

    /// Returns the next frame; `None` at the end of the connection. Skips unread data of the last frame.
    ///
    /// # Errors
    /// Errors of the connection, and `InvalidData` for invalid frames.
    pub async fn next(&mut self) -> io::Result<Option<SpdyFrame>> {
        loop {
            self.skip().await?;
            let mut head = [0; 8];
            if self.from.read(&mut head[..1]).await? == 0 {
                return Ok(None);
            }
            self.from.read_exact(&mut head[1..]).await?;
            let [a, b, c, d, flags, lengths @ ..] = head;
            let (first, last) = (u32::from_be_bytes([a, b, c, d]), flags & LAST != 0);
            let length = lengths.iter().fold(0, |length, byte| length << 8 | usize::from(*byte));
            if first & CONTROL == 0 {
                self.left = length;
                return Ok(Some(SpdyFrame::Data { stream: first, length, last }));
            }
            if let Some(frame) = self.control(first, last, length).await? {
                return Ok(Some(frame));
            }
        }
    }

    /// Appends up to `most` bytes of the last data frame to `into`. Returns 0 when all of it is read.
    ///
    /// # Errors
    /// Errors of the connection, including its end.
    pub async fn data(&mut self, into: &mut BytesMut, most: usize) -> io::Result<usize> {
        let most = most.min(self.left);
        if most == 0 {
            return Ok(0);
        }
        let read = (&mut self.from).take(most as u64).read_buf(into).await?;
        if read == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.left -= read;
        Ok(read)
    }

    async fn skip(&mut self) -> io::Result<()> {
        let mut scratch = BytesMut::new();
        while self.data(&mut scratch, AHEAD).await? > 0 {
            scratch.clear();
        }
        Ok(())
    }

    /// Reads a control frame; `None` for those that are ignored.
    async fn control(&mut self, first: u32, last: bool, length: usize) -> io::Result<Option<SpdyFrame>> {
        let broken = |what: &str| io::Error::new(io::ErrorKind::InvalidData, what);
        let [version, kind] = [first >> 16 & 0x7fff, first & 0xffff];
        if version != u32::from(VERSION) {
            return Err(broken("not a SPDY/3 control frame"));
        }
        if length > CONTROL_MAX {
            return Err(broken("SPDY control frame is too long"));
        }
        let mut payload = vec![0; length];
        self.from.read_exact(&mut payload).await?;
        let truncated = || broken("SPDY control frame is truncated");
        let (number, rest) = payload.split_first_chunk().ok_or_else(truncated)?;
        let number = u32::from_be_bytes(*number);
        let stream = number & !CONTROL;
        Ok(match u16::try_from(kind).unwrap_or_default() {
            SYN_STREAM => {
                // The header block follows the associated stream ID and the priority.
                let block = rest.get(6..).ok_or_else(truncated)?;
                Some(SpdyFrame::Opened { stream, headers: self.headers.unpack(block)?, last })
            }
            SYN_REPLY => {
                self.headers.unpack(rest)?;
                Some(SpdyFrame::Accepted { stream, last })
            }
            HEADERS => {
                // The headers are not used, but later blocks share their zlib stream.
                self.headers.unpack(rest)?;
                last.then_some(SpdyFrame::Data { stream, length: 0, last })
            }
            RST_STREAM => Some(SpdyFrame::Reset(stream)),
            PING => Some(SpdyFrame::Ping(number)),
            GOAWAY => Some(SpdyFrame::GoAway),
            _ => None,
        })
    }
}
