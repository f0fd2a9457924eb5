//! Holds the heartbeats of nodes for a moment, so that several of them share a round of consensus.
//!
//! Most writes of a large cluster renew the Lease of a node. They arrive one by one, so each would pay for its own
//! messages, syncs and wake-ups. A kubelet renews its Lease every 10 s, and nothing waits for the response. So the first
//! heartbeat opens a round, later ones join it, and all go on together when it ends. They are held before they have a
//! seat, and before anything is stored or acknowledged.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// Time from the first heartbeat of a round until all of them go on.
const ROUND: Duration = Duration::from_millis(200);
/// Most heartbeats of a round. More would gain little, and would queue for seats when they go on together.
const ROUND_SIZE_MAX: usize = 32;
/// Heartbeats are held only if this many have arrived in the last [`RATE_WINDOW`]. At a lower rate, most rounds would
/// have only one.
const ARRIVALS_MIN: usize = 10;
const RATE_WINDOW: Duration = Duration::from_secs(1);
/// A connection with heartbeats at shorter intervals is not that of one kubelet. For example, a simulator renews the
/// Leases of thousands of nodes one after the other, and would fall behind if each renewal were held.
const CONNECTION_INTERVAL_MIN: Duration = Duration::from_secs(1);
/// A request with less time until its deadline is not held.
const TIME_LEFT_MIN: Duration = Duration::from_secs(1);

/// Arrival of the last heartbeat on one connection. Before the first one, it is the time when the connection was opened.
/// So the kubelets that reconnect after a failover share rounds at once, but a simulator that opens a connection for each
/// renewal is never held.
#[derive(Debug)]
pub struct LastHeartbeat(Mutex<Instant>);

impl Default for LastHeartbeat {
    fn default() -> LastHeartbeat {
        LastHeartbeat(Mutex::new(Instant::now()))
    }
}

/// The rounds of one server.
#[derive(Debug, Default)]
pub struct HeartbeatRounds(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The last [`ARRIVALS_MIN`] arrivals, oldest first.
    arrivals: VecDeque<Instant>,
    round: Option<Round>,
}

#[derive(Debug)]
struct Round {
    end: Instant,
    size: usize,
}

impl HeartbeatRounds {
    /// Adds a heartbeat that arrives `now` to a round, and returns the end of that round. Returns `None` if the
    /// heartbeat should go on at once.
    pub fn join(&self, connection: &LastHeartbeat, now: Instant, deadline: Instant) -> Option<Instant> {
        let previous = std::mem::replace(&mut *connection.0.lock(), now);
        if now < previous + CONNECTION_INTERVAL_MIN || deadline < now + TIME_LEFT_MIN {
            return None;
        }

        let mut state = self.0.lock();
        state.arrivals.push_back(now);
        if state.arrivals.len() <= ARRIVALS_MIN {
            return None;
        }
        let oldest = state.arrivals.pop_front()?;
        if oldest + RATE_WINDOW < now {
            return None;
        }

        state.round.take_if(|round| round.end <= now || round.size == ROUND_SIZE_MAX);
        let round = state.round.get_or_insert(Round { end: now + ROUND, size: 0 });
        round.size += 1;
        Some(round.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    const INTERVAL: Duration = Duration::from_secs(10);

    /// Lets each node renew its Lease twice, and returns the size of each round. A connection is opened for its first renewal.
    fn round_sizes(nodes: u32, connections: u32, timeout: Duration) -> Vec<usize> {
        let rounds = HeartbeatRounds::default();
        let start = Instant::now();
        let arrival = |number: u32| start + INTERVAL * number / nodes;
        let connections: Vec<_> =
            (0..connections).map(|number| LastHeartbeat(arrival(number).into())).collect();

        let mut sizes = BTreeMap::new();
        for (number, connection) in (0..2 * nodes).zip(connections.iter().cycle()) {
            let now = arrival(number);
            if let Some(end) = rounds.join(connection, now, now + timeout) {
                assert!(now < end && end <= now + ROUND);
                *sizes.entry(end).or_default() += 1;
            }
        }
        sizes.into_values().collect()
    }

    #[test]
    fn first_heartbeats_after_a_reconnect_share_rounds() {
        let rounds = HeartbeatRounds::default();
        let connections: Vec<_> = (0..100).map(|_| LastHeartbeat::default()).collect();
        let now = Instant::now() + INTERVAL / 2;

        let held = connections.iter().filter_map(|connection| rounds.join(connection, now, now + INTERVAL));
        assert_eq!(held.count(), 100 - ARRIVALS_MIN);
    }

    #[test]
    fn heartbeats_of_a_large_cluster_share_rounds() {
        assert_eq!(round_sizes(1000, 1000, INTERVAL), [&[20; 49][..], &[10]].concat());
    }

    #[test]
    fn rounds_have_a_limited_size() {
        assert_eq!(round_sizes(10_000, 10_000, INTERVAL).into_iter().max(), Some(ROUND_SIZE_MAX));
    }

    #[test]
    fn small_cluster_is_not_held() {
        assert!(round_sizes(90, 90, INTERVAL).is_empty());
    }

    #[test]
    fn simulator_with_few_connections_or_with_a_new_one_each_time_is_not_held() {
        assert!(round_sizes(1000, 4, INTERVAL).is_empty());
        assert!(round_sizes(1000, 2000, INTERVAL).is_empty());
    }

    #[test]
    fn request_with_a_short_timeout_is_not_held() {
        assert!(round_sizes(1000, 1000, Duration::from_millis(500)).is_empty());
    }
}
