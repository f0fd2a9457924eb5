//! Verified reading of snapshots: content is decoded only after its checksum was verified.

use super::SnapshotError;
use super::format::{
    CHUNK_HEAD, FORMAT_WITH_RIGHTS, Kind, MAGIC, PREAMBLE, SnapshotHeader, Trailer, checksum, read_chunk_head,
};
use crate::files::{File, with_retries};
use crate::key_index::{ChangeId, Record};
use crate::records::{SetChecksum, record_hash};
use crate::{compression, early_formats};
use bytes::{Buf, Bytes};
use std::io;

/// Called for each record, in order.
pub(crate) type VisitRecord<'a, E> = &'a mut dyn FnMut(Record) -> Result<(), E>;

/// Reads a whole snapshot: passes its header to `begin`, then each record to `visit`.
pub(crate) fn read<E: From<SnapshotError>>(
    name: &str,
    file: &dyn File,
    begin: impl FnOnce(&SnapshotHeader) -> Result<(), E>,
    visit: VisitRecord<'_, E>,
) -> Result<SnapshotHeader, E> {
    let mut reader = SnapshotReader::new(name, file);
    let header = reader.header()?;
    begin(&header)?;

    loop {
        let (kind, start, body) = reader.chunk()?;
        match kind {
            Kind::Records => reader.records(start, body, header.metadata.revision, visit)?,
            Kind::CompressedRecords => {
                let plain = compression::decompress(&body);
                let plain = plain.ok_or_else(|| reader.damaged(start, "a chunk can't be decompressed"))?;
                reader.records(start, plain, header.metadata.revision, visit)?;
            }
            Kind::Trailer => {
                reader.trailer(start, body)?;
                return Ok(header);
            }
            Kind::StateMetadata => return Err(reader.damaged(start, "it has two headers").into()),
        }
    }
}

/// Length of the snapshot in a file that may contain more data after it. Reads only the chunk headers and verifies
/// nothing.
pub(crate) fn length(name: &str, file: &dyn File) -> Result<u64, SnapshotError> {
    let mut reader = SnapshotReader::new(name, file);
    reader.header()?;

    loop {
        let (kind, start, length, _) = reader.chunk_head()?;
        reader.offset += length as u64;
        if reader.offset > reader.size {
            return Err(reader.damaged(start, "it is truncated"));
        }
        if kind == Kind::Trailer {
            return Ok(reader.offset);
        }
    }
}

/// Verifies the checksums of about `bytes`, from the chunk at `offset` on, and reads past the page cache. The content of
/// the chunks was verified when the file was written. Returns the offset of the next chunk, or `None` after the last one.
pub(super) fn verify_chunks(
    name: &str,
    file: &dyn File,
    offset: u64,
    bytes: u64,
) -> Result<Option<u64>, SnapshotError> {
    let mut reader = SnapshotReader { offset, is_uncached: true, ..SnapshotReader::new(name, file) };
    if offset == 0 {
        reader.header()?;
    } else {
        reader.size = file.size().map_err(|source| reader.io(source))?;
    }

    loop {
        let (kind, start, _) = reader.chunk()?;
        if kind == Kind::Trailer {
            let is_last = reader.offset == reader.size;
            return if is_last { Ok(None) } else { Err(reader.damaged(start, "its length is wrong")) };
        }
        if reader.offset - offset >= bytes {
            return Ok(Some(reader.offset));
        }
    }
}

/// Reads the header of a snapshot.
pub(super) fn read_head(name: &str, file: &dyn File) -> Result<SnapshotHeader, SnapshotError> {
    SnapshotReader::new(name, file).header()
}

struct SnapshotReader<'a> {
    name: &'a str,
    file: &'a dyn File,
    offset: u64,
    records: SetChecksum,
    last: Option<ChangeId>,
    size: u64,
    /// Whether it reads past the page cache.
    is_uncached: bool,
}

