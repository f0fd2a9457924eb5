//! Takes batches of events from a queue and stores them: for a webhook in a task, and for a log file on a thread of its own.
//! A request wakes that thread, and the thread wakes the request, with no task between them.

use super::health::Health;
use super::log_file::LogFile;
use super::lost_events::LostEvents;
use super::queue::{Batch, Queue};
use super::webhook::Webhook;
use bytes::Bytes;
use pintle_config::AuditThrottle;
use pintle_transport::WebhookError;
use std::io;
use std::sync::Arc;
use std::thread;
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use tokio_util::task::TaskTracker;

/// Maximum number of batches that are sent to a webhook at the same time.
const CONCURRENT_BATCHES_MAX: usize = 4;

/// Limits of a batch.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchLimits {
    /// Maximum number of events.
    pub(super) events: usize,
    /// Maximum size in bytes, unless a single event is larger.
    pub(super) bytes: usize,
    /// Maximum wait after the first event.
    pub(super) wait: Duration,
}

/// Where batches are stored.
#[derive(Clone, Debug)]
pub(super) enum Target {
    Log(Arc<LogFile>),
    Webhook(Arc<Webhook>),
}

/// Batch that is lost.
#[derive(Debug, thiserror::Error)]
enum StoreError {
    #[error(transparent)]
    Write(#[from] io::Error),
    #[error(transparent)]
    Webhook(#[from] WebhookError),
}

/// Queue of a backend, and how it is emptied.
#[derive(Debug)]
pub(super) struct Batches {
    pub(super) queue: Arc<Queue>,
    pub(super) limits: BatchLimits,
    pub(super) throttle: Option<Throttle>,
    pub(super) target: Target,
    pub(super) lost: Arc<LostEvents>,
    pub(super) health: Arc<Health>,
}

impl Batches {
    /// Begins to store all events. `tasks` are done when the queue is closed and empty.
    ///
    /// # Errors
    /// If the system can't start a thread.
    pub(super) fn start(self, tasks: &TaskTracker) -> io::Result<()> {
        let lost = Arc::clone(&self.lost);
        let (running, ended) = oneshot::channel::<()>();
        let is_blocking = matches!(self.target, Target::Log(_));
        let store_all = async move {
            self.store_all().await;
            drop(running);
        };

        if is_blocking {
            let runtime = Builder::new_current_thread().enable_time().build()?;
            thread::Builder::new().name("audit-log".to_owned()).spawn(move || runtime.block_on(store_all))?;
        } else {
            drop(tasks.spawn(store_all));
        }

        // This is a task of its own, so that losses are also logged while a write to the log file hangs.
        drop(tasks.spawn(async move {
            tokio::select! {
                _ = ended => {}
                () = lost.log_periodically() => {}
            }
        }));
        Ok(())
    }

    async fn store_all(mut self) {
        let mut storing = JoinSet::new();
        while let Some(batch) = self.queue.next_batch(self.limits.bytes, self.limits.wait).await {
            if let Some(throttle) = &mut self.throttle {
                throttle.wait().await;
            }

            let stored = store(self.target.clone(), batch, Arc::clone(&self.lost), Arc::clone(&self.health));
            match self.target {
                // Lines of a log file keep their order.
                Target::Log(_) => stored.await,
                Target::Webhook(_) => drop(storing.spawn(stored)),
            }
            while storing.len() >= CONCURRENT_BATCHES_MAX {
                storing.join_next().await;
            }
        }

        while storing.join_next().await.is_some() {}
    }
}

impl Target {
    async fn write(self, events: Vec<Bytes>, health: &Health) -> Result<(), StoreError> {
        match self {
            Target::Log(log) => health.observe(async { log.write(&events) }).await?,
            Target::Webhook(webhook) => webhook.send(&events, health).await?,
        }
        Ok(())
    }
}

async fn store(target: Target, batch: Batch, lost: Arc<LostEvents>, health: Arc<Health>) {
    match target.write(batch.events(), &health).await {
        Ok(()) => batch.stored(),
        Err(error) => lost.add(batch.len(), &error.to_string()),
    }
}

/// Token bucket that limits the rate of batches.
///
/// Upstream: flowcontrol.NewTokenBucketRateLimiter
#[derive(Debug)]
pub(super) struct Throttle {
    limit: AuditThrottle,
    tokens: f64,
    counted: Instant,
}

impl Throttle {
    pub(super) fn new(limit: AuditThrottle) -> Throttle {
        Throttle { limit, tokens: f64::from(limit.burst), counted: Instant::now() }
    }

    /// Waits until the next batch may be sent.
    pub(super) async fn wait(&mut self) {
        self.refill();
        if self.tokens < 1.0 {
            sleep(Duration::from_secs_f64((1.0 - self.tokens) / self.limit.qps)).await;
            self.refill();
        }

        self.tokens = (self.tokens - 1.0).max(0.0);
    }

    fn refill(&mut self) {
        let now = Instant::now();
        let added = now.duration_since(self.counted).as_secs_f64() * self.limit.qps;
        self.tokens = (self.tokens + added).min(f64::from(self.limit.burst));
        self.counted = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn rate_is_limited_after_a_burst() {
        let mut throttle = Throttle::new(AuditThrottle { qps: 10.0, burst: 3 });
        let begun = Instant::now();

        for _ in 0..3 {
            throttle.wait().await;
        }
        assert_eq!(begun.elapsed(), Duration::ZERO);

        for _ in 0..10 {
            throttle.wait().await;
        }
        assert!((950..1050).contains(&begun.elapsed().as_millis()), "{:?}", begun.elapsed());
    }
}
