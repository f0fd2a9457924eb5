//! Every metric of kube-apiserver is defined, or listed in `docs/reference/metrics.md` with a reason.

#[path = "../../../../tests/api/metrics/published.rs"]
#[allow(dead_code, reason = "only a scrape shows the labels")]
mod published;

use super::descriptors::{Descriptor, MetricType, Stability, descriptors};
use published::{matches, not_served, own, published};
use std::collections::BTreeSet;

/// Metrics that the table lacks, although kube-apiserver serves them with a `staticManifestsDir`.
const MISSING_IN_TABLE: [&str; 3] = [
    "apiserver_manifest_admission_config_controller_automatic_reload_last_timestamp_seconds",
    "apiserver_manifest_admission_config_controller_automatic_reloads_total",
    "apiserver_manifest_admission_config_controller_last_config_info",
];

fn definition(name: &str) -> Option<&'static Descriptor> {
    descriptors().find(|definition| definition.name == name)
}

#[test]
fn every_metric_is_served_or_listed() {
    let patterns = not_served();
    for definition in descriptors() {
        let listed = patterns.iter().find(|pattern| matches(pattern, definition.name));
        assert_eq!(listed, None, "{} is served", definition.name);
    }
    let Some(published) = published() else { return };
    for row in &published {
        let listed: Vec<_> = patterns.iter().filter(|pattern| matches(pattern, &row.name)).collect();
        let served = definition(&row.name);
        assert_eq!(listed.len() + usize::from(served.is_some()), 1, "{}: {listed:?}", row.name);
        let Some(served) = served else { continue };
        let stability = match served.stability {
            Some(Stability::Stable) => "STABLE",
            Some(Stability::Beta) => "BETA",
            Some(Stability::Alpha) => "ALPHA",
            None => "",
        };
        assert_eq!(stability, row.stability, "{}", row.name);
        let (metric_type, buckets) = match served.metric_type {
            MetricType::Counter | MetricType::CounterFromStart => ("counter", &[][..]),
            MetricType::Gauge => ("gauge", &[][..]),
            MetricType::Histogram(bounds) => ("histogram", bounds),
        };
        // Metrics with a collector of their own are gauges.
        assert_eq!(metric_type, row.metric_type.replace("custom", "gauge"), "{}", row.name);
        assert_eq!(buckets, row.buckets, "{}", row.name);
    }
    let is_published = |name: &str| published.iter().any(|row| row.name == name);
    let unpublished = descriptors().map(|definition| definition.name).filter(|name| !is_published(name));
    let expected: BTreeSet<_> = own().into_iter().chain(MISSING_IN_TABLE).collect();
    assert_eq!(unpublished.collect::<BTreeSet<_>>(), expected);
    for pattern in patterns {
        assert!(published.iter().any(|row| matches(&pattern, &row.name)), "kube-apiserver has no {pattern}");
    }
}
