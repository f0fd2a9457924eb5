//! Reads the text format of Prometheus, as Pintle, kube-apiserver and etcd write it. Commands, tests and benchmarks all use
//! this parser.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

/// All metrics of a server at one time.
#[derive(Clone, Debug, Default)]
pub struct Scrape {
    /// The type of each metric, by its name.
    pub types: BTreeMap<String, String>,
    /// The names of the metrics that have a help text.
    pub with_help: BTreeSet<String>,
    /// All lines with a value.
    pub samples: Vec<Sample>,
}

/// One line with a value.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// The name, which for a histogram ends with `_bucket`, `_sum` or `_count`.
    pub name: String,
    /// The values of its labels, by their names.
    pub labels: BTreeMap<String, String>,
    /// The value of the series.
    pub value: f64,
}

/// A response that is not in the text format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} of the metrics is not in the text format of Prometheus")]
pub struct InvalidScrape {
    line: usize,
}

impl FromStr for Scrape {
    type Err = InvalidScrape;

    fn from_str(text: &str) -> Result<Scrape, InvalidScrape> {
        let mut scrape = Scrape::default();
        for (line, content) in (1..).zip(text.lines()) {
            scrape.add_line(content).ok_or(InvalidScrape { line })?;
        }
        Ok(scrape)
    }
}

impl Scrape {
    fn add_line(&mut self, line: &str) -> Option<()> {
        if let Some(rest) = line.strip_prefix("# TYPE ") {
            let (name, kind) = rest.split_once(' ')?;
            // Prometheus rejects a second type.
            return self.types.insert(name.to_owned(), kind.to_owned()).is_none().then_some(());
        }

        if let Some(rest) = line.strip_prefix("# HELP ") {
            self.with_help.insert(rest.split_once(' ').map_or(rest, |(name, _)| name).to_owned());
        } else if !line.is_empty() && !line.starts_with('#') {
            self.samples.push(Sample::parse(line)?);
        }
        Some(())
    }

    /// The samples of a metric. For a histogram, they are those of all its buckets.
    pub fn of_metric<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Sample> {
        self.samples
            .iter()
            .filter(move |sample| sample.name == name || sample.name.strip_suffix("_bucket") == Some(name))
    }

    /// The sum of all samples that have this name and these labels; `None` if there is none.
    pub fn total(&self, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
        let is_selected = |sample: &&Sample| {
            sample.name == name && labels.iter().all(|(name, value)| sample.label(name) == *value)
        };
        self.samples.iter().filter(is_selected).map(|sample| sample.value).reduce(|sum, value| sum + value)
    }

    /// Like [`total`](Self::total), but 0 if there is no such sample, as for a counter that has not counted yet.
    pub fn sum(&self, name: &str, labels: &[(&str, &str)]) -> f64 {
        self.total(name, labels).unwrap_or_default()
    }
}

impl Sample {
    /// Reads `name{label="value"} 1.5`.
    fn parse(line: &str) -> Option<Sample> {
        let (name, mut rest) = line.split_at(line.find(['{', ' '])?);
        let mut labels = BTreeMap::new();
        if let Some(inner) = rest.strip_prefix('{') {
            rest = inner;
            while !rest.starts_with('}') {
                let (label, quoted) = rest.split_once("=\"")?;
                let (value, after) = unquote(quoted)?;
                labels.insert(label.to_owned(), value);
                rest = after.trim_start_matches(',');
            }
            rest = &rest[1..];
        }
        Some(Sample { name: name.to_owned(), labels, value: rest.trim().parse().ok()? })
    }

    /// The value of a label. As for Prometheus, that of a missing label is empty.
    pub fn label(&self, name: &str) -> &str {
        self.labels.get(name).map_or("", String::as_str)
    }
}

/// The text up to the closing quote without its escapes, and what follows the quote.
fn unquote(text: &str) -> Option<(String, &str)> {
    let mut value = String::new();
    let mut letters = text.chars();
    loop {
        match letters.next()? {
            '"' => return Some((value, letters.as_str())),
            '\\' => value.extend(letters.next().map(|escaped| if escaped == 'n' { '\n' } else { escaped })),
            letter => value.push(letter),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_of_labels_may_have_any_text() {
        let text = "# HELP size Bytes.\n# TYPE size gauge\nsize{id=\"a, b=\\\"} \\\\\\n\",of=\"x\"} 1.5e+06\n\
                    size{id=\"c\"} 2\nsize_limit +Inf\n\n";
        let scrape: Scrape = text.parse().unwrap();

        assert_eq!(scrape.samples[0].label("id"), "a, b=\"} \\\n");
        assert_eq!(scrape.total("size", &[]), Some(1_500_002.0));
        assert_eq!(scrape.total("size", &[("of", "")]), Some(2.0));
        assert_eq!(scrape.total("size_limit", &[]), Some(f64::INFINITY));
        assert_eq!(scrape.total("other", &[]), None);
    }

    #[test]
    fn other_text_is_an_error() {
        for text in ["a 1\n<html>", "a 1\nb{c=\"d} 1", "a 1\nb one", "# TYPE a gauge\n# TYPE a gauge"] {
            assert_eq!(text.parse::<Scrape>().unwrap_err(), InvalidScrape { line: 2 }, "{text}");
        }
    }
}
