//! Exporter: the recorder behind the facade `metrics`, and the source of the text that Prometheus reads.

use crate::expiry::Expiring;
use crate::storage::{BucketStorage, Buckets, SharedBuckets};
use crate::text::{self, Description, Value};
use metrics::{
    Counter, Gauge, Histogram, Key, KeyName, Label, Metadata, Recorder, SetRecorderError, SharedString, Unit,
};
use metrics_util::registry::Registry;
use parking_lot::Mutex;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Instant;

/// Replaces a label value that is not allowed.
const UNEXPECTED: &str = "unexpected";

type Observe = dyn Fn() + Send + Sync;

/// All metrics of a process. Clones share them.
#[derive(Clone)]
pub struct Exporter(Arc<Shared>);

struct Shared {
    registry: Registry<Key, BucketStorage>,
    buckets: SharedBuckets,
    descriptions: Mutex<HashMap<String, Description>>,
    hooks: Mutex<Vec<Weak<Observe>>>,
    selection: OnceLock<MetricSelection>,
    expiring: Mutex<Expiring>,
}

/// Updates gauges before each scrape, until it is dropped.
#[must_use = "the hook ends when this is dropped"]
pub struct ScrapeHook {
    _observe: Arc<Observe>,
}

impl Exporter {
    /// Creates an exporter. Histograms that `buckets` does not name have Prometheus' default buckets.
    pub fn new(buckets: impl IntoIterator<Item = Buckets>) -> Exporter {
        let buckets = Arc::new(Mutex::new(buckets.into_iter().collect()));
        Exporter(Arc::new(Shared {
            registry: Registry::new(BucketStorage(Arc::clone(&buckets))),
            buckets,
            descriptions: Mutex::default(),
            hooks: Mutex::default(),
            selection: OnceLock::new(),
            expiring: Mutex::default(),
        }))
    }

    /// Replaces the bounds of a histogram, for the series that are created from now on.
    pub(crate) fn set_buckets(&self, name: &'static str, bounds: &'static [f64]) {
        self.0.buckets.lock().insert(name, bounds);
    }

    /// Makes this the recorder of the process. Handles that were created before record nothing.
    ///
    /// # Errors
    /// If the process has a recorder already.
    pub fn install(&self) -> Result<(), SetRecorderError<Exporter>> {
        metrics::set_global_recorder(self.clone())
    }

    /// Applies `selection` to the handles that are created from now on. Only the first call that excludes
    /// something counts.
    pub fn select(&self, selection: &MetricSelection) {
        if *selection != MetricSelection::default() {
            self.0.selection.get_or_init(|| selection.clone());
        }
    }

    /// Calls `observe` before each scrape, to set gauges to their current values. It must not block.
    pub fn before_scrape(&self, observe: impl Fn() + Send + Sync + 'static) -> ScrapeHook {
        let observe: Arc<Observe> = Arc::new(observe);
        self.0.hooks.lock().push(Arc::downgrade(&observe));
        ScrapeHook { _observe: observe }
    }

    /// Text of all metrics whose name is `selected`, sorted by name and labels.
    ///
    /// It takes milliseconds for thousands of series. Recording does not wait while the text is written.
    pub fn render(&self, selected: impl Fn(&str) -> bool) -> String {
        let hooks: Vec<Arc<Observe>> = {
            let mut hooks = self.0.hooks.lock();
            hooks.retain(|hook| hook.strong_count() > 0);
            hooks.iter().filter_map(Weak::upgrade).collect()
        };
        // Outside the lock, so that a slow hook delays no other scrape.
        for observe in hooks {
            observe();
        }

        let mut series = Vec::new();
        let mut add = |key: &Key, value| {
            if selected(key.name()) {
                series.push((key.clone(), value));
            }
        };

        let registry = &self.0.registry;
        registry.visit_counters(|key, count| add(key, Value::Counter(count.value())));
        registry
            .visit_gauges(|key, bits| add(key, Value::Gauge(f64::from_bits(bits.load(Ordering::Relaxed)))));
        registry.visit_histograms(|key, histogram| add(key, Value::Histogram(Arc::clone(histogram))));

        let mut expiring = self.0.expiring.lock();
        for (key, _) in &series {
            expiring.scraped(key);
        }
        drop(expiring);

        let descriptions = self.0.descriptions.lock().clone();
        text::render(&series, &descriptions)
    }

    /// Removes the series for which `keep` is false. Their handles are not exported anymore, and the next
    /// lookup creates a series at 0. `keep` runs under a lock: it must be quick, and must not record.
    pub fn retain(&self, keep: impl Fn(&Key) -> bool) {
        let keep = |key: &Key| keep(key) || self.is_merged(key);

        self.0.registry.retain_counters(|key, _| keep(key));
        self.0.registry.retain_gauges(|key, _| keep(key));
        self.0.registry.retain_histograms(|key, _| keep(key));
    }

