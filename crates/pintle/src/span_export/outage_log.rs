//! Logs when spans can't be exported, and when they can again: one line each.

use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{SpanData, SpanExporter};
use parking_lot::Mutex;
use pintle_retry::{Outage, OutageChange};
use std::time::Duration;

/// Exporter that logs the outages of another one.
#[derive(Debug)]
pub(super) struct OutageLog<E> {
    exporter: E,
    outage: Mutex<Outage>,
}

impl<E> OutageLog<E> {
    pub(super) fn new(exporter: E) -> OutageLog<E> {
        OutageLog { exporter, outage: Mutex::default() }
    }
}

impl<E: SpanExporter> SpanExporter for OutageLog<E> {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let exported = self.exporter.export(batch).await;
        match self.outage.lock().record(&exported) {
            Some(OutageChange::Began(error)) => {
                tracing::warn!(%error, "exporting spans failed; spans are dropped until the collector responds");
            }
            Some(OutageChange::Ended(_)) => tracing::info!("spans are exported again"),
            None => {}
        }
        exported
    }

    fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
        self.exporter.shutdown_with_timeout(timeout)
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.exporter.force_flush()
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.exporter.set_resource(resource);
    }
}
