//! Results of storing an event, for requests that wait for them.

use super::queue::Queue;
use pintle_config::AuditMode;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

/// Maximum time for which a request waits for a backend in the mode `blocking`. Its event stays queued.
const BLOCKING_MAX: Duration = Duration::from_secs(1);
/// Maximum time for which a request waits in the mode `blocking-strict`, before it fails.
const STRICT_MAX: Duration = Duration::from_secs(30);

/// Result of one backend.
#[derive(Debug)]
pub(crate) enum Receipt<'a> {
    /// Nothing to wait for.
    Done,
    /// Not stored, and the request must not continue.
    Lost,
    /// Waits for some time. The sender is dropped if the event is lost.
    Blocking(oneshot::Receiver<()>, &'a Queue),
    /// Waits until the event is stored.
    Strict(oneshot::Receiver<()>),
}

/// Results of all backends.
#[derive(Debug)]
pub(crate) struct Receipts<'a> {
    pub(super) log: Receipt<'a>,
    pub(super) webhook: Receipt<'a>,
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

impl<'a> Receipt<'a> {
    /// Receipt for an event of `queue`, and where to confirm it; nothing if the request does not wait for it.
    /// After one request has waited in vain, only the strict mode makes others wait, so that a dead backend
    /// does not slow all down.
    pub(super) fn new(mode: AuditMode, queue: &'a Queue) -> (Option<oneshot::Sender<()>>, Receipt<'a>) {
        let (sender, receiver) = oneshot::channel();
        match mode {
            AuditMode::BlockingStrict => (Some(sender), Receipt::Strict(receiver)),
            AuditMode::Blocking if !queue.is_late() => (Some(sender), Receipt::Blocking(receiver, queue)),
            AuditMode::Blocking | AuditMode::Batch => (None, Receipt::Done),
        }
    }

    /// Returns whether the request may continue. The time for the backend counts from `begun`.
    async fn wait(self, begun: Instant, deadline: Option<Instant>) -> Result<bool, NotStored> {
        match self {
            Receipt::Done => Ok(true),
            Receipt::Lost => Ok(false),
            Receipt::Blocking(stored, queue) => {
                if confirmation(stored, begun + BLOCKING_MAX, deadline).await?.is_none() {
                    queue.set_late();
                }
                Ok(true)
            }
            Receipt::Strict(stored) => {
                let is_stored = confirmation(stored, begun + STRICT_MAX, deadline).await?;
                Ok(is_stored == Some(true))
            }
        }
    }
}

/// Whether an event is stored or lost; `None` if the backend has not said so by `limit`. One timer serves both
/// times, because all timers of a process share a lock.
async fn confirmation(
    stored: oneshot::Receiver<()>,
    limit: Instant,
    deadline: Option<Instant>,
) -> Result<Option<bool>, NotStored> {
    let earlier_deadline = deadline.filter(|deadline| *deadline < limit);

    match timeout_at(earlier_deadline.unwrap_or(limit), stored).await {
        Ok(confirmed) => Ok(Some(confirmed.is_ok())),
        Err(_) if earlier_deadline.is_some() => Err(NotStored::DeadlineExceeded),
        Err(_) => Ok(None),
    }
}

impl Receipts<'_> {
    /// Waits as the modes of the backends ask, until the `deadline` of the request.
    pub(crate) async fn wait(self, deadline: Option<Instant>) -> Result<(), NotStored> {
        if matches!(self, Receipts { log: Receipt::Done, webhook: Receipt::Done }) {
            return Ok(());
        }

        // Boxed, so that requests that don't wait don't reserve memory for the timer.
        Box::pin(self.wait_for_both(deadline)).await
    }

    async fn wait_for_both(self, deadline: Option<Instant>) -> Result<(), NotStored> {
        let begun = Instant::now();
        let log = self.log.wait(begun, deadline).await?;
        let webhook = self.webhook.wait(begun, deadline).await?;

        if log && webhook { Ok(()) } else { Err(NotStored::Failed) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    async fn may_continue(receipt: Receipt<'_>) -> bool {
        receipt.wait(Instant::now(), None).await.unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn two_silent_backends_share_the_wait_and_the_deadline_ends_it() {
        let half = BLOCKING_MAX / 2;
        for (time_left, wait, outcome) in
            [(STRICT_MAX, BLOCKING_MAX, Ok(())), (half, half, Err(NotStored::DeadlineExceeded))]
        {
            let queues = [Queue::new(1, 1, 1), Queue::new(1, 1, 1)];
            let (_silent_log, log) = Receipt::new(AuditMode::Blocking, &queues[0]);
            let (_silent_webhook, webhook) = Receipt::new(AuditMode::Blocking, &queues[1]);
            let receipts = Receipts { log, webhook };

            let begun = Instant::now();
            assert_eq!(receipts.wait(Some(begun + time_left)).await, outcome);
            assert_eq!(begun.elapsed(), wait);
            assert!(queues.iter().all(|queue| queue.is_late() == outcome.is_ok()));
        }
    }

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
            assert_eq!(may_continue(receipt).await, continues, "{mode:?}");

            let (stored, receipt) = Receipt::new(mode, &queue);
            if let Some(stored) = stored {
                stored.send(()).unwrap();
            }
            assert!(may_continue(receipt).await);

            let (_silent, receipt) = Receipt::new(mode, &queue);
            let begun = Instant::now();
            assert_eq!(may_continue(receipt).await, continues, "{mode:?}");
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
            assert!(may_continue(receipt).await);
        }
        assert_eq!(begun.elapsed(), BLOCKING_MAX);

        // Requests wait again when the backend works again.
        assert!(queue.push(bytes::Bytes::from_static(b"a"), queue.reserve(), None));
        queue.next_batch(9, Duration::ZERO).await.unwrap().stored();
        assert!(matches!(Receipt::new(AuditMode::Blocking, &queue).1, Receipt::Blocking(..)));
    }
}
