//! Every metric of kube-apiserver is defined, or listed in `docs/reference/metrics.md` with a reason.

use super::descriptors::{Descriptor, MetricType, Stability, descriptors};
use pintle_testkit::published_metrics::{matches, not_served, pintle_only, published};
use std::collections::BTreeSet;

/// Metrics that the table lacks, although kube-apiserver serves them with a `staticManifestsDir`, with the
/// feature gate `ShardedListAndWatch`, or since 1.37.
const MISSING_IN_TABLE: [&str; 9] = [
    "apiserver_manifest_admission_config_controller_automatic_reload_last_timestamp_seconds",
    "apiserver_manifest_admission_config_controller_automatic_reloads_total",
    "apiserver_manifest_admission_config_controller_last_config_info",
    "apiserver_storage_list_duration_seconds",
    "apiserver_watch_cache_initialization_duration_seconds",
    "apiserver_watch_cache_initialization_errors_total",
    "apiserver_watch_events_dispatch_duration_seconds",
    "apiserver_watch_filtered_events_total",
    "apiserver_watch_shards_total",
];

fn descriptor(name: &str) -> Option<&'static Descriptor> {
    descriptors().find(|descriptor| descriptor.name == name)
}

fn stability_name(descriptor: &Descriptor) -> &'static str {
    match descriptor.stability {
        Some(Stability::Stable) => "STABLE",
        Some(Stability::Beta) => "BETA",
        Some(Stability::Alpha) => "ALPHA",
        None => "",
    }
}

fn type_name(descriptor: &Descriptor) -> &'static str {
    match descriptor.metric_type {
        MetricType::Counter | MetricType::CounterFromStart => "counter",
        MetricType::Gauge => "gauge",
        MetricType::Histogram(_) => "histogram",
    }
}

fn buckets(descriptor: &Descriptor) -> &'static [f64] {
    match descriptor.metric_type {
        MetricType::Histogram(bounds) => bounds,
        _ => &[],
    }
}

#[test]
fn every_metric_is_served_or_listed() {
    let patterns = not_served();
    for descriptor in descriptors() {
        let listed = patterns.iter().find(|pattern| matches(pattern, descriptor.name));
        assert_eq!(listed, None, "{} is served", descriptor.name);
    }

    let published = published();
    for row in &published {
        let listed: Vec<_> = patterns.iter().filter(|pattern| matches(pattern, &row.name)).collect();
        let Some(served) = descriptor(&row.name) else {
            assert_eq!(listed.len(), 1, "{}: {listed:?}", row.name);
            continue;
        };

        assert!(listed.is_empty(), "{}: {listed:?}", row.name);
        assert_eq!(stability_name(served), row.stability, "{}", row.name);
        // Metrics with a collector of their own are gauges.
        assert_eq!(type_name(served), row.metric_type.replace("custom", "gauge"), "{}", row.name);
        assert_eq!(buckets(served), row.buckets, "{}", row.name);
        assert!(served.labels.iter().eq(&row.labels), "{}: {:?}", row.name, row.labels);
    }

    let is_published = |name: &str| published.iter().any(|row| row.name == name);
    let unpublished = descriptors().map(|descriptor| descriptor.name).filter(|name| !is_published(name));
    // Members have certificates and revocation lists too, so `pintle-tls` defines their metrics. Only the program knows the flags.
    let elsewhere = ["pintle_crl_", "pintle_certificate_", "pintle_access_setting_"];
    let own =
        pintle_only().into_iter().filter(|name| !elsewhere.iter().any(|prefix| name.starts_with(prefix)));
    let expected: BTreeSet<_> = own.chain(MISSING_IN_TABLE).collect();
    assert_eq!(unpublished.collect::<BTreeSet<_>>(), expected);

    for pattern in patterns {
        assert!(published.iter().any(|row| matches(&pattern, &row.name)), "kube-apiserver has no {pattern}");
    }
}
