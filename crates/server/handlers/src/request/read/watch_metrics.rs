//! Metrics of one watch.

use crate::server::{CommitTimes, Server};
use metrics::{Counter, Gauge, Histogram, Label, gauge};
use pintle_context::{MeasuredRequest, Received, Scope};
use pintle_meta::UngatedChange;
use pintle_resources::ResourceEndpoint;
use pintle_storage::{ClusterIndex, Revision};
use pintle_transport::{ChangeOrigin, UnsentChanges};
use std::sync::Arc;
use tokio::time::Instant;

/// Handles of the metrics of one watch.
#[derive(Debug)]
pub(super) struct WatchMetrics {
    request: Arc<MeasuredRequest>,
    /// Number and sizes of events. Their series exist from the first event on.
    events: Option<(Counter, Histogram)>,
    /// Whether this Kubernetes version has `dispatch`.
    measures_dispatch: bool,
    /// Latency of events. Its series exists from the first change on.
    dispatch: Option<Histogram>,
    scope: Scope,
    /// Earlier changes are those that the client requested, and not late.
    started: Instant,
    /// Storage cluster of the resource.
    cluster: ClusterIndex,
    commits: Arc<CommitTimes>,
    unsent: Arc<UnsentChanges>,
    usage: Arc<pintle_flowcontrol::RequestUsage>,
    /// Number of watches with a shard selector, if this is one of them.
    sharded: Option<Gauge>,
}

/// Labels of the metrics of sharded watches.
pub(super) fn resource_labels(endpoint: &ResourceEndpoint) -> Vec<Label> {
    let resource = &endpoint.resource;
    vec![
        Label::new("group", resource.group.to_string()),
        Label::new("resource", resource.names.plural.to_string()),
    ]
}

impl WatchMetrics {
    /// Metrics of a watch that starts now.
    pub(super) fn new(server: &Server, received: &Received, cluster: ClusterIndex) -> WatchMetrics {
        let info = &received.info;
        let scope = if !info.name.is_empty() {
            Scope::Object
        } else if !info.namespace.is_empty() {
            Scope::Namespace
        } else {
            Scope::Cluster
        };

        WatchMetrics {
            request: Arc::clone(&received.measured),
            events: None,
            measures_dispatch: UngatedChange::WatchMetricsAreRevised.applies(server.config.feature_gates),
            dispatch: None,
            scope,
            started: Instant::now(),
            cluster,
            commits: Arc::clone(&server.monitoring.commits),
            unsent: Arc::clone(&received.client.unsent_changes),
            usage: Arc::clone(&received.usage),
            sharded: None,
        }
    }

    /// Counts the watch among those with a shard selector, until it ends.
    pub(super) fn count_as_sharded(&mut self, endpoint: &ResourceEndpoint) {
        let sharded = gauge!("apiserver_watch_shards_total", resource_labels(endpoint));
        sharded.increment(1);
        self.sharded = Some(sharded);
    }

    /// Records an event of `size` bytes that is about to be sent. `received` is `None` for initial events.
    #[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
    pub(super) fn event(&mut self, revision: Revision, received: Option<Instant>, size: usize) {
        self.usage.sent.add_event();
        if self.events.is_none() {
            self.events = self.request.endpoint.get().map(|endpoint| endpoint.watch_events().clone());
        }
        if let Some((total, sizes)) = &self.events {
            total.increment(1);
            sizes.record(size as f64);
        }

        let Some(received) = received.filter(|received| *received >= self.started) else { return };
        if self.measures_dispatch
            && let Some(endpoint) = self.request.endpoint.get()
        {
            self.dispatch.get_or_insert_with(|| endpoint.watch_dispatch()).record(received.elapsed());
        }

        match self.commits.get(self.cluster, revision) {
            Some(committed) => self.unsent.add(ChangeOrigin::Commit, committed),
            None => self.unsent.add(ChangeOrigin::Cache, received),
        }
    }

    /// Records that all initial events are sent.
    pub(super) fn listed(&self) {
        if let Some(endpoint) = self.request.endpoint.get() {
            endpoint.watch_listed(self.scope, self.request.arrived.elapsed());
        }
    }

    /// Records that the watch ends because the client was too slow.
    pub(super) fn expired(&self) {
        if let Some(endpoint) = self.request.endpoint.get() {
            endpoint.watch_expired();
        }
    }
}

impl Drop for WatchMetrics {
    fn drop(&mut self) {
        if let Some(sharded) = &self.sharded {
            sharded.decrement(1);
        }
    }
}
