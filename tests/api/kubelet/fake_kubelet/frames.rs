//! The frames of SPDY/3.1 that a kubelet reads and writes, independent of the server's implementation.

use bytes::{Buf, BufMut};
use flate2::{Compress, Compression, Decompress, FlushCompress, FlushDecompress};
use std::collections::HashMap;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Control bit and version 3. With its type, it is the first word of a control frame.
const CONTROL: u32 = 0x8003_0000;
const SYN_STREAM: u32 = CONTROL | 1;
const SYN_REPLY: u32 = CONTROL | 2;
const RST_STREAM: u32 = CONTROL | 3;
const GOAWAY: u32 = CONTROL | 7;
/// FLAG_FIN, in the second word of a frame. The bits below it are the length.
const FIN: u32 = 1 << 24;
/// Size of the buffers for header blocks.
const BLOCK_MAX: usize = 4096;

/// Words of the dictionary that are preceded by their length.
const COUNTED: &str = "options head post put delete trace accept accept-charset accept-encoding accept-language \
    accept-ranges age allow authorization cache-control connection content-base content-encoding content-language \
    content-length content-location content-md5 content-range content-type date etag expect expires from host if-match \
    if-modified-since if-none-match if-range if-unmodified-since last-modified location max-forwards pragma \
    proxy-authenticate proxy-authorization range referer retry-after server te trailer transfer-encoding upgrade \
    user-agent vary via warning www-authenticate method get status 200_OK version HTTP/1.1 url public set-cookie \
    keep-alive origin";
/// Rest of the dictionary.
const PLAIN: &str = "100101201202205206300302303304305306307402405406407408409410411412413414415416417502504505203 \
    Non-Authoritative Information204 No Content301 Moved Permanently400 Bad Request401 Unauthorized403 Forbidden404 Not \
    Found500 Internal Server Error501 Not Implemented503 Service UnavailableJan Feb Mar Apr May Jun Jul Aug Sept Oct Nov \
    Dec 00:00:00 Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMTchunked,text/html,image/png,image/jpg,image/gif,application/xml,\
    application/xhtml+xml,text/plain,text/javascript,publicprivatemax-age=gzip,deflate,sdchcharset=utf-8\
    charset=iso-8859-1,utf-,*,enq=0.";

/// Preset dictionary for the compression of header blocks.
fn dictionary() -> Vec<u8> {
    let mut dictionary = Vec::new();
    for word in COUNTED.split_ascii_whitespace() {
        dictionary.put_u32(word.len() as u32);
        dictionary.put_slice(word.replace('_', " ").as_bytes());
    }
    dictionary.put_slice(PLAIN.as_bytes());
    dictionary
}

pub(super) enum Frame {
    Opened { stream: u32, headers: HashMap<String, String> },
    Data { stream: u32, bytes: Vec<u8>, last: bool },
    Other,
}

pub(super) struct Reader<R> {
    from: R,
    zlib: Decompress,
}

impl<R: AsyncRead + Unpin> Reader<R> {
    pub(super) fn new(from: R) -> Reader<R> {
        Reader { from, zlib: Decompress::new(true) }
    }

    /// Next frame; an error at the end of the connection.
    pub(super) async fn next(&mut self) -> io::Result<Frame> {
        let first = self.from.read_u32().await?;
        let second = self.from.read_u32().await?;
        let mut bytes = vec![0; (second % FIN) as usize];
        self.from.read_exact(&mut bytes).await?;

        if first >> 31 == 0 {
            return Ok(Frame::Data { stream: first, bytes, last: second & FIN != 0 });
        }
        assert_eq!(first >> 16, CONTROL >> 16, "version of a control frame");
        if first != SYN_STREAM {
            return Ok(Frame::Other);
        }
        // The header block follows the stream ID, the associated stream ID and the priority.
        Ok(Frame::Opened { stream: bytes.as_slice().get_u32(), headers: self.headers(&bytes[10..]) })
    }

    fn headers(&mut self, compressed: &[u8]) -> HashMap<String, String> {
        let mut block = Vec::with_capacity(BLOCK_MAX);
        // zlib asks for the dictionary in the first block of a connection.
        if let Err(error) = self.zlib.decompress_vec(compressed, &mut block, FlushDecompress::Sync) {
            assert!(error.needs_dictionary().is_some(), "{error}");
            self.zlib.set_dictionary(&dictionary()).unwrap();
            let rest = &compressed[self.zlib.total_in() as usize..];
            self.zlib.decompress_vec(rest, &mut block, FlushDecompress::Sync).unwrap();
        }

        let mut block = block.as_slice();
        let count = block.get_u32();
        let mut text = || {
            let length = block.get_u32() as usize;
            String::from_utf8(block.copy_to_bytes(length).to_vec()).unwrap()
        };
        (0..count).map(|_| (text(), text())).collect()
    }
}

pub(super) struct Writer<W> {
    to: W,
    zlib: Compress,
}

impl<W: AsyncWrite + Unpin> Writer<W> {
    pub(super) fn new(to: W) -> Writer<W> {
        let mut zlib = Compress::new(Compression::fast(), true);
        zlib.set_dictionary(&dictionary()).unwrap();
        Writer { to, zlib }
    }

    /// Accepts a stream, without headers.
    pub(super) async fn reply(&mut self, stream: u32) -> io::Result<()> {
        let mut payload = Vec::with_capacity(BLOCK_MAX);
        payload.put_u32(stream);
        self.zlib.compress_vec(&[0; 4], &mut payload, FlushCompress::Sync).unwrap();
        self.write(SYN_REPLY, 0, &payload).await
    }

    pub(super) async fn data(&mut self, stream: u32, bytes: &[u8], last: bool) -> io::Result<()> {
        self.write(stream, if last { FIN } else { 0 }, bytes).await
    }

    pub(super) async fn reset(&mut self, stream: u32) -> io::Result<()> {
        const CANCEL: u32 = 5;
        self.write(RST_STREAM, 0, &[stream.to_be_bytes(), CANCEL.to_be_bytes()].concat()).await
    }

    pub(super) async fn go_away(&mut self) -> io::Result<()> {
        self.write(GOAWAY, 0, &[0; 8]).await?;
        self.to.shutdown().await
    }

    async fn write(&mut self, first: u32, flags: u32, payload: &[u8]) -> io::Result<()> {
        let second = flags | payload.len() as u32;
        self.to.write_all(&[&first.to_be_bytes(), &second.to_be_bytes(), payload].concat()).await?;
        self.to.flush().await
    }
}
