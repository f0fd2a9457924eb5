//! Makes a log that was read ready for writing: one without damage is continued, and damaged segments are set aside.
//!
//! The log may have been read from the page cache: after a crash or a failed sync that can contain bytes that are not on
//! disk, and a later sync skips those that a failed one lost. Every record but the last was synced before the next one
//! was written, so only the last one is written and synced again.

use super::end::Tail;
use super::format::RecordBuilder;
use super::inspect::{DIRECTORY, FoundLog};
use super::marker::{self, Marker, RecordsEnd};
use super::segment::{self, OpenSegment, SEAL, Segments};
use super::witness::{WITNESS_FILE, Witness, WitnessFile};
use super::writer::Writer;
use super::{HardState, Log, OpenError, Rotation, Scrubber};
use crate::files::Files;
use crate::histograms::LOG_SYNC;
use bytes::Bytes;
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

/// Name of the empty segment that follows a damaged log, until it is complete.
const REPLACEMENT: &str = "replacement.unfinished";

/// Suffix of the files that were set aside.
pub(super) const SET_ASIDE: &str = ".damaged";

impl FoundLog {
    /// Makes the content durable, erases an incomplete record at the end, and starts the writer. `vote` is the
    /// latest of the [votes](Self::votes), which the witness keeps.
    ///
    /// # Errors
    /// [`OpenError`]; no intact record was changed.
    pub fn open(self, vote: Option<Bytes>) -> Result<Log, OpenError> {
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
            rotation.note_unused(open);
        }
        let segments = Segments {
            sealed,
            open,
            last,
            size,
            rotation: Arc::clone(&rotation),
            witness: Arc::clone(&witness),
            sync_seconds: metrics::histogram!(LOG_SYNC),
            written_bytes: metrics::gauge!("etcd_disk_wal_write_bytes_total"),
        };

        let index = Arc::clone(&reader.index);
        let scrubber = Scrubber { files: Arc::clone(&files), rotation: Arc::clone(&rotation), witness };
        let writer = Writer::start(files, options, Arc::clone(&index), segments);
        Ok(Log { index, reader, rotation, scrubber, writer })
    }

    /// Sets the damaged segments aside, with all before them, and returns the rest of the log. A snapshot must have the
    /// entries up to [`damaged_through`](Self::damaged_through), and the caller must purge them after it has opened the
    /// log. If no entry is left, the log begins again with the hard state `empty`. After a crash, the next start finds
    /// the damage again.
    ///
    /// # Errors
    /// [`OpenError::Io`].
    pub fn drop_damaged(self, empty: &HardState) -> Result<FoundLog, OpenError> {
        assert!(
            self.damaged_through().is_some(),
            "the damaged segments may have entries that no snapshot has"
        );
        let last_dropped = match self.first_entry_after_damage().and(self.last_damaged_segment()) {
            Some(damaged) => damaged,
            None => {
                let newest =
                    self.numbers.last().copied().max(self.last_damaged_segment()).unwrap_or_default();
                write_empty_segment(&*self.files, newest + 1, empty).map_err(OpenError::io(REPLACEMENT))?;
                newest
            }
        };

        let FoundLog { files, options, location, numbers, runs, newest, .. } = self;
        // Open files would keep their disk space.
        drop((runs, newest));
        for name in numbers.into_iter().filter(|number| *number <= last_dropped).map(segment::name) {
            set_aside(&*files, &name).map_err(OpenError::io(&name))?;
        }

        let mut rest = FoundLog::read(files, location, options)?;
        rest.damage.retain(|damage| damage.segment > last_dropped);
        Ok(rest)
    }
}

/// Sets all segments in `files` aside, and the witness in `data_dir`, so that a new log can begin there. Blocks.
pub(crate) fn set_log_aside(files: &dyn Files, data_dir: &dyn Files) -> io::Result<()> {
    for name in files.list()?.iter().filter(|name| is_segment(name)) {
        set_aside(files, name)?;
    }
    if data_dir.list()?.iter().any(|name| name == WITNESS_FILE) {
        set_aside(data_dir, WITNESS_FILE)?;
    }
    Ok(())
}

/// Whether this is the name of a segment.
pub(crate) fn is_segment(name: &str) -> bool {
    segment::number(name).is_some()
}

fn set_aside(files: &dyn Files, name: &str) -> io::Result<()> {
    files.rename(name, &format!("{name}{SET_ASIDE}"))?;
    files.sync()
}

/// Writes a segment that has only its header. It gets its name when it is complete.
fn write_empty_segment(files: &dyn Files, number: u64, state: &HardState) -> io::Result<()> {
    let header = RecordBuilder::header(number, state).finish(number, 0);
    let last = state.purged.as_ref().map_or(0, |purged| purged.index);
    let end = RecordsEnd { offset: header.len() as u64, last };
    let size = marker::segment_size(end.offset + SEAL);

    let file = files.create(REPLACEMENT, size)?;
    file.write_at(&header, 0)?;
    Marker::at(end).write(number, &*file, size)?;
    file.sync()?;

    files.rename(REPLACEMENT, &segment::name(number))?;
    files.sync()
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
