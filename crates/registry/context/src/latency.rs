//! Audit annotations that say where a slow request has spent its time.
//!
//! Upstream: filters.writeLatencyToAnnotation

use crate::{AuditAnnotations, Received, Stages};
use pintle_flowcontrol::RequestUsage;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Duration up to which a request gets no annotations.
const FAST_MAX: Duration = Duration::from_millis(500);

/// Times of one request, which its stages add to.
#[derive(Clone, Debug)]
pub struct RequestLatency {
    arrived: Instant,
    usage: Arc<RequestUsage>,
    stages: Arc<Stages>,
}

impl RequestLatency {
    /// Shares the times of a request; `None` for a watch, which lasts long on purpose.
    ///
    /// Upstream: filters.WithLatencyTrackers
    pub fn of(request: &Received) -> Option<RequestLatency> {
        (request.info.verb != "watch").then(|| RequestLatency {
            arrived: request.measured.arrived,
            usage: Arc::clone(&request.usage),
            stages: Arc::clone(&request.stages),
        })
    }

    /// Adds the annotations of a request that ends now, if it was slow.
    pub fn annotate(&self, annotations: &AuditAnnotations) {
        let total = self.arrived.elapsed();
        if total <= FAST_MAX {
            return;
        }

        let stages = self.stages.times();
        let stage = |name: &str| stages.iter().filter(|stage| stage.0 == name).map(|stage| stage.2).sum();
        let layers: [(&str, Duration); 7] = [
            ("authentication", stage("authentication")),
            ("apf-queue-wait", self.usage.reported_wait()),
            ("authorization", stage("authorization")),
            ("mutating-webhook", self.usage.mutating_webhooks.total()),
            ("validating-webhook", self.usage.validating_webhooks.total()),
            ("etcd", self.usage.storage.total()),
            ("total", total),
        ];

        for (layer, time) in layers.into_iter().filter(|(_, time)| !time.is_zero()) {
            let nanos = i64::try_from(time.as_nanos()).unwrap_or(i64::MAX);
            let in_go = pintle_meta::time::Duration::from_nanos(nanos);
            annotations.add(&format!("apiserver.latency.k8s.io/{layer}"), || in_go.to_string());
        }
    }
}
