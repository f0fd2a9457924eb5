//! Name/value header blocks, compressed with the dictionary of SPDY/3. All blocks of one direction share one zlib
//! stream.

use flate2::{Compress, Compression, Decompress, FlushCompress, FlushDecompress};
use std::io;
use std::sync::LazyLock;

/// Maximum size of a decompressed block, in bytes. Kubelets and their clients send less than a hundred.
const BLOCK_MAX: usize = 64 * 1024;
/// Step by which buffers grow, in bytes.
const ROOM: usize = 1024;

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
    COUNTED.split_ascii_whitespace().for_each(|text| put(&mut all, &text.replace('_', " ")));
    all.extend_from_slice(PLAIN.as_bytes());
    all
});

/// Compressor of the header blocks that are sent.
#[derive(Debug)]
pub(super) struct Packer(Compress);

/// Decompressor of the header blocks that are received.
#[derive(Debug)]
pub(super) struct Unpacker(Decompress);

impl Packer {
    pub(super) fn new() -> io::Result<Packer> {
        let mut compress = Compress::new(Compression::fast(), true);
        compress.set_dictionary(&DICTIONARY).map_err(io::Error::other)?;
        Ok(Packer(compress))
    }

    /// Compresses a header block and appends it to `out`.
    pub(super) fn pack(&mut self, headers: &[(&str, &str)], out: &mut Vec<u8>) -> io::Result<()> {
        let mut block = Vec::new();
        put_count(&mut block, headers.len());
        for (name, value) in headers {
            put(&mut block, &name.to_ascii_lowercase());
            put(&mut block, value);
        }
        let mut rest = &block[..];
        loop {
            out.reserve(ROOM);
            let before = self.0.total_in();
            self.0.compress_vec(rest, out, FlushCompress::Sync).map_err(io::Error::other)?;
            rest = &rest[taken(self.0.total_in() - before, rest.len())..];
            // If the buffer is not full, zlib has no pending output.
            if rest.is_empty() && out.len() < out.capacity() {
                return Ok(());
            }
        }
    }
}

impl Unpacker {
    pub(super) fn new() -> Unpacker {
        Unpacker(Decompress::new(true))
    }

    /// Decompresses a header block. Names are in lower case.
    pub(super) fn unpack(&mut self, mut packed: &[u8]) -> io::Result<Vec<(String, String)>> {
        let mut block = Vec::new();
        loop {
            if block.len() > BLOCK_MAX {
                return Err(broken("SPDY header block is too long"));
            }
            block.reserve(ROOM);
            let before = (self.0.total_in(), block.len());
            let outcome = self.0.decompress_vec(packed, &mut block, FlushDecompress::Sync);
            packed = &packed[taken(self.0.total_in() - before.0, packed.len())..];
            match outcome {
                Err(error) if error.needs_dictionary().is_some() => {
                    self.0
                        .set_dictionary(&DICTIONARY)
                        .map_err(|_| broken("SPDY header block has another dictionary"))?;
                }
                Err(_) => return Err(broken("SPDY header block can't be decompressed")),
                Ok(_) if packed.is_empty() && block.len() < block.capacity() => return read(&block),
                Ok(_) if (self.0.total_in(), block.len()) != before => {}
                Ok(_) => return Err(broken("SPDY header block makes no progress")),
            }
        }
    }
}

/// Returns the number of consumed bytes, `all` at most.
fn taken(count: u64, all: usize) -> usize {
    usize::try_from(count).map_or(all, |count| count.min(all))
}

fn put_count(out: &mut Vec<u8>, count: usize) {
    out.extend_from_slice(&u32::try_from(count).unwrap_or(u32::MAX).to_be_bytes());
}

fn put(out: &mut Vec<u8>, text: &str) {
    put_count(out, text.len());
    out.extend_from_slice(text.as_bytes());
}

fn read(mut block: &[u8]) -> io::Result<Vec<(String, String)>> {
    let count = take_count(&mut block)?;
    (0..count).map(|_| Ok((take(&mut block)?, take(&mut block)?))).collect()
}

fn take_count(block: &mut &[u8]) -> io::Result<usize> {
    let (count, rest) = block.split_first_chunk().ok_or_else(|| broken("SPDY header block is truncated"))?;
    *block = rest;
    usize::try_from(u32::from_be_bytes(*count)).map_err(io::Error::other)
}

fn take(block: &mut &[u8]) -> io::Result<String> {
    let length = take_count(block)?;
    let (text, rest) =
        block.split_at_checked(length).ok_or_else(|| broken("SPDY header block is truncated"))?;
    *block = rest;
    Ok(String::from_utf8_lossy(text).into_owned())
}

fn broken(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dictionary_has_the_published_checksum() {
        let sum = DICTIONARY.iter().fold((1_u32, 0_u32), |(a, b), byte| {
            let a = (a + u32::from(*byte)) % 65521;
            (a, (b + a) % 65521)
        });
        assert_eq!((DICTIONARY.len(), sum.1 << 16 | sum.0), (1423, 0xe3c6_a7c2));
    }

    #[test]
    fn header_blocks_share_one_zlib_stream() {
        let (mut packer, mut unpacker) = (Packer::new().unwrap(), Unpacker::new());
        let long = "x".repeat(5000);
        for headers in [&[("streamType", "error")][..], &[], &[("streamType", "stdin"), ("port", &long)]] {
            let mut packed = Vec::new();
            packer.pack(headers, &mut packed).unwrap();
            let want: Vec<_> =
                headers.iter().map(|(name, value)| (name.to_lowercase(), (*value).to_owned())).collect();
            assert_eq!(unpacker.unpack(&packed).unwrap(), want);
        }
    }

    #[test]
    fn oversized_and_truncated_header_blocks_are_rejected() {
        let (mut packer, mut unpacker) = (Packer::new().unwrap(), Unpacker::new());
        let mut packed = Vec::new();
        packer.pack(&[("a", &"x".repeat(2 * BLOCK_MAX))], &mut packed).unwrap();
        assert!(packed.len() < 2000 && unpacker.unpack(&packed).is_err());
        assert!(read(&[0, 0, 0, 9, 0, 0, 0, 1, b'a']).is_err());
        assert!(read(&[255; 8]).is_err());
    }
}
