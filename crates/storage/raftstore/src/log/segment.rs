//! Segment files of a log: the open one, the sealed ones, and the change from one to the next.

use super::format::{FRAME, RecordBuilder, RecordKind};
use super::index::SegmentFile;
use super::marker::{self, Marker, RecordsEnd};
use super::witness::WitnessFile;
use super::{Backlog, HardState, Options, Rotation};
use crate::crash_point::CrashPoint;
use crate::files::{File, Files, is_disk_full, remove_if_exists};
use crate::histograms::timed;
use metrics::{Gauge, Histogram};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Bytes of a seal.
pub(super) const SEAL: u64 = FRAME as u64 + 1;

/// All segments, oldest first.
#[derive(Debug)]
pub(super) struct Segments {
    pub(super) sealed: VecDeque<SealedSegment>,
    pub(super) open: Option<OpenSegment>,
    /// Index of the last durable entry, or of the last purged one if there is none.
    pub(super) last: u64,
    /// Size of all files in bytes.
    pub(super) size: Arc<AtomicU64>,
    pub(super) rotation: Arc<Rotation>,
    pub(super) witness: Arc<WitnessFile>,
    /// Durations of syncs, which dominate write latency.
    pub(super) sync_seconds: Histogram,
    /// Bytes of the records written since the start. It is a gauge in etcd.
    pub(super) written_bytes: Gauge,
}

/// A segment that ends with a seal.
#[derive(Debug)]
pub(super) struct SealedSegment {
    pub(super) number: u64,
    pub(super) size: u64,
    /// No entry in it has a higher index.
    pub(super) last: u64,
}

/// The segment that is written.
#[derive(Debug)]
pub(super) struct OpenSegment {
    pub(super) number: u64,
    pub(super) file: Arc<dyn File>,
    pub(super) size: u64,
    /// Offset of the next record.
    pub(super) at: u64,
    pub(super) last: u64,
}

/// Location of a written record.
pub(super) struct Written {
    pub(super) segment: SegmentFile,
    pub(super) offset: u64,
}

/// File name of segment `number`.
pub(super) fn name(number: u64) -> String {
    format!("{number:016x}.log")
}

/// Number of the segment with this file name; `None` for other files.
pub(super) fn number(name: &str) -> Option<u64> {
    let digits = name.strip_suffix(".log").filter(|digits| digits.len() == 16)?;
    u64::from_str_radix(digits, 16).ok()
}

impl Segments {
    /// Writes a record and syncs it; begins a new segment when the open one is full or ended. `last` is the index at
    /// which the log ends after the record; `before` is the hard state before it.
    pub(super) fn write(
        &mut self,
        files: &dyn Files,
        options: &Options,
        record: RecordBuilder,
        last: u64,
        before: &HardState,
        backlog: &Backlog,
    ) -> io::Result<Written> {
        let length = record.len() as u64;
        // The space of the seal stays free, so that a segment can be sealed on a full disk.
        let is_full = |open: &OpenSegment| open.at + length + SEAL > marker::offset(open.size);
        if self.open.as_ref().is_none_or(|open| is_full(open) || self.rotation.is_ended(open.number)) {
            self.begin_next(files, options, length, before, backlog)?;
        }

        // Each record is synced before the next one is written. So only the last one can be incomplete after a
        // crash, which is how recovery tells a crash from damage.
        let open = self.open.as_mut().expect("a segment is open");
        let offset = open.at;
        let written = RecordsEnd { offset: offset + length, last };
        open.file.write_at(&record.finish(open.number, offset), offset)?;
        #[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
        self.written_bytes.increment(length as f64);
        // After the record, so that the end of the process can't leave a marker that announces an incomplete one.
        let marker = Marker { synced: RecordsEnd { offset, last: self.last }, written };
        marker.write(open.number, &*open.file, open.size)?;
        timed(&self.sync_seconds, || open.file.sync())?;
        backlog.note_sync();

        open.at = written.offset;
        open.last = open.last.max(last);
        self.last = last;
        self.rotation.note_unused(open);
        self.witness.note_end(written)?;

        // One zeroed block would destroy these records and their marker, so only the witness can show their loss.
        if written.offset > marker::block_offset(open.size) {
            self.witness.save(|_| ())?;
            backlog.note_sync();
        }
        Ok(Written { segment: SegmentFile { number: open.number, file: Arc::clone(&open.file) }, offset })
    }

    fn begin_next(
        &mut self,
        files: &dyn Files,
        options: &Options,
        length: u64,
        before: &HardState,
        backlog: &Backlog,
    ) -> io::Result<()> {
        // The seal is durable before the next segment exists: recovery takes an older segment without one for damage.
        if let Some(open) = &self.open {
            open.file
                .write_at(&RecordBuilder::new(RecordKind::Seal).finish(open.number, open.at), open.at)?;
            open.file.sync()?;
            backlog.note_sync();
        }

        if let Some(open) = self.open.take() {
            self.sealed.push_back(SealedSegment { number: open.number, size: open.size, last: open.last });
        }

        let number = self.sealed.back().map_or(1, |sealed| sealed.number + 1);
        // The header repeats the hard state, so that it survives the removal of the older segments.
        let header = RecordBuilder::header(number, before).finish(number, 0);
        let at = header.len() as u64;

        // A crash here can leave a segment without a header, which recovery removes. The directory is synced before
        // the first batch is written: a power loss would otherwise lose the file with acknowledged entries in it.
        let needed = marker::segment_size(at + length + SEAL);
        let (size, file) = create(files, &name(number), options.segment_bytes, needed)?;
        let end = RecordsEnd { offset: at, last: self.last };
        file.write_at(&header, 0)?;
        Marker::at(end).write(number, &*file, size)?;
        file.sync()?;
        backlog.note_sync();
        files.sync()?;
        backlog.note_sync();

        // From now on, a start notices if this segment is missing.
        self.witness.save(|witness| {
            witness.segment = number;
            witness.end = end;
            witness.last_record = at;
        })?;
        backlog.note_sync();

        self.size.fetch_add(size, Ordering::Relaxed);
        self.rotation.note_created(number, &*file);
        self.open = Some(OpenSegment { number, file, size, at, last: 0 });

        Ok(())
    }

    /// Removes the oldest segments that have no entries after `purged`. Each removal is synced before the next one, so
    /// that a crash never leaves a gap.
    pub(super) fn remove_up_to(
        &mut self,
        files: &dyn Files,
        purged: u64,
        backlog: &Backlog,
    ) -> io::Result<()> {
        while let Some(oldest) = self.sealed.front().filter(|oldest| oldest.last <= purged) {
            self.rotation.note_oldest(oldest.number + 1);
            remove_if_exists(files, &name(oldest.number))?;
            CrashPoint::LogSegmentRemoved.reach();
            files.sync()?;
            backlog.note_sync();

            self.size.fetch_sub(oldest.size, Ordering::Relaxed);
            self.rotation.note_removed(oldest.number);
            self.sealed.pop_front();
        }
        Ok(())
    }
}

/// Creates the file of a segment. On a nearly full disk it is smaller than `size`, but has at least `needed` bytes:
/// deletions and compactions, which free space, are written to the log first.
fn create(files: &dyn Files, name: &str, size: u64, needed: u64) -> io::Result<(u64, Arc<dyn File>)> {
    let mut size = size.max(needed);
    loop {
        match files.create(name, size) {
            Err(error) if is_disk_full(&error) && size > needed => {
                size = needed.max(size / 4);
            }
            created => return Ok((size, created?)),
        }
    }
}