    /// Removes the series that are stale and have no handle, so that nothing records into a removed one. A gauge
    /// ends at once. A counter or histogram ends when four scrapes have shown its last value, or after five
    /// minutes, if it was stale at each call until then. `is_stale` runs under a lock, as in
    /// [`retain`](Self::retain). Only a series that is busy between two calls gets memory for each thread.
    pub fn expire(&self, now: Instant, is_stale: impl Fn(&Key) -> bool) {
        let is_live = |key: &Key, references: usize| references > 1 || !is_stale(key) || self.is_merged(key);
        let registry = &self.0.registry;
        let mut expiring = self.0.expiring.lock();
        let mut previous = std::mem::take(&mut *expiring);

        registry.retain_gauges(|key, gauge| is_live(key, Arc::strong_count(gauge)));
        registry.retain_counters(|key, counter| {
            is_live(key, Arc::strong_count(counter))
                || expiring.keep(&mut previous, key, counter.value(), now)
        });
        registry.retain_histograms(|key, histogram| {
            is_live(key, Arc::strong_count(histogram))
                || expiring.keep(&mut previous, key, histogram.counts().sum(), now)
        });

        registry.visit_counters(|_, counter| counter.begin_period());
        registry.visit_histograms(|_, histogram| histogram.begin_period());
    }

    /// A merged series belongs to no single object, so it does not end with one.
    fn is_merged(&self, key: &Key) -> bool {
        self.0.selection.get().is_some_and(|selection| selection.is_merged(key))
    }

    /// Sets all counters and histograms to 0. Gauges describe the present, and stay.
    pub fn reset(&self) {
        self.0.registry.visit_counters(|_, counter| counter.reset());
        self.0.registry.visit_histograms(|_, histogram| histogram.reset());
    }

    /// The series that records for `key`; `None` if its metric is disabled.
    fn series<'a>(&self, key: &'a Key) -> Option<Cow<'a, Key>> {
        match self.0.selection.get() {
            Some(selection) => selection.series(key),
            None => Some(Cow::Borrowed(key)),
        }
    }

    fn describe(&self, name: &KeyName, metric_type: &'static str, help: SharedString) {
        let description = Description { metric_type, help: help.into_owned() };
        self.0.descriptions.lock().insert(name.as_str().to_owned(), description);
    }
}

impl Recorder for Exporter {
    fn describe_counter(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.describe(&name, "counter", help);
    }

    fn describe_gauge(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.describe(&name, "gauge", help);
    }

    fn describe_histogram(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.describe(&name, "histogram", help);
    }

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        let Some(key) = self.series(key) else { return Counter::noop() };
        Counter::from_arc(self.0.registry.get_or_create_counter(&key, Arc::clone))
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        let Some(key) = self.series(key) else { return Gauge::noop() };
        Gauge::from_arc(self.0.registry.get_or_create_gauge(&key, Arc::clone))
    }

    fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
        let Some(key) = self.series(key) else { return Histogram::noop() };
        Histogram::from_arc(self.0.registry.get_or_create_histogram(&key, Arc::clone))
    }
}

impl fmt::Debug for Exporter {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Exporter")
    }
}

impl fmt::Debug for ScrapeHook {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("ScrapeHook")
    }
}

/// Metrics that the operator has turned off, and label values that they allow. Both apply when a series is
/// created, so what is not exported takes no memory either.
///
/// Selection of metrics. The default selects all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetricSelection {
    /// Names of metrics that are not recorded.
    pub disabled: BTreeSet<String>,
    /// Allowed values, by the names of metric and label. Labels without an entry may have any value.
    pub allowed_values: BTreeMap<String, BTreeMap<String, BTreeSet<String>>>,
}

