//! Unary calls, with retries.

use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status};

use super::attempts::Attempts;
use super::call_error::{CallError, Effect};
use super::connection::{Pool, Purpose, Session, leader_replaced};
use crate::Reason;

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
        let deadline = match options.effect {
            // Leave time to ask another member if this one does not respond.
            Effect::Read if pool.connected(Purpose::Call, tried).is_some() => midway(attempts.deadline()),
            // A write must wait for its response.
            Effect::Read | Effect::Write => attempts.deadline(),
        };

        let request = new_request(message.clone(), options.require_leader);
        let result = {
            let _in_flight = pool.member(&session).call();
            tokio::select! {
                biased;
                result = timeout_at(deadline, send(&session, request)) => {
                    result.map_err(|_| Reason::TimedOut)
                }
                () = leader_replaced(pool, &session), if options.purpose == Purpose::Write => {
                    Err(Reason::TimedOutByLeaderFailure)
                }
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
