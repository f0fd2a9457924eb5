//! Makes a log that was read ready for writing: one without damage is continued, and one with damage is replaced.
//!
//! The log may have been read from the page cache: after a crash or a failed sync that can contain bytes that are not on
//! disk, and a later sync skips those that a failed one lost. Every record but the last was synced before the next one
//! was written, so only the last one is written and synced again.

use super::end::Tail;
use super::format::{RecordBuilder, RecordKind};
use super::inspect::{DIRECTORY, FoundLog};
use super::marker::{self, Marker, RecordsEnd};
use super::segment::{self, OpenSegment, SEAL, Segments};
use super::witness::{WITNESS_FILE, Witness, WitnessFile};
use super::writer::Writer;
use super::{HardState, Log, LogReader, OpenError, Options, Rotation, Scrubber};
use crate::compression::Compression;
use crate::files::{File, Files};
use crate::histograms::LOG_SYNC;
use bytes::Bytes;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

/// Name of the segment that replaces a damaged log, until it is complete.
const REPLACEMENT: &str = "replacement.unfinished";

/// A replacement skips one number. If older segments are left behind, the gap shows that it does not continue them.
const REPLACEMENT_STEP: u64 = 2;

/// Suffix of the segments of a damaged log. A member can't know all that they contain, so only an operator removes them.
pub(super) const SET_ASIDE: &str = ".damaged";

/// A complete segment that can replace a damaged log.
#[derive(Debug)]
pub struct Replacement {
    damaged: FoundLog,
    number: u64,
}

impl FoundLog {
    /// Makes the content durable, erases an incomplete record at the end, and starts the writer. New entries are
    /// compressed while `compression` is on. `vote` is the latest of the [votes](Self::votes), which the witness keeps.
    ///
    /// # Errors
    /// [`OpenError`]; no intact record was changed.
    pub fn open(self, vote: Option<Bytes>, compression: Compression) -> Result<Log, OpenError> {
        if let Some(damage) = self.damage.first() {
            return Err(OpenError::Damaged(*damage));
        }

        let reader = self.run().clone();
        let size = Arc::new(AtomicU64::new(self.size()));
        let FoundLog { files, options, location, witness: found_witness, numbers, sealed, newest, .. } = self;

        let newest_number = newest.as_ref().map_or(0, |tail| tail.segment.number);
        let last = reader.index.read().last().unwrap_or_default();
        let end = RecordsEnd { offset: newest.as_ref().map_or(0, |tail| tail.end), last };
        if let Some(tail) = &newest {
            make_durable(tail, end).map_err(OpenError::io(&segment::name(newest_number)))?;
        }
        if let Some(interrupted) = numbers.last().filter(|number| **number > newest_number) {
            let name = segment::name(*interrupted);
            files.remove(&name).map_err(OpenError::io(&name))?;
        }
        // The last process may also have created or removed a segment, and ended before it synced the directory.
        files.sync().map_err(OpenError::io(DIRECTORY))?;

        let current =
            Witness { segment: newest_number, end, last_record: end.offset, is_closed: false, vote };
        let witness =
            WitnessFile::open(location.map(|location| location.directory), found_witness.is_some(), current);
        let witness = Arc::new(witness.map_err(OpenError::io(WITNESS_FILE))?);

        let open = newest.filter(|tail| !tail.is_sealed).map(|tail| OpenSegment {
            number: newest_number,
            file: tail.segment.file,
            size: tail.size,
            at: tail.end,
            last: tail.last_entry,
        });
        let rotation = Arc::new(Rotation::new(numbers.first().copied().unwrap_or(1), newest_number));
        if let Some(open) = &open {
            rotation.note_created(open.number, &*open.file);
        }
        let segments = Segments {
            sealed,
            open,
            last,
            size,
            rotation: Arc::clone(&rotation),
            witness: Arc::clone(&witness),
            sync_seconds: metrics::histogram!(LOG_SYNC),
        };

        let index = Arc::clone(&reader.index);
        let scrubber = Scrubber { files: Arc::clone(&files), rotation: Arc::clone(&rotation), witness };
        let writer = Writer::start(files, options, Arc::clone(&index), segments, compression);
        Ok(Log { index, reader, rotation, scrubber, writer })
    }

    /// Writes a single segment with this hard state and these entries of the [runs](Self::runs), and reads it back. The
    /// log itself is not changed yet, so a disk that fails as a whole destroys nothing.
    ///
    /// # Errors
    /// [`OpenError::Io`].
    pub fn write_replacement(
        self,
        state: &HardState,
        entries: &[(LogReader, Range<u64>)],
    ) -> Result<Replacement, OpenError> {
        let witnessed = self.witness.as_ref().map_or(0, |witness| witness.segment);
        let number =
            self.numbers.last().map_or(witnessed, |newest| witnessed.max(*newest)) + REPLACEMENT_STEP;

        write_segment(&*self.files, self.options, number, state, entries)
            .map_err(OpenError::io(REPLACEMENT))?;
        Ok(Replacement { damaged: self, number })
    }
}

