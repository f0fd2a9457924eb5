//! Names and buckets of the histograms, which are etcd's. An exporter needs the buckets before anything is recorded.

use metrics::Histogram;
use std::time::{Duration, Instant};

/// Duration of a log sync.
pub(crate) const LOG_SYNC: &str = "etcd_disk_wal_fsync_duration_seconds";
/// Duration of a write to the state database.
pub(crate) const STATE_WRITE: &str = "etcd_disk_backend_commit_duration_seconds";
/// Round-trip time to another member.
pub(crate) const ROUND_TRIP: &str = "etcd_network_peer_round_trip_time_seconds";
/// Duration of a gRPC call.
pub(crate) const GRPC_CALL: &str = "grpc_server_handling_seconds";
/// Duration of the creation of a snapshot.
pub(crate) const SNAPSHOT_SAVE: &str = "etcd_debugging_snap_save_total_duration_seconds";
/// Time for which one step of a compaction locks the state.
pub(crate) const COMPACTION_PAUSE: &str = "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds";
/// Duration of the removal of compacted revisions.
pub(crate) const COMPACTION: &str = "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds";

/// Upper bounds of the buckets of all histograms, in the unit of their names.
pub const HISTOGRAMS: [(&str, &[f64]); 7] = [
    (LOG_SYNC, &doubled::<14>(0.001)),
    (STATE_WRITE, &doubled::<14>(0.001)),
    (ROUND_TRIP, &doubled::<16>(0.0001)),
    (GRPC_CALL, &[0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0]),
    (SNAPSHOT_SAVE, &doubled::<14>(0.001)),
    (COMPACTION_PAUSE, &doubled::<13>(1.0)),
    (COMPACTION, &doubled::<14>(100.0)),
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

/// Value for the histograms whose names end with `_milliseconds`.
pub(crate) fn milliseconds(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1000.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_those_of_etcd() {
        let [log, state, peers, _, snapshot, pause, compaction] =
            HISTOGRAMS.map(|(_, bounds)| (bounds.len(), bounds[bounds.len() - 1]));
        assert_eq!((log, state), ((14, 8.192), (14, 8.192)));
        assert_eq!(peers, (16, 3.2768));
        assert_eq!((snapshot, pause, compaction), ((14, 8.192), (13, 4096.0), (14, 819_200.0)));
    }
}
