//! The format of a pack: files of an archive, one after the other. Numbers are little-endian.
//!
//! ```text
//! length of the content u32 | length of the name u8 | name | CRC-32C of these u32 | content
//! ```
//! The content needs no checksum here, because its encryption has one.

use bytes::{Buf, BufMut};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;

/// Size of a header with the longest name.
const HEADER_BYTES_MAX: u64 = 4 + 1 + 255 + 4;

/// Where the content of a file is in its pack.
#[derive(Clone, Copy, Debug)]
pub(super) struct Extent {
    pub(super) offset: u64,
    pub(super) length: u64,
}

impl Extent {
    pub(super) fn end(self) -> u64 {
        self.offset + self.length
    }
}

pub(super) fn encode(name: &str, content: &[u8]) -> Vec<u8> {
    let mut frame = Vec::new();
    frame.put_u32_le(u32::try_from(content.len()).expect("files of an archive are far below 4 GiB"));
    frame.put_u8(u8::try_from(name.len()).expect("names of an archive's files are short"));
    frame.put_slice(name.as_bytes());
    frame.put_u32_le(crc32c::crc32c(&frame));
    frame.put_slice(content);
    frame
}

/// Finds the file that begins at `offset` in a pack of `size` bytes. `None` if it is incomplete or its header is damaged.
pub(super) fn find(pack: &File, offset: u64, size: u64) -> io::Result<Option<(String, Extent)>> {
    let Some(header) = read(pack, offset, HEADER_BYTES_MAX.min(size.saturating_sub(offset)))? else {
        return Ok(None);
    };
    Ok(decode_header(&header, offset).filter(|(_, extent)| extent.end() <= size))
}

fn decode_header(header: &[u8], offset: u64) -> Option<(String, Extent)> {
    let mut rest = header;
    let length = u64::from(rest.try_get_u32_le().ok()?);
    let name_length = usize::from(rest.try_get_u8().ok()?);
    let (name, mut rest) = rest.split_at_checked(name_length)?;

    let checked = &header[..header.len() - rest.len()];
    if rest.try_get_u32_le().ok()? != crc32c::crc32c(checked) {
        return None;
    }

    let offset = offset + (header.len() - rest.len()) as u64;
    Some((String::from_utf8(name.to_vec()).ok()?, Extent { offset, length }))
}

/// Reads `length` bytes. `None` if the file has fewer, as while it is deleted.
pub(super) fn read(file: &File, offset: u64, length: u64) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
    match file.read_exact_at(&mut bytes, offset) {
        Ok(()) => Ok(Some(bytes)),
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(None),
        Err(error) => Err(error),
    }
}
