//! What one request has used, and what it has waited for.

use crate::Flow;
use crate::current::WebhookCalls;
use crate::priority::Ticket;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::Instant;

/// Usage of one request. Its stages and its response share this.
#[derive(Debug, Default)]
pub struct RequestUsage {
    /// Set by the stage of flow control. Requests that end before it have no flow.
    pub flow: OnceLock<Arc<Flow>>,
    /// Set if flow control rejects the request.
    pub rejection: OnceLock<Rejection>,
    /// Set if the request needs a seat.
    pub(crate) ticket: OnceLock<Arc<Ticket>>,
    pub(crate) webhook_calls: Mutex<Option<WebhookCalls>>,
    /// What its response has sent.
    pub sent: crate::accounts::Sent,
    /// The admission webhook that took longest.
    pub slowest_webhook: crate::slowest_webhook::SlowestWebhook,
    cpu_nanos: AtomicU64,
    waited_nanos: [AtomicU64; 3],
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
    /// The memory budget was used up, and its flow was among the heaviest.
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
    /// A seat, or its turn on a processor.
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
