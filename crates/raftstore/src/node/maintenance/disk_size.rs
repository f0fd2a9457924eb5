//! The rule for the size of a member's disk. A member with that much never runs out of space by itself.

use crate::compression::scaled;
use crate::node::Inner;

/// Disk space for each byte of compressed data: up to 2 in the state database before it is defragmented, 1 in the
/// snapshot, 1.5 for a copy of either, and the rest for the log.
const PER_BYTE: u64 = 5;

/// Disk space of a member, in bytes.
#[derive(Clone, Copy, Debug)]
pub(in crate::node) struct DiskSize {
    /// Free space, and that of the member's own files.
    pub(in crate::node) available: u64,
    /// Space that does not depend on the data: the reserve, as much again for writes during a snapshot, and the ends
    /// of the log.
    fixed: u64,
    /// Size of the data before and after compression.
    data: u64,
    stored: u64,
}

impl DiskSize {
    /// Space that the current data needs.
    pub(in crate::node) fn needed(&self) -> u64 {
        self.fixed.saturating_add(PER_BYTE * self.stored)
    }

    /// Size of the data that the disk has space for, if it compresses as the current data does. Never 0, which clients
    /// take for no limit.
    pub(in crate::node) fn data_limit(&self) -> u64 {
        let stored_limit = self.available.saturating_sub(self.fixed) / PER_BYTE;
        scaled(stored_limit, self.data, self.stored).max(1)
    }
}

impl Inner {
    /// Measures the disk. What can't be measured does not count as available. May block.
    pub(in crate::node) fn disk_size(&self) -> DiskSize {
        // An error is logged by the task that watches the disk space.
        let free = self.data_dir.free().unwrap_or_default();
        let state = self.store.file_size().unwrap_or_default();
        let snapshot = self.store.newest_snapshot().map_or(0, |snapshot| snapshot.size);

        DiskSize {
            available: free.saturating_add(state + snapshot + self.log.bytes()),
            fixed: self
                .resource_limits
                .reserve_bytes
                .saturating_add(self.resource_limits.log.segment_bytes)
                .saturating_mul(2),
            data: self.store.size_in_use(),
            stored: self.store.stored_size(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_data_reaches_its_limit_when_it_needs_the_whole_disk() {
        let disk = DiskSize { available: 5400, fixed: 400, data: 3000, stored: 1000 };
        assert_eq!((disk.needed(), disk.data_limit()), (disk.available, disk.data));

        assert_eq!(DiskSize { available: 0, ..disk }.data_limit(), 1);
    }
}
