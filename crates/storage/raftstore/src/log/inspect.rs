//! Reads an existing log without changing it, and finds out what is left of it.
//!
//! ```text
//! segments   header | batch | batch | ?????? | batch | seal      header | batch | ??? |       marker
//! runs       '------- first run ----'        '------------- second run ---------'
//! damage                             '------'                                    '---' the end, see end.rs
//! ```
//!
//! Each record is synced before the next one is written. So an invalid record is damage if an intact one follows it.
//! The lost records may have removed entries, so the records after them begin a run of their own.

use super::end::{self, Tail};
use super::format::{self, FRAME, Operation, RecordKind};
use super::index::{Index, SegmentFile};
use super::marker::{self, Marker};
use super::search::{Progress, find_record};
use super::segment::{self, SealedSegment};
use super::witness::{WITNESS_FILE, Witness};
use super::{Damage, LogReader, OpenError, Options, Purged};
use crate::files::{File, Files, is_media_error, with_retries};
use bytes::{Bytes, BytesMut};
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;

/// Name of the directory in errors.
pub(super) const DIRECTORY: &str = "the log directory";
/// Unit in which a file is read after an I/O error, in bytes.
const BLOCK: usize = 4096;
/// Stands for the bytes that can't be read. Zeros would look like space that was never written.
const UNREADABLE: u8 = 0xff;

/// Where the witness of a log is.
#[derive(Clone, Debug)]
pub struct WitnessLocation {
    /// The directory of the file.
    pub directory: Arc<dyn Files>,
    /// Whether the file was created before. The log of an earlier release has neither a witness nor markers.
    pub is_expected: bool,
}

/// A log as it is on disk.
#[derive(Debug)]
pub struct FoundLog {
    pub(super) files: Arc<dyn Files>,
    pub(super) options: Options,
    pub(super) location: Option<WitnessLocation>,
    pub(super) witness: Option<Witness>,
    /// Numbers of the existing segments, in order.
    pub(super) numbers: Vec<u64>,
    /// The runs of consecutive records, oldest first. There is at least one, which may be empty.
    pub(super) runs: Vec<LogReader>,
    pub(super) damage: Vec<Damage>,
    pub(super) has_read_errors: bool,
    pub(super) sealed: VecDeque<SealedSegment>,
    /// The newest segment, unless its creation was interrupted.
    pub(super) newest: Option<Tail>,
    /// The lowest index of an intact entry in each segment.
    first_entries: BTreeMap<u64, u64>,
}

impl FoundLog {
    /// Reads all segments.
    ///
    /// # Errors
    /// [`OpenError::Io`]. Damage is no error, and neither is a part of a file that the disk can't read.
    pub fn read(
        files: Arc<dyn Files>,
        location: Option<WitnessLocation>,
        options: Options,
    ) -> Result<FoundLog, OpenError> {
        let witness = location.as_ref().map(|location| Witness::read(&*location.directory)).transpose();
        let witness = witness.map_err(OpenError::io(WITNESS_FILE))?;
        let has_read_errors = witness.as_ref().is_some_and(|read| read.as_ref().is_err_and(is_media_error));
        let witness = witness.and_then(Result::ok);

        let names = with_retries(|| files.list()).map_err(OpenError::io(DIRECTORY))?;
        let mut numbers: Vec<u64> = names.iter().filter_map(|name| segment::number(name)).collect();
        numbers.sort_unstable();

        let mut found = FoundLog {
            files,
            options,
            location,
            witness,
            numbers,
            runs: vec![LogReader::new(Index::new(options.cached_bytes))],
            damage: Vec::new(),
            has_read_errors,
            sealed: VecDeque::new(),
            newest: None,
            first_entries: BTreeMap::new(),
        };
        found.read_segments()?;
        found.check_beginning();
        found.damage.extend(found.damage_at_end());
        Ok(found)
    }

    /// What is damaged. A log with damage opens only after its damaged segments were [dropped](Self::drop_damaged).
    pub fn damage(&self) -> &[Damage] {
        &self.damage
    }

    /// Whether the disk has returned an error for some file. The error may pass.
    pub fn has_read_errors(&self) -> bool {
        self.has_read_errors
    }

    /// The runs of consecutive records, oldest first. A log without damage has exactly one.
    pub fn runs(&self) -> &[LogReader] {
        &self.runs
    }

    /// An index after which the damaged segments, and those before them, have no entry that the log needs. `None` if no
    /// such index is known.
    pub fn damaged_through(&self) -> Option<u64> {
        match self.first_entry_after_damage() {
            Some(first) => Some(first.saturating_sub(1)),
            None => self.last_written(),
        }
    }

    /// The number of the newest segment that has damage, or is missing.
    pub(super) fn last_damaged_segment(&self) -> Option<u64> {
        self.damage.iter().map(|damage| damage.segment).max()
    }

