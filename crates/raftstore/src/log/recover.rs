//! Recovery of an existing log: reads every record, and decides whether an invalid one was never completed or is
//! damaged.
//!
//! Only the newest segment may end with an incomplete record: it was being written when the process or machine stopped,
//! and was never acknowledged. An invalid record with a valid one after it is damage, and so is any invalid record in
//! an older segment.
//!
//! Recovery may read from the page cache: after a crash or a failed sync it can contain bytes that are not on disk, and
//! a later sync skips those that a failed one lost. Every record but the last was synced before the next one was
//! written, so only the last one is written and synced again.

use super::format::{self, FRAME, Operation, RecordKind};
use super::index::{Index, SegmentFile};
use super::search::find_record;
use super::segment::{self, OpenSegment, SealedSegment, Segments};
use super::{OpenError, Options, Rotation};
use crate::files::{File, Files};
use crate::histograms::LOG_SYNC;
use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use tokio::time::Instant;

/// Name of the directory in errors.
const DIRECTORY: &str = "the log directory";

/// A recovered log.
pub(super) struct Recovered {
    pub(super) index: Index,
    pub(super) segments: Segments,
}

/// Reads all segments and makes their content durable. An incomplete record at the end is overwritten with zeros.
pub(super) fn recover(files: &dyn Files, options: &Options) -> Result<Recovered, OpenError> {
    let numbers = numbers(files)?;
    let mut index = Index::new(options.cached_bytes);
    let mut sealed_segments = VecDeque::new();
    let mut open = None;
    let mut total_size = 0;

    // All segments use one buffer: allocating memory for each takes longer than reading it.
    let mut buffer = BytesMut::new();
    let mut progress = Progress::begin();
    for (at, number) in numbers.iter().copied().enumerate() {
        let is_newest = at + 1 == numbers.len();
        if progress.is_due() {
            tracing::info!(segment = number, read = at, total = numbers.len(), "recovering the log");
        }

        let found = read_segment(files, number, is_newest, buffer, &mut progress)?;

        // All checks come before the first change, so a log that is rejected stays as it was.
        let Some(found) = found else {
            check_beginning(&index, numbers[0])?;
            discard(files, number)?;
            break;
        };

        let last = replay(&mut index, &found)?;
        total_size += found.size;
        if is_newest {
            check_beginning(&index, numbers[0])?;
            make_end_durable(&found, last)?;
        }

        if found.sealed {
            sealed_segments.push_back(SealedSegment { number, size: found.size, last });
        } else {
            open = Some(OpenSegment { number, file: found.file, size: found.size, at: found.end, last });
        }

        // The records refer to the buffer, which can be reused only when nothing else does.
        drop(found.records);
        buffer = found.bytes.try_into_mut().unwrap_or_default();
    }

    // The last process may have created or removed a segment and ended before it synced the directory.
    files.sync().map_err(|source| OpenError::Io { file: DIRECTORY.to_owned(), source })?;

    let size = Arc::new(AtomicU64::new(total_size));
    let sync_seconds = metrics::histogram!(LOG_SYNC);
    let newest = open.as_ref().map(|open| open.number).or(sealed_segments.back().map(|sealed| sealed.number));
    let rotation = Arc::new(Rotation::new(newest.unwrap_or_default()));
    let segments = Segments { sealed: sealed_segments, open, size, rotation, sync_seconds };
    Ok(Recovered { index, segments })
}

/// A segment that was read.
struct FoundSegment {
    number: u64,
    file: Arc<dyn File>,
    size: u64,
    bytes: Bytes,
    /// Offsets of the records' bodies, with their operations.
    records: Vec<(u64, Vec<Operation>)>,
    sealed: bool,
    /// Offset of the next record.
    end: u64,
}