impl<'a> SnapshotReader<'a> {
    fn new(name: &'a str, file: &'a dyn File) -> SnapshotReader<'a> {
        SnapshotReader {
            name,
            file,
            offset: 0,
            records: SetChecksum::default(),
            last: None,
            size: 0,
            is_uncached: false,
        }
    }

    fn header(&mut self) -> Result<SnapshotHeader, SnapshotError> {
        self.size = self.file.size().map_err(|source| self.io(source))?;

        let preamble = self.take(PREAMBLE)?;
        let (magic, mut format) = preamble.split_at(MAGIC.len());
        if magic != MAGIC {
            return Err(self.damaged(0, "it is not a snapshot"));
        }

        let format = format.get_u32_le();
        if !(early_formats::SNAPSHOT_FORMAT..=FORMAT_WITH_RIGHTS).contains(&format) {
            return Err(SnapshotError::UnknownFormat { file: self.name.to_owned(), format });
        }

        let (kind, start, body) = self.chunk()?;
        if kind != Kind::StateMetadata {
            return Err(self.damaged(start, "it does not begin with a header"));
        }

        let (header, expected_format) =
            SnapshotHeader::decode(body).map_err(|error| self.damaged(start, &error.to_string()))?;
        // No checksum covers the format.
        if format != expected_format {
            return Err(self.damaged(0, "its format is not that of its cluster version"));
        }
        Ok(header)
    }

    /// Kind, offset, body length and checksum of the next chunk.
    fn chunk_head(&mut self) -> Result<(Kind, u64, usize, u32), SnapshotError> {
        let start = self.offset;
        let header: [u8; CHUNK_HEAD] =
            self.take(CHUNK_HEAD)?.as_slice().try_into().expect("the slice has the requested length");
        let header = read_chunk_head(header);
        let (kind, length, crc) = header.ok_or_else(|| self.damaged(start, "invalid chunk header"))?;
        Ok((kind, start, length, crc))
    }

    fn chunk(&mut self) -> Result<(Kind, u64, Bytes), SnapshotError> {
        let (kind, start, length, crc) = self.chunk_head()?;
        let body = self.take(length)?;
        if checksum(start, kind, &body) != crc {
            return Err(self.damaged(start, "checksum mismatch"));
        }
        Ok((kind, start, Bytes::from(body)))
    }

    fn records<E: From<SnapshotError>>(
        &mut self,
        start: u64,
        mut body: Bytes,
        revision: u64,
        visit: VisitRecord<'_, E>,
    ) -> Result<(), E> {
        while !body.is_empty() {
            let (id, encoded) =
                frame(&mut body).ok_or_else(|| self.damaged(start, "a record is truncated"))?;
            let record = Record::decode(id, &encoded);
            let record = record.ok_or_else(|| self.damaged(start, "a record is damaged"))?;

            let at = record.version.at;
            if self.last.is_some_and(|last| at <= last) || at.revision > revision {
                return Err(self.damaged(start, "a record is out of order").into());
            }

            self.last = Some(at);
            self.records.add(record_hash(at));
            visit(record)?;
        }
        Ok(())
    }

    fn trailer(&self, start: u64, body: Bytes) -> Result<(), SnapshotError> {
        let trailer = Trailer::decode(body).map_err(|error| self.damaged(start, &error.to_string()))?;
        if trailer.records != self.records {
            return Err(self.damaged(start, "records are missing"));
        }
        if trailer.length != self.offset || self.size != self.offset {
            return Err(self.damaged(start, "its length is wrong"));
        }
        Ok(())
    }

    fn take(&mut self, length: usize) -> Result<Vec<u8>, SnapshotError> {
        // Allocate only for data that the file can contain.
        if self.offset + length as u64 > self.size {
            return Err(self.damaged(self.offset, "it is truncated"));
        }

        let mut bytes = vec![0; length];
        let read = if self.is_uncached { File::read_uncached_at } else { File::read_at };
        with_retries(|| read(self.file, &mut bytes, self.offset)).map_err(|source| self.io(source))?;
        self.offset += length as u64;
        Ok(bytes)
    }

    fn io(&self, source: io::Error) -> SnapshotError {
        SnapshotError::Io { file: self.name.to_owned(), source }
    }

    fn damaged(&self, offset: u64, reason: &str) -> SnapshotError {
        SnapshotError::Damaged { file: self.name.to_owned(), offset, reason: reason.to_owned() }
    }
}

fn frame(body: &mut Bytes) -> Option<(ChangeId, Bytes)> {
    let at = ChangeId { revision: body.try_get_u64_le().ok()?, sub: body.try_get_u32_le().ok()? };
    let length = usize::try_from(body.try_get_u32_le().ok()?).ok()?;
    if length > body.len() {
        return None;
    }

    // A copy, so that the record does not keep the whole chunk in memory.
    Some((at, Bytes::copy_from_slice(&body.split_to(length))))
}
