//! What a power loss leaves of a disk, and a check of its log.

use crate::damage::records;
use crate::random::Random;
use pintle_fakedisk::Disk;
use pintle_raftstore::files::Files;

/// Contents after a power loss, which keeps a random share of what was not synced.
pub(crate) fn after_power_loss(disk: &Disk, random: &mut Random) -> Disk {
    let kept = random.below(5);
    disk.after_power_loss(|| random.below(4) < kept)
}

/// Size of a log record that exceeds `max` although it could have been split; `None` if there is no such record.
pub(crate) fn oversized_record(disk: &Disk, max: usize) -> Option<usize> {
    let files = disk.log.list().ok()?;
    files.iter().find_map(|name| oversized_record_in(&disk.log.bytes(name), max))
}

/// Same as [`oversized_record`], for one segment. The format of records is `length | checksum | kind |
/// operations`.
fn oversized_record_in(segment: &[u8], max: usize) -> Option<usize> {
    /// Header, kind, index and checksum of an entry, and small operations that may follow it.
    const OVERHEAD: usize = 128;
    let u32_at = |bytes: &[u8], at: usize| {
        let bytes = bytes.get(at..at + 4)?.try_into().ok()?;
        usize::try_from(u32::from_le_bytes(bytes)).ok()
    };

    for position in records(segment) {
        let record = &segment[position];
        let first_entry = match record.get(8..10) {
            Some([2, 1]) => u32_at(record, 22),
            // A compressed group, which is longer than a record only if it has a single entry.
            Some([2, 6]) if u32_at(record, 14) > Some(max) => u32_at(record, 10),
            _ => None,
        };

        let first_entry = first_entry.unwrap_or_default();
        if record.len() > max.max(first_entry) + OVERHEAD {
            return Some(record.len());
        }
    }
    None
}
