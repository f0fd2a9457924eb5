//! Lets a writer wait until its change has reached the watch of another actor.

use super::actor::Role;
use crate::frames::Stamp;
use parking_lot::Mutex;
use std::collections::HashMap;
use tokio::sync::oneshot;
use tokio::time::Instant;

#[derive(Debug, Default)]
pub(super) struct Arrivals(Mutex<HashMap<u32, Expected>>);

/// The event that is awaited for one Pod.
#[derive(Debug)]
struct Expected {
    stamp: Stamp,
    watcher: Role,
    arrived: oneshot::Sender<Instant>,
}

impl Arrivals {
    /// Returns the time at which the event arrives. Call it before the write, whose event may precede its response.
    pub(super) fn expect(&self, watcher: Role, stamp: Stamp) -> oneshot::Receiver<Instant> {
        let (arrived, arrival) = oneshot::channel();
        self.0.lock().insert(stamp.object, Expected { stamp, watcher, arrived });
        arrival
    }

    pub(super) fn announce(&self, watcher: &Role, stamp: Stamp) {
        let mut by_pod = self.0.lock();
        let is_expected = |expected: &Expected| expected.stamp == stamp && expected.watcher == *watcher;
        if !by_pod.get(&stamp.object).is_some_and(is_expected) {
            return;
        }

        if let Some(expected) = by_pod.remove(&stamp.object) {
            // A writer that has given up has reported that.
            let _ = expected.arrived.send(Instant::now());
        }
    }
}
