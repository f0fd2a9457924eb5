//! Task that takes batches of events from a queue and stores them.

use super::log_file::LogFile;
use super::lost_events::LostEvents;
use super::queue::{Batch, Queue};
use super::throttle::Throttle;
use super::webhook::Webhook;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinSet, spawn_blocking};

/// Maximum number of batches that are sent to a webhook at the same time.
const SENT_AT_ONCE: usize = 4;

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

/// Queue of a backend, and how it is emptied.
#[derive(Debug)]
pub(super) struct Batches {
    pub(super) queue: Arc<Queue>,
    pub(super) limits: BatchLimits,
    pub(super) throttle: Option<Throttle>,
    pub(super) target: Target,
    pub(super) lost: Arc<LostEvents>,
}

impl Batches {
    /// Stores all events, until the queue is closed and empty.
    pub(super) async fn run(self) {
        let lost = Arc::clone(&self.lost);
        tokio::select! {
            () = self.store_all() => {}
            () = lost.log_periodically() => {}
        }
    }

    async fn store_all(mut self) {
        // Lines of a log file keep their order.
        let at_once = if matches!(self.target, Target::Log(_)) { 1 } else { SENT_AT_ONCE };
        let mut storing = JoinSet::new();
        while let Some(batch) = self.queue.next_batch(self.limits.bytes, self.limits.wait).await {
            if let Some(throttle) = &mut self.throttle {
                throttle.wait().await;
            }
            storing.spawn(store(self.target.clone(), batch, Arc::clone(&self.lost)));
            while storing.len() >= at_once {
                storing.join_next().await;
            }
        }
        while storing.join_next().await.is_some() {}
    }
}

async fn store(target: Target, batch: Batch, lost: Arc<LostEvents>) {
    let events = batch.events();
    let outcome = match target {
        Target::Log(log) => match spawn_blocking(move || log.write(&events)).await {
            Ok(written) => written.map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        },
        Target::Webhook(webhook) => webhook.send(&events).await.map_err(|error| error.to_string()),
    };
    match outcome {
        Ok(()) => batch.stored(),
        Err(reason) => lost.add(batch.len(), &reason),
    }
}
