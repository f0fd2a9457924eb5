//! Name/value header blocks, compressed with the dictionary of SPDY/3. All blocks of one direction share one zlib
//! stream.

use flate2::{Compress, Compression, Decompress, FlushCompress, FlushDecompress};
use std::io;
use std::sync::LazyLock;

/// Maximum size of a decompressed block, in bytes. Kubelets and their clients send less than a hundred.
const BLOCK_MAX: usize = 64 * 1024;
/// Step by which buffers grow, in bytes.
const GROWTH_STEP: usize = 1024;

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

/// Dictionary of SPDY/3 (draft-mbelshe-httpbis-spdy-00, section 2.6.10.1).
static DICTIONARY: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut all = Vec::new();
    for word in COUNTED.split_ascii_whitespace() {
        put_text(&mut all, &word.replace('_', " "));
    }
    all.extend_from_slice(PLAIN.as_bytes());
    all
});

/// Compressor of the header blocks that are sent.
#[derive(Debug)]
pub(super) struct HeaderCompressor(Compress);

/// Decompressor of the header blocks that are received.
#[derive(Debug)]
pub(super) struct HeaderDecompressor(Decompress);

impl HeaderCompressor {
    pub(super) fn new() -> io::Result<HeaderCompressor> {
        let mut compress = Compress::new(Compression::fast(), true);
        compress.set_dictionary(&DICTIONARY).map_err(io::Error::other)?;
        Ok(HeaderCompressor(compress))
    }

    /// Compresses a header block and appends it to `out`.
    pub(super) fn compress(&mut self, headers: &[(&str, &str)], out: &mut Vec<u8>) -> io::Result<()> {
        let mut block = Vec::new();
        put_count(&mut block, headers.len());
        for (name, value) in headers {
            put_text(&mut block, &name.to_ascii_lowercase());
            put_text(&mut block, value);
        }

        let mut rest = &block[..];
        loop {
            out.reserve(GROWTH_STEP);
            let before = self.0.total_in();
            self.0.compress_vec(rest, out, FlushCompress::Sync).map_err(io::Error::other)?;
            rest = &rest[consumed(self.0.total_in() - before, rest.len())..];

            // If the buffer is not full, zlib has no pending output.
            if rest.is_empty() && out.len() < out.capacity() {
                return Ok(());
            }
        }
    }
}

impl HeaderDecompressor {
    pub(super) fn new() -> HeaderDecompressor {
        HeaderDecompressor(Decompress::new(true))
    }

    /// Decompresses a header block. Names are in lower case.
    pub(super) fn decompress(&mut self, mut compressed: &[u8]) -> io::Result<Vec<(String, String)>> {
        let mut block = Vec::new();
        loop {
            if block.len() > BLOCK_MAX {
                return Err(invalid_data("SPDY header block is too long"));
            }

            block.reserve(GROWTH_STEP);
            let read_before = self.0.total_in();
            let length_before = block.len();
            let outcome = self.0.decompress_vec(compressed, &mut block, FlushDecompress::Sync);
            compressed = &compressed[consumed(self.0.total_in() - read_before, compressed.len())..];
            let has_progress = self.0.total_in() != read_before || block.len() != length_before;

            match outcome {
                Err(error) if error.needs_dictionary().is_some() => {
                    self.0
                        .set_dictionary(&DICTIONARY)
                        .map_err(|_| invalid_data("SPDY header block has another dictionary"))?;
                }
                Err(_) => return Err(invalid_data("SPDY header block can't be decompressed")),
                Ok(_) if compressed.is_empty() && block.len() < block.capacity() => return read(&block),
                Ok(_) if has_progress => {}
                Ok(_) => return Err(invalid_data("SPDY header block makes no progress")),
            }
        }
    }
}

/// Returns the number of consumed bytes, `all` at most.
fn consumed(count: u64, all: usize) -> usize {
    usize::try_from(count).map_or(all, |count| count.min(all))
}

fn put_count(out: &mut Vec<u8>, count: usize) {
    out.extend_from_slice(&u32::try_from(count).unwrap_or(u32::MAX).to_be_bytes());
}

fn put_text(out: &mut Vec<u8>, text: &str) {
    put_count(out, text.len());
    out.extend_from_slice(text.as_bytes());
}

fn read(mut block: &[u8]) -> io::Result<Vec<(String, String)>> {
    let count = take_count(&mut block)?;

    let mut headers = Vec::new();
    for _ in 0..count {
        let name = take_text(&mut block)?;
        let value = take_text(&mut block)?;
        headers.push((name, value));
    }
    Ok(headers)
}

fn take_count(block: &mut &[u8]) -> io::Result<usize> {
    let (count, rest) =
        block.split_first_chunk().ok_or_else(|| invalid_data("SPDY header block is truncated"))?;
    *block = rest;
    usize::try_from(u32::from_be_bytes(*count)).map_err(io::Error::other)
}

fn take_text(block: &mut &[u8]) -> io::Result<String> {
    let length = take_count(block)?;
    let (text, rest) =
        block.split_at_checked(length).ok_or_else(|| invalid_data("SPDY header block is truncated"))?;
    *block = rest;
    Ok(String::from_utf8_lossy(text).into_owned())
}

fn invalid_data(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dictionary_has_the_published_checksum() {
        // Adler-32 (RFC 1950)
        let mut low = 1_u32;
        let mut high = 0_u32;
        for byte in DICTIONARY.iter() {
            low = (low + u32::from(*byte)) % 65521;
            high = (high + low) % 65521;
        }

        assert_eq!((DICTIONARY.len(), high << 16 | low), (1423, 0xe3c6_a7c2));
    }

    #[test]
    fn header_blocks_share_one_zlib_stream() {
        let mut compressor = HeaderCompressor::new().unwrap();
        let mut decompressor = HeaderDecompressor::new();
        let long = "x".repeat(5000);
        for headers in [&[("streamType", "error")][..], &[], &[("streamType", "stdin"), ("port", &long)]] {
            let mut compressed = Vec::new();
            compressor.compress(headers, &mut compressed).unwrap();
            let want: Vec<_> =
                headers.iter().map(|(name, value)| (name.to_lowercase(), (*value).to_owned())).collect();
            assert_eq!(decompressor.decompress(&compressed).unwrap(), want);
        }
    }

    #[test]
    fn oversized_and_truncated_header_blocks_are_rejected() {
        let mut compressor = HeaderCompressor::new().unwrap();
        let mut decompressor = HeaderDecompressor::new();
        let mut compressed = Vec::new();
        compressor.compress(&[("a", &"x".repeat(2 * BLOCK_MAX))], &mut compressed).unwrap();
        assert!(compressed.len() < 2000 && decompressor.decompress(&compressed).is_err());

        assert!(read(&[0, 0, 0, 9, 0, 0, 0, 1, b'a']).is_err());
        assert!(read(&[255; 8]).is_err());
    }
}
