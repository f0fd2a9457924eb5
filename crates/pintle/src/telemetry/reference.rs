//! Generates the tables of all metrics in `docs/reference/metrics.md`, from the descriptions that the exporter gets,
//! and the label names that are declared beside them.

use super::process;
use crate::storage;
use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use pintle_raftstore::node;
use pintle_testkit::generated_page;
use std::cell::RefCell;
use std::collections::BTreeMap;

#[test]
fn metric_reference_is_current() {
    let storage_labels = [node::METRIC_LABELS, storage::health::METRIC_LABELS].concat();
    let process_labels = [
        pintle_tls::CRL_METRIC_LABELS,
        &[
            (pintle_tls::EXPIRY_METRIC, &super::certificates::LABELS[..]),
            (pintle_command::access_settings::METRIC, &super::access_settings::LABELS[..]),
        ],
    ]
    .concat();
    let blocks = [
        "## Metrics of the API server".to_owned(),
        table(pintle_telemetry::describe_metrics, &pintle_telemetry::metric_labels()),
        "## Metrics of every process".to_owned(),
        table(process::describe, &process_labels),
        "## Metrics of the storage".to_owned(),
        table(storage::metrics::describe, &storage_labels),
        "## Metrics of an archiver".to_owned(),
        table(pintle_archive::describe_metrics, &[]),
    ];
    generated_page::assert_current("metrics.md", &blocks);
}

/// Lists the metrics that `describe` describes. `labels` has the label names of those that have any.
fn table(describe: fn(), labels: &[(&str, &[&str])]) -> String {
    let recorder = TableRecorder::default();
    metrics::with_local_recorder(&recorder, describe);

    let mut rows = recorder.rows.into_inner();
    for (metric, names) in labels {
        let row = rows.get_mut(*metric).unwrap_or_else(|| panic!("{metric} has labels, but no description"));
        row.labels = names.join(", ");
    }

    let mut lines = vec!["| metric | type | labels | help |\n|---|---|---|---|".to_owned()];
    for (name, Row { metric_type, labels, help }) in rows {
        lines.push(format!("| `{name}` | {metric_type} | {labels} | {help} |"));
    }
    lines.join("\n")
}

/// Turns descriptions into rows of a table, and records no values.
#[derive(Default)]
struct TableRecorder {
    /// By the name of the metric.
    rows: RefCell<BTreeMap<String, Row>>,
}

/// Cells after the name of a metric, in Markdown.
struct Row {
    metric_type: &'static str,
    labels: String,
    help: String,
}

impl TableRecorder {
    fn add(&self, name: &KeyName, metric_type: &'static str, help: &str) {
        let help = help.replace('|', "\\|").replace('<', "&lt;");
        let row = Row { metric_type, labels: String::new(), help };
        self.rows.borrow_mut().insert(name.as_str().to_owned(), row);
    }
}

impl Recorder for TableRecorder {
    fn describe_counter(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.add(&name, "counter", &help);
    }

    fn describe_gauge(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.add(&name, "gauge", &help);
    }

    fn describe_histogram(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.add(&name, "histogram", &help);
    }

    fn register_counter(&self, _: &Key, _: &Metadata<'_>) -> Counter {
        Counter::noop()
    }

    fn register_gauge(&self, _: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::noop()
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}
