//! The witness of a log: a small file outside its directory, with a second copy of the vote and the end of the log. It
//! shows that the newest segment is missing or outdated, which the other segments can't.
//!
//! ```text
//! log.end   crc32c u32 | segment u64 | offset u64 | last u64 | last record u64 | closed u8 | length u32, vote | zeros
//! ```
//!
//! It is synced before a vote is acknowledged, before a new segment gets entries, after each record in the last block of
//! a segment, and when the log is opened and closed. After any other record it is updated without a sync. So a log that
//! ends before its witness says is damaged.

use super::marker::RecordsEnd;
use crate::files::{File, Files, is_disk_full, read_small_file};
use bytes::{Buf, BufMut, Bytes};
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;

/// Name of the file in the data directory.
pub const WITNESS_FILE: &str = "log.end";
/// Size of the file. A disk writes one sector completely or not at all.
const BYTES: usize = 512;
const CRC: usize = size_of::<u32>();

/// The content of a witness.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Witness {
    /// Number of the newest segment, or 0 if there is none.
    pub(super) segment: u64,
    /// The end of its durable records.
    pub(super) end: RecordsEnd,
    /// Offset of the last record that was written since the log was opened or the segment was begun; otherwise the end.
    pub(super) last_record: u64,
    /// Whether the log was closed there, so that nothing follows.
    pub(super) is_closed: bool,
    pub(super) vote: Option<Bytes>,
}

impl Witness {
    /// Reads the witness. The inner error says that it is missing, damaged or unreadable.
    pub(super) fn read(directory: &dyn Files) -> io::Result<io::Result<Witness>> {
        let decode = |bytes: Vec<u8>| Witness::decode(&bytes).ok_or(io::ErrorKind::InvalidData.into());
        Ok(read_small_file(directory, WITNESS_FILE)?.and_then(decode))
    }

    /// Segment and offset, which only grow.
    pub(super) fn position(&self) -> (u64, u64) {
        (self.segment, self.end.offset)
    }

    fn encode(&self) -> Vec<u8> {
        let vote = self.vote.as_deref().unwrap_or_default();
        let mut bytes = vec![0; CRC];
        bytes.put_u64_le(self.segment);
        bytes.put_u64_le(self.end.offset);
        bytes.put_u64_le(self.end.last);
        bytes.put_u64_le(self.last_record);
        bytes.put_u8(self.is_closed.into());
        bytes.put_u32_le(vote.len() as u32);
        bytes.put_slice(vote);

        assert!(bytes.len() <= BYTES, "a vote has only a term and a member ID");
        bytes.resize(BYTES, 0);
        let crc = crc32c::crc32c(&bytes[CRC..]);
        bytes[..CRC].copy_from_slice(&crc.to_le_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Witness> {
        let (mut crc, mut content) = bytes.get(..BYTES)?.split_at(CRC);
        if crc.get_u32_le() != crc32c::crc32c(content) {
            return None;
        }

        let segment = content.get_u64_le();
        let end = RecordsEnd { offset: content.get_u64_le(), last: content.get_u64_le() };
        let last_record = content.get_u64_le();
        let is_closed = content.get_u8() != 0;
        let length = content.get_u32_le() as usize;
        let vote = content.get(..length).filter(|vote| !vote.is_empty()).map(Bytes::copy_from_slice);
        Some(Witness { segment, end, last_record, is_closed, vote })
    }
}

/// Keeps the witness of an open log up to date.
#[derive(Debug)]
pub(super) struct WitnessFile {
    /// `None` for a log without a witness.
    directory: Option<Arc<dyn Files>>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    /// The durable end of the log, and the vote.
    current: Witness,
    /// `None` while there is no intact file.
    file: Option<Arc<dyn File>>,
}

impl State {
    fn write(&self) -> io::Result<()> {
        self.file.as_ref().map_or(Ok(()), |file| file.write_at(&self.current.encode(), 0))
    }
}

impl WitnessFile {
    /// Writes and syncs the witness. An intact one is overwritten in place, so that a crash can't
    /// destroy it.
    pub(super) fn open(
        directory: Option<Arc<dyn Files>>,
        is_intact: bool,
        current: Witness,
    ) -> io::Result<WitnessFile> {
        let file = directory
            .as_ref()
            .filter(|_| is_intact)
            .map(|directory| directory.open(WITNESS_FILE))
            .transpose()?;
        let witness = WitnessFile { directory, state: Mutex::new(State { current, file }) };
        let outcome = if is_intact { witness.save(|_| ()) } else { witness.repair().map(drop) };
        match outcome {
            // A member with a full disk has to start. The scrub creates the file later.
            Err(error) if !is_intact && is_disk_full(&error) => {
                tracing::warn!(%error, "can't create {WITNESS_FILE}; a lost log segment may go unnoticed");
            }
            outcome => outcome?,
        }
        Ok(witness)
    }

    /// The durable end of the log.
    pub(super) fn current(&self) -> Witness {
        self.state.lock().current.clone()
    }

    /// Whether the file exists.
    pub(super) fn exists(&self) -> bool {
        self.state.lock().file.is_some()
    }

    /// Writes the new end of the log, without a sync. If the process ends and the disk has lost the record together with
    /// its marker, the page cache still has this.
    pub(super) fn note_end(&self, end: RecordsEnd) -> io::Result<()> {
        let mut state = self.state.lock();
        state.current.last_record = state.current.end.offset;
        state.current.end = end;
        state.write()
    }

    /// Changes the content durably.
    pub(super) fn save(&self, change: impl FnOnce(&mut Witness)) -> io::Result<()> {
        let mut state = self.state.lock();
        change(&mut state.current);
        state.write()?;
        state.file.as_ref().map_or(Ok(()), |file| file.sync())
    }

    /// Records that the log ends here, unless somebody has copied another witness over the open file.
    pub(super) fn close(&self) -> io::Result<()> {
        let mut bytes = [0; BYTES];
        let is_read = self.state.lock().file.as_ref().is_some_and(|file| file.read_at(&mut bytes, 0).is_ok());
        if is_read && Witness::decode(&bytes).is_some_and(|found| found != self.current()) {
            return Err(io::Error::other(format!("{WITNESS_FILE} was replaced")));
        }
        self.save(|witness| witness.is_closed = true)
    }

    /// Whether the file has what was written. This does not keep the writer of the log waiting, so it may overlap with
    /// a write, and then returns false.
    fn is_in_place(&self) -> io::Result<bool> {
        let Some(directory) = &self.directory else { return Ok(false) };
        let before = self.current();
        let found = Witness::read(&**directory)?;
        let is_current = |found: Witness| {
            found == before
                || (before.position() < found.position() && found.position() <= self.current().position())
        };
        Ok(self.exists() && found.is_ok_and(is_current))
    }

    /// Creates the file again unless it has what was written. Returns whether it was damaged.
    pub(super) fn repair(&self) -> io::Result<bool> {
        let Some(directory) = &self.directory else { return Ok(false) };

        if self.is_in_place()? {
            return Ok(false);
        }

        let mut state = self.state.lock();
        if state.file.is_some() && Witness::read(&**directory)?.is_ok_and(|found| found == state.current) {
            return Ok(false);
        }

        let was_damaged = state.file.take().is_some();
        let file = directory.create(WITNESS_FILE, BYTES as u64)?;
        file.write_at(&state.current.encode(), 0)?;
        file.sync()?;
        directory.sync()?;

        state.file = Some(file);
        Ok(was_damaged)
    }
}
