//! Free space, as a member measures it.

use std::sync::atomic::{AtomicBool, AtomicU64};

/// Free bytes of a disk that is not full.
pub const PLENTY: u64 = 1 << 40;

/// Space of a disk.
#[derive(Debug)]
pub struct Space {
    /// Bytes that other programs leave free.
    pub free: AtomicU64,
    /// Whether the log and the snapshots take their bytes from `free`.
    pub counts_files: AtomicBool,
    /// Whether the member gets the reserve that it asks for.
    pub can_reserve: bool,
    /// Bytes of `free` that the member has reserved.
    pub reserved: AtomicU64,
    /// Number of times that the member has asked for the free space.
    pub measurements: AtomicU64,
}

impl Default for Space {
    fn default() -> Space {
        Space {
            free: AtomicU64::new(PLENTY),
            counts_files: AtomicBool::new(false),
            can_reserve: false,
            reserved: AtomicU64::new(0),
            measurements: AtomicU64::new(0),
        }
    }
}
