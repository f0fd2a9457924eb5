//! Reads that fail with an I/O error, although the data is intact.

use parking_lot::Mutex;
use pintle_raftstore::executor::Device;
use std::io;
use std::sync::Arc;

/// The error of a disk that can't read a sector.
const EIO: i32 = 5;

/// Decides which reads of a machine fail.
#[derive(Clone, Debug, Default)]
pub struct ReadErrors(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    device: Option<Device>,
    /// Reads that succeed first.
    after: u64,
    /// Reads that fail then.
    left: u64,
    failures: u64,
}

impl ReadErrors {
    /// Makes `count` reads of a device fail, after `after` more have succeeded.
    pub fn begin(&self, device: Device, after: u64, count: u64) {
        let mut state = self.0.lock();
        *state = State { device: Some(device), after, left: count, failures: state.failures };
    }

    /// Lets all further reads succeed.
    pub fn cancel(&self) {
        self.0.lock().left = 0;
    }

    /// Whether further reads will fail.
    pub(crate) fn are_pending(&self) -> bool {
        self.0.lock().left > 0
    }

    /// Number of failed reads.
    pub fn failures(&self) -> u64 {
        self.0.lock().failures
    }

    /// Counts a read, and fails it if its turn has come.
    pub(crate) fn before_read(&self, device: Device) -> io::Result<()> {
        let mut state = self.0.lock();
        if state.device != Some(device) || state.left == 0 {
            return Ok(());
        }
        if state.after > 0 {
            state.after -= 1;
            return Ok(());
        }

        state.left -= 1;
        state.failures += 1;
        Err(io::Error::from_raw_os_error(EIO))
    }
}
