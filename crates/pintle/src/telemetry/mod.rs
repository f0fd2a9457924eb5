//! Metrics of this process: one exporter for the API server and the storage, also if both run in one process.

mod access_settings;
mod certificates;
mod process;
#[cfg(test)]
mod reference;

pub(crate) use access_settings::watch_access_settings;
pub(crate) use certificates::watch_certificates;

use pintle_raftstore::HISTOGRAMS;
use pintle_telemetry::{Exporter, ScrapeHook};
use std::sync::LazyLock;

struct Telemetry {
    exporter: Exporter,
    _process: ScrapeHook,
}

static TELEMETRY: LazyLock<Telemetry> = LazyLock::new(|| {
    // Other histograms have Prometheus' default buckets.
    let buckets = HISTOGRAMS.into_iter().chain(pintle_telemetry::histogram_buckets());
    let exporter = Exporter::new(buckets);
    if exporter.install().is_err() {
        // Only in the tests of another project.
        tracing::debug!(
            "the process has a recorder of metrics; it gets those of the server, and /metrics has none"
        );
    }

    process::describe();
    Telemetry { _process: exporter.before_scrape(process::observe), exporter }
});

/// Exporter of this process. Handles of metrics record only if they are created after the first call, so servers call
/// this before they start anything else.
pub(crate) fn exporter() -> Exporter {
    TELEMETRY.exporter.clone()
}

/// Starts to sample allocations for `/debug/pprof/heap`. Servers call this before they load their data.
pub(crate) fn start_heap_sampling() {
    if let Err(error) = pintle_profiling::start_heap_sampling() {
        tracing::warn!(%error, "sampling of allocations failed to start; there will be no heap profiles");
    }
}
