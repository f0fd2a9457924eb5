//! Gzip for a response that stays open (RFC 1952, RFC 1951). Its pieces don't refer to each other, so it keeps only a
//! checksum between them, and not the hundreds of kilobytes of a compressor. Each piece can be decoded on arrival.
//!
//! ```text
//! header | compressed or stored blocks, sync marker | ... | final block, checksum, length
//! ```

use super::gzip::LEVEL;
use bytes::Bytes;
use flate2::{Compress, CompressError, Crc, FlushCompress};

/// Start of a gzip member: deflate, without a name, a time or an operating system.
const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];
/// Empty stored block. Go's decoder holds back the data of other blocks until it reads one.
const SYNC_MARKER: [u8; 5] = [0, 0, 0, 0xff, 0xff];
/// Empty stored block that is marked as the last.
const FINAL_BLOCK: [u8; 5] = [1, 0, 0, 0xff, 0xff];
/// Bytes of a stored block besides its data.
const BLOCK_HEADER: usize = 5;
/// Least room for one call of the compressor, in bytes. With less than a marker, it would never finish.
const OUTPUT_MIN: usize = 64;

/// Encoder of one gzip member.
#[derive(Debug, Default)]
pub(crate) struct GzipStream {
    crc: Crc,
    has_header: bool,
}

impl GzipStream {
    /// Next piece, with `data` compressed.
    ///
    /// # Errors
    /// If the compressor fails. The stream can't be continued then.
    pub(crate) fn deflate(&mut self, data: &[u8]) -> Result<Bytes, CompressError> {
        let mut piece = self.begin_piece(data, 0);
        let mut compressor = Compress::new(LEVEL, false);

        // The flush is complete when it leaves room in the output.
        loop {
            piece.reserve(OUTPUT_MIN + data.len() / 4);
            let unread = &data[compressor.total_in() as usize..];
            compressor.compress_vec(unread, &mut piece, FlushCompress::Sync)?;

            if piece.len() < piece.capacity() {
                // The memory budget counts the length of a piece that waits for its client.
                piece.shrink_to_fit();
                return Ok(piece.into());
            }
        }
    }

    /// Next piece, with `data` as it is. That costs a copy and a checksum.
    pub(crate) fn store(&mut self, data: &[u8]) -> Bytes {
        let mut piece = self.begin_piece(data, BLOCK_HEADER + data.len() + SYNC_MARKER.len());

        for block in data.chunks(u16::MAX.into()) {
            let length = block.len() as u16;
            piece.push(0);
            piece.extend(length.to_le_bytes());
            piece.extend((!length).to_le_bytes());
            piece.extend_from_slice(block);
        }

        piece.extend(SYNC_MARKER);
        piece.into()
    }

    /// Last piece.
    pub(crate) fn finish(&mut self) -> Bytes {
        let mut piece = self.begin_piece(&[], 0);
        piece.extend(FINAL_BLOCK);
        piece.extend(self.crc.sum().to_le_bytes());
        piece.extend(self.crc.amount().to_le_bytes());
        piece.into()
    }

    /// Adds `data` to the checksum. Returns the buffer for its piece; the first has the header.
    fn begin_piece(&mut self, data: &[u8], capacity: usize) -> Vec<u8> {
        self.crc.update(data);

        let mut piece = Vec::with_capacity(capacity);
        if !self.has_header {
            self.has_header = true;
            piece.extend(HEADER);
        }
        piece
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::read::GzDecoder;
    use std::io::Read;

    /// Bytes that can't be compressed.
    fn noise(length: usize) -> Vec<u8> {
        let mut state = 1_u64;
        let next = || {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            state.to_be_bytes()[0]
        };
        std::iter::repeat_with(next).take(length).collect()
    }

    /// The data in `sent`, and whether the member is complete and has the right checksum.
    fn decode(sent: &[u8]) -> (Vec<u8>, bool) {
        let mut data = Vec::new();
        let is_complete = GzDecoder::new(sent).read_to_end(&mut data).is_ok();
        (data, is_complete)
    }

    #[test]
    fn each_piece_is_decoded_on_arrival_and_all_form_one_member() {
        let mut stream = GzipStream::default();
        let mut sent = Vec::new();
        let mut expected = Vec::new();

        for data in [b"event ".repeat(20_000), noise(70_000), noise(65_535), noise(1)] {
            for piece in [stream.deflate(&data).unwrap(), stream.store(&data)] {
                assert!(piece.ends_with(&SYNC_MARKER[1..]));
                sent.extend_from_slice(&piece);
                expected.extend_from_slice(&data);

                let (decoded, _) = decode(&sent);
                assert!(decoded == expected, "{} of {} bytes", decoded.len(), expected.len());
            }
        }

        sent.extend_from_slice(&stream.finish());
        assert!(decode(&sent) == (expected, true));
    }

    #[test]
    fn a_stream_without_data_is_valid() {
        assert_eq!(decode(&GzipStream::default().finish()), (Vec::new(), true));
    }
}
