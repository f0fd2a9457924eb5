//! Metrics that are read when Prometheus asks for them. Nothing here depends on the number of clients or
//! watches.

use super::stale_series::StaleSeries;
use crate::background::storage_metrics::stored_built_in;
use crate::background::work_queue::observe_work_queues;
use ::metrics::{Key, Label, counter, gauge, histogram};
use futures_util::FutureExt;
use pintle_admission::webhook_type;
use pintle_config::{FeatureGates, Gate};
use pintle_context::{DryRun, EndpointLabels, Scope, VerbLabel};
use pintle_handlers::{Server, build_info};
use pintle_meta::GroupResource;
use pintle_telemetry::ScrapeHook;
use std::collections::HashMap;
use std::sync::Arc;

/// Sets the metrics that never change, and the others before each scrape until the result is dropped.
pub(super) fn observe(server: &Arc<Server>, stale_series: Arc<StaleSeries>) -> ScrapeHook {
    let build = build_info(server).into_iter().map(|(name, value)| Label::new(name, value));
    gauge!("kubernetes_build_info", build.collect::<Vec<_>>()).set(1);
    set_feature_gates(server.config.feature_gates);
    create_series(server);
    super::rule_metrics::start();

    let observed = Arc::downgrade(server);
    server.monitoring.exporter.before_scrape(move || {
        if let Some(server) = observed.upgrade() {
            set_request_metrics(&server);
            set_object_metrics(&server);
            set_cache_metrics(&server);
            set_api_service_metrics(&server);
            set_webhook_metrics(&server);
            // While the watch cache loads, they stay.
            stale_series.expire(&server).now_or_never();
            // Afterwards, because a deleted level has its limits until its requests have ended.
            set_level_metrics(&server);
        }
        observe_work_queues();
    })
}

fn set_feature_gates(gates: FeatureGates) {
    for &gate in Gate::ALL {
        let Some(stage) = gate.stage_label(gates.effective_version()) else { continue };
        gauge!("kubernetes_feature_enabled", "name" => gate.name(), "stage" => stage)
            .set(u8::from(gates.is_enabled(gate)));
    }
}

/// Creates series that exist from the start. Alerts on the rate of errors return nothing if there was none
/// yet and the series does not exist.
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
        pods.metrics(&server.monitoring.requests, labels).add_responses(500, 0);
    }
    drop(histogram!("apiserver_watch_cache_read_wait_seconds", "group" => "", "resource" => "pods"));
}

#[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
fn set_request_metrics(server: &Server) {
    for (kind, maximum) in server.monitoring.in_flight.maximums() {
        gauge!("apiserver_current_inflight_requests", "request_kind" => kind).set(maximum as f64);
    }

    gauge!("pintle_movable_connections").set(server.network.movable_connections.count() as f64);

    let audit = server.access.audit.counts();
    counter!("apiserver_audit_event_total").absolute(audit.events);
    for (plugin, lost) in [("log", audit.lost_by_log), ("webhook", audit.lost_by_webhook)] {
        if lost > 0 {
            counter!("apiserver_audit_error_total", "plugin" => plugin).absolute(lost);
        }
    }
}

/// Numbers of the watch cache, by resource. Objects that it does not contain are counted in
/// `background/storage_metrics.rs`. The series of a custom resource go with its CRD.
#[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
fn set_object_metrics(server: &Server) {
    let served = server.served();
    let versions = served.groups().flat_map(|group| &group.versions).filter(|version| version.is_custom());
    let custom = versions.flat_map(|version| &version.resources).map(|(resource, _)| resource);
    let resources = custom.chain(stored_built_in());
    let resources: HashMap<String, _> =
        resources.map(|resource| (resource.group_resource().to_string(), resource)).collect();
    let exporter = &server.monitoring.exporter;
    exporter.retain(|key| resource_of(key).is_none_or(|name| resources.contains_key(&name)));

    for resource in resources.values() {
        let Some(storage) = &resource.storage else { continue };
        let view = server.storage.cache.resource(&storage.prefix);
        let name = resource.group_resource();
        let stats = view.stats();
        let labels = || {
            vec![
                Label::new("group", name.group.to_string()),
                Label::new("resource", name.resource.to_string()),
            ]
        };

        if view.is_cached() && view.check_reachable().is_ok() {
            gauge!("apiserver_storage_objects", "resource" => name.to_string()).set(stats.objects as f64);
            gauge!("apiserver_resource_objects", labels()).set(stats.objects as f64);
            gauge!("apiserver_resource_size_estimate_bytes", labels()).set(stats.bytes as f64);
            counter!("apiserver_init_events_total", labels()).absolute(stats.initial_events);
            // The cache offers a change to its watches in the step in which it receives it.
            counter!("apiserver_watch_cache_events_dispatched_total", labels())
                .absolute(stats.events_received);
        }

        counter!("apiserver_storage_events_received_total", labels()).absolute(stats.events_received);
        counter!("apiserver_watch_cache_events_received_total", labels()).absolute(stats.events_received);
        gauge!("apiserver_watch_cache_resource_version", labels()).set(stats.revision.get() as f64);
    }
}

