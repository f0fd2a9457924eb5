//! Outgoing connections of a simulated API server, which must not reach the real network.
//!
//! As in `raftstore`'s executor, simulation is a property of the thread.

use std::cell::Cell;

thread_local! {
    static IS_ENABLED: Cell<bool> = const { Cell::new(false) };
}

/// From now on, no connection that this thread opens to a webhook, kubelet or other server gets a response.
pub fn black_hole_outgoing_connections() {
    IS_ENABLED.set(true);
}

/// Never completes on a thread with the black hole; otherwise at once.
pub(super) async fn pass() {
    if IS_ENABLED.get() {
        std::future::pending::<()>().await;
    }
}
