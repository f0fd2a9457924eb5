//! Decides whether a log ends where its last completed sync has left it.
//!
//! Each record is synced before the next one is written, so a crash can interrupt only the last one. A start cuts that
//! record off if it lacks whole sectors, and neither the end marker nor the witness says that it was synced. Any other
//! bad record is damage.
//!
//! After a power loss, nothing says whether the last record was synced. So a disk that zeroes a sector of that one record
//! can lose it unnoticed.

use super::Damage;
use super::format::FRAME;
use super::index::SegmentFile;
use super::inspect::FoundLog;
use super::marker::{self, Marker};
use bytes::{Buf, Bytes};

/// Unit of writes: after a power loss, each sector of a record has its new content or still its zeros.
const SECTOR: usize = 512;

/// The end of a segment.
#[derive(Debug)]
pub(super) struct Tail {
    pub(super) segment: SegmentFile,
    pub(super) size: u64,
    /// Offset after the last intact record.
    pub(super) end: u64,
    /// The highest index of an entry in the segment, or 0.
    pub(super) last_entry: u64,
    /// Whether the segment has an intact record after its header.
    pub(super) has_batches: bool,
    pub(super) is_sealed: bool,
    pub(super) marker: Option<Marker>,
    /// The bytes of the last intact record.
    pub(super) last_record: Bytes,
    /// Number of bytes after `end` that are not the zeros of unused space.
    pub(super) invalid_bytes: usize,
    /// Whether a sector of the record at `end` has only zeros. That also holds if there is no such record.
    lacks_sector: bool,
    /// Whether the file ends within the record at `end`.
    is_cut: bool,
}

impl Tail {
    pub(super) fn new(segment: &SegmentFile, size: u64) -> Tail {
        Tail {
            segment: segment.clone(),
            size,
            end: 0,
            last_entry: 0,
            has_batches: false,
            is_sealed: false,
            marker: None,
            last_record: Bytes::new(),
            invalid_bytes: 0,
            lacks_sector: false,
            is_cut: false,
        }
    }

    /// Looks at the bytes around `end`. `last_record` is the offset of the last intact record.
    pub(super) fn describe(&mut self, bytes: &[u8], last_record: u64) {
        let end = self.end as usize;
        self.last_record = Bytes::copy_from_slice(&bytes[last_record as usize..end]);
        if self.is_sealed {
            return;
        }

        // Releases before 0.3.0 have filled the place of the marker with records.
        let marker_offset = marker::offset(self.size) as usize;
        let records_end = if end <= marker_offset { marker_offset } else { bytes.len() };
        self.invalid_bytes = written_len(&bytes[end..records_end]);

        let length = (&bytes[end..]).try_get_u32_le().ok();
        let framed_end = length.map_or(usize::MAX, |length| end + FRAME + length as usize);
        self.is_cut = framed_end > bytes.len();

        // The length in the frame may be the damaged part, and then reach into unused space.
        let announced_end = self.marker.map(|marker| marker.written.offset as usize);
        let record_end = announced_end.filter(|announced| *announced > end).unwrap_or(framed_end);
        let record = bytes.get(end..record_end).unwrap_or_default();
        let (first, others) = record.split_at(record.len().min(SECTOR - end % SECTOR));
        let mut sectors = std::iter::once(first).chain(others.chunks(SECTOR));
        self.lacks_sector = sectors.any(|sector| sector.iter().all(|byte| *byte == 0));
    }

    /// The index at which the log ends after the last intact record, if the marker says so.
    pub(super) fn marked_last(&self) -> Option<u64> {
        let Marker { synced, written } = self.marker?;
        [synced, written].into_iter().find(|marked| marked.offset == self.end).map(|marked| marked.last)
    }

    fn position(&self) -> (u64, u64) {
        (self.segment.number, self.end)
    }

    fn damage(&self, reason: &'static str) -> Damage {
        Damage { segment: self.segment.number, offset: self.end, reason }
    }
}

