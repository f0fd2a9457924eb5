//! All metrics of the API server: name, type, stability in kube-apiserver, labels, buckets and help text. Each
//! topic has a file, sorted by name.

mod access;
mod admission;
mod encryption;
mod flow_control;
mod outgoing;
mod requests;
mod server;
mod storage;

use crate::Exporter;
use MetricType::{Counter, CounterFromStart, Gauge, Histogram};
use Stability::{Alpha, Beta, Stable};
use metrics::{counter, describe_counter, describe_gauge, describe_histogram};

/// Descriptor of a metric.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Descriptor {
    /// Exported name, without the suffixes of a histogram's series.
    pub name: &'static str,
    pub metric_type: MetricType,
    /// How stable kube-apiserver keeps name, labels and buckets; `None` for metrics that only this server
    /// has.
    pub stability: Option<Stability>,
    /// Ends with a full stop.
    pub help: &'static str,
    /// Names of its labels, sorted.
    pub labels: &'static [&'static str],
}

impl Descriptor {
    const fn with_labels(self, labels: &'static [&'static str]) -> Descriptor {
        Descriptor { labels, ..self }
    }
}

/// Type of a metric.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum MetricType {
    /// Number that only grows.
    Counter,
    /// Counter without labels, which is exported before it is first incremented.
    CounterFromStart,
    /// Current value.
    Gauge,
    /// Distribution, with the upper bounds of its buckets.
    Histogram(&'static [f64]),
}

/// Stability level of a metric in kube-apiserver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stability {
    /// Kept for at least 12 months after a deprecation.
    Stable,
    /// Kept for at least 4 months after a deprecation.
    Beta,
    /// May change at any time.
    Alpha,
}

const TOPICS: &[&[Descriptor]] = &[
    access::DESCRIPTORS,
    admission::DESCRIPTORS,
    encryption::DESCRIPTORS,
    flow_control::DESCRIPTORS,
    outgoing::DESCRIPTORS,
    requests::DESCRIPTORS,
    server::DESCRIPTORS,
    storage::DESCRIPTORS,
];

/// All metrics, by topic and then by name.
pub(crate) fn descriptors() -> impl Iterator<Item = &'static Descriptor> {
    TOPICS.iter().copied().flatten()
}

/// Metric that kube-apiserver has, too.
const fn new(
    name: &'static str,
    metric_type: MetricType,
    stability: Stability,
    help: &'static str,
) -> Descriptor {
    Descriptor { name, metric_type, stability: Some(stability), help, labels: &[] }
}

/// Metric that only this server has.
const fn ours(name: &'static str, metric_type: MetricType, help: &'static str) -> Descriptor {
    Descriptor { name, metric_type, stability: None, help, labels: &[] }
}

/// Name and bucket bounds of each histogram, for the exporter.
pub fn histogram_buckets() -> Vec<(&'static str, &'static [f64])> {
    let bounds = |descriptor: &Descriptor| match descriptor.metric_type {
        Histogram(bounds) => Some((descriptor.name, bounds)),
        _ => None,
    };
    descriptors().filter_map(bounds).collect()
}

/// Name and label names of each metric, for the reference.
pub fn metric_labels() -> Vec<(&'static str, &'static [&'static str])> {
    descriptors().map(|descriptor| (descriptor.name, descriptor.labels)).collect()
}

/// Describes all metrics to the exporter. Help texts begin with the stability, as in kube-apiserver.
pub fn describe_metrics() {
    describe(descriptors().copied());
}

/// Gives the metrics of watches the stability and the buckets of Kubernetes 1.37. Call it after [`describe_metrics`].
pub fn revise_watch_metrics(exporter: &Exporter) {
    let promoted = descriptors().filter(|descriptor| requests::BETA_SINCE_1_37.contains(&descriptor.name));
    describe(promoted.map(|descriptor| Descriptor { stability: Some(Beta), ..*descriptor }));

    exporter.set_buckets("apiserver_watch_list_duration_seconds", requests::WATCH_LIST_SECONDS_SINCE_1_37);
}

fn describe(descriptors: impl Iterator<Item = Descriptor>) {
    for Descriptor { name, metric_type, stability, help, .. } in descriptors {
        let help = match stability {
            Some(Stable) => format!("[STABLE] {help}"),
            Some(Beta) => format!("[BETA] {help}"),
            Some(Alpha) => format!("[ALPHA] {help}"),
            None => help.to_owned(),
        };

        match metric_type {
            Counter => describe_counter!(name, help),
            CounterFromStart => {
                describe_counter!(name, help);
                counter!(name).increment(0);
            }
            Gauge => describe_gauge!(name, help),
            Histogram(_) => describe_histogram!(name, help),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptors_are_sorted_unique_and_complete() {
        assert!(TOPICS.iter().all(|topic| topic.is_sorted_by_key(|descriptor| descriptor.name)));

        for descriptor in descriptors() {
            assert_eq!(descriptors().filter(|other| other.name == descriptor.name).count(), 1);
            if let Histogram(bounds) = descriptor.metric_type {
                assert!(bounds.is_sorted_by(|a, b| a < b), "{}", descriptor.name);
            }
            assert!(descriptor.labels.is_sorted(), "{}", descriptor.name);
            assert!(descriptor.help.ends_with('.'), "{}", descriptor.name);
        }
    }
}
