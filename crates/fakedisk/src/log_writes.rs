//! A log that is slow, or hangs. It blocks the thread of the log in real time, like a real disk; the simulation
//! uses the virtual delays of the executor instead.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::sleep;
use std::time::Duration;

/// Writes to the log of a disk.
#[derive(Debug, Default)]
pub struct LogWrites {
    /// Bytes per second; `None` for no limit.
    pub speed: Option<u64>,
    /// Bytes written so far.
    pub written: AtomicU64,
    /// While this is set, syncs do not return.
    pub hangs: AtomicBool,
}

impl LogWrites {
    pub(crate) fn before_write(&self, bytes: u64) {
        if let Some(speed) = self.speed {
            sleep(Duration::from_micros(bytes * 1_000_000 / speed));
        }
        self.written.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn before_sync(&self) {
        while self.hangs.load(Ordering::Relaxed) {
            sleep(Duration::from_millis(10));
        }
    }
}
