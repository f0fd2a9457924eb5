//! The request that the current task works for. Clients of webhooks and readers of bodies are far from its
//! handler, and mark its waits through this.

use crate::{RequestUsage, Wait};
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use tokio::time::Instant;

tokio::task_local! {
    static CURRENT: Arc<RequestUsage>;
}

/// Calls of webhooks that one request has open. They count as one wait.
#[derive(Debug)]
pub(crate) struct WebhookCalls {
    count: u32,
    since: Instant,
}

impl RequestUsage {
    /// Runs `work` as this request.
    pub fn scope<F: Future>(self: &Arc<Self>, work: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(Arc::clone(self), work)
    }

    /// The request in whose [`scope`](Self::scope) the caller runs.
    pub fn current() -> Option<Arc<RequestUsage>> {
        CURRENT.try_with(Arc::clone).ok()
    }
}

/// Wait for a webhook in progress.
#[derive(Debug)]
#[must_use = "the wait ends when this is dropped"]
pub struct WebhookWait(Option<Arc<RequestUsage>>);

/// Starts a wait of the current request for a webhook or an extension API server. It holds no seat until the
/// result is dropped.
pub fn wait_for_webhook() -> WebhookWait {
    let Some(usage) = RequestUsage::current() else { return WebhookWait(None) };

    let first_call = || WebhookCalls { count: 0, since: Instant::now() };
    usage.webhook_calls.lock().get_or_insert_with(first_call).count += 1;

    if let Some(ticket) = usage.ticket.get() {
        ticket.park();
    }
    WebhookWait(Some(usage))
}

impl Drop for WebhookWait {
    fn drop(&mut self) {
        let Some(usage) = &self.0 else { return };

        let ended_calls = usage.webhook_calls.lock().take_if(|calls| {
            calls.count -= 1;
            calls.count == 0
        });
        let Some(calls) = ended_calls else { return };

        usage.add_wait(Wait::Webhook, calls.since.elapsed());
        if let Some(ticket) = usage.ticket.get() {
            ticket.resume_at_once();
        }
    }
}

/// Runs `read`, which reads the body of the current request. If it has to wait, the request returns its seat, and
/// waits for another one afterwards.
pub async fn wait_for_client<T>(read: impl Future<Output = T>) -> T {
    let mut read = pin!(read);
    // A body that has arrived already costs the request neither its seat nor a second wait for one.
    if let Poll::Ready(body) = poll_fn(|context| Poll::Ready(read.as_mut().poll(context))).await {
        return body;
    }
    let Some(usage) = RequestUsage::current() else { return read.await };

    let ticket = usage.ticket.get();
    if let Some(ticket) = ticket {
        ticket.park();
    }

    let waiting = usage.wait_for(Wait::Client);
    let body = read.await;
    drop(waiting);

    if let Some(ticket) = ticket {
        let _waiting = usage.wait_for(Wait::Queue);
        ticket.resume_in_turn().await;
    }
    body
}
