//! The revisions of which all changes are known. Each report names what lies outside of them, so that it never
//! seems that nothing happened there.

use pintle_archive::Timestamp;
use pintle_meta::time::{Duration, human_duration};
use pintle_reports::history::Gap;

/// A revision, and a time at which it was the current one or had been.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Point {
    pub(crate) revision: u64,
    pub(crate) time: Timestamp,
}

/// The state at `first` is known, and all changes from there up to `last`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Period {
    pub(crate) first: Point,
    pub(crate) last: Point,
}

pub(crate) struct Coverage {
    /// Oldest first, and at least one.
    periods: Vec<Period>,
    /// Why they go back no further, as a sentence.
    reason: String,
}

impl Coverage {
    /// Joins the periods that overlap or continue each other, as storage continues an archive.
    pub(crate) fn new(mut periods: Vec<Period>, reason: String) -> Coverage {
        periods.sort_by_key(|period| period.first.revision);
        periods.dedup_by(|later, earlier| {
            if later.first.revision > earlier.last.revision {
                return false;
            }

            // For an old revision, an API server knows only the time of its own start.
            earlier.first.time = earlier.first.time.min(later.first.time);
            if (later.last.revision, later.last.time) > (earlier.last.revision, earlier.last.time) {
                earlier.last = later.last;
            }
            true
        });
        Coverage { periods, reason }
    }

    pub(crate) fn start(&self) -> Point {
        self.periods[0].first
    }

    pub(crate) fn end(&self) -> Point {
        self.periods[self.periods.len() - 1].last
    }

    /// Whether a period begins with this revision. Only the state at it is known then, not the write.
    pub(crate) fn is_first(&self, revision: u64) -> bool {
        self.periods.iter().any(|period| period.first.revision == revision)
    }

    /// The period with the first known change after a revision, or else the last one.
    pub(crate) fn period_after(&self, revision: u64) -> Period {
        let later = self.periods.iter().find(|period| period.last.revision > revision);
        later.copied().unwrap_or(self.periods[self.periods.len() - 1])
    }

    /// The last known revision up to this one.
    pub(crate) fn last_known(&self, revision: u64) -> Option<u64> {
        let period = self.periods.iter().rfind(|period| period.first.revision <= revision)?;
        Some(revision.min(period.last.revision))
    }

    /// Whether a time is between two periods.
    pub(crate) fn is_gap(&self, time: Timestamp) -> bool {
        self.periods.windows(2).any(|pair| pair[0].last.time < time && time < pair[1].first.time)
    }

    /// A sentence for each of the [gaps](Self::gaps).
    pub(crate) fn notes(&self, after: u64, until: u64) -> Vec<String> {
        self.gaps(after, until).into_iter().map(|gap| gap.text).collect()
    }

    /// Each unknown time that ends after one revision, and at or before the other.
    pub(crate) fn gaps(&self, after: u64, until: u64) -> Vec<Gap> {
        let mut gaps = Vec::new();
        let mut earlier: Option<Point> = None;

        for &Period { first, last } in &self.periods {
            // Revision 1 is the empty store.
            let known = earlier.map_or(1, |end| end.revision);
            if after.max(known) < first.revision && first.revision <= until {
                let start = describe(first);
                let text = match earlier {
                    Some(end) => {
                        format!(
                            "Changes from {} to {start} are unknown: they were not archived.",
                            describe(end)
                        )
                    }
                    None => format!("Changes before {start} are unknown. {}", self.reason),
                };
                gaps.push(Gap {
                    text,
                    after_revision: earlier.map_or(0, |end| end.revision),
                    after_time: earlier.map_or(Timestamp(0), |end| end.time),
                    ends_at: Some(first.revision),
                });
            }
            earlier = Some(last);
        }
        gaps
    }
}

/// The server's zone may not be that of the reader, so the age is added.
pub(crate) fn describe(Point { revision, time }: Point) -> String {
    let millis = Timestamp::now().0.saturating_sub(time.0).max(0);
    let age = human_duration(Duration::from_nanos(millis.saturating_mul(1_000_000)));
    format!("{time} ({age} ago, revision {revision})")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn period(first: u8, last: u8) -> Period {
        let point = |revision: u8| Point { revision: revision.into(), time: Timestamp(revision.into()) };
        Period { first: point(first), last: point(last) }
    }

    #[test]
    fn unknown_times_are_named_and_never_bridged() {
        let coverage = Coverage::new(vec![period(5, 10), period(20, 30), period(30, 40)], "Why.".to_owned());

        let notes = coverage.notes(0, u64::MAX);
        assert_eq!(notes.len(), 2, "{notes:?}");
        assert!(notes[0].ends_with("revision 5) are unknown. Why."), "{notes:?}");
        assert!(notes[1].contains("revision 10) to ") && notes[1].contains("revision 20)"), "{notes:?}");
        assert_eq!([5, 19, 20].map(|after| coverage.notes(after, u64::MAX).len()), [1, 1, 0]);

        assert_eq!([4, 7, 15, 35].map(|at| coverage.last_known(at)), [None, Some(7), Some(10), Some(35)]);
        assert_eq!([0, 9, 10, 40].map(|after| coverage.period_after(after).last.revision), [10, 10, 40, 40]);
        assert_eq!([10, 15, 30].map(|time| coverage.is_gap(Timestamp(time))), [false, true, false]);
    }

    #[test]
    fn one_archive_fills_the_gap_of_another() {
        let periods = vec![period(5, 10), period(20, 40), period(8, 25), period(30, 35)];
        let coverage = Coverage::new(periods, String::new());

        assert_eq!((coverage.start().revision, coverage.end().revision), (5, 40));
        assert!(coverage.notes(5, u64::MAX).is_empty());
    }

    #[test]
    fn storage_that_was_never_compacted_has_all() {
        assert!(Coverage::new(vec![period(1, 9)], String::new()).notes(0, u64::MAX).is_empty());
    }
}
