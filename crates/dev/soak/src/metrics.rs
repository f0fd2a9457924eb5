//! Reads the text format of Prometheus.

/// The response of `/metrics`.
#[derive(Clone, Debug, Default)]
pub struct Metrics(pub String);

impl Metrics {
    /// Sum of all series of a metric; `None` if it has none.
    pub fn sum(&self, metric: &str) -> Option<f64> {
        let value = |line: &str| line.rsplit_once(' ')?.1.parse::<f64>().ok();
        let lines = self.lines().filter(|line| line.starts_with(metric) && name(line) == metric);
        lines.filter_map(value).reduce(|sum, value| sum + value)
    }

    /// Number of series; `None` if there are none. A histogram counts once, whatever the number of its buckets.
    pub fn series(&self) -> Option<f64> {
        let is_part = |name: &str| name.ends_with("_bucket") || name.ends_with("_sum");
        let count = self.lines().map(name).filter(|name| !is_part(name)).count();
        if count == 0 { None } else { Some(count as f64) }
    }

    fn lines(&self) -> impl Iterator<Item = &str> {
        self.0.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
    }
}

fn name(line: &str) -> &str {
    line.split_once('{').or_else(|| line.split_once(' ')).map_or(line, |(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# TYPE size gauge\nsize{id=\"a b\"} 1.5e+06\nsize{id=\"c\"} 2\nsize_limit 7\n\n\
        wait_bucket{le=\"1\"} 3\nwait_bucket{le=\"+Inf\"} 4\nwait_sum 9\nwait_count 4\n";

    #[test]
    fn series_of_a_metric_are_added() {
        let metrics = Metrics(TEXT.to_owned());
        assert_eq!(metrics.sum("size"), Some(1_500_002.0));
        assert_eq!(metrics.sum("size_limit"), Some(7.0));
        assert_eq!(metrics.sum("wait"), None);
    }

    #[test]
    fn histogram_is_one_series() {
        assert_eq!(Metrics(TEXT.to_owned()).series(), Some(4.0));
        assert_eq!(Metrics::default().series(), None);
    }
}
