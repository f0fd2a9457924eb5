//! Metrics that are read when Prometheus asks for them. Nothing here depends on the number of clients or watches.

use ::metrics::{Gauge, Label, counter, gauge};
use pintle_config::{DryRun, EndpointLabels, Scope, VerbLabel, observe_work_queues, webhook_type};
use pintle_handlers::{Server, build_info};
use pintle_telemetry::ScrapeHook;
use std::sync::Arc;

/// Sets the metrics that never change, and the others before each scrape until the result is dropped.
pub(super) fn observe(server: &Arc<Server>) -> ScrapeHook {
    let build = build_info(server).into_iter().map(|(name, value)| Label::new(name, value));
    gauge!("kubernetes_build_info", build.collect::<Vec<_>>()).set(1);
    create_series(server);
    let observed = Arc::downgrade(server);
    let (open_breakers, unavailable) = (parking_lot::Mutex::default(), parking_lot::Mutex::default());
    server.metrics.exporter.before_scrape(move || {
        if let Some(server) = observed.upgrade() {
            requests(&server);
            objects(&server);
            api_services(&server, &mut unavailable.lock());
            webhooks(&server, &mut open_breakers.lock());
        }
        observe_work_queues();
    })
}

/// Creates series that exist from the start. Alerts on the rate of errors return nothing if there was none yet and the
/// series does not exist.
fn create_series(server: &Server) {
    let served = server.served();
    let Some(pods) = served.preferred("", "pods") else { return };
    let all = [
        (VerbLabel::List, Scope::Cluster),
        (VerbLabel::List, Scope::Namespace),
        (VerbLabel::Post, Scope::Object),
    ];
    for (verb, scope) in all {
        let labels = EndpointLabels { verb, scope, dry_run: DryRun::No };
        pods.metrics(&server.metrics.requests, labels).total(500, None).increment(0);
    }
}

#[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
fn requests(server: &Server) {
    for (kind, maximum) in server.metrics.in_flight.maximums() {
        gauge!("apiserver_current_inflight_requests", "request_kind" => kind).set(maximum as f64);
    }
    let audit = server.audit.counts();
    counter!("apiserver_audit_event_total").absolute(audit.events);
    for (plugin, lost) in [("log", audit.lost_by_log), ("webhook", audit.lost_by_webhook)] {
        if lost > 0 {
            counter!("apiserver_audit_error_total", "plugin" => plugin).absolute(lost);
        }
    }
}

/// Numbers of the watch cache, by resource. Objects that it does not contain are counted in
/// `background/storage_metrics.rs`.
#[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
fn objects(server: &Server) {
    for resource in pintle_catalog::catalog().resources() {
        let Some(storage) = &resource.storage else { continue };
        let view = server.cache.resource(&storage.prefix);
        let (name, stats) = (resource.group_resource(), view.stats());
        let labels = || {
            vec![
                Label::new("group", name.group.to_string()),
                Label::new("resource", name.resource.to_string()),
            ]
        };
        if view.is_cached() {
            gauge!("apiserver_storage_objects", "resource" => name.to_string()).set(stats.objects as f64);
            gauge!("apiserver_resource_objects", labels()).set(stats.objects as f64);
            gauge!("apiserver_resource_size_estimate_bytes", labels()).set(stats.bytes as f64);
        }
        counter!("apiserver_storage_events_received_total", labels()).absolute(stats.events_received);
        counter!("apiserver_watch_cache_events_received_total", labels()).absolute(stats.events_received);
        gauge!("apiserver_watch_cache_resource_version", labels()).set(stats.revision.get() as f64);
    }
}

/// Circuit breakers of admission webhooks. `open` has those that were open at the last scrape: their webhooks may be gone.
fn webhooks(server: &Server, open: &mut Vec<Gauge>) {
    open.drain(..).for_each(|gauge| gauge.set(0));
    for state in server.admission.webhook_states() {
        let labels = [
            ("configuration", state.configuration.to_string()),
            ("name", state.name.to_string()),
            ("type", webhook_type(state.is_mutating).to_owned()),
        ];
        let gauge = gauge!("pintle_admission_webhook_circuit_breaker_open", &labels);
        gauge.set(u8::from(state.open.is_some()));
        open.extend(state.open.map(|_| gauge));
    }
}

/// `unavailable` has the APIServices that were unavailable at the last scrape: they may be gone.
fn api_services(server: &Server, unavailable: &mut Vec<Gauge>) {
    unavailable.drain(..).for_each(|gauge| gauge.set(0));
    for group in server.served().groups() {
        for version in &group.versions {
            let name = format!("{}.{}", version.version, group.name);
            gauge!("aggregator_unavailable_apiservice", "name" => name).set(0);
        }
    }
    for extension in server.aggregation.extensions() {
        let gauge = gauge!("aggregator_unavailable_apiservice", "name" => extension.name.to_string());
        gauge.set(u8::from(!extension.is_available()));
        unavailable.extend((!extension.is_available()).then_some(gauge));
    }
}