fn numbers(files: &dyn Files) -> Result<Vec<u64>, OpenError> {
    let names = files.list().map_err(|source| OpenError::Io { file: DIRECTORY.to_owned(), source })?;
    let mut numbers: Vec<u64> = names.iter().filter_map(|name| segment::number(name)).collect();
    numbers.sort_unstable();

    // Segments are created and removed one at a time, each with a sync of the directory. So no crash leaves a gap.
    match numbers.windows(2).find(|pair| pair[1] != pair[0] + 1) {
        Some(gap) => Err(damaged(gap[0] + 1, 0, "the segment is missing, but there are newer ones")),
        None => Ok(numbers),
    }
}

/// Reads a segment; `None` when it is the newest one and has no complete record.
fn read_segment(
    files: &dyn Files,
    number: u64,
    is_newest: bool,
    buffer: BytesMut,
    progress: &mut Progress,
) -> Result<Option<FoundSegment>, OpenError> {
    let failed = |source| OpenError::Io { file: segment::name(number), source };
    let file = files.open(&segment::name(number)).map_err(failed)?;
    let bytes = read_all(&*file, buffer).map_err(failed)?;
    let size = bytes.len() as u64;
    let mut found = FoundSegment { number, file, size, bytes, records: Vec::new(), sealed: false, end: 0 };

    loop {
        let offset = found.end;
        let Some(body) = record(&found.bytes, number, offset) else { break };
        let operations = match (format::kind(&body), offset) {
            (Some(RecordKind::Header), 0) => format::read_header(&body, number),
            (Some(RecordKind::Batch), 1..) => format::read_batch(&body),
            (Some(RecordKind::Seal), 1..) => Some(Vec::new()),
            _ => None,
        };
        let operations = operations.ok_or_else(|| damaged(number, offset, "the record can't be decoded"))?;

        found.records.push((offset + FRAME as u64, operations));
        found.end = offset + (FRAME + body.len()) as u64;
        if format::kind(&body) == Some(RecordKind::Seal) {
            found.sealed = true;
            return Ok(Some(found));
        }
    }

    if !is_newest {
        return Err(damaged(number, found.end, "the record's checksum is wrong, and newer segments exist"));
    }

    // Nothing was ever written after the last byte that is not zero.
    let bad = usize::try_from(found.end).expect("it is within what was read into memory");
    let end = bad + written_len(&found.bytes, found.end);
    if let Some(good) = find_record(&found.bytes, number, bad + 1..end.max(bad + 1), progress) {
        tracing::error!(
            segment = number,
            bad,
            good,
            "intact record found after a damaged one; the log is not opened"
        );
        return Err(damaged(number, found.end, "the record's checksum is wrong, and a good one follows it"));
    }

    if found.records.is_empty() { Ok(None) } else { Ok(Some(found)) }
}

