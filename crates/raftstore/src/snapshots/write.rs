//! Writing a snapshot in chunks, to a file or to a client.

use super::SnapshotError;
use super::format::{
    CHUNK_BYTES, CHUNK_HEAD, FORMAT_COMPRESSED, Kind, MAGIC, PREAMBLE, SnapshotHeader, Trailer, chunk_head,
};
use crate::compression::Compressor;
use crate::key_index::Record;
use crate::records::{SetChecksum, record_hash};
use bytes::BufMut;

/// Receives the next bytes of a snapshot and their offset.
pub(crate) type Sink<'a> = &'a mut dyn FnMut(&[u8], u64) -> Result<(), SnapshotError>;

/// Writer of one snapshot.
pub(crate) struct SnapshotWriter<'a> {
    sink: Sink<'a>,
    offset: u64,
    records: SetChecksum,
    chunk: Vec<u8>,
    compressor: Option<Compressor>,
}

impl<'a> SnapshotWriter<'a> {
    /// Writes the header.
    pub(crate) fn begin(
        sink: Sink<'a>,
        header: &SnapshotHeader,
    ) -> Result<SnapshotWriter<'a>, SnapshotError> {
        let compressor =
            if header.format() == FORMAT_COMPRESSED { Some(Compressor::default()) } else { None };
        let mut writer = SnapshotWriter {
            sink,
            offset: 0,
            records: SetChecksum::default(),
            chunk: Vec::new(),
            compressor,
        };

        let mut preamble = Vec::with_capacity(PREAMBLE);
        preamble.put_slice(MAGIC);
        preamble.put_u32_le(header.format());
        writer.append(&preamble)?;
        writer.chunk(Kind::StateMetadata, &header.encode())?;
        Ok(writer)
    }

    /// Adds a record. Records must be added in order.
    pub(crate) fn add(&mut self, record: &Record) -> Result<(), SnapshotError> {
        let at = record.version.at;
        self.records.add(record_hash(at));

        self.chunk.put_u64_le(at.revision);
        self.chunk.put_u32_le(at.sub);
        let length = u32::try_from(record.encoded_len())
            .expect("the size of a record is limited by the size of a request");
        self.chunk.put_u32_le(length);
        record.encode_into(&mut self.chunk);

        if self.chunk.len() >= CHUNK_BYTES { self.write_records() } else { Ok(()) }
    }

    /// Writes the last chunk.
    pub(crate) fn finish(mut self) -> Result<(), SnapshotError> {
        if !self.chunk.is_empty() {
            self.write_records()?;
        }

        let length = self.offset + (CHUNK_HEAD + Trailer::LENGTH) as u64;
        let trailer = Trailer { records: self.records, length };
        self.chunk(Kind::Trailer, &trailer.encode())
    }

    fn write_records(&mut self) -> Result<(), SnapshotError> {
        let mut chunk = std::mem::take(&mut self.chunk);
        match self.compressor.as_mut().and_then(|compressor| compressor.compress(&chunk)) {
            Some(compressed) => self.chunk(Kind::CompressedRecords, &compressed)?,
            None => self.chunk(Kind::Records, &chunk)?,
        }

        chunk.clear();
        self.chunk = chunk;
        Ok(())
    }

    fn chunk(&mut self, kind: Kind, body: &[u8]) -> Result<(), SnapshotError> {
        self.append(&chunk_head(self.offset, kind, body))?;
        self.append(body)
    }

    fn append(&mut self, bytes: &[u8]) -> Result<(), SnapshotError> {
        (self.sink)(bytes, self.offset)?;
        self.offset += bytes.len() as u64;
        Ok(())
    }
}
