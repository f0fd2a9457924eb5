//! Results of storing an event, for requests that wait for them.

use super::queue::Queue;
use futures_util::future::join;
use pintle_config::AuditMode;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout, timeout_at};

/// Maximum time for which a request waits for a backend in the mode `blocking`. Its event stays queued.
const BLOCKING_MAX: Duration = Duration::from_secs(1);
/// Maximum time for which a request waits in the mode `blocking-strict`, before it fails.
const STRICT_MAX: Duration = Duration::from_secs(30);

/// Result of one backend.
#[derive(Debug)]
pub(crate) enum Receipt {
    /// Nothing to wait for.
    Done,
    /// Not stored, and the request must not continue.
    Lost,
    /// Waits for some time. The sender is dropped if the event is lost.
    Blocking(oneshot::Receiver<()>, Arc<Queue>),
    /// Waits until the event is stored.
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
    /// The deadline of the request has passed. The event stays queued.
    #[error("audit event was not stored before the deadline of the request")]
    DeadlineExceeded,
}

impl Receipt {
    /// Receipt for an event of `queue`, and where to confirm it; nothing if the request does not wait for it.
    /// After one request has waited in vain, only the strict mode makes others wait, so that a dead backend
    /// does not slow all down.
    pub(super) fn new(mode: AuditMode, queue: &Arc<Queue>) -> (Option<oneshot::Sender<()>>, Receipt) {
        let (sender, receiver) = oneshot::channel();
        match mode {
            AuditMode::BlockingStrict => (Some(sender), Receipt::Strict(receiver)),
            AuditMode::Blocking if !queue.is_late() => {
                (Some(sender), Receipt::Blocking(receiver, Arc::clone(queue)))
            }
            AuditMode::Blocking | AuditMode::Batch => (None, Receipt::Done),
        }
    }

    /// Returns whether the request may continue.
    async fn wait(self) -> bool {
        match self {
            Receipt::Done => true,
            Receipt::Lost => false,
            Receipt::Blocking(stored, queue) => {
                if timeout(BLOCKING_MAX, stored).await.is_err() {
                    queue.set_late();
                }
                true
            }
            Receipt::Strict(stored) => matches!(timeout(STRICT_MAX, stored).await, Ok(Ok(()))),
        }
    }
}

impl Receipts {
    /// Waits as the modes of the backends ask, until the `deadline` of the request.
    pub(crate) async fn wait(self, deadline: Option<Instant>) -> Result<(), NotStored> {
        if matches!(self, Receipts { log: Receipt::Done, webhook: Receipt::Done }) {
            return Ok(());
        }

        // Boxed, so that requests that don't wait don't reserve memory for the timers.
        Box::pin(self.wait_for_both(deadline)).await
    }

    async fn wait_for_both(self, deadline: Option<Instant>) -> Result<(), NotStored> {
        let both = join(self.log.wait(), self.webhook.wait());
        let (log, webhook) = match deadline {
            Some(deadline) => timeout_at(deadline, both).await.map_err(|_| NotStored::DeadlineExceeded)?,
            None => both.await,
        };

        if log && webhook { Ok(()) } else { Err(NotStored::Failed) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_strict_mode_stops_requests() {
        for (mode, wait, continues) in [
            (AuditMode::Batch, Duration::ZERO, true),
            (AuditMode::Blocking, BLOCKING_MAX, true),
            (AuditMode::BlockingStrict, STRICT_MAX, false),
        ] {
            let queue = Arc::new(Queue::new(1, 1, 1));

            let (lost, receipt) = Receipt::new(mode, &queue);
            drop(lost);
            assert_eq!(receipt.wait().await, continues, "{mode:?}");

            let (stored, receipt) = Receipt::new(mode, &queue);
            if let Some(stored) = stored {
                stored.send(()).unwrap();
            }
            assert!(receipt.wait().await);

            let (_silent, receipt) = Receipt::new(mode, &queue);
            let begun = Instant::now();
            assert_eq!(receipt.wait().await, continues, "{mode:?}");
            assert_eq!(begun.elapsed(), wait, "{mode:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_one_request_waits_for_a_silent_backend() {
        let queue = Arc::new(Queue::new(9, 9, 1));
        let begun = Instant::now();
        let mut silent = Vec::new();

        for _ in 0..10 {
            let (stored, receipt) = Receipt::new(AuditMode::Blocking, &queue);
            silent.push(stored);
            assert!(receipt.wait().await);
        }
        assert_eq!(begun.elapsed(), BLOCKING_MAX);

        // Requests wait again when the backend works again.
        assert!(queue.push(bytes::Bytes::from_static(b"a"), queue.reserve(), None));
        queue.next_batch(9, Duration::ZERO).await.unwrap().stored();
        assert!(matches!(Receipt::new(AuditMode::Blocking, &queue).1, Receipt::Blocking(..)));
    }
}