impl FoundLog {
    /// The damage at the end of the log, once all segments were read.
    pub(super) fn damage_at_end(&self) -> Option<Damage> {
        let witnessed = self.witness.as_ref().map(|witness| witness.position()).unwrap_or_default();
        if witnessed.0 > self.newest.as_ref().map_or(0, |tail| tail.segment.number) {
            return Some(Damage { segment: witnessed.0, offset: 0, reason: "the newest segment is missing" });
        }

        let tail = self.newest.as_ref()?;
        // A copy leaves its own last segment without a seal. Without such damage, only the witness is outdated.
        if self.is_newer_than_witness(tail) && !self.damage.is_empty() {
            return Some(tail.damage("it is newer than log.end, as after a copy was put over the directory"));
        }
        if witnessed > tail.position() || tail.marker.is_some_and(|marker| marker.synced.offset > tail.end) {
            return Some(tail.damage("records that were synced are missing"));
        }

        if tail.is_sealed {
            // Only the witness knows whether a crash came before the next segment, or that segment is lost.
            self.has_lost_witness().then(|| tail.damage("a newer segment may be missing"))
        } else if tail.is_cut {
            Some(tail.damage("the segment is cut off"))
        } else if !tail.lacks_sector {
            Some(tail.damage("the checksum of the last record is wrong"))
        } else {
            None
        }
    }

    /// An index after which the log has had no entry, whatever is damaged. `None` if no such index is known, or if the
    /// witness is lost, which has the second copy of the vote.
    pub(super) fn last_written(&self) -> Option<u64> {
        let witness = self.witness.as_ref()?;
        let found = self.newest.as_ref().map(Tail::position).unwrap_or_default();
        if witness.is_closed && witness.position() >= found {
            return Some(witness.end.last);
        }

        // The marker was synced together with each record, so it covers all that were acknowledged.
        let tail = self.newest.as_ref().filter(|tail| !self.is_newer_than_witness(tail))?;
        let Marker { synced, written } = tail.marker?;
        let is_current = (tail.segment.number, written.offset) >= found.max(witness.position());
        is_current.then_some(written.last.max(synced.last))
    }

    /// A segment gets its first batch only after the witness has its number.
    fn is_newer_than_witness(&self, tail: &Tail) -> bool {
        let is_behind = self.witness.as_ref().is_some_and(|witness| witness.segment < tail.segment.number);
        self.expects_witness() && is_behind && tail.has_batches
    }
}