/// `PLURAL.GROUP` of a series about the watch cache's copy of a resource; `None` for all others.
fn resource_of(key: &Key) -> Option<String> {
    let label = |name: &str| key.labels().find(|label| label.key() == name).map_or("", Label::value);
    match key.name() {
        "apiserver_storage_objects" => Some(label("resource").to_owned()),
        "apiserver_init_events_total"
        | "apiserver_resource_objects"
        | "apiserver_resource_size_estimate_bytes"
        | "apiserver_storage_events_received_total"
        | "apiserver_storage_list_duration_seconds"
        | "apiserver_watch_cache_events_dispatched_total"
        | "apiserver_watch_cache_events_received_total"
        | "apiserver_watch_cache_initialization_duration_seconds"
        | "apiserver_watch_cache_initialization_errors_total"
        | "apiserver_watch_cache_initializations_total"
        | "apiserver_watch_cache_read_wait_seconds"
        | "apiserver_watch_cache_resource_version" => Some(
            GroupResource { group: label("group").into(), resource: label("resource").into() }.to_string(),
        ),
        _ => None,
    }
}

#[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
fn set_cache_metrics(server: &Server) {
    let mut sizes = server.storage.cache.caches().sizes();
    sizes.extend(server.storage.cache.sizes());
    for (name, size) in sizes {
        gauge!("pintle_cache_entries", "cache" => name).set(size.entries as f64);
        gauge!("pintle_cache_size_bytes", "cache" => name).set(size.bytes as f64);
    }
}

/// Circuit breakers of admission webhooks.
fn set_webhook_metrics(server: &Server) {
    for state in server.access.admission.webhook_states() {
        let labels = [
            ("configuration", state.configuration.to_string()),
            ("name", state.name.to_string()),
            ("type", webhook_type(state.is_mutating).to_owned()),
        ];
        gauge!("pintle_admission_webhook_circuit_breaker_open", &labels).set(u8::from(state.open.is_some()));
    }
}

/// Limits of the priority levels.
fn set_level_metrics(server: &Server) {
    if !server.flows.priority.has_levels() {
        return;
    }

    for level in server.flows.priority.levels() {
        for (metric, seats) in [
            ("apiserver_flowcontrol_nominal_limit_seats", level.limits.nominal),
            ("apiserver_flowcontrol_lower_limit_seats", level.limits.lower),
            ("apiserver_flowcontrol_upper_limit_seats", level.limits.upper),
            ("apiserver_flowcontrol_current_limit_seats", level.current_limit),
        ] {
            gauge!(metric, "priority_level" => level.name.clone()).set(seats);
        }
    }
}

/// Availability of the APIServices that exist now.
fn set_api_service_metrics(server: &Server) {
    const METRIC: &str = "aggregator_unavailable_apiservice";

    let mut is_unavailable = HashMap::new();
    for group in server.served().groups() {
        for version in &group.versions {
            is_unavailable.insert(format!("{}.{}", version.version, group.name), false);
        }
    }
    for extension in server.apis.aggregation.extensions() {
        is_unavailable.insert(extension.name.to_string(), !extension.is_available());
    }

    let exists = |key: &Key| key.labels().all(|name| is_unavailable.contains_key(name.value()));
    server.monitoring.exporter.retain(|key| key.name() != METRIC || exists(key));
    for (name, is_unavailable) in is_unavailable {
        gauge!(METRIC, "name" => name).set(u8::from(is_unavailable));
    }
}
