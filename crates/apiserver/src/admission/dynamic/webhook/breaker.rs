//! Circuit breaker of a webhook's server: decides when requests stop waiting for it. It does no I/O and reads no clock.
//!
//! ```text
//!           two failed tests in a row                 a test succeeds, or any HTTP answer
//! closed ------------------------------> unreachable --------------------------------------> closed
//!        \-----------------------------> hanging -------- any HTTP answer to a trial call --/
//!           three unanswered calls in 5 s or more
//! ```

use std::time::Duration;
use tokio::time::Instant;

/// Failed tests in a row that open the breaker.
const FAILED_TESTS: u32 = 2;
/// Unanswered calls in a row that open the breaker, if the first was sent [`UNANSWERED_FOR`] ago.
const UNANSWERED_CALLS: u32 = 3;
const UNANSWERED_FOR: Duration = Duration::from_secs(5);
/// Time between two trial calls of a server that hangs.
const TRIAL_INTERVAL: Duration = Duration::from_secs(1);

/// State of a circuit breaker.
#[derive(Debug, Default)]
pub(super) struct Breaker {
    /// Why and since when it is open.
    open: Option<(Cause, Instant)>,
    last_error: String,
    /// When the first of the unanswered calls was sent, and their number.
    unanswered: Option<(Instant, u32)>,
    /// Time of the last sign of life. Calls from before it say nothing about the present.
    recovered: Option<Instant>,
    failed_tests: u32,
    is_testing: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cause {
    /// Connections fail.
    Unreachable,
    /// Connections succeed, but calls get no answer.
    Hanging { last_trial: Instant },
}

/// Whether a request may call the server. Those of an open breaker have its last error.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Permission {
    Granted,
    /// The breaker is open, and this call finds out whether it can close.
    Trial(String),
    Denied(String),
}

impl Breaker {
    pub(super) fn permission(&mut self, now: Instant) -> Permission {
        match &mut self.open {
            None => Permission::Granted,
            // A time instead of a flag, so that a trial whose request is cancelled blocks no other.
            Some((Cause::Hanging { last_trial }, _)) if now >= *last_trial + TRIAL_INTERVAL => {
                *last_trial = now;
                Permission::Trial(self.last_error.clone())
            }
            Some(_) => Permission::Denied(self.last_error.clone()),
        }
    }

    /// The server has sent an HTTP response, with whatever status.
    pub(super) fn answered(&mut self) {
        (self.open, self.unanswered, self.failed_tests) = (None, None, 0);
    }

    /// A call has ended without a response.
    pub(super) fn unanswered(&mut self, sent: Instant, error: String, now: Instant) {
        if self.recovered.is_some_and(|recovered| sent < recovered) {
            return;
        }
        let (first, calls) = self.unanswered.get_or_insert((sent, 0));
        (*first, *calls) = (sent.min(*first), calls.saturating_add(1));
        if self.open.is_none() && *calls >= UNANSWERED_CALLS && now >= *first + UNANSWERED_FOR {
            self.open = Some((Cause::Hanging { last_trial: now }, now));
        }
        self.last_error = error;
    }

    /// Returns whether the caller must start to test the connection, because nobody does yet.
    pub(super) fn begin_tests(&mut self) -> bool {
        !std::mem::replace(&mut self.is_testing, true)
    }

    /// Takes the outcome of a test. Returns whether another one must follow.
    pub(super) fn tested(&mut self, outcome: Result<(), String>, now: Instant) -> bool {
        self.is_testing = outcome.is_err();
        match outcome {
            Ok(()) if matches!(self.open, Some((Cause::Unreachable, _))) => {
                self.answered();
                self.recovered = Some(now);
            }
            Ok(()) => self.failed_tests = 0,
            Err(error) => {
                (self.failed_tests, self.last_error) = (self.failed_tests.saturating_add(1), error);
                if self.failed_tests >= FAILED_TESTS {
                    self.open = Some((Cause::Unreachable, self.open.map_or(now, |(_, since)| since)));
                }
            }
        }
        self.is_testing
    }

    pub(super) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// For how long it has been open, and the last error.
    pub(super) fn open_since(&self, now: Instant) -> Option<(Duration, String)> {
        self.open.map(|(_, since)| (now.saturating_duration_since(since), self.last_error.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clock() -> impl Fn(u64) -> Instant {
        let start = Instant::now();
        move |millis| start + Duration::from_millis(millis)
    }

    #[test]
    fn two_failed_tests_open_it_and_one_success_closes_it() {
        let (mut breaker, at) = (Breaker::default(), clock());
        assert!(breaker.begin_tests() && !breaker.begin_tests());
        assert!(breaker.tested(Err("refused".to_owned()), at(0)));
        assert_eq!(breaker.permission(at(1)), Permission::Granted);
        assert!(breaker.tested(Err("refused".to_owned()), at(1000)));
        assert_eq!(breaker.permission(at(9000)), Permission::Denied("refused".to_owned()));
        assert!(!breaker.tested(Ok(()), at(9000)));
        // These were sent during the outage.
        (0..3).for_each(|_| breaker.unanswered(at(0), "late".to_owned(), at(10_000)));
        assert_eq!(breaker.permission(at(10_000)), Permission::Granted);
        assert!(breaker.begin_tests());
    }

    #[test]
    fn hanging_server_gets_one_trial_a_second() {
        let (mut breaker, at) = (Breaker::default(), clock());
        for sent in [0, 0, 0, 3000] {
            breaker.unanswered(at(sent), "late".to_owned(), at(sent + 1000));
            assert!(!breaker.is_open(), "less than 5 s");
        }
        breaker.unanswered(at(4000), "late".to_owned(), at(5000));
        assert!(!breaker.tested(Ok(()), at(5000)) && breaker.is_open(), "a connection is no answer");
        let permissions =
            [5999, 6000, 6001, 7000].map(|now| matches!(breaker.permission(at(now)), Permission::Trial(_)));
        assert_eq!(permissions, [false, true, false, true]);
        breaker.answered();
        assert_eq!(breaker.permission(at(7001)), Permission::Granted);
    }

    #[test]
    fn any_answer_resets_the_counts() {
        let (mut breaker, at) = (Breaker::default(), clock());
        for round in 0..10 {
            breaker.unanswered(at(round * 9000), "late".to_owned(), at(round * 9000 + 8000));
            breaker.tested(Err("refused".to_owned()), at(round * 9000));
            assert!(!breaker.is_open());
            breaker.answered();
        }
    }
}
