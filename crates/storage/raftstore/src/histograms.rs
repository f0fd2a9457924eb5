//! Names and buckets of the histograms, which are etcd's. An exporter needs the buckets before anything is recorded.

use metrics::Histogram;
use std::time::Instant;

/// Duration of a log sync.
pub(crate) const LOG_SYNC: &str = "etcd_disk_wal_fsync_duration_seconds";
/// Duration of a write to the state database.
pub(crate) const STATE_WRITE: &str = "etcd_disk_backend_commit_duration_seconds";
/// Round-trip time to another member.
pub(crate) const ROUND_TRIP: &str = "etcd_network_peer_round_trip_time_seconds";
/// Duration of a gRPC call.
pub(crate) const GRPC_CALL: &str = "grpc_server_handling_seconds";

/// Upper bounds of the buckets of all histograms, in seconds.
pub const HISTOGRAMS: [(&str, &[f64]); 4] = [
    (LOG_SYNC, &doubled::<14>(0.001)),
    (STATE_WRITE, &doubled::<14>(0.001)),
    (ROUND_TRIP, &doubled::<16>(0.0001)),
    (GRPC_CALL, &[0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0]),
];

/// `first`, and each further bound twice the one before.
const fn doubled<const COUNT: usize>(first: f64) -> [f64; COUNT] {
    let mut bounds = [first; COUNT];
    let mut at = 1;
    while at < COUNT {
        bounds[at] = 2.0 * bounds[at - 1];
        at += 1;
    }
    bounds
}

/// Calls `work` and records its duration.
#[expect(clippy::disallowed_methods, reason = "the duration of disk I/O is measured")]
pub(crate) fn timed<T>(histogram: &Histogram, work: impl FnOnce() -> T) -> T {
    let started = Instant::now();
    let outcome = work();
    histogram.record(started.elapsed().as_secs_f64());
    outcome
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_those_of_etcd() {
        let [log, state, peers, _] = HISTOGRAMS.map(|(_, bounds)| (bounds.len(), bounds[bounds.len() - 1]));
        assert_eq!((log, state), ((14, 8.192), (14, 8.192)));
        assert_eq!(peers, (16, 3.2768));
    }
}
