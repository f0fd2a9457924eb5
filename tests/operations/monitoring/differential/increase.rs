//! By how much the series of a server have grown, and the list of those that may differ between servers.

use pintle_testkit::published_metrics::matches;
use pintle_tests::Scrape;
use std::collections::BTreeMap;

/// Name and labels.
pub(super) type Series = (String, BTreeMap<String, String>);

/// Difference of two scrapes.
pub(super) struct Increase {
    pub(super) scrape: Scrape,
}

impl Increase {
    pub(super) fn between(before: &Scrape, mut after: Scrape) -> Increase {
        let earlier: BTreeMap<_, _> =
            before.samples.iter().map(|sample| ((&sample.name, &sample.labels), sample.value)).collect();
        for sample in &mut after.0.samples {
            let start = earlier.get(&(&sample.name, &sample.labels)).copied();
            sample.value -= start.unwrap_or(0.0);
        }
        Increase { scrape: after }
    }

    /// Counters and counts of histograms that have grown, of the metrics that both servers have. Buckets and
    /// sums depend on the speed of a server.
    pub(super) fn counts_shared_with(&self, other: &Increase) -> BTreeMap<Series, f64> {
        let is_shared = |name: &str, wanted: &str| {
            [self, other]
                .iter()
                .all(|server| server.scrape.types.get(name).is_some_and(|found| found == wanted))
        };

        let mut counts = BTreeMap::new();
        for sample in self.scrape.samples.iter().filter(|sample| sample.value != 0.0) {
            let histogram = sample.name.strip_suffix("_count");
            if is_shared(&sample.name, "counter")
                || histogram.is_some_and(|name| is_shared(name, "histogram"))
            {
                // Each server has its own webhooks, on other ports.
                let mut labels = sample.labels.clone();
                labels.retain(|name, value| name != "host" && !value.is_empty());
                *counts.entry((sample.name.clone(), labels)).or_default() += sample.value;
            }
        }
        counts
    }
}

/// Whether a line of `differences.txt` selects the series.
pub(super) fn is_listed(list: &str, (name, labels): &Series) -> bool {
    let has_any = |label: &str, values: &str| {
        values.split('|').any(|value| labels.get(label).map_or("", String::as_str) == value)
    };
    let holds = |condition: &str| {
        let (label, values) = condition.split_once('=').unwrap();
        match label.strip_suffix('!') {
            Some(label) => !has_any(label, values),
            None => has_any(label, values),
        }
    };

    list.lines().filter(|line| !line.starts_with('#')).any(|line| {
        let mut words = line.split_whitespace();
        words.next().is_some_and(|pattern| matches(pattern, name)) && words.all(holds)
    })
}
