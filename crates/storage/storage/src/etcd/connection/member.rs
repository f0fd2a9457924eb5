//! Connection state and health of one member.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::session::Session;
use super::verdict::VerdictLog;
use crate::dial::Endpoint;

/// How long other members are preferred after a failed call.
pub(super) const SUSPECT_TIME: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(in crate::etcd) struct Member {
    pub(super) address: Endpoint,
    pub(super) state: Mutex<State>,
    /// Calls in flight.
    pub(super) calls: AtomicUsize,
    /// Open gRPC streams.
    pub(super) streams: AtomicUsize,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) session: Option<Arc<Session>>,
    attempts: FailedAttempts,
    pub(super) failure: Option<Box<str>>,
    pub(super) suspect_until: Option<Instant>,
    /// Start of the first call after the last response.
    unanswered_since: Option<Instant>,
    /// A learner only serves serializable reads.
    pub(super) learner: bool,
    pub(super) progress: Option<bool>,
    pub(super) verdict_log: VerdictLog,
}

impl std::fmt::Debug for State {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("State")
            .field("connected", &self.session.is_some())
            .field("failure", &self.failure)
            .finish_non_exhaustive()
    }
}

/// Number of failed connection attempts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct FailedAttempts(u64);

/// Counts a call or stream while it is held.
#[derive(Debug)]
pub(in crate::etcd) struct InFlight<'a>(&'a AtomicUsize);

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Member {
    pub(super) fn new(address: Endpoint) -> Member {
        let state = Mutex::default();
        Member { address, state, calls: AtomicUsize::new(0), streams: AtomicUsize::new(0) }
    }

    /// Counts a call until the result is dropped.
    pub(in crate::etcd) fn call(&self) -> InFlight<'_> {
        self.state.lock().unanswered_since.get_or_insert_with(Instant::now);
        self.calls.fetch_add(1, Ordering::Relaxed);
        InFlight(&self.calls)
    }

    /// Notes that the member has responded to any call.
    pub(in crate::etcd) fn responded(&self) {
        self.state.lock().unanswered_since = None;
    }

    /// Counts a stream until the result is dropped.
    pub(in crate::etcd) fn stream(&self) -> InFlight<'_> {
        self.streams.fetch_add(1, Ordering::Relaxed);
        InFlight(&self.streams)
    }

    /// Whether any call or stream waits for it.
    pub(super) fn has_work(&self) -> bool {
        self.calls.load(Ordering::Relaxed) + self.streams.load(Ordering::Relaxed) > 0
    }

    pub(super) fn address(&self) -> &Endpoint {
        &self.address
    }

    pub(super) fn session(&self) -> Option<Arc<Session>> {
        self.state.lock().session.clone()
    }

    /// Whether any attempt to connect has ended.
    pub(super) fn was_attempted(&self) -> bool {
        let state = self.state.lock();
        state.session.is_some() || state.failure.is_some()
    }

    pub(super) fn attempts(&self) -> FailedAttempts {
        self.state.lock().attempts
    }

    /// Error of the last connection attempt, if the member is not connected.
    pub(super) fn failure(&self) -> Option<String> {
        let state = self.state.lock();
        if state.session.is_some() {
            return None;
        }

        let failure = state.failure.as_ref()?;
        Some(format!("{}: {failure}", self.address))
    }

    /// Whether its progress notifications are reliable. Remembered while the member is disconnected.
    pub(super) fn progress(&self) -> Option<bool> {
        self.state.lock().progress
    }

    /// Time since the start of the first call after its last response.
    pub(super) fn unanswered_for(&self) -> Duration {
        self.state.lock().unanswered_since.map(|since| since.elapsed()).unwrap_or_default()
    }

    pub(super) fn is_suspect(&self) -> bool {
        let mut state = self.state.lock();
        if state.suspect_until.is_some_and(|until| until <= Instant::now()) {
            state.suspect_until = None;
        }

        state.learner || state.suspect_until.is_some()
    }

    pub(super) fn suspect(&self) {
        self.state.lock().suspect_until = Some(Instant::now() + SUSPECT_TIME);
    }

    pub(super) fn failed(&self, reason: Box<str>) {
        let mut state = self.state.lock();
        state.attempts.0 += 1;
        let is_first = state.failure.replace(reason.clone()).is_none();
        drop(state);

        // Calls wait for a connection, so this log line is the first sign of a problem.
        if is_first {
            tracing::warn!(endpoint = %self.address, %reason, "etcd connection failed; retrying");
        } else {
            tracing::debug!(endpoint = %self.address, %reason, "etcd connection failed; retrying");
        }
    }
}
