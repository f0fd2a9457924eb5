//! A scan that reads the disk on a second thread. At a start, reading takes about twice as long as checking and
//! indexing the records, and no request needs the other processors yet.

use crate::disk::{Disk, DiskError};
use crate::executor;
use bytes::Bytes;
use std::ops::{ControlFlow, Range};
use std::sync::mpsc::{SyncSender, sync_channel};

/// Bytes that the reader hands over at once.
const PART_BYTES: usize = 256 << 10;
/// Maximum number of parts that wait for the visitor.
const PARTS_MAX: usize = 8;

/// Keys and values, in order.
type Part = Vec<(Vec<u8>, Bytes)>;

/// Visits the same keys and returns the same error as [`Disk::scan`]. `visit` runs on the calling thread.
pub(super) fn scan_ahead(
    disk: &dyn Disk,
    keys: Range<&[u8]>,
    mut visit: impl FnMut(&[u8], Bytes) -> ControlFlow<()>,
) -> Result<(), DiskError> {
    // A simulation has only one thread.
    if executor::is_simulated() {
        return disk.scan(keys.start, keys.end, &mut |key, value| visit(key, Bytes::copy_from_slice(value)));
    }

    std::thread::scope(|scope| {
        let (sender, parts) = sync_channel(PARTS_MAX);
        let reader = scope.spawn(move || read_parts(disk, keys, &sender));

        for (key, value) in parts.into_iter().flatten() {
            if visit(&key, value).is_break() {
                // This closes the channel, which ends the reader. Its error would be one of a later key.
                return Ok(());
            }
        }
        reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Reads until the end of `keys`, an error, or until the channel is closed.
fn read_parts(disk: &dyn Disk, keys: Range<&[u8]>, parts: &SyncSender<Part>) -> Result<(), DiskError> {
    let mut part = Part::new();
    let mut bytes = 0;
    let scanned = disk.scan(keys.start, keys.end, &mut |key, value| {
        part.push((key.to_vec(), Bytes::copy_from_slice(value)));
        bytes += key.len() + value.len();
        if bytes < PART_BYTES {
            return ControlFlow::Continue(());
        }

        bytes = 0;
        match parts.send(std::mem::take(&mut part)) {
            Ok(()) => ControlFlow::Continue(()),
            Err(_closed) => ControlFlow::Break(()),
        }
    });

    // Also after an error: the visitor may find damage before it. If it has stopped, it needs no more.
    let _ = parts.send(part);
    scanned
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Batch, VALUE_MAX, Visit};

    const VALUES_PER_PART: usize = PART_BYTES / VALUE_MAX;

    /// Has this many keys, and then fails.
    #[derive(Debug)]
    struct FailingDisk(usize);

    fn failure() -> DiskError {
        DiskError::system("can't be used", "it fails")
    }

    impl Disk for FailingDisk {
        fn scan(&self, _: &[u8], _: &[u8], visit: Visit<'_>) -> Result<(), DiskError> {
            for number in 0..self.0 {
                if visit(&number.to_be_bytes(), &vec![number as u8; VALUE_MAX]).is_break() {
                    return Ok(());
                }
            }
            Err(failure())
        }

        fn get(&self, _: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
            Err(failure())
        }

        fn write(&self, _: Batch) -> Result<(), DiskError> {
            Err(failure())
        }

        fn flush(&self) -> Result<(), DiskError> {
            Err(failure())
        }

        fn size(&self) -> Result<u64, DiskError> {
            Err(failure())
        }
    }

    /// Scans until `limit` keys are visited.
    fn visited(disk: &FailingDisk, limit: usize) -> (Part, Result<(), DiskError>) {
        let mut visited = Part::new();
        let outcome = scan_ahead(disk, b"a".as_slice()..b"z".as_slice(), |key, value| {
            visited.push((key.to_vec(), value));
            if visited.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        (visited, outcome)
    }

    #[test]
    fn keys_and_errors_are_those_of_a_scan_on_one_thread() {
        for keys in [0, 1, VALUES_PER_PART, 2 * PARTS_MAX * VALUES_PER_PART + 1] {
            for limit in [1, VALUES_PER_PART, usize::MAX] {
                let disk = FailingDisk(keys);
                let read_ahead = visited(&disk, limit);
                assert_eq!(read_ahead.0.len(), keys.min(limit));

                let _simulation = executor::simulate(0);
                assert!(read_ahead == visited(&disk, limit), "{keys} keys, at most {limit}");
            }
        }
    }

    #[test]
    fn a_visitor_ends_an_endless_scan() {
        let (part, outcome) = visited(&FailingDisk(usize::MAX), 3);

        assert_eq!(part.len(), 3);
        assert_eq!(outcome, Ok(()));
    }
}