    /// The entry with which the log begins without the segments up to the last damaged one; `None` if it is empty then.
    pub(super) fn first_entry_after_damage(&self) -> Option<u64> {
        let later = self.first_entries.range(self.last_damaged_segment()? + 1..);
        let first = later.map(|(_, first)| *first).min()?;
        self.run().range().is_some_and(|(_, last)| last >= first).then_some(first)
    }

    /// Whether the last intact record is followed by bytes that are not a record.
    pub fn has_incomplete_record(&self) -> bool {
        self.newest.as_ref().is_some_and(|newest| newest.invalid_bytes > 0)
    }

    /// Whether the log has no segment.
    pub fn is_empty(&self) -> bool {
        self.numbers.is_empty()
    }

    /// Size of the segments in bytes.
    pub fn size(&self) -> u64 {
        let open = self.newest.as_ref().filter(|newest| !newest.is_sealed).map_or(0, |open| open.size);
        open + self.sealed.iter().map(|sealed| sealed.size).sum::<u64>()
    }

    /// Whether the witness is missing or damaged.
    pub fn has_lost_witness(&self) -> bool {
        self.witness.is_none() && self.expects_witness()
    }

    pub(super) fn expects_witness(&self) -> bool {
        self.location.as_ref().is_some_and(|location| location.is_expected)
    }

    /// Whether the member has closed the log, and has not crashed.
    pub fn was_closed(&self) -> bool {
        self.witness.as_ref().is_some_and(|witness| witness.is_closed)
    }

    /// All copies of the vote that are left.
    pub fn votes(&self) -> Vec<Bytes> {
        let witnessed = self.witness.as_ref().and_then(|witness| witness.vote.clone());
        self.runs.iter().filter_map(|run| run.state().vote).chain(witnessed).collect()
    }

    /// Records that there must be a segment with a header, although no witness says so.
    pub fn expect_segments(&mut self) {
        if self.newest.is_none() && self.damage.is_empty() {
            self.note_damage(self.numbers.last().copied().unwrap_or(1), 0, "the segment is missing or empty");
        }
    }

    fn note_damage(&mut self, segment: u64, offset: u64, reason: &'static str) {
        self.damage.push(Damage { segment, offset, reason });
    }

    /// The newest run.
    pub(crate) fn run(&self) -> &LogReader {
        self.runs.last().expect("there is at least one run")
    }

    fn begin_run(&mut self) {
        self.runs.push(LogReader::new(Index::new(self.options.cached_bytes)));
    }

    fn read_segments(&mut self) -> Result<(), OpenError> {
        let numbers = self.numbers.clone();
        // All segments use one buffer: allocating memory for each takes longer than reading it.
        let mut buffer = BytesMut::new();
        let mut progress = Progress::begin();

        for (at, number) in numbers.iter().copied().enumerate() {
            if progress.is_due() {
                tracing::info!(segment = number, read = at, total = numbers.len(), "recovering the log");
            }

            // Segments are created and removed one at a time, each with a sync of the directory. So no crash leaves a
            // gap.
            if let Some(previous) = numbers[..at].last().filter(|previous| **previous + 1 != number) {
                self.note_damage(previous + 1, 0, "the segment is missing, but there are newer ones");
                self.begin_run();
            }

            let file = match with_retries(|| self.read_file(number, &mut buffer)) {
                Ok(file) => file,
                Err(error) if is_media_error(&error) => {
                    self.has_read_errors = true;
                    self.note_damage(number, 0, "the disk can't read it");
                    self.begin_run();
                    continue;
                }
                Err(error) => return Err(OpenError::io(&segment::name(number))(error)),
            };

            let bytes = buffer.freeze();
            self.read_records(&SegmentFile { number, file }, &bytes, &mut progress);
            buffer = bytes.try_into_mut().unwrap_or_default();
        }
        Ok(())
    }

    /// Reads a segment into `buffer`, around the blocks that the disk can't read.
    fn read_file(&mut self, number: u64, buffer: &mut BytesMut) -> io::Result<Arc<dyn File>> {
        let file = self.files.open(&segment::name(number))?;
        let size = usize::try_from(file.size()?).map_err(|_| io::ErrorKind::FileTooLarge)?;
        buffer.resize(size, 0);
        if file.read_at(buffer, 0).is_ok() {
            return Ok(file);
        }

        for (offset, block) in (0..).step_by(BLOCK).zip(buffer.chunks_mut(BLOCK)) {
            match with_retries(|| file.read_at(block, offset)) {
                Err(error) if is_media_error(&error) => {
                    // One message for the segment is enough.
                    if self.damage.last().is_none_or(|damage| damage.segment != number) {
                        self.note_damage(number, offset, "the disk can't read it");
                    }
                    self.has_read_errors = true;
                    block.fill(UNREADABLE);
                }
                read => read?,
            }
        }
        Ok(file)
    }

