//! Handover of HTTP/2 connections to other servers: the client gets GOAWAY, and connects to its load balancer again.
//!
//! Open requests continue. Whether a watch ends is the decision of its handler.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use tokio_util::sync::CancellationToken;

/// The open connections of a server that can be handed over. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct MovableConnections(Arc<Mutex<ByAge>>);

#[derive(Debug, Default)]
struct ByAge {
    next_number: u64,
    signals: BTreeMap<u64, Signals>,
}

#[derive(Debug)]
struct Signals {
    goaway: CancellationToken,
    begun: CancellationToken,
}

/// Handover state of one connection. When it is dropped, the connection leaves its [`MovableConnections`].
#[derive(Debug, Default)]
pub struct Handover {
    begun: CancellationToken,
    /// The list to which the connection was added, and its number there.
    listed: OnceLock<(MovableConnections, u64)>,
}

impl MovableConnections {
    /// Adds the connection that `goaway` drains. Further calls for it do nothing, and take no lock.
    pub fn add(&self, handover: &Handover, goaway: &CancellationToken) {
        handover.listed.get_or_init(|| {
            let mut all = self.0.lock();
            let number = all.next_number;
            all.next_number += 1;
            all.signals.insert(number, Signals { goaway: goaway.clone(), begun: handover.begun() });
            (self.clone(), number)
        });
    }

    /// Number of connections, without those that were handed over.
    pub fn count(&self) -> usize {
        self.0.lock().signals.len()
    }

    /// Hands over the oldest connection, so that a client that comes back is the last to move again. Returns
    /// false if there is none.
    pub fn hand_over_oldest(&self) -> bool {
        let oldest = self.0.lock().signals.pop_first();
        let Some((_, signals)) = oldest else { return false };

        signals.goaway.cancel();
        signals.begun.cancel();
        true
    }
}

impl Handover {
    /// Returns the token that is cancelled when the connection is handed over.
    pub fn begun(&self) -> CancellationToken {
        self.begun.clone()
    }
}

impl Drop for Handover {
    fn drop(&mut self) {
        if let Some((all, number)) = self.listed.get() {
            all.0.lock().signals.remove(number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_open_connection_is_handed_over_once() {
        let all = MovableConnections::default();
        let connect = || {
            let handover = Handover::default();
            let goaway = CancellationToken::new();
            all.add(&handover, &goaway);
            (handover, goaway)
        };

        drop(connect());
        let (older, older_goaway) = connect();
        let (newer, newer_goaway) = connect();
        assert_eq!(all.count(), 2);

        assert!(all.hand_over_oldest());
        assert!(older_goaway.is_cancelled() && older.begun().is_cancelled());
        assert!(!newer_goaway.is_cancelled() && !newer.begun().is_cancelled());

        // A request that the client has sent before it saw GOAWAY.
        all.add(&older, &older_goaway);
        drop(newer);
        assert!(!all.hand_over_oldest());
    }
}
