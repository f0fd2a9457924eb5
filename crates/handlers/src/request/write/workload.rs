//! Large writes. Their stages can't be cut into slices, so the scheduler runs them as blocking work.

use pintle_flowcontrol::cpu;

/// Size from which a body or an object makes a write large, in bytes: some milliseconds of work, so that the
/// cost of changing threads does not matter.
const LARGE: usize = 64 * 1024;

/// Announces that the write will process `bytes` bytes. Returns when it may block the thread for as long as
/// that takes.
pub(super) async fn expect(bytes: usize) {
    if bytes >= LARGE {
        cpu::expect_long_polls().await;
    }
}
