//! Expiry of counters and histograms whose object is gone. Prometheus has to see their last increments first.

use metrics::Key;
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// Number of scrapes that show the last value. Several servers may scrape, and not all at the same interval.
const SCRAPES: usize = 4;
/// Time after which a series ends if there are fewer scrapes.
const TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// Series that were stale at the last pass.
#[derive(Debug, Default)]
pub(crate) struct Expiring(HashMap<Key, LastValue>);

#[derive(Debug)]
struct LastValue {
    /// Value of a counter, or the number of samples of a histogram.
    count: u64,
    since: Instant,
    scrapes: usize,
}

impl Expiring {
    /// Takes over a stale series from the `previous` pass. Returns false if it has expired.
    pub(crate) fn keep(&mut self, previous: &mut Expiring, key: &Key, count: u64, now: Instant) -> bool {
        let unchanged = previous.0.remove(key).filter(|last| last.count == count);
        let last = unchanged.unwrap_or(LastValue { count, since: now, scrapes: 0 });
        if last.scrapes >= SCRAPES || now.duration_since(last.since) >= TIMEOUT {
            return false;
        }

        self.0.insert(key.clone(), last);
        true
    }

    /// Notes that a scrape has shown a series.
    pub(crate) fn scraped(&mut self, key: &Key) {
        if let Some(last) = self.0.get_mut(key) {
            last.scrapes += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Exporter;
    use metrics::{counter, gauge, histogram, with_local_recorder};

    #[expect(clippy::disallowed_methods, reason = "any time will do")]
    fn start() -> (Exporter, Instant) {
        (Exporter::new([]), Instant::now())
    }

    /// Names of the metrics of a scrape before which all series are stale.
    fn scrape(exporter: &Exporter, now: Instant) -> Vec<String> {
        exporter.expire(now, |_| true);

        let text = exporter.render(|_| true);
        let types = text.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
        types.map(|(name, _)| name.to_owned()).collect()
    }

    #[test]
    fn last_increments_are_scraped_before_a_series_ends() {
        let (exporter, now) = start();
        with_local_recorder(&exporter, || {
            counter!("calls").increment(1);
            histogram!("delay").record(1.0);
            gauge!("open").set(1);
        });

        for _ in 0..SCRAPES {
            assert_eq!(scrape(&exporter, now), ["calls", "delay"]);
            exporter.render(|name| name == "other");
        }

        // As by a call that has outlived its webhook.
        with_local_recorder(&exporter, || counter!("calls").increment(1));
        for _ in 0..SCRAPES {
            assert_eq!(scrape(&exporter, now), ["calls"]);
        }
        assert!(scrape(&exporter, now).is_empty());
    }

    #[test]
    fn series_ends_without_scrapes_unless_its_object_returns() {
        let (exporter, now) = start();
        with_local_recorder(&exporter, || counter!("calls").increment(1));

        exporter.expire(now, |_| true);
        exporter.expire(now, |_| false);
        assert_eq!(scrape(&exporter, now + TIMEOUT), ["calls"]);
        assert!(scrape(&exporter, now + 2 * TIMEOUT).is_empty());
    }

    #[test]
    fn series_stays_while_it_has_a_handle() {
        let (exporter, now) = start();
        let handles =
            with_local_recorder(&exporter, || (counter!("calls"), histogram!("delay"), gauge!("open")));

        exporter.expire(now, |_| true);
        assert_eq!(scrape(&exporter, now + TIMEOUT), ["calls", "delay", "open"]);

        drop(handles);
        assert_eq!(scrape(&exporter, now + TIMEOUT), ["calls", "delay"]);
        assert!(scrape(&exporter, now + 2 * TIMEOUT).is_empty());
    }
}
