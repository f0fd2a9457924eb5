//! Unary calls, and the retries of calls and streams.
//!
//! A request that had no effect goes to the next connected member. If no member has a leader
//! or a connection, all are tried again after a short delay, until the timeout.

use super::call_error::{CallError, Effect};
use super::connection::{Pool, Purpose, Session, TriedMembers, response_lost};
use crate::{Error, Reason};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status};

/// Options of a call.
#[derive(Clone, Copy, Debug)]
pub(super) struct CallOptions {
    pub(super) effect: Effect,
    pub(super) purpose: Purpose,
    /// Members without a leader reject the call at once instead of waiting for one.
    pub(super) require_leader: bool,
    pub(super) timeout: Duration,
}

impl CallOptions {
    pub(super) fn write(timeout: Duration) -> CallOptions {
        CallOptions { effect: Effect::Write, purpose: Purpose::Call, require_leader: true, timeout }
    }

    pub(super) fn read(timeout: Duration) -> CallOptions {
        CallOptions { effect: Effect::Read, purpose: Purpose::Call, require_leader: true, timeout }
    }
}

/// Sends a request, with `send` for each attempt.
///
/// # Errors
/// The first error after which the request may have been applied or must not be repeated. At the timeout, the last
/// error.
pub(super) async fn call<Q, A, F>(
    pool: &Pool,
    options: CallOptions,
    message: Q,
    send: impl Fn(&Session, Request<Q>) -> F,
) -> Result<A, CallError>
where
    Q: Clone,
    F: Future<Output = Result<Response<A>, Status>>,
{
    let mut attempts = Attempts::new(options.purpose, options.timeout);
    loop {
        let session = attempts.next(pool).await?;

        let tried = attempts.tried().with(session.member());
        // A write must wait for its response.
        let can_move = options.effect == Effect::Read && pool.connected(Purpose::Call, tried).is_some();
        // Leave time to ask another member if this one seems fit, and does not respond to this call.
        let deadline = if can_move { midway(attempts.deadline()) } else { attempts.deadline() };

        let request = new_request(message.clone(), options.require_leader);
        let result = {
            let _in_flight = pool.member(&session).call();
            tokio::select! {
                biased;
                result = timeout_at(deadline, send(&session, request)) => {
                    result.map_err(|_| Reason::TimedOut)
                }
                reason = pool.should_leave(session.member(), tried), if can_move => Err(reason),
                reason = response_lost(pool, &session), if options.effect == Effect::Write => Err(reason),
            }
        };
        // An error from the member also shows that it is not silent.
        if result.is_ok() {
            pool.member(&session).responded();
        }

        let failed = match result {
            Ok(Ok(response)) => return Ok(response.into_inner()),
            Ok(Err(status)) => options.effect.call_error(&status),
            Err(reason) => CallError::transient(options.effect.uncertain(reason)),
        };

        // Other members would respond in the same way.
        if failed.unimplemented || failed.response_too_large {
            return Err(failed);
        }

        // A request that was not sent says nothing about the health of the member.
        if !failed.not_sent {
            pool.record_error(&session, &failed.error);
        }
        attempts.failed(session.member(), failed)?;
    }
}

/// First request of a stream. It requires a leader, so that the stream ends when the member loses contact with it.
pub(super) fn stream_request<S>(requests: S) -> Request<S> {
    new_request(requests, true)
}

/// With `require_leader`, members without a leader reject the request at once.
pub(super) fn new_request<Q>(message: Q, require_leader: bool) -> Request<Q> {
    let mut request = Request::new(message);
    if require_leader {
        request.metadata_mut().insert("hasleader", MetadataValue::from_static("true"));
    }
    request
}

fn midway(deadline: Instant) -> Instant {
    let now = Instant::now();
    now + deadline.saturating_duration_since(now) / 2
}

/// Reason for a stream that ended without an error.
pub(super) fn closed() -> Reason {
    Reason::Unavailable("the stream was closed".into())
}

/// Most attempts to repeat a request that could not be sent, on another connection to the same member.
const MAX_UNSENT_RETRIES: usize = 2;

/// Longest delay before all members are tried again. A random part of up to half is subtracted, so that clients do not
/// retry in step.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// Members on which a request was tried, and the last error.
pub(super) struct Attempts {
    purpose: Purpose,
    deadline: Instant,
    tried: TriedMembers,
    unsent: usize,
    last: Option<CallError>,
}

impl Attempts {
    pub(super) fn new(purpose: Purpose, timeout: Duration) -> Attempts {
        let deadline = Instant::now() + timeout;
        Attempts { purpose, deadline, tried: TriedMembers::default(), unsent: 0, last: None }
    }

    pub(super) fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Members that were tried since the last delay.
    pub(super) fn tried(&self) -> TriedMembers {
        self.tried
    }

    /// Session on the next member to try.
    ///
    /// # Errors
    /// The last error, if it is not likely to pass before the timeout.
    pub(super) async fn next(&mut self, pool: &Pool) -> Result<Arc<Session>, CallError> {
        loop {
            pool.continuity.check().map_err(|reason| CallError::from(Error::NotApplied(reason)))?;

            // After a failure only members that are connected already are tried: waiting is left to the delay below.
            let last_error = match &self.last {
                None => match pool.session(self.purpose, self.tried, self.deadline).await {
                    Ok(session) => return Ok(session),
                    Err(error) => CallError::transient(error),
                },
                Some(last_error) => match pool.connected(self.purpose, self.tried) {
                    Some(session) => return Ok(session),
                    None => last_error.clone(),
                },
            };

            let pause = RETRY_AFTER.mul_f64(rand::random_range(0.5..=1.0));
            if !last_error.transient || Instant::now() + pause >= self.deadline {
                return Err(last_error);
            }

            sleep(pause).await;
            self.tried = TriedMembers::default();
            self.unsent = 0;
            self.last = None;
        }
    }

    /// Records a failure.
    ///
    /// # Errors
    /// The same error if the request must not be sent again.
    pub(super) fn failed(&mut self, member: usize, failed: CallError) -> Result<(), CallError> {
        if failed.not_sent && self.unsent < MAX_UNSENT_RETRIES {
            // An old connection was closed before the request could be sent. Try this member again.
            self.unsent += 1;
            self.last = None;
            return Ok(());
        }

        self.tried.insert(member);
        // Only reads fail with `NoSpace` here: this member can't receive the entries that they have to see.
        let had_no_effect = failed.error.may_retry() || failed.error == Error::NoSpace;
        if !had_no_effect || failed.error.is_denied() || Instant::now() >= self.deadline {
            return Err(failed);
        }

        self.last = Some(failed);
        Ok(())
    }
}