    /// Applies the intact records of a segment to the runs.
    fn read_records(&mut self, segment: &SegmentFile, bytes: &Bytes, progress: &mut Progress) {
        let number = segment.number;
        let mut tail = Tail::new(segment, bytes.len() as u64);
        let mut last_record = 0;

        while !tail.is_sealed {
            let offset = tail.end;
            let Some((body, operations)) = read_record(bytes, number, offset) else {
                let Some(next) = find_next_record(bytes, number, offset, progress) else { break };
                self.note_damage(number, offset, "the record's checksum is wrong, and a good one follows it");
                self.begin_run();
                tail.end = next;
                continue;
            };

            for operation in operations {
                if let Operation::Entry { index, .. } = operation {
                    tail.last_entry = tail.last_entry.max(index);
                    let first = self.first_entries.entry(number).or_insert(index);
                    *first = index.min(*first);
                }
                self.replay(segment, offset, operation);
            }
            last_record = offset;
            tail.has_batches |= format::kind(&body) == Some(RecordKind::Batch);
            tail.end = offset + (FRAME + body.len()) as u64;
            tail.is_sealed = format::kind(&body) == Some(RecordKind::Seal);
        }

        let is_newest = self.numbers.last() == Some(&number);
        if tail.is_sealed {
            self.sealed.push_back(SealedSegment { number, size: tail.size, last: tail.last_entry });
        } else if !is_newest {
            self.note_damage(number, tail.end, "the record's checksum is wrong, and newer segments exist");
            self.begin_run();
            return;
        }

        tail.marker = Marker::read(number, bytes);
        // A crash during the creation of a segment leaves it without a header. It gets entries only after the witness
        // has its number.
        let is_witnessed = self.witness.as_ref().is_some_and(|witness| witness.segment >= number);
        let has_batches = tail.marker.is_some_and(|marker| marker.synced.offset < marker.written.offset);
        if tail.end > 0 || is_witnessed || has_batches {
            tail.describe(bytes, last_record);
            self.newest = Some(tail);
        }
    }

    /// Applies an operation of the record at `offset` to the newest run.
    fn replay(&mut self, segment: &SegmentFile, offset: u64, operation: Operation) {
        if let Operation::Entry { index, .. } = operation
            && self.run().range().is_some_and(|(_, last)| index != last + 1)
        {
            self.note_damage(segment.number, offset, "an entry does not follow the one before it");
            self.begin_run();
        }

        // The bytes are copied, so that they don't keep the whole segment in memory.
        let copied = |bytes: &Bytes| Bytes::copy_from_slice(bytes);
        let mut run = self.run().index.write();
        match operation {
            Operation::Entry { index, position } => {
                run.add_written(index, segment, position.after(offset + FRAME as u64));
            }
            Operation::Vote(vote) => run.state_mut().vote = Some(copied(&vote)),
            Operation::Committed(committed) => run.state_mut().committed = Some(copied(&committed)),
            Operation::Truncate(from) => run.truncate(from),
            Operation::Purge(purged) => run.purge(Purged { index: purged.index, id: copied(&purged.id) }),
        }
    }

    /// Checks that only purged entries are missing before the first one.
    fn check_beginning(&mut self) {
        let purged = self.run().state().purged.map(|purged| purged.index);
        let is_complete = match (self.run().range(), purged) {
            (Some((first, _)), Some(purged)) => first == purged + 1,
            (Some((first, _)), None) => first <= 1,
            (None, _) => {
                let marked_last = self.newest.as_ref().and_then(Tail::marked_last);
                marked_last.unwrap_or_default() <= purged.unwrap_or_default()
            }
        };

        if !is_complete && self.damage.is_empty() {
            let missing = self.numbers[0].saturating_sub(1);
            self.note_damage(missing, 0, "the segment is missing, but its entries were not purged");
        }
    }
}

/// Body and operations of the record at `offset`; `None` when it is not intact.
fn read_record(bytes: &Bytes, segment: u64, offset: u64) -> Option<(Bytes, Vec<Operation>)> {
    let body = format::intact_body(segment, offset, bytes.get(usize::try_from(offset).ok()?..)?)?;
    let body = bytes.slice_ref(body);

    let operations = match (format::kind(&body)?, offset) {
        (RecordKind::Header, 0) => format::read_header(&body, segment)?,
        (RecordKind::Batch, 1..) => format::read_batch(&body)?,
        (RecordKind::Seal, 1..) => Vec::new(),
        _ => return None,
    };
    Some((body, operations))
}

/// Offset of the first intact record after the invalid one at `offset`.
fn find_next_record(bytes: &Bytes, segment: u64, offset: u64, progress: &mut Progress) -> Option<u64> {
    let invalid = usize::try_from(offset).ok()?;
    let records_end = usize::try_from(marker::offset(bytes.len() as u64)).ok()?;

    // Nothing was ever written after the last byte that is not zero.
    let written_end = invalid + end::written_len(bytes.get(invalid..records_end)?);
    let found = find_record(bytes, segment, invalid + 1..written_end.max(invalid + 1), progress)?;
    Some(found as u64)
}
