//! The metrics of kube-apiserver 1.36, and the differences that `docs/reference/metrics.md` lists.

use pintle_skip::repository;
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// Facts about the metrics of kube-apiserver, without their help texts.
const TABLE: &str = include_str!("../data/published_metrics.tsv");
/// Heading of the list.
const NOT_SERVED: &str = "## Metrics that are not served";
/// Heading of the first generated section.
const OF_API_SERVER: &str = "## Metrics of the API server";
/// Heading of the last section, whose metrics an API server does not have by itself.
const OF_STORAGE: &str = "## Metrics of the storage";

/// Read when a test runs, so that an edit of the page compiles nothing.
static PAGE: LazyLock<String> =
    LazyLock::new(|| std::fs::read_to_string(repository().join("docs/reference/metrics.md")).unwrap());

/// Row of the table.
pub struct Published {
    /// Name of the metric.
    pub name: String,
    /// `counter`, `gauge`, `histogram` or another type.
    pub metric_type: String,
    /// Stability level, such as `ALPHA`.
    pub stability: String,
    /// Names of the labels.
    pub labels: BTreeSet<String>,
    /// Upper bounds of a histogram, without `+Inf`.
    pub buckets: Vec<f64>,
}

/// All rows of the table.
pub fn published() -> Vec<Published> {
    let read = |line: &str| {
        let fields: Vec<&str> = line.split('\t').collect();
        let buckets = fields[4].split(',').filter(|bound| !matches!(*bound, "" | "+Inf"));
        Published {
            name: fields[0].to_owned(),
            metric_type: fields[1].to_owned(),
            stability: fields[2].to_owned(),
            labels: fields[3].split(',').filter(|label| !label.is_empty()).map(str::to_owned).collect(),
            buckets: buckets.map(|bound| bound.parse().unwrap()).collect(),
        }
    };
    TABLE.lines().skip(1).map(read).collect()
}

/// Names in the first column of the list, with `*` for any suffix.
pub fn not_served() -> Vec<String> {
    let (_, rest) = PAGE.split_once(NOT_SERVED).unwrap();
    let (list, _) = rest.split_once("\n## ").unwrap();

    let rows = list.lines().filter_map(|line| line.strip_prefix("| `"));
    let names = rows.flat_map(|row| row.split(" | ").next().unwrap().split(", "));
    names.map(|name| name.trim_matches('`').to_owned()).collect()
}

/// Whether a name matches an entry of [`not_served`].
pub fn matches(pattern: &str, name: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == name, |prefix| name.starts_with(prefix))
}

/// Metrics of the API server on the page that only Pintle has.
pub fn pintle_only() -> BTreeSet<&'static str> {
    let (of_api_server, _) = PAGE.split_once(OF_STORAGE).unwrap();
    of_api_server.split('`').filter(|name| name.starts_with("pintle_")).collect()
}

/// Asserts that the page lists the labels of a series. For a histogram, `name` has a suffix.
pub fn assert_labels_are_listed<'a>(name: &str, labels: impl Iterator<Item = &'a str>) {
    let (_, tables) = PAGE.split_once(OF_API_SERVER).unwrap();
    let row_of = |metric: &str| tables.lines().find(|line| line.starts_with(&format!("| `{metric}` |")));
    let (histogram, _suffix) = name.rsplit_once('_').unwrap();
    let row = row_of(name).or_else(|| row_of(histogram)).unwrap_or_else(|| panic!("the page lacks {name}"));

    let is_compared = |label: &&str| !matches!(*label, "" | "le");
    let cell = row.split(" | ").nth(2).unwrap();
    let listed: BTreeSet<&str> = cell.split(", ").filter(is_compared).collect();
    let found: BTreeSet<&str> = labels.filter(is_compared).collect();
    assert_eq!(found, listed, "labels of {name}");
}
