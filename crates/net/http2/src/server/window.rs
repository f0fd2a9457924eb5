//! Flow-control windows (RFC 9113, section 6.9).

/// Size of all windows at the start of a connection, in bytes.
pub(super) const DEFAULT_WINDOW: u32 = 65_535;
/// Maximum size of a window, in bytes.
pub(super) const WINDOW_MAX: i64 = (1 << 31) - 1;
/// Released bytes from which the client gets a WINDOW_UPDATE. Most requests then cause none.
const UPDATE_MIN: usize = 64 * 1024;

/// Data that the client may send on a stream or on the connection.
#[derive(Debug)]
pub(super) struct ReceiveWindow {
    /// The window as the client knows it.
    available: usize,
    /// Released bytes of which the client does not know yet.
    unannounced: usize,
}

impl ReceiveWindow {
    pub(super) fn new(size: u32) -> ReceiveWindow {
        ReceiveWindow { available: size as usize, unannounced: 0 }
    }

    /// Counts received bytes. Returns false if they exceed the window.
    pub(super) fn receive(&mut self, length: usize) -> bool {
        let Some(available) = self.available.checked_sub(length) else { return false };
        self.available = available;
        true
    }

    /// Counts bytes that take no memory any more. Returns the increment of a WINDOW_UPDATE, if one is due.
    pub(super) fn release(&mut self, length: usize) -> Option<u32> {
        self.unannounced += length;
        if self.unannounced == 0 || self.unannounced < UPDATE_MIN.min(self.available) {
            return None;
        }

        let increment = std::mem::take(&mut self.unannounced);
        self.available += increment;
        Some(increment as u32)
    }
}
