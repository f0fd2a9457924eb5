//! Decides what has happened at the end of a log, from its last intact record, its end marker and its witness.
//!
//! | the marker says that the records end | the last record | verdict |
//! |---|---|---|
//! | where they do | | intact: what follows was never synced |
//! | one record later | lacks whole sectors | uncertain: an interrupted write, or a lost one |
//! | one record later | has all its sectors | damaged: no power loss changes a bit |
//! | more than one record later | | damaged |
//! | nothing, because it is lost | is intact, or lacks whole sectors | uncertain |
//! | nothing, because it is lost | has all its sectors, or is cut off | damaged |
//!
//! A log that ends before its witness says is damaged, with one exception: an uncertain last record stays uncertain,
//! because a drive with a volatile cache can store the witness before that record.

use super::format::FRAME;
use super::index::SegmentFile;
use super::inspect::FoundLog;
use super::marker::{self, Marker};
use super::witness::Witness;
use bytes::{Buf, Bytes};

/// Unit of writes: after a power loss, each sector of a record has its new content or still its zeros.
const SECTOR: usize = 512;

/// What is known about the last writes to a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct End {
    /// Whether the last records are there.
    pub condition: EndCondition,
    /// No entry after this index was acknowledged. `None` if there is no such bound.
    pub written: Option<u64>,
    /// The entries up to this index are known to have been durable.
    pub synced: u64,
}

/// Whether the last records of a log are there.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EndCondition {
    /// No record that was synced is missing at the end.
    #[default]
    Intact,
    /// Records may be missing. A power loss can look the same, so they may never have been acknowledged.
    Uncertain,
    /// Records are missing that no power loss can have destroyed.
    Damaged,
}

impl End {
    /// Records are missing, and nobody knows how many.
    pub(super) const UNKNOWN_DAMAGE: End = End { condition: EndCondition::Damaged, written: None, synced: 0 };

    /// Whether no record that was synced is missing at the end.
    pub fn is_intact(self) -> bool {
        self.condition == EndCondition::Intact
    }
}

/// The end of a segment.
#[derive(Debug)]
pub(super) struct Tail {
    pub(super) segment: SegmentFile,
    pub(super) size: u64,
    /// Offset after the last intact record.
    pub(super) end: u64,
    /// The highest index of an entry in the segment, or 0.
    pub(super) last_entry: u64,
    pub(super) is_sealed: bool,
    pub(super) marker: Option<Marker>,
    /// The bytes of the last intact record.
    pub(super) last_record: Bytes,
    /// Number of bytes after `end` that are not the zeros of unused space.
    pub(super) invalid_bytes: usize,
    /// Whether a sector of the record at `end` has only zeros. The marker knows its length best.
    lacks_sector: bool,
    /// Whether the file ends within the record at `end`, or leaves no space for its seal.
    is_cut: bool,
}

