//! Room on a file system. It has two measures, and a write fails when either runs out.

use rustix::fs::StatVfs;

/// With fewer free inodes, a disk is exhausted. The log, `member.json` and a new state database each need a few.
pub(crate) const INODES_MIN: u64 = 8;

/// An amount of bytes and inodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Room {
    /// Bytes.
    pub bytes: u64,
    /// Files and directories.
    pub inodes: u64,
}

impl Room {
    /// What this user can still take of a file system.
    pub(crate) fn free_on(disk: &StatVfs) -> Room {
        // A file system that makes inodes on demand, such as btrfs, reports that it has none.
        let inodes = if disk.f_files == 0 { u64::MAX } else { disk.f_favail };
        Room { bytes: disk.f_bavail.saturating_mul(disk.f_frsize), inodes }
    }

    /// The bytes that can be used: none without inodes. So all that needs a new file takes that for a full disk.
    pub(crate) fn usable_bytes(self) -> u64 {
        if self.inodes < INODES_MIN { 0 } else { self.bytes }
    }

    pub(crate) fn plus(self, other: Room) -> Room {
        Room {
            bytes: self.bytes.saturating_add(other.bytes),
            inodes: self.inodes.saturating_add(other.inodes),
        }
    }

    pub(crate) fn covers(self, other: Room) -> bool {
        self.bytes >= other.bytes && self.inodes >= other.inodes
    }
}
