//! What one request has used, and what it has waited for.
//!
//! The current task knows the request that it works for. Clients of webhooks and readers of bodies are far from its
//! handler, and mark its waits through this.

use crate::operation::Operation;
use crate::priority::Ticket;
use crate::{CallTime, Flow};
use parking_lot::Mutex;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Duration;
use tokio::time::Instant;

/// Usage of one request. Its stages and its response share this.
#[derive(Debug, Default)]
pub struct RequestUsage {
    /// Set by the stage of flow control. Requests that end before it have no flow.
    pub flow: OnceLock<Arc<Flow>>,
    /// Set together with the flow.
    pub(crate) operation: OnceLock<Operation>,
    /// Set if flow control rejects the request.
    pub rejection: OnceLock<Rejection>,
    /// Set if the request is a heartbeat: how long it has waited for the end of its round.
    pub held: OnceLock<Duration>,
    /// Set if the request needs a seat.
    pub(crate) ticket: OnceLock<Arc<Ticket>>,
    pub(crate) webhook_calls: Mutex<Option<WebhookCalls>>,
    /// What its response has sent.
    pub sent: crate::accounts::Sent,
    /// The admission webhook that took longest.
    pub slowest_webhook: crate::slowest_webhook::SlowestWebhook,
    /// Its time in mutating admission webhooks.
    pub mutating_webhooks: CallTime,
    /// Its time in validating admission webhooks.
    pub validating_webhooks: CallTime,
    /// Its time in requests to storage.
    pub storage: CallTime,
    cpu_nanos: AtomicU64,
    waited_nanos: [AtomicU64; 3],
    /// What it has added to `apiserver_flowcontrol_request_wait_duration_seconds`.
    pub(crate) reported_wait: OnceLock<Duration>,
}

/// Why flow control rejected a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The queue of its flow was full.
    QueueFull,
    /// Its level had no seat and does not queue, or too many requests of its flow wait for clients and webhooks.
    ConcurrencyLimit,
    /// It waited too long.
    TimeOut,
    /// Its client gave up while it waited.
    Cancelled,
    /// It waited too long for memory, or too many requests waited for it.
    Memory,
}

impl Rejection {
    /// Value of the label `reason`.
    pub fn as_str(self) -> &'static str {
        match self {
            Rejection::QueueFull => "queue-full",
            Rejection::ConcurrencyLimit => "concurrency-limit",
            Rejection::TimeOut => "time-out",
            Rejection::Cancelled => "cancelled",
            Rejection::Memory => "memory",
        }
    }
}

/// What a request waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// A seat, memory, or its turn on a processor.
    Queue,
    /// A webhook, or another server outside of the control plane.
    Webhook,
    /// Its client, which sends the body.
    Client,
}

impl RequestUsage {
    /// CPU time so far.
    pub fn cpu_time(&self) -> Duration {
        Duration::from_nanos(self.cpu_nanos.load(Ordering::Relaxed))
    }

    /// Adds CPU time.
    pub fn add_cpu_time(&self, time: Duration) {
        self.cpu_nanos.fetch_add(nanos(time), Ordering::Relaxed);
    }

    /// Total time of the finished waits of one kind.
    pub fn waited(&self, wait: Wait) -> Duration {
        Duration::from_nanos(self.waited_nanos[wait as usize].load(Ordering::Relaxed))
    }

    /// Time until flow control has admitted the request, as its metrics report it.
    pub fn reported_wait(&self) -> Duration {
        self.reported_wait.get().copied().unwrap_or_default()
    }

    /// The part of its duration that does not count for service levels: what the metrics of flow control and of
    /// admission webhooks report. A wait that no metric reports, such as that for a processor, must count.
    ///
    /// Upstream: metrics.MonitorRequest
    pub fn time_outside_of_sli(&self) -> Duration {
        self.reported_wait() + self.mutating_webhooks.total() + self.validating_webhooks.total()
    }

    /// Starts a wait, which ends when the result is dropped.
    pub fn wait_for(&self, wait: Wait) -> Waiting<'_> {
        Waiting { usage: self, wait, started: Instant::now() }
    }

    pub(crate) fn add_wait(&self, wait: Wait, time: Duration) {
        self.waited_nanos[wait as usize].fetch_add(nanos(time), Ordering::Relaxed);
    }
}

/// A wait in progress.
#[derive(Debug)]
#[must_use = "the wait ends when this is dropped"]
pub struct Waiting<'a> {
    usage: &'a RequestUsage,
    wait: Wait,
    started: Instant,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.usage.add_wait(self.wait, self.started.elapsed());
    }
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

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
    usage.without_seat(Wait::Client, read).await
}

impl RequestUsage {
    /// Returns the seat of the request while `waiting` runs, and waits for another one afterwards.
    pub(crate) async fn without_seat<T>(&self, wait: Wait, waiting: impl Future<Output = T>) -> T {
        let ticket = self.ticket.get();
        if let Some(ticket) = ticket {
            ticket.park();
        }

        let measured = self.wait_for(wait);
        let outcome = waiting.await;
        drop(measured);

        if let Some(ticket) = ticket {
            let _measured = self.wait_for(Wait::Queue);
            ticket.resume_in_turn().await;
        }
        outcome
    }
}