/// Number of bytes from `offset` up to the last one that is not zero. Compares whole blocks, because a segment is
/// mostly zeros.
fn written_len(bytes: &Bytes, offset: u64) -> usize {
    const ZEROS: [u8; 4096] = [0; 4096];
    let at = usize::try_from(offset).expect("it is within what was read into memory");
    let mut rest = &bytes[at..];
    while let Some((before, last)) = rest.split_last_chunk::<4096>() {
        if *last != ZEROS {
            break;
        }
        rest = before;
    }
    rest.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

fn read_all(file: &dyn File, mut buffer: BytesMut) -> io::Result<Bytes> {
    let size = usize::try_from(file.size()?).map_err(|_| io::ErrorKind::FileTooLarge)?;
    buffer.resize(size, 0);
    file.read_at(&mut buffer, 0)?;
    Ok(buffer.freeze())
}

/// Body of the record at `offset`; `None` when it is not intact.
fn record(bytes: &Bytes, segment: u64, offset: u64) -> Option<Bytes> {
    let at = usize::try_from(offset).ok()?;
    let frame = bytes.get(at..at + FRAME)?;
    let length = usize::try_from(u32::from_le_bytes(frame[..4].try_into().ok()?)).ok()?;
    // The unused part of a segment is zeros.
    if length == 0 {
        return None;
    }

    let body = bytes.get(at + FRAME..at + FRAME + length)?;
    format::kind(body)?;
    let crc = u32::from_le_bytes(frame[4..].try_into().ok()?);
    if format::checksum(segment, offset, body) == crc { Some(bytes.slice_ref(body)) } else { None }
}

/// Applies the operations of a segment to the index. Returns the index of its last entry.
fn replay(index: &mut Index, found: &FoundSegment) -> Result<u64, OpenError> {
    let segment = SegmentFile { number: found.number, file: Arc::clone(&found.file) };
    let mut last = 0;
    for (at, operations) in &found.records {
        for operation in operations {
            match operation {
                Operation::Entry { index: entry, position } => {
                    if index.range().is_some_and(|(_, last)| *entry != last + 1) {
                        return Err(damaged(found.number, *at, "an entry does not follow the one before it"));
                    }
                    index.add_written(*entry, &segment, position.after(*at));
                    last = *entry;
                }
                Operation::Vote(vote) => index.state_mut().vote = Some(copied(vote)),
                Operation::Committed(committed) => index.state_mut().committed = Some(copied(committed)),
                Operation::Truncate(from) => index.truncate(*from),
                Operation::Purge(purged) => {
                    index.purge(super::Purged { index: purged.index, id: copied(&purged.id) });
                }
            }
        }
    }
    Ok(last)
}

/// Copies the bytes, so that they don't keep the whole segment in memory.
fn copied(bytes: &Bytes) -> Bytes {
    Bytes::copy_from_slice(bytes)
}

/// Checks that only purged entries are missing.
fn check_beginning(index: &Index, oldest: u64) -> Result<(), OpenError> {
    let Some((first, _)) = index.range() else { return Ok(()) };
    let purged = index.state().purged.as_ref();
    let is_complete = match purged {
        Some(purged) => first == purged.index + 1,
        None => first <= 1,
    };

    if is_complete { Ok(()) } else { Err(damaged(oldest, 0, "entries before its first one are missing")) }
}

/// Makes the end of the newest segment durable: its last intact record, and zeros in place of an incomplete one.
fn make_end_durable(found: &FoundSegment, last: u64) -> Result<(), OpenError> {
    let failed = |source| OpenError::Io { file: segment::name(found.number), source };

    // An incomplete record is erased, because a shorter one would overwrite only its beginning. The next recovery
    // would find the rest.
    let torn_bytes = if found.sealed { 0 } else { written_len(&found.bytes, found.end) };
    if torn_bytes > 0 {
        tracing::warn!(
            segment = found.number,
            at = found.end,
            bytes = torn_bytes,
            last,
            "dropped an incomplete record at the end of the log; it was never acknowledged"
        );
        found.file.write_at(&vec![0; torn_bytes], found.end).map_err(failed)?;
    }

    // The last record may be intact only in the page cache, and this member is about to rely on it.
    let body_offset = found.records.last().map_or(found.end, |(offset, _)| *offset);
    let record_offset = body_offset.saturating_sub(FRAME as u64);
    let last_record = &found.bytes[record_offset as usize..found.end as usize];
    found.file.rewrite_at(last_record, record_offset).map_err(failed)?;
    found.file.sync().map_err(failed)
}

/// Removes the newest segment, whose creation was interrupted.
fn discard(files: &dyn Files, number: u64) -> Result<(), OpenError> {
    let removed = files.remove(&segment::name(number)).and_then(|()| files.sync());
    removed.map_err(|source| OpenError::Io { file: segment::name(number), source })
}

fn damaged(number: u64, offset: u64, reason: &'static str) -> OpenError {
    OpenError::Damaged { file: segment::name(number), offset, reason }
}

/// Interval between two messages.
const INTERVAL: Duration = Duration::from_secs(5);

/// Limits the progress messages of a long recovery to one per [`INTERVAL`]; a shorter recovery logs none.
#[derive(Debug)]
pub(super) struct Progress {
    last: Instant,
}

impl Progress {
    fn begin() -> Progress {
        Progress { last: Instant::now() }
    }

    /// Whether a message is due. The next one is due an interval later.
    pub(super) fn is_due(&mut self) -> bool {
        let is_due = self.last.elapsed() >= INTERVAL;
        if is_due {
            self.last = Instant::now();
        }
        is_due
    }
}
