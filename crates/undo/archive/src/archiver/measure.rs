//! Metrics of an archiver. They are times, not ages, so that an archiver that hangs does not look current.

use crate::manifest::Manifest;
use crate::time::Timestamp;
use metrics::{counter, describe_counter, describe_gauge, gauge};

const COMPLETE: &str = "pintle_archive_complete_timestamp_seconds";
const OLDEST: &str = "pintle_archive_oldest_timestamp_seconds";
const LAST_GAP: &str = "pintle_archive_last_gap_timestamp_seconds";
const LAST_SNAPSHOT: &str = "pintle_archive_last_snapshot_timestamp_seconds";
const REVISION: &str = "pintle_archive_revision";
const SIZE: &str = "pintle_archive_size_bytes";
const FAILURES: &str = "pintle_archive_failures_total";

/// Describes the metrics of an archiver.
pub fn describe_metrics() {
    describe_gauge!(COMPLETE, "Unix time up to which the archive has all changes; 0 if that is unknown.");
    describe_gauge!(OLDEST, "Unix time of the oldest state in the archive.");
    describe_gauge!(LAST_GAP, "Unix time at which the last gap in the archive ended; 0 without one.");
    describe_gauge!(LAST_SNAPSHOT, "Unix time of the newest snapshot in the archive.");
    describe_gauge!(REVISION, "Last revision in the archive.");
    describe_gauge!(SIZE, "Approximate size of the snapshots and segments that the archive keeps.");
    describe_counter!(FAILURES, "Failed attempts to continue or maintain the archive.");
}

/// Creates the series that alerts need before the first success.
pub(super) fn start() {
    describe_metrics();
    gauge!(COMPLETE).set(0.0);
    counter!(FAILURES).increment(0);
}

pub(super) fn failure() {
    counter!(FAILURES).increment(1);
}

pub(super) fn observe(manifest: &Manifest) {
    let seconds = |time: Timestamp| time.0 as f64 / 1000.0;
    let span = manifest.span();
    let last_gap = manifest.spans.windows(2).rfind(|pair| pair[0].timeline == pair[1].timeline);

    gauge!(COMPLETE).set(seconds(span.complete_until));
    gauge!(OLDEST).set(seconds(manifest.spans[0].first().time));
    gauge!(LAST_GAP).set(last_gap.map_or(0.0, |pair| seconds(pair[1].first().time)));
    gauge!(LAST_SNAPSHOT).set(seconds(span.last_snapshot().taken));
    gauge!(REVISION).set(span.last.revision as f64);
    gauge!(SIZE).set(manifest.size_with(&manifest.snapshots()) as f64);
}
