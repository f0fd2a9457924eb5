//! The results of one operation on one server, and its gaps.

use std::time::Duration;

/// What a probe does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    /// A patch.
    Write,
    /// A consistent read of one object.
    Get,
    /// A consistent list.
    List,
    /// A watch delivers a write, which any server may have taken.
    Event,
}

impl Operation {
    /// All operations.
    pub const ALL: [Operation; 4] = [Operation::Write, Operation::Get, Operation::List, Operation::Event];

    /// Its name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Operation::Write => "writes",
            Operation::Get => "gets",
            Operation::List => "lists",
            Operation::Event => "events",
        }
    }
}

/// What has become of one round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Attempt {
    /// An event stays in this state if the writes of its round have failed.
    Pending,
    Served(Duration),
    Failed(Duration),
    /// The request was open, and had to make room for a newer one.
    Withdrawn,
}

/// The time from the start of a round until it, or any later round, was served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    /// Start of the round.
    pub begun: Duration,
    /// For a gap that has not ended, the time until the probes gave up.
    pub length: Duration,
    /// Whether anything was served afterwards.
    pub has_ended: bool,
}

/// One operation on one server. All times count from the start of the probes.
#[derive(Clone, Debug)]
pub struct Series {
    /// Index of the connection.
    pub server: usize,
    /// What was measured.
    pub operation: Operation,
    /// The start and the result of each round, in the order of time.
    attempts: Vec<(Duration, Attempt)>,
    /// Number of rounds that count. Later ones only end their gaps.
    measured: usize,
    /// When the probes stopped.
    closed: Duration,
}

impl Series {
    pub(super) fn new(server: usize, operation: Operation) -> Series {
        Series { server, operation, attempts: Vec::new(), measured: 0, closed: Duration::ZERO }
    }

    pub(super) fn rounds(&self) -> usize {
        self.attempts.len()
    }

    pub(super) fn begin_round(&mut self, now: Duration) {
        self.attempts.push((now, Attempt::Pending));
    }

    /// The first result counts. An event has its round from the server, so it may be one that does not exist.
    pub(super) fn record(&mut self, round: usize, result: Attempt) {
        if let Some((_, attempt @ Attempt::Pending)) = self.attempts.get_mut(round) {
            *attempt = result;
        }
    }

    /// Whether the results of the first `rounds` are known, or the last of them is older than `patience`.
    pub(super) fn is_settled(&self, rounds: usize, now: Duration, patience: Duration) -> bool {
        let Some([(last, _), ..]) = self.attempts.get(rounds - 1..) else { return false };

        let is_served =
            self.attempts[rounds - 1..].iter().any(|(_, attempt)| matches!(attempt, Attempt::Served(_)));
        let has_open_request = self.operation != Operation::Event
            && self.attempts[..rounds].iter().any(|(_, attempt)| *attempt == Attempt::Pending);
        (is_served && !has_open_request) || now.saturating_sub(*last) > patience
    }

    pub(super) fn close(&mut self, rounds: usize, now: Duration) {
        assert!((1..=self.rounds()).contains(&rounds), "only a settled series is closed");
        self.measured = rounds;
        self.closed = now;
    }

    /// The gap of each round, in the order of time. Without a fault, it is the latency.
    pub fn gaps(&self) -> Vec<Gap> {
        let mut next_served: Option<Duration> = None;
        let gap = |&(begun, attempt): &(Duration, Attempt)| {
            if let Attempt::Served(at) = attempt {
                next_served = Some(next_served.map_or(at, |later| later.min(at)));
            }
            let length = next_served.unwrap_or(self.closed).saturating_sub(begun);
            Gap { begun, length, has_ended: next_served.is_some() }
        };

        let mut gaps: Vec<Gap> = self.attempts.iter().rev().map(gap).collect();
        gaps.reverse();
        gaps.truncate(self.measured);
        gaps
    }

    /// The longest gap.
    pub fn longest_gap(&self) -> Gap {
        longest(&self.gaps())
    }

    /// The longest gap of each stretch of rounds whose gaps are at least `minimum`.
    pub fn gaps_of_at_least(&self, minimum: Duration) -> Vec<Gap> {
        let gaps = self.gaps();
        gaps.split(|gap| gap.length < minimum).filter(|stretch| !stretch.is_empty()).map(longest).collect()
    }

    /// The longest time for which one request had no result, or by which one event was late.
    pub fn slowest(&self) -> Duration {
        let waits = self.attempts[..self.measured].iter().filter_map(|(begun, attempt)| match attempt {
            Attempt::Served(at) | Attempt::Failed(at) => Some(at.saturating_sub(*begun)),
            Attempt::Withdrawn => None,
            Attempt::Pending if self.operation == Operation::Event => None,
            Attempt::Pending => Some(self.closed.saturating_sub(*begun)),
        });
        waits.max().unwrap_or_default()
    }

    /// Number of requests that got an error, or no response in time.
    pub fn failures(&self) -> usize {
        self.attempts[..self.measured]
            .iter()
            .filter(|(_, attempt)| matches!(attempt, Attempt::Failed(_)))
            .count()
    }
}

fn longest(gaps: &[Gap]) -> Gap {
    *gaps.iter().max_by_key(|gap| gap.length).expect("a closed series has a round")
}

#[cfg(test)]
mod tests {
    use super::Attempt::{Failed, Pending, Served};
    use super::*;

    fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    /// One round every 100 ms. The probes stop after 10 s.
    fn series(operation: Operation, attempts: &[Attempt], measured: usize) -> Series {
        let mut series = Series::new(0, operation);
        for (round, attempt) in attempts.iter().enumerate() {
            series.begin_round(ms(100 * round as u64));
            series.record(round, *attempt);
        }
        series.close(measured, ms(10_000));
        series
    }

    #[test]
    fn gap_ends_with_a_later_request_while_an_earlier_one_hangs() {
        let attempts = [Served(ms(5)), Failed(ms(5100)), Failed(ms(201)), Served(ms(350)), Served(ms(405))];
        let writes = series(Operation::Write, &attempts, 5);

        assert_eq!(writes.longest_gap(), Gap { begun: ms(100), length: ms(250), has_ended: true });
        assert_eq!((writes.slowest(), writes.failures()), (ms(5000), 2));
    }

    #[test]
    fn events_that_flow_late_are_one_gap_of_their_delay() {
        let events =
            series(Operation::Event, &[Served(ms(5)), Served(ms(7100)), Served(ms(7190)), Pending], 3);

        assert_eq!(
            events.gaps_of_at_least(ms(500)),
            [Gap { begun: ms(100), length: ms(7000), has_ended: true }]
        );
    }

    #[test]
    fn gap_without_an_end_lasts_until_the_probes_give_up() {
        let events = series(Operation::Event, &[Served(ms(5)), Pending, Pending], 3);

        assert_eq!(events.longest_gap(), Gap { begun: ms(100), length: ms(9900), has_ended: false });
        assert!(!events.is_settled(3, ms(1200), ms(1000)) && events.is_settled(3, ms(1201), ms(1000)));
    }

    #[test]
    fn only_requests_are_awaited_after_a_later_round_was_served() {
        let is_settled =
            |operation| series(operation, &[Pending, Served(ms(105))], 2).is_settled(2, ms(200), ms(1000));

        assert!(is_settled(Operation::Event) && !is_settled(Operation::Get));
    }
}
