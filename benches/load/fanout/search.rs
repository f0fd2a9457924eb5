//! `--find-rate`: the highest rate whose events arrive within a p99. The rate doubles until it misses, and is then bisected.
//! The same watchers stay open, and have all events of a step before the next one begins.

use super::{Delivery, Fanout, Watchers};
use crate::failure::Failure;
use crate::measure::{Incident, Limit, Sample, ServerProcess};
use crate::progress::note;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// The search ends when a rate that is higher by at most this factor has missed.
const PRECISION: f64 = 1.1;
/// A rate has missed when this number of its steps have: one slow sync can spoil the p99 of a few seconds.
const ATTEMPTS: u32 = 2;
/// A step has missed long before its writes are this much later than the p99, so they are given up.
const PATIENCE: Duration = Duration::from_secs(1);

const HEADER: &str = "updates/s    events/s      p99 ms  writes' p99  generator  step";

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Search {
    max_p99_milliseconds: f64,
    /// The highest rate that has passed.
    pub(crate) events_per_second: Option<f64>,
    /// No higher rate has missed, or the generator has not kept up with the next one.
    is_lower_bound: bool,
    pub(crate) steps: Vec<Step>,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Step {
    /// Seconds since the start of the search.
    pub(crate) at: f64,
    pub(crate) seconds: f64,
    writes_per_second: f64,
    pub(crate) events_per_second: f64,
    p99_milliseconds: f64,
    write_p99_milliseconds: f64,
    failures: u64,
    /// The number of failures of each kind, by the text of the first one.
    errors: BTreeMap<String, u64>,
    generator_kept_up: bool,
    pub(crate) passed: bool,
}

/// What is known about the rates, in writes per second.
#[derive(Debug, Default)]
struct Bounds {
    passed: Option<f64>,
    missed: Option<f64>,
}

/// The steps so far.
#[derive(Default)]
struct Course {
    steps: Vec<Step>,
    samples: Vec<Sample>,
    incidents: Vec<Incident>,
    /// The step with the highest rate that has passed.
    best: Option<Delivery>,
    /// The last step, unless it is the best.
    latest: Option<Delivery>,
    /// Of the lowest rate that has missed.
    limit: Option<Limit>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Outcome {
    Passed,
    Missed,
    /// It was interrupted, or a watcher has not got its events as it should. No later step would be valid.
    Fatal,
}

/// Returns the results of the best step, with the samples of all.
pub(super) async fn run(
    watchers: &Watchers,
    first: &Fanout,
    max_rate: f64,
    max_p99: Duration,
    processes: &[ServerProcess],
) -> Result<Delivery, Failure> {
    let mut course = Course::default();
    let mut bounds = Bounds::default();
    let mut load = first.clone();
    note(HEADER);

    loop {
        let mut outcome = Outcome::Missed;
        for _ in 0..ATTEMPTS {
            outcome = course.add(&load, watchers.step(&load, max_p99 + PATIENCE, processes).await?, max_p99);
            if outcome != Outcome::Missed {
                break;
            }
        }

        match outcome {
            Outcome::Passed => bounds.passed = Some(load.rate),
            Outcome::Missed => {
                bounds.missed = Some(load.rate);
                course.limit = course.latest.as_ref().map(|step| step.measured.find_limit());
            }
            Outcome::Fatal => break,
        }
        // A step needs at least one write.
        let Some(rate) = bounds.next(1.0 / load.seconds, max_rate) else { break };
        load.rate = rate;
    }
    Ok(course.finish(first, max_p99))
}

impl Bounds {
    /// `None` at the end of the search.
    fn next(&self, lowest: f64, highest: f64) -> Option<f64> {
        match (self.passed, self.missed) {
            (Some(passed), None) => (passed < highest).then(|| highest.min(2.0 * passed)),
            (None, Some(missed)) => Some(missed / 2.0).filter(|rate| *rate >= lowest),
            (Some(passed), Some(missed)) => (missed > passed * PRECISION).then(|| (passed * missed).sqrt()),
            (None, None) => unreachable!("the first rate has an outcome"),
        }
    }
}

impl Course {
    fn add(&mut self, load: &Fanout, mut delivery: Delivery, max_p99: Duration) -> Outcome {
        let Delivery { measured, details } = &mut delivery;
        let failures = measured.failures.values().sum();
        let outcome = if measured.aborted.is_some() || details.violations.any() {
            Outcome::Fatal
        } else if failures == 0 && measured.count() > 0 && measured.latencies.quantile(0.99) <= max_p99 {
            Outcome::Passed
        } else {
            Outcome::Missed
        };

        let at = self.steps.last().map_or(0.0, |step| step.at + step.seconds);
        self.samples.extend(measured.samples.drain(..).map(|sample| Sample { at: at + sample.at, ..sample }));
        self.incidents.extend(measured.incidents.drain(..).map(|it| Incident { at: at + it.at, ..it }));

        // A step has a whole number of writes.
        let writes_per_second = load.writes() as f64 / load.seconds;
        let step = Step {
            at,
            seconds: measured.seconds,
            writes_per_second,
            events_per_second: writes_per_second * load.events_per_write(),
            p99_milliseconds: measured.latency(0.99),
            write_p99_milliseconds: details.writes.latency_milliseconds.p99,
            failures,
            errors: measured.failures.clone(),
            generator_kept_up: measured.generator.kept_up,
            passed: outcome == Outcome::Passed,
        };
        if outcome != Outcome::Fatal || failures > 0 {
            note(&step);
        }
        self.steps.push(step);

        match outcome {
            Outcome::Passed => (self.best, self.latest) = (Some(delivery), None),
            Outcome::Missed | Outcome::Fatal => self.latest = Some(delivery),
        }
        outcome
    }

    fn finish(self, load: &Fanout, max_p99: Duration) -> Delivery {
        let Course { steps, samples, incidents, best, latest, limit } = self;
        let Delivery { mut measured, mut details } = match (best, latest) {
            (Some(mut best), Some(latest)) => {
                best.measured.aborted = latest.measured.aborted;
                best.details.violations = latest.details.violations;
                best
            }
            (best, latest) => best.or(latest).expect("there was a step"),
        };

        let events_per_second = steps.iter().rfind(|step| step.passed).map(|step| step.events_per_second);
        // Each rate that misses is lower than those that have missed before.
        let next =
            steps.iter().rfind(|step| !step.passed && Some(step.events_per_second) > events_per_second);
        let is_lower_bound = limit.as_ref().is_none_or(Limit::is_outside_of_servers)
            || measured.aborted.is_some()
            || next.is_none_or(|step| !step.generator_kept_up);
        let highest = match events_per_second {
            None if measured.aborted.is_some() => "not determined".to_owned(),
            None => "none".to_owned(),
            Some(rate) if is_lower_bound => format!("at least {rate:.0} events per second"),
            Some(rate) => format!("{rate:.0} events per second"),
        };
        measured.facts.push(("HIGHEST RATE", format!("{highest} with a p99 of at most {max_p99:?}")));

        let title = format!("{}, highest rate within a p99 of {max_p99:?}", load.describe_watchers());
        details.search = Some(Search {
            max_p99_milliseconds: max_p99.as_secs_f64() * 1e3,
            events_per_second,
            is_lower_bound,
            steps,
        });
        (measured.title, measured.samples, measured.incidents, measured.limit) =
            (title, samples, incidents, limit);
        Delivery { measured, details }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let generator = if self.generator_kept_up { "kept up" } else { "behind" };
        let outcome = match (self.passed, self.failures) {
            (true, _) => "passed".to_owned(),
            (false, 0) => "too slow".to_owned(),
            (false, failures) => format!("{failures} failures"),
        };
        write!(
            f,
            "{:9.1}  {:10.0}  {:10.1}  {:11.1}  {generator:9}  {outcome}",
            self.writes_per_second,
            self.events_per_second,
            self.p99_milliseconds,
            self.write_p99_milliseconds
        )?;
        self.errors.iter().try_for_each(|(example, count)| write!(f, "\n{:11}{count} x {example}", ""))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The highest rate that has passed on a server with this capacity, and the number of rates that were tried.
    fn search(capacity: f64) -> (Option<f64>, usize) {
        let mut bounds = Bounds::default();
        let mut next = Some(2.0);
        let mut tried = 0;
        while let Some(rate) = next {
            *(if rate <= capacity { &mut bounds.passed } else { &mut bounds.missed }) = Some(rate);
            (next, tried) = (bounds.next(0.2, 1000.0), tried + 1);
        }
        (bounds.passed, tried)
    }

    #[test]
    fn failed_step_names_its_errors() {
        let step = Step { failures: 3, errors: [("no response".to_owned(), 3)].into(), ..Step::default() };
        assert!(step.to_string().ends_with("3 failures\n           3 x no response"), "{step}");
    }

    #[test]
    fn search_comes_within_a_tenth_of_the_capacity_in_few_steps() {
        for capacity in [0.3, 2.0, 3.9, 100.0, 999.0] {
            let (rate, tried) = search(capacity);
            assert!(
                (capacity / PRECISION..=capacity).contains(&rate.unwrap()) && tried <= 13,
                "{rate:?} {tried}"
            );
        }
        assert_eq!(search(0.1).0, None);
        assert_eq!(search(5000.0).0, Some(1000.0));
    }
}
