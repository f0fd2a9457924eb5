//! Retries of calls and streams. A request that had no effect goes to the next connected member. If no member has a
//! leader or a connection, all are tried again after a short delay, until the timeout.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::call_error::CallError;
use super::connection::{Pool, Purpose, Session, TriedMembers};
use crate::Error;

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
        if !had_no_effect || Instant::now() >= self.deadline {
            return Err(failed);
        }

        self.last = Some(failed);
        Ok(())
    }
}