impl Replacement {
    /// Sets the damaged log aside, and reads the new one. After a crash, the next start finds the damage again.
    ///
    /// # Errors
    /// [`OpenError::Io`].
    pub fn install(self) -> Result<FoundLog, OpenError> {
        let FoundLog { files, options, location, numbers, runs, newest, .. } = self.damaged;
        // Open files would keep their disk space.
        drop((runs, newest));

        files.rename(REPLACEMENT, &segment::name(self.number)).map_err(OpenError::io(REPLACEMENT))?;
        files.sync().map_err(OpenError::io(DIRECTORY))?;
        for name in numbers.into_iter().map(segment::name) {
            let renamed = files.rename(&name, &format!("{name}{SET_ASIDE}"));
            renamed.and_then(|()| files.sync()).map_err(OpenError::io(&name))?;
        }
        FoundLog::read(files, location, options)
    }
}

impl Scrubber {
    /// Copies this hard state and these entries of the open log to a new segment, because its own segments are damaged or
    /// deleted. A start reads that segment like a replacement. The log must not be written any more. Blocks.
    pub(crate) fn write_copy(
        &self,
        options: Options,
        state: &HardState,
        entries: (LogReader, Range<u64>),
    ) -> io::Result<()> {
        let number = self.witness.current().segment + REPLACEMENT_STEP;
        write_segment(&*self.files, options, number, state, &[entries])?;

        self.rotation.copy.get_or_init(|| number);
        self.files.rename(REPLACEMENT, &segment::name(number))?;
        self.files.sync()
    }
}

fn write_segment(
    files: &dyn Files,
    options: Options,
    number: u64,
    state: &HardState,
    entries: &[(LogReader, Range<u64>)],
) -> io::Result<()> {
    let file = files.create(REPLACEMENT, 0)?;
    let mut end = RecordsEnd { offset: 0, last: state.purged.as_ref().map_or(0, |purged| purged.index) };
    end.offset += write_verified(&*file, RecordBuilder::header(number, state), number, 0)?;

    for (run, range) in entries {
        let mut from = range.start;
        while from < range.end {
            let batch = run.read(from..range.end, options.batch_bytes)?;
            end.last = batch.last().ok_or(io::ErrorKind::UnexpectedEof)?.index;
            from = end.last + 1;

            let mut record = RecordBuilder::new(RecordKind::Batch);
            for entry in &batch {
                record.entry(entry);
            }
            end.offset += write_verified(&*file, record, number, end.offset)?;
        }
    }

    // The space of the seal is written, too, so that it is allocated when the disk is full.
    let size = marker::segment_size(end.offset + SEAL);
    file.write_at(&vec![0; (size - end.offset) as usize], end.offset)?;
    Marker::at(end).write(number, &*file, size)?;
    file.sync()
}

/// Writes a record at `offset` and reads it back. Returns its length.
fn write_verified(file: &dyn File, record: RecordBuilder, segment: u64, offset: u64) -> io::Result<u64> {
    let bytes = record.finish(segment, offset);
    file.write_at(&bytes, offset)?;

    let mut read = vec![0; bytes.len()];
    file.read_at(&mut read, offset)?;
    if read != bytes {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the disk returns other bytes than were written",
        ));
    }
    Ok(bytes.len() as u64)
}

/// Makes the end of the newest segment durable: its last intact record, zeros after it, and its marker.
fn make_durable(tail: &Tail, end: RecordsEnd) -> io::Result<()> {
    let file = &*tail.segment.file;

    // An incomplete record is erased, because a shorter one would overwrite only its beginning. The next recovery
    // would find the rest.
    if tail.invalid_bytes > 0 {
        let (segment, bytes) = (tail.segment.number, tail.invalid_bytes);
        tracing::warn!(segment, at = tail.end, bytes, "dropped an incomplete record at the end of the log");
        file.write_at(&vec![0; tail.invalid_bytes], tail.end)?;
    }

    // The last record may be intact only in the page cache, and this member is about to rely on it.
    file.rewrite_at(&tail.last_record, tail.end - tail.last_record.len() as u64)?;
    file.sync()?;

    // Only now may the marker say that the record is durable.
    if !tail.is_sealed && tail.end + SEAL <= marker::offset(tail.size) {
        Marker::at(end).write(tail.segment.number, file, tail.size)?;
        file.sync()?;
    }
    Ok(())
}
