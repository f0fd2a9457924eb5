//! Generates the tables of all metrics in `docs/reference/metrics.md`, from the descriptions that the exporter gets.

use super::process;
use crate::{generated_page, storage};
use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use std::cell::RefCell;
use std::collections::BTreeMap;

#[test]
fn metric_reference_is_current() {
    let blocks = [
        "## Metrics of the API server".to_owned(),
        table(pintle_config::describe_metrics),
        "## Metrics of every process".to_owned(),
        table(process::describe),
        "## Metrics of the storage".to_owned(),
        table(storage::metrics::describe),
    ];
    generated_page::assert_current("metrics.md", &blocks);
}

/// Lists the metrics that `describe` describes.
fn table(describe: fn()) -> String {
    let recorder = TableRecorder::default();
    metrics::with_local_recorder(&recorder, describe);

    let rows = Vec::from_iter(recorder.rows.into_inner().into_values());
    format!("| metric | type | help |\n|---|---|---|\n{}", rows.join("\n"))
}

/// Turns descriptions into rows of a table, and records no values.
#[derive(Default)]
struct TableRecorder {
    /// By the name of the metric.
    rows: RefCell<BTreeMap<String, String>>,
}

impl TableRecorder {
    fn add(&self, name: &KeyName, metric_type: &str, help: &str) {
        let name = name.as_str();
        let help = help.replace('|', "\\|").replace('<', "&lt;");
        self.rows.borrow_mut().insert(name.to_owned(), format!("| `{name}` | {metric_type} | {help} |"));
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
