//! Text of `/metrics`, parsed.

use crate::apiserver::Apiserver;
use std::collections::{BTreeMap, BTreeSet};

/// All metrics of a server at one time.
#[derive(Debug, Default)]
pub struct Scrape {
    /// Type of each metric.
    pub types: BTreeMap<String, String>,
    /// Names with a help text.
    pub with_help: BTreeSet<String>,
    /// All lines with a value.
    pub samples: Vec<Sample>,
}

/// One line.
#[derive(Clone, Debug)]
pub struct Sample {
    /// Name, for histograms with `_bucket`, `_sum` or `_count`.
    pub name: String,
    /// Values of its labels, by their names.
    pub labels: BTreeMap<String, String>,
    /// Value of the series.
    pub value: f64,
}

impl Scrape {
    /// Reads `/metrics`.
    pub async fn of(server: &Apiserver) -> Scrape {
        Scrape::at(server, "/metrics").await
    }

    /// Reads the metrics at another path.
    pub async fn at(server: &Apiserver, path: &str) -> Scrape {
        let reply = server.get(path).await;
        assert_eq!(reply.status, 200, "{}", reply.text());
        assert!(reply.header("content-type").starts_with("text/plain; version=0.0.4;"), "{reply:?}");
        Scrape::parse(reply.text())
    }

    /// Parses the body of a response.
    pub fn parse(text: &str) -> Scrape {
        let mut scrape = Scrape::default();
        for line in text.lines() {
            if let Some(rest) = line.strip_prefix("# TYPE ") {
                let (name, kind) = rest.split_once(' ').unwrap();
                assert!(scrape.types.insert(name.to_owned(), kind.to_owned()).is_none(), "{name} twice");
            } else if let Some(rest) = line.strip_prefix("# HELP ") {
                scrape.with_help.insert(rest.split_once(' ').unwrap().0.to_owned());
            } else {
                scrape.samples.push(Sample::parse(line));
            }
        }
        scrape
    }

    /// Sum of all samples with this name and these labels.
    pub fn sum(&self, name: &str, labels: &[(&str, &str)]) -> f64 {
        let is_selected = |sample: &&Sample| {
            sample.name == name && labels.iter().all(|(name, value)| sample.label(name) == *value)
        };
        self.samples.iter().filter(is_selected).map(|sample| sample.value).sum()
    }

    /// Samples of a metric, for histograms those of all buckets.
    pub fn of_metric<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Sample> {
        self.samples.iter().filter(move |sample| {
            sample.name == name || sample.name.strip_suffix("_bucket").is_some_and(|base| base == name)
        })
    }

    /// Names and labels of all series.
    pub fn series(&self) -> BTreeSet<String> {
        self.samples.iter().map(|sample| format!("{}{:?}", sample.name, sample.labels)).collect()
    }
}

impl Sample {
    fn parse(line: &str) -> Sample {
        let (series, value) = line.rsplit_once(' ').unwrap();
        let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
        // No value in these tests contains a quote.
        let mut parts = labels.trim_end_matches('}').split('"');
        let mut read = BTreeMap::new();
        while let (Some(name), Some(value)) = (parts.next(), parts.next()) {
            read.insert(name.trim_matches([',', '=']).to_owned(), value.to_owned());
        }
        let value = value.parse().unwrap_or_else(|_| panic!("{line}"));
        Sample { name: name.to_owned(), labels: read, value }
    }

    /// Value of a label; "" if it is absent, as for Prometheus.
    pub fn label(&self, name: &str) -> &str {
        self.labels.get(name).map_or("", String::as_str)
    }
}
