//! Warns of names in the encryption configuration that match no resource yet. They are no error, because a CRD may come
//! later. A name that no CRD can have makes the file invalid.

use metrics::{Key, Label, gauge};
use pintle_handlers::Server;
use pintle_meta::GroupResource;
use pintle_retry::next_tick;
use std::time::Duration;

const METRIC: &str = "pintle_encryption_unmatched_resources";

/// Interval at which reloads and changes of CRDs are noticed.
const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the future is dropped.
pub(super) async fn run(server: &Server) {
    let mut reported = None;
    loop {
        server.storage.cache.wait_ready().await;
        match server.unmatched_encrypted_resources().await {
            Ok(unmatched) if reported.as_ref() == Some(&unmatched) => {}
            Ok(unmatched) => {
                report(server, &unmatched);
                reported = Some(unmatched);
            }
            Err(status) => {
                tracing::debug!(%status, "names in the encryption config were not checked; retrying")
            }
        }

        next_tick(INTERVAL).await;
    }
}

fn report(server: &Server, unmatched: &[GroupResource]) {
    let mut series = Vec::new();
    for resource in unmatched {
        let labels = vec![Label::new("resource", resource.to_string())];
        gauge!(METRIC, labels.clone()).set(1);
        series.push(Key::from_parts(METRIC, labels));

        tracing::warn!(
            %resource,
            "name in --encryption-provider-config matches no resource, and encrypts nothing; use the name of a \
             CRD, as in `widgets.example.com`"
        );
    }

    server.monitoring.exporter.retain(|key| key.name() != METRIC || series.contains(key));
}
