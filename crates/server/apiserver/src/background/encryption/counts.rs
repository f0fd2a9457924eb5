//! The metric with the number of stored values for each key.

use metrics::{Key, Label, gauge};
use pintle_encryption::Inventory;
use pintle_handlers::Server;
use std::time::Duration;
use tokio::time::{Instant, timeout};

const METRIC: &str = "pintle_encryption_stored_values";

/// Shortest time between two counts that no reload or rewrite has caused.
const INTERVAL: Duration = Duration::from_secs(60);

/// A count reads all encrypted values from storage, so the next one waits at least this many times its
/// duration.
const PAUSE_FACTOR: u32 = 100;

/// Counts until the future is dropped.
pub(super) async fn run(server: &Server) {
    // The watch cache has the first claim on storage.
    server.storage.cache.wait_ready().await;

    loop {
        let started = Instant::now();
        let mut pause = INTERVAL;
        match server.storage.encryption.count().await {
            Ok(inventory) => {
                pause = pause.max(started.elapsed() * PAUSE_FACTOR);
                export(server, inventory);
            }
            // The health check of storage logs an outage.
            Err(error) => {
                tracing::debug!(%error, "encrypted values could not be counted; keeping the last counts")
            }
        }

        let _are_outdated = timeout(pause, server.storage.encryption.counts_outdated()).await;
    }
}

#[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
fn export(server: &Server, inventory: Inventory) {
    let mut series = Vec::new();
    for count in inventory.counts {
        let labels = vec![
            Label::new("key", count.key.name),
            Label::new("provider", count.key.provider),
            Label::new("resource", count.resource),
            Label::new("state", count.state.as_str()),
        ];
        gauge!(METRIC, labels.clone()).set(count.values as f64);
        series.push(Key::from_parts(METRIC, labels));
    }

    server.monitoring.exporter.retain(|key| key.name() != METRIC || series.contains(key));
    gauge!("pintle_encryption_last_count_timestamp_seconds").set(server.sources.since_epoch());
}