impl Tail {
    pub(super) fn new(segment: &SegmentFile, size: u64) -> Tail {
        Tail {
            segment: segment.clone(),
            size,
            end: 0,
            last_entry: 0,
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

        // An earlier release may have filled the place of the marker with records.
        let marker_offset = marker::offset(self.size) as usize;
        let records_end = if end <= marker_offset { marker_offset } else { bytes.len() };
        self.invalid_bytes = written_len(&bytes[end..records_end]);

        let length = (&bytes[end..]).try_get_u32_le().ok();
        let framed_end = length.map_or(usize::MAX, |length| end + FRAME + length as usize);
        self.is_cut = framed_end > bytes.len();

        let announced_end = self.marker.map_or(framed_end, |marker| marker.written.offset as usize);
        let announced = bytes.get(end..announced_end).unwrap_or_default();
        let (first, others) = announced.split_at(announced.len().min(SECTOR - end % SECTOR));
        let mut sectors = std::iter::once(first).chain(others.chunks(SECTOR));
        self.lacks_sector = sectors.any(|sector| sector.iter().all(|byte| *byte == 0));
    }
}

/// Judges the end of a log whose segments were read. Damage is also noted in `found`.
pub(super) fn judge(found: &mut FoundLog) -> End {
    let position = found.newest.as_ref().map_or((0, 0), |tail| (tail.segment.number, tail.end));
    let (mut end, mut reason) = judge_newest_segment(found);

    if let Some(witness) = &found.witness {
        if witness.is_closed && witness.position() >= position {
            end = End {
                condition: EndCondition::Intact,
                written: Some(witness.end.last),
                synced: witness.end.last,
            };
            reason = None;
        }

        if witness.position() > position {
            // Only a marker that is at least as new as the witness knows how far the log went.
            let marker = found.newest.as_ref().and_then(|tail| tail.marker);
            let is_marker_current =
                marker.is_some_and(|marker| (position.0, marker.written.offset) >= witness.position());
            if !witness.is_closed && !is_marker_current {
                end.written = None;
            }

            let is_last_record = !witness.is_closed && (witness.segment, witness.last_record) == position;
            if !(is_last_record && end.condition == EndCondition::Uncertain) {
                end.synced = end.synced.max(witness.end.last);
                reason = Some("records that were synced are missing");
            }
        }

        if witness.segment > position.0 {
            found.note_damage(witness.segment, 0, "the newest segment is missing");
            return End { condition: EndCondition::Damaged, ..end };
        }
    }

    let Some(reason) = reason else { return end };
    found.note_damage(position.0, position.1, reason);
    End { condition: EndCondition::Damaged, ..end }
}

/// Judges the end without the witness. Also returns what is damaged, if anything is.
fn judge_newest_segment(found: &FoundLog) -> (End, Option<&'static str>) {
    let last = found.run().index.read().last();
    let intact = End { condition: EndCondition::Intact, written: last, synced: last.unwrap_or_default() };
    let uncertain = End { condition: EndCondition::Uncertain, written: None, ..intact };

    let newest_number = found.numbers.last().copied().unwrap_or_default();
    let tail = found.newest.as_ref();
    if tail.is_none_or(|tail| tail.segment.number < newest_number)
        && found.damage.iter().any(|damage| damage.segment == newest_number)
    {
        // The newest segment can't be read at all.
        return (End::UNKNOWN_DAMAGE, None);
    }
    let Some(tail) = tail else { return (intact, None) };

    // Only the witness knows whether a crash came before the next segment, or that segment is lost.
    if tail.is_sealed && found.has_lost_witness() {
        return (uncertain, None);
    }

    let Some(Marker { synced, written }) = tail.marker else {
        // This release reopens the witness before it writes. So an earlier one has written what follows a closed one.
        let is_downgraded =
            |witness: &Witness| witness.is_closed && witness.position() < (tail.segment.number, tail.end);
        let has_markers =
            found.witness.as_ref().map_or(found.has_lost_witness(), |witness| !is_downgraded(witness));
        return match tail {
            Tail { is_sealed: true, .. } => (intact, None),
            Tail { is_cut: true, .. } => (uncertain, Some("the segment is cut off")),
            Tail { lacks_sector: false, .. } if has_markers => {
                (uncertain, Some("the checksum of the last record is wrong"))
            }
            Tail { invalid_bytes: 0, .. } if !has_markers => (intact, None),
            Tail { .. } => (uncertain, None),
        };
    };

    if written.offset == tail.end || (tail.is_sealed && written.offset < tail.end) {
        let end = End { written: Some(written.last), synced: written.last, ..intact };
        if found.damage.is_empty() && last.unwrap_or_default() < written.last {
            return (end, Some("the entries of older segments are missing"));
        }
        return (end, None);
    }
    if written.offset < tail.end {
        // The last record has reached the disk without its marker. No further one was begun before both had.
        return (if tail.invalid_bytes == 0 { intact } else { uncertain }, None);
    }

    let end = End { written: Some(written.last.max(synced.last)), synced: synced.last, ..uncertain };
    if synced.offset > tail.end {
        (end, Some("records that were synced are missing"))
    } else if !tail.lacks_sector {
        (end, Some("the checksum of the last record is wrong"))
    } else if written.last == synced.last && found.witness.is_some() {
        // The record had no entries. If it had a vote that was acknowledged, the witness has that, too.
        (End { condition: EndCondition::Intact, ..end }, None)
    } else {
        (end, None)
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
    use crate::compression::Compression;
    use crate::files::{Files, MemoryFiles, SystemFiles};
    use crate::log::{Entry, Log, Options, WitnessLocation, segment};
    use std::sync::Arc;

    fn read(segments: impl Files + 'static, witness: MemoryFiles) -> FoundLog {
        let witness = WitnessLocation { directory: Arc::new(witness), is_expected: false };
        let options = Options { segment_bytes: 8192, ..Options::default() };
        FoundLog::read(Arc::new(segments), Some(witness), options).unwrap()
    }

    /// Returns whether the entry was acknowledged.
    fn append(log: &mut Log, index: u64, bytes: usize) -> bool {
        let (sender, outcome) = std::sync::mpsc::sync_channel(1);
        let entry = Entry { index, payload: vec![1; bytes].into() };
        log.append(vec![entry], Box::new(move |outcome| sender.send(outcome.is_ok()).unwrap()));
        outcome.recv().unwrap()
    }

    #[test]
    fn records_that_are_zeroed_together_with_the_marker_are_damage_after_a_power_loss() {
        let segments = MemoryFiles::new();
        let witness = MemoryFiles::new();
        let mut log = read(segments.clone(), witness.clone()).open(None, Compression::default()).unwrap();
        assert!((0..6).all(|index| append(&mut log, index, 1100)));

        let segments = segments.after_power_loss(|| false);
        segments.open(&segment::name(1)).unwrap().write_at(&[0; 4096], 4096).unwrap();

        let end = read(segments, witness.after_power_loss(|| false)).end();
        assert_eq!((end.condition, end.synced), (EndCondition::Damaged, 5));
    }

    #[test]
    fn the_end_of_a_log_is_known_after_its_deletion_has_failed_a_write() {
        let directory = tempfile::tempdir().unwrap();
        let witness = MemoryFiles::new();
        let found = read(SystemFiles::existing(directory.path()), witness.clone());
        let mut log = found.open(None, Compression::default()).unwrap();

        assert!(append(&mut log, 0, 100));
        directory.close().unwrap();
        assert!(append(&mut log, 1, 100));
        assert!(!append(&mut log, 2, 8192), "it needs a new segment");
        drop(log);

        assert_eq!(read(MemoryFiles::new(), witness).end().written, Some(1));
    }
}