/// Number of bytes up to the last one that is not zero. Compares whole blocks, because a segment is mostly zeros.
pub(super) fn written_len(mut bytes: &[u8]) -> usize {
    const ZEROS: [u8; 4096] = [0; 4096];
    while let Some((before, last)) = bytes.split_last_chunk::<4096>() {
        if *last != ZEROS {
            break;
        }
        bytes = before;
    }
    bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::{Files, MemoryFiles, SystemFiles};
    use crate::log::{Entry, Log, Options, WITNESS_FILE, WitnessLocation, segment};
    use std::sync::Arc;

    const SEGMENT_BYTES: usize = 16384;

    fn read(segments: impl Files + 'static, witness: MemoryFiles) -> FoundLog {
        let witness = WitnessLocation { directory: Arc::new(witness), is_expected: true };
        let options = Options { segment_bytes: SEGMENT_BYTES as u64, ..Options::default() };
        FoundLog::read(Arc::new(segments), Some(witness), options).unwrap()
    }

    /// Returns whether the entry was acknowledged.
    fn append(log: &mut Log, index: u64, bytes: usize) -> bool {
        let (sender, outcome) = std::sync::mpsc::sync_channel(1);
        let entry = Entry { index, payload: pintle_testkit::random::Rng::new(1).bytes(bytes) };
        log.append(vec![entry], Box::new(move |outcome| sender.send(outcome.is_ok()).unwrap()));
        outcome.recv().unwrap()
    }

    /// A log with two entries, before and after the write of a third one.
    struct LastWrite {
        before: Vec<u8>,
        after: Vec<u8>,
        witness_before: MemoryFiles,
        witness_after: MemoryFiles,
    }

    impl LastWrite {
        fn new() -> LastWrite {
            let segments = MemoryFiles::new();
            let witness = MemoryFiles::new();
            let mut log = read(segments.clone(), witness.clone()).open(None).unwrap();
            assert!(append(&mut log, 0, 700) && append(&mut log, 1, 700));
            let before = segments.bytes(&segment::name(1));
            let witness_before = witness.after_exit();

            assert!(append(&mut log, 2, 1500));
            let after = segments.bytes(&segment::name(1));
            LastWrite { before, after, witness_before, witness_after: witness.after_exit() }
        }

        /// The offsets of the sectors that the write has changed. The last one has the marker.
        fn sectors(&self) -> Vec<usize> {
            let is_changed = |at: &usize| self.before[*at..*at + SECTOR] != self.after[*at..*at + SECTOR];
            (0..SEGMENT_BYTES).step_by(SECTOR).filter(is_changed).collect()
        }
    }

    fn read_segment(bytes: &[u8], witness: &MemoryFiles) -> FoundLog {
        let segments = MemoryFiles::new();
        segments.create(&segment::name(1), 0).unwrap().write_at(bytes, 0).unwrap();
        read(segments, witness.after_exit())
    }

    #[test]
    fn no_subset_of_the_sectors_of_an_interrupted_write_is_damage() {
        let write = LastWrite::new();
        let sectors = write.sectors();
        assert_eq!(sectors.len(), 5);

        for on_disk in 0..1 << sectors.len() {
            let mut bytes = write.before.clone();
            for (_, at) in sectors.iter().enumerate().filter(|(number, _)| (on_disk >> number) & 1 == 1) {
                bytes[*at..*at + SECTOR].copy_from_slice(&write.after[*at..*at + SECTOR]);
            }
            assert_eq!(read_segment(&bytes, &write.witness_before).damage(), [], "sectors {on_disk:b}");
        }
    }

    #[test]
    fn a_changed_bit_in_the_last_record_is_damage_after_a_power_loss() {
        let write = LastWrite::new();
        let is_in_record = |at: &usize| write.before[*at] != write.after[*at];
        for at in (0..SEGMENT_BYTES - SECTOR).filter(is_in_record).take(40) {
            let mut bytes = write.after.clone();
            bytes[at] ^= 0x10;
            assert_eq!(read_segment(&bytes, &write.witness_before).damage().len(), 1, "at {at}");
        }
    }

    #[test]
    fn a_zeroed_sector_is_damage_if_the_witness_covers_its_record() {
        let write = LastWrite::new();
        let mut bytes = write.after.clone();
        bytes[write.sectors()[1]..][..SECTOR].fill(0);

        let found = read_segment(&bytes, &write.witness_after);
        assert_eq!((found.damage().len(), found.last_written()), (1, Some(2)));
    }

    #[test]
    fn records_that_are_zeroed_together_with_the_marker_are_damage_after_a_power_loss() {
        let segments = MemoryFiles::new();
        let witness = MemoryFiles::new();
        let mut log = read(segments.clone(), witness.clone()).open(None).unwrap();
        assert!((0..13).all(|index| append(&mut log, index, 1100)));

        let segments = segments.after_power_loss(|| false);
        segments.open(&segment::name(1)).unwrap().write_at(&[0; 4096], 12288).unwrap();

        let found = read(segments, witness.after_power_loss(|| false));
        assert_eq!((found.damage().len(), found.last_written()), (1, None));
    }

    #[test]
    fn a_segment_that_is_newer_than_the_witness_is_damage_only_after_a_copy() {
        let segments = MemoryFiles::new();
        let witness = MemoryFiles::new();
        let mut log = read(segments.clone(), witness.clone()).open(None).unwrap();
        assert!(append(&mut log, 0, 100));
        let earlier_witness = witness.bytes(WITNESS_FILE);
        let earlier_segment = segments.bytes(&segment::name(1));
        assert!(append(&mut log, 1, SEGMENT_BYTES));
        drop(log);

        witness.damage(WITNESS_FILE, |bytes| *bytes = earlier_witness);
        assert_eq!(read(segments.clone(), witness.clone()).damage(), []);

        segments.damage(&segment::name(1), |bytes| *bytes = earlier_segment);
        let found = read(segments, witness);
        assert_eq!((found.damage().len(), found.damaged_through()), (2, None));
    }

    #[test]
    fn the_end_of_a_log_is_known_after_its_deletion_has_failed_a_write() {
        let directory = tempfile::tempdir().unwrap();
        let witness = MemoryFiles::new();
        let found = read(SystemFiles::existing(directory.path()), witness.clone());
        let mut log = found.open(None).unwrap();

        assert!(append(&mut log, 0, 100));
        directory.close().unwrap();
        assert!(append(&mut log, 1, 100));
        assert!(!append(&mut log, 2, SEGMENT_BYTES), "it needs a new segment");
        drop(log);

        assert_eq!(read(MemoryFiles::new(), witness).last_written(), Some(1));
    }
}
