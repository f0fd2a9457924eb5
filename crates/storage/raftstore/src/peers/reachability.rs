//! Logs when another member becomes unreachable or reachable again: one line per change, regardless of the number of
//! attempts.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// A member that does not respond to repeated requests for this long counts as unreachable.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(3);
/// Requests with a longer interval between them are not counted together, because the first one may have been
/// abandoned. A leader repeats a heartbeat only after its timeout.
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// Outcome of a request, as far as the connection is concerned.
#[derive(Debug)]
pub(super) enum Contact<'a> {
    /// The member responded.
    Responded,
    /// The connection failed.
    Unreachable(&'a str),
    /// The connection was lost. This also happens when a member is restarted, so only the next attempts decide.
    Broken(&'a str),
    /// The member rejects this one.
    Rejected(&'a str),
}

/// Whether a member is reachable.
#[derive(Debug)]
pub(super) struct Reachability {
    /// Member ID for the log.
    member: String,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Time since when it is unreachable or rejects this member. Set when that was logged.
    failing: Option<Instant>,
    rejects: bool,
    /// First and last request since its last response.
    silent: Option<(Instant, Instant)>,
    /// Error of the last attempt.
    error: String,
}

/// Change to be logged.
#[derive(Debug, PartialEq, Eq)]
enum Change {
    Unreachable(String),
    Rejects(String),
    Reachable(Duration),
}

impl Reachability {
    pub(super) fn new(member: u64) -> Reachability {
        Reachability { member: format!("{member:x}"), state: Mutex::default() }
    }

    /// Records that a request is sent.
    pub(super) fn note_request(&self) {
        let change = self.state.lock().note_request(Instant::now());
        self.log(change);
    }

    /// Records the outcome of a request.
    pub(super) fn note(&self, contact: &Contact<'_>) {
        let change = self.state.lock().note_outcome(contact, Instant::now());
        self.log(change);
    }

    fn log(&self, change: Option<Change>) {
        let member = &self.member;
        match change {
            None => {}
            Some(Change::Unreachable(error)) => tracing::warn!(member, error, "member unreachable; retrying"),
            Some(Change::Rejects(error)) => {
                tracing::warn!(member, error, "member rejects requests of this one; retrying")
            }
            Some(Change::Reachable(downtime)) => {
                tracing::info!(member, seconds = downtime.as_secs(), "member reachable again");
            }
        }
    }
}

impl State {
    fn note_request(&mut self, now: Instant) -> Option<Change> {
        let first = match self.silent {
            Some((first, last)) if now - last < PAUSE_MAX => first,
            _ => now,
        };
        self.silent = Some((first, now));

        if self.failing.is_some() || now - first < SILENCE_TIMEOUT {
            return None;
        }

        self.failing = Some(first);
        let error = if self.error.is_empty() { "no response" } else { &self.error };
        Some(Change::Unreachable(error.to_owned()))
    }

    fn note_outcome(&mut self, contact: &Contact<'_>, now: Instant) -> Option<Change> {
        match contact {
            Contact::Responded => {
                self.silent = None;
                self.rejects = false;
                self.error.clear();
                self.failing.take().map(|since| Change::Reachable(now - since))
            }
            Contact::Broken(error) => {
                (*error).clone_into(&mut self.error);
                None
            }
            Contact::Unreachable(error) => {
                (*error).clone_into(&mut self.error);
                self.rejects = false;
                if self.failing.is_some() {
                    return None;
                }
                self.failing = Some(now);
                Some(Change::Unreachable((*error).to_owned()))
            }
            Contact::Rejected(error) => {
                self.silent = None;
                self.failing.get_or_insert(now);
                if self.rejects {
                    return None;
                }
                self.rejects = true;
                Some(Change::Rejects((*error).to_owned()))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_once_that_a_member_is_down_and_once_that_it_is_back() {
        let mut state = State::default();
        let started = Instant::now();
        let at = |millis| started + Duration::from_millis(millis);
        let unreachable = Contact::Unreachable("connection refused");

        assert_eq!(state.note_outcome(&Contact::Responded, at(0)), None, "nothing has changed");
        assert_eq!(
            state.note_outcome(&unreachable, at(10)),
            Some(Change::Unreachable("connection refused".to_owned()))
        );

        for attempt in 1..1000 {
            assert_eq!(state.note_request(at(10 + attempt * 100)), None);
            assert_eq!(state.note_outcome(&unreachable, at(20 + attempt * 100)), None);
        }

        let downtime = Duration::from_secs(200);
        assert_eq!(
            state.note_outcome(&Contact::Responded, at(10) + downtime),
            Some(Change::Reachable(downtime))
        );
        assert_eq!(state.note_outcome(&Contact::Responded, at(20) + downtime), None);
    }

    #[test]
    fn detects_a_frozen_member() {
        let mut state = State::default();
        let started = Instant::now();

        let changes: Vec<_> = (0..100)
            .filter_map(|attempt| state.note_request(started + Duration::from_millis(attempt * 100)))
            .collect();
        assert_eq!(changes, [Change::Unreachable("no response".to_owned())]);
    }

    #[test]
    fn ignores_requests_abandoned_long_ago() {
        let mut state = State::default();
        let started = Instant::now();
        for minute in 0..10 {
            assert_eq!(state.note_request(started + Duration::from_secs(minute * 60)), None);
        }
    }

    #[test]
    fn logs_a_rejection_once_with_its_cause() {
        let mut state = State::default();
        let now = Instant::now();
        let rejected = Contact::Rejected("it belongs to cluster a, this member to cluster b");

        assert!(
            matches!(state.note_outcome(&rejected, now), Some(Change::Rejects(why)) if why.contains("cluster a"))
        );
        assert_eq!(state.note_outcome(&rejected, now), None);
    }
}
