//! Results of storing an event, for requests that wait for them.

use pintle_config::AuditMode;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

/// Result of one backend.
#[derive(Debug)]
pub(crate) enum Receipt {
    /// Nothing to wait for.
    Done,
    /// Not stored, and the request must not continue.
    Lost,
    /// The request waits for the backend, and continues also if that fails. The sender is then dropped.
    Blocking(oneshot::Receiver<()>),
    /// The request waits for the backend, and continues only if the event is stored.
    Strict(oneshot::Receiver<()>),
}

/// Results of all backends.
#[derive(Debug)]
pub(crate) struct Receipts {
    pub(super) log: Receipt,
    pub(super) webhook: Receipt,
}

/// Reason why a request must not continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotStored {
    /// A backend in the mode `blocking-strict` has not stored the event.
    #[error("failed to store audit event")]
    Failed,
    /// The deadline of the request has passed while it waited for a backend.
    #[error("audit event was not stored before the deadline of the request")]
    DeadlineExceeded,
}

impl Receipt {
    /// Receipt for an event, and where to confirm it; nothing if the request does not wait for it.
    pub(super) fn new(mode: AuditMode) -> (Option<oneshot::Sender<()>>, Receipt) {
        let (sender, receiver) = oneshot::channel();
        match mode {
            AuditMode::BlockingStrict => (Some(sender), Receipt::Strict(receiver)),
            AuditMode::Blocking => (Some(sender), Receipt::Blocking(receiver)),
            AuditMode::Batch => (None, Receipt::Done),
        }
    }

    async fn wait(self) -> Result<(), NotStored> {
        match self {
            Receipt::Done => Ok(()),
            Receipt::Lost => Err(NotStored::Failed),
            // The backend counts and logs an event that it fails to store.
            Receipt::Blocking(stored) => stored.await.or(Ok(())),
            Receipt::Strict(stored) => stored.await.or(Err(NotStored::Failed)),
        }
    }
}

impl Receipts {
    /// Waits as the modes of the backends ask, until the `deadline` of the request. The event stays queued beyond that.
    pub(crate) async fn wait(self, deadline: Option<Instant>) -> Result<(), NotStored> {
        if matches!(self, Receipts { log: Receipt::Done, webhook: Receipt::Done }) {
            return Ok(());
        }
        until(deadline, async { self.log.wait().await.and(self.webhook.wait().await) }).await?
    }
}

/// Waits for a backend until the deadline of a request.
pub(super) async fn until<T>(
    deadline: Option<Instant>,
    wait: impl Future<Output = T>,
) -> Result<T, NotStored> {
    let Some(deadline) = deadline else { return Ok(wait.await) };
    // Boxed, so that requests that don't wait don't reserve memory for the timer.
    Box::pin(timeout_at(deadline, wait)).await.or(Err(NotStored::DeadlineExceeded))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    const MINUTE: Duration = Duration::from_secs(60);

    async fn wait(log: Receipt) -> Result<(), NotStored> {
        Receipts { log, webhook: Receipt::Done }.wait(Some(Instant::now() + MINUTE)).await
    }

    #[tokio::test(start_paused = true)]
    async fn blocking_modes_wait_until_the_deadline_and_only_the_strict_one_fails_with_its_backend() {
        for (mode, after_failure, after_silence) in [
            (AuditMode::Batch, Ok(()), Ok(())),
            (AuditMode::Blocking, Ok(()), Err(NotStored::DeadlineExceeded)),
            (AuditMode::BlockingStrict, Err(NotStored::Failed), Err(NotStored::DeadlineExceeded)),
        ] {
            let (lost, receipt) = Receipt::new(mode);
            drop(lost);
            assert_eq!(wait(receipt).await, after_failure, "{mode:?}");

            let (stored, receipt) = Receipt::new(mode);
            if let Some(stored) = stored {
                stored.send(()).unwrap();
            }
            assert_eq!(wait(receipt).await, Ok(()), "{mode:?}");

            let (_silent, receipt) = Receipt::new(mode);
            let begun = Instant::now();
            assert_eq!(wait(receipt).await, after_silence, "{mode:?}");
            assert_eq!(begun.elapsed() == MINUTE, after_silence.is_err(), "{mode:?}");
        }
    }
}