impl MetricSelection {
    /// The series that records for `key`; `None` if its metric is disabled.
    ///
    /// Upstream: metrics.MetricLabelAllowList.ConstrainToAllowedList
    pub(crate) fn series<'a>(&self, key: &'a Key) -> Option<Cow<'a, Key>> {
        if self.disabled.contains(key.name()) {
            return None;
        }
        let Some(allowed) = self.allowed_values.get(key.name()) else { return Some(Cow::Borrowed(key)) };

        let constrain = |label: &Label| match allowed.get(label.key()) {
            Some(values) if !values.contains(label.value()) => Label::new(label.key().to_owned(), UNEXPECTED),
            _ => label.clone(),
        };
        let labels: Vec<Label> = key.labels().map(constrain).collect();
        Some(Cow::Owned(Key::from_parts(key.name().to_owned(), labels)))
    }

    /// Whether a series records for all values of a label that are not allowed.
    pub(crate) fn is_merged(&self, key: &Key) -> bool {
        let Some(allowed) = self.allowed_values.get(key.name()) else { return false };
        key.labels().any(|label| label.value() == UNEXPECTED && allowed.contains_key(label.key()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use metrics::{counter, describe_counter, describe_histogram, gauge, histogram, with_local_recorder};

    fn exporter() -> Exporter {
        Exporter::new([("delay_seconds", [0.5, 1e6].as_slice())])
    }

    fn series_lines(exporter: &Exporter) -> Vec<String> {
        exporter.render(|_| true).lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect()
    }

    #[test]
    fn metrics_are_rendered_with_help_type_and_sorted_series() {
        let exporter = exporter();
        with_local_recorder(&exporter, || {
            describe_counter!("requests_total", "Requests.\nAll of them.");
            describe_histogram!("delay_seconds", "Delay.");
            describe_counter!("unused_total", "Never recorded.");
            counter!("requests_total", "verb" => "GET", "code" => "200").increment(2);
            counter!("requests_total", "code" => "200", "verb" => "GET").increment(1);
            counter!("requests_total", "code" => "100", "verb" => "GET").absolute(1);
            gauge!("open").set(1.5);
            let delay = histogram!("delay_seconds", "of" => "x");
            delay.record(0.25);
            delay.record(2.0);
            histogram!("other_seconds").record(0.1);
        });

        let text = exporter.render(|name| name != "other_seconds");
        let expected = r#"# HELP delay_seconds Delay.
# TYPE delay_seconds histogram
delay_seconds_bucket{of="x",le="0.5"} 1
delay_seconds_bucket{of="x",le="1e+06"} 2
delay_seconds_bucket{of="x",le="+Inf"} 2
delay_seconds_sum{of="x"} 2.25
delay_seconds_count{of="x"} 2
# TYPE open gauge
open 1.5
# HELP requests_total Requests.\nAll of them.
# TYPE requests_total counter
requests_total{code="100",verb="GET"} 1
requests_total{code="200",verb="GET"} 3
"#;
        assert_eq!(text, expected);
        assert!(exporter.render(|_| true).contains("other_seconds_bucket{le=\"0.1\"} 1\n"));
    }

    #[test]
    fn described_type_wins_over_the_recorded_one() {
        let exporter = exporter();
        with_local_recorder(&exporter, || {
            gauge!("cpu_seconds_total").set(0.5);
            describe_counter!("cpu_seconds_total", "Time.");
        });

        let expected =
            "# HELP cpu_seconds_total Time.\n# TYPE cpu_seconds_total counter\ncpu_seconds_total 0.5\n";
        assert_eq!(exporter.render(|_| true), expected);
    }

    #[test]
    fn hooks_run_before_each_scrape_until_they_are_dropped() {
        let exporter = exporter();
        let recorder = exporter.clone();
        let hook = exporter.before_scrape(move || {
            with_local_recorder(&recorder, || counter!("scrapes_total").increment(1));
        });

        assert!(exporter.render(|_| true).ends_with("scrapes_total 1\n"));
        assert!(exporter.render(|_| true).ends_with("scrapes_total 2\n"));

        drop(hook);
        assert!(exporter.render(|_| true).ends_with("scrapes_total 2\n"));
    }

    #[test]
    fn selection_drops_metrics_and_merges_label_values() {
        let exporter = exporter();
        let verbs = [("verb".to_owned(), ["GET".to_owned()].into())];
        exporter.select(&MetricSelection {
            disabled: ["delay_seconds".to_owned()].into(),
            allowed_values: [("requests_total".to_owned(), verbs.into())].into(),
        });

        with_local_recorder(&exporter, || {
            histogram!("delay_seconds").record(1.0);
            gauge!("open", "verb" => "PUT").set(1);
            for verb in ["GET", "PUT", "POST"] {
                counter!("requests_total", "code" => "200", "verb" => verb).increment(1);
            }
        });

        let series = || series_lines(&exporter);

        let merged = r#"requests_total{code="200",verb="unexpected"} 2"#;
        assert_eq!(series(), [r#"open{verb="PUT"} 1"#, r#"requests_total{code="200",verb="GET"} 1"#, merged]);

        exporter.retain(|_| false);
        assert_eq!(series(), [merged]);
    }

    #[test]
    fn removed_series_disappear_and_reset_keeps_gauges() {
        let exporter = exporter();
        with_local_recorder(&exporter, || {
            for resource in ["pods", "nodes"] {
                counter!("requests_total", "group" => "", "resource" => resource).increment(1);
                gauge!("watches", "group" => "", "resource" => resource).set(1);
            }
        });

        exporter.retain(|key| key.labels().all(|label| label.value() != "nodes"));
        exporter.reset();

        let expected =
            [r#"requests_total{group="",resource="pods"} 0"#, r#"watches{group="",resource="pods"} 1"#];
        assert_eq!(series_lines(&exporter), expected);
    }
}
