//! Prometheus' text format, version 0.0.4. `metrics-exporter-prometheus` writes the headers and escapes the labels.
//! The order and the numbers are those of Go's client.

use crate::storage::BucketHistogram;
use metrics::{Key, Label};
use metrics_exporter_prometheus::LabelSet;
use metrics_exporter_prometheus::formatting::{write_help_line, write_type_line};
use std::collections::HashMap;
use std::fmt::{self, Write};
use std::sync::Arc;

const INFALLIBLE: &str = "a string takes any text";

/// Type and help text of a metric.
#[derive(Clone, Debug)]
pub(crate) struct Description {
    /// It wins over the type of the series: a counter of seconds is recorded as a gauge, because counters of
    /// the facade are integers.
    pub(crate) metric_type: &'static str,
    pub(crate) help: String,
}

/// Value of one series at a scrape.
#[derive(Debug)]
pub(crate) enum Value {
    Counter(u64),
    Gauge(f64),
    Histogram(Arc<BucketHistogram>),
}

/// Text of all series, sorted by name and labels.
pub(crate) fn render(series: &[(Key, Value)], descriptions: &HashMap<String, Description>) -> String {
    let mut series: Vec<_> = series.iter().map(|(key, value)| (key.name(), labels(key), value)).collect();
    series.sort_unstable_by(|a, b| (a.0, &a.1).cmp(&(b.0, &b.1)));

    let mut output = String::new();
    let mut previous = None;
    for (name, labels, value) in series {
        if previous != Some(name) {
            write_header(&mut output, name, descriptions.get(name), value);
            previous = Some(name);
        }

        match value {
            Value::Counter(count) => write_sample(&mut output, name, "", &labels, GoFloat::from(*count)),
            Value::Gauge(number) => write_sample(&mut output, name, "", &labels, GoFloat(*number)),
            Value::Histogram(histogram) => write_histogram(&mut output, name, &labels, histogram),
        }
    }
    output
}

/// Labels of a series, sorted by name, as the text between the braces. The library would format them again for each
/// bucket.
fn labels(key: &Key) -> String {
    let escaped = |label: &Label| Label::new(label.key().to_owned(), double_backslashes(label.value()));
    let mut labels: Vec<Label> = key.labels().map(escaped).collect();
    labels.sort_unstable();
    let labels = LabelSet::from_key_and_global(&Key::from_parts("", labels), &Default::default());
    labels.to_strings().collect::<Vec<_>>().join(",")
}

/// The library takes a backslash before a quote or another backslash for an escape, and would drop it.
fn double_backslashes(text: &str) -> String {
    text.replace('\\', r"\\")
}

fn write_header(output: &mut String, name: &str, description: Option<&Description>, first: &Value) {
    if let Some(description) = description
        && !description.help.is_empty()
    {
        write_help_line(output, name, None, None, &double_backslashes(&description.help));
    }

    let metric_type = match (description, first) {
        (Some(description), _) => description.metric_type,
        (None, Value::Counter(_)) => "counter",
        (None, Value::Gauge(_)) => "gauge",
        (None, Value::Histogram(_)) => "histogram",
    };
    write_type_line(output, name, None, None, metric_type);
}

fn write_histogram(output: &mut String, name: &str, labels: &str, histogram: &BucketHistogram) {
    let comma = if labels.is_empty() { "" } else { "," };
    let bounds = histogram.bounds.iter().chain(&[f64::INFINITY]);

    let mut total = 0;
    for (bound, count) in bounds.zip(histogram.counts()) {
        total += count;
        let (bound, count) = (GoFloat(*bound), GoFloat::from(total));
        writeln!(output, "{name}_bucket{{{labels}{comma}le=\"{bound}\"}} {count}").expect(INFALLIBLE);
    }

    write_sample(output, name, "_sum", labels, GoFloat(histogram.sum()));
    write_sample(output, name, "_count", labels, GoFloat::from(total));
}

fn write_sample(output: &mut String, name: &str, suffix: &str, labels: &str, value: GoFloat) {
    let (open, close) = if labels.is_empty() { ("", "") } else { ("{", "}") };
    writeln!(output, "{name}{suffix}{open}{labels}{close} {value}").expect(INFALLIBLE);
}

/// Numbers as Go prints them. Bucket bounds are label values, so `1e+06` and `1000000` would be different series.
///
/// Number in the format of Go's Prometheus client.
///
/// Upstream: strconv.AppendFloat(value, 'g', -1, 64), as used by expfmt.MetricFamilyToText
#[derive(Clone, Copy, Debug)]
pub(crate) struct GoFloat(pub(crate) f64);

impl From<u64> for GoFloat {
    fn from(count: u64) -> GoFloat {
        GoFloat(count as f64)
    }
}

impl fmt::Display for GoFloat {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.0;
        if value.is_infinite() {
            return formatter.write_str(if value > 0.0 { "+Inf" } else { "-Inf" });
        }
        if value.is_nan() || value == 0.0 || (1e-4..1e6).contains(&value.abs()) {
            return write!(formatter, "{value}");
        }

        // Shortest digits that identify the number, as in Go.
        let scientific = format!("{value:e}");
        let (digits, exponent) = scientific.split_once('e').expect("the format has an exponent");
        let exponent: i32 = exponent.parse().expect("the exponent is an integer");
        write!(formatter, "{digits}e{exponent:+03}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_sorted_and_escaped() {
        let unsorted = [("verb", "GET"), ("a", "\"\\\n"), ("c", r#"\\\""#), ("b", "")];
        let text = render(&[(Key::from_parts("m", &unsorted), Value::Counter(1))], &HashMap::new());
        assert_eq!(text.lines().last(), Some(r#"m{a="\"\\\n",b="",c="\\\\\\\"",verb="GET"} 1"#));
    }

    #[test]
    fn numbers_are_printed_as_by_go() {
        for (value, expected) in [
            (0.0, "0"),
            (1.0, "1"),
            (-1.5, "-1.5"),
            (0.005, "0.005"),
            (0.0001, "0.0001"),
            (0.00001, "1e-05"),
            (9.999_999_999_999_999e-6, "9.999999999999999e-06"),
            (0.000_000_5, "5e-07"),
            (31_104_000.0, "3.1104e+07"),
            (999_999.0, "999999"),
            (1_000_000.0, "1e+06"),
            (1_234_567.0, "1.234567e+06"),
            (1e100, "1e+100"),
            (f64::INFINITY, "+Inf"),
            (f64::NEG_INFINITY, "-Inf"),
            (f64::NAN, "NaN"),
        ] {
            assert_eq!(GoFloat(value).to_string(), expected);
        }
    }

    #[test]
    fn counts_are_printed_like_other_numbers() {
        let printed = [0, 999_999, 1_000_000, 123_456_789].map(|count| GoFloat::from(count).to_string());
        assert_eq!(printed, ["0", "999999", "1e+06", "1.23456789e+08"]);
    }
}
