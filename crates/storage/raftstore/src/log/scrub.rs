//! Verifies the files of an open log, a small part at a time. Files are opened by their names, as the next start would
//! open them: the open ones stay readable even if they were deleted.

use super::format::{self, FRAME, RecordKind};
use super::recover::SET_ASIDE;
use super::witness::WitnessFile;
use super::{Damage, Rotation, segment};
use crate::files::{Files, is_media_error, with_retries};
use bytes::Buf;
use std::io;
use std::sync::Arc;

/// Verifies an open log and its witness. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Scrubber {
    pub(super) files: Arc<dyn Files>,
    pub(super) rotation: Arc<Rotation>,
    pub(super) witness: Arc<WitnessFile>,
}

/// The next record to verify. The default is the first one.
#[derive(Clone, Copy, Debug, Default)]
pub struct ScrubPosition {
    segment: u64,
    offset: u64,
}

/// Result of one step.
#[derive(Debug)]
pub enum Scrubbed {
    /// This many bytes are intact, and more follow.
    Intact(u64, ScrubPosition),
    /// All durable records were verified.
    Done,
    /// The log is damaged.
    Damaged(Damage),
}

impl Scrubber {
    /// Verifies about `bytes` of records. Blocks.
    ///
    /// # Errors
    /// An I/O error that says nothing about the file, such as too many open files.
    pub fn step(&self, mut position: ScrubPosition, bytes: u64) -> io::Result<Scrubbed> {
        if position.segment < self.rotation.oldest() {
            position = ScrubPosition { segment: self.rotation.oldest(), offset: 0 };
        }

        let durable = self.witness.current();
        if (position.segment, position.offset) >= durable.position() {
            return Ok(Scrubbed::Done);
        }

        let end = if position.segment == durable.segment { durable.end.offset } else { u64::MAX };
        let reason = match with_retries(|| self.verify(position, end, bytes)) {
            Ok(Some(intact)) => return Ok(intact),
            // The segment was purged meanwhile.
            _ if position.segment < self.rotation.oldest() => return Ok(Scrubbed::Intact(0, position)),
            Ok(None) => "the record's checksum is wrong",
            Err(error) if error.kind() == io::ErrorKind::NotFound => "the segment is missing",
            Err(error) if is_media_error(&error) => "the disk can't read it",
            Err(error) => return Err(error),
        };
        Ok(Scrubbed::Damaged(Damage { segment: position.segment, offset: position.offset, reason }))
    }

    /// Whether the open segment still has its name. Writes to a deleted file succeed, but a start would not find them.
    /// Blocks.
    ///
    /// # Errors
    /// An I/O error.
    pub fn is_end_in_place(&self) -> io::Result<bool> {
        let Some((number, inode)) = *self.rotation.open_file.read() else { return Ok(true) };
        match with_retries(|| self.files.open(&segment::name(number))) {
            // The segment was purged meanwhile.
            _ if number < self.rotation.oldest() => Ok(true),
            Ok(file) => Ok(file.inode().zip(inode).is_none_or(|(found, own)| found == own)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Removes the segments that a repair has set aside. Blocks.
    pub(crate) fn remove_set_aside(&self) -> io::Result<()> {
        self.files
            .list()?
            .iter()
            .filter(|name| name.ends_with(SET_ASIDE))
            .try_for_each(|name| self.files.remove(name))
    }

    /// Verifies the witness, and writes it again if it is damaged. Returns whether it was. Blocks.
    ///
    /// # Errors
    /// An I/O error.
    pub fn repair_witness(&self) -> io::Result<bool> {
        self.witness.repair()
    }

    /// Whether the witness exists. It does not if the disk had no space for it.
    pub fn has_witness(&self) -> bool {
        self.witness.exists()
    }

    /// Verifies the records from `position` on, but none after `end`. Returns `None` if the first one is damaged.
    fn verify(&self, position: ScrubPosition, end: u64, bytes: u64) -> io::Result<Option<Scrubbed>> {
        let ScrubPosition { segment, offset: start } = position;
        let file = self.files.open(&segment::name(segment))?;
        let available = file.size()?.min(end).saturating_sub(start);
        if available < FRAME as u64 {
            return Ok(None);
        }

        // A step has at least one whole record.
        let mut frame = [0; FRAME];
        file.read_at(&mut frame, start)?;
        let first_length = FRAME as u64 + u64::from(frame.as_slice().get_u32_le());
        let mut records = vec![0; first_length.max(bytes).min(available) as usize];
        file.read_uncached_at(&mut records, start)?;

        let mut verified = 0;
        while let Some(body) = format::intact_body(segment, start + verified, &records[verified as usize..]) {
            verified += (FRAME + body.len()) as u64;
            if format::kind(body) == Some(RecordKind::Seal) {
                return Ok(Some(Scrubbed::Intact(
                    verified,
                    ScrubPosition { segment: segment + 1, offset: 0 },
                )));
            }
        }

        if verified == 0 {
            return Ok(None);
        }
        let next = ScrubPosition { segment, offset: start + verified };
        Ok(Some(Scrubbed::Intact(verified, next)))
    }
}
