//! Backends store audit events: a log file, and a webhook.
//!
//! ```text
//! event > truncate > queue > batches -+-> log file, on a thread that may block
//!                                     +-> webhook
//! ```
//! Queues are bounded in bytes, and in batch mode also in events. In batch mode, a slow backend loses events, which are
//! counted. In the blocking modes, it makes requests wait: a request begins only when the queue has room, and then all its
//! events are queued.

mod batches;
mod health;
mod log_file;
mod lost_events;
mod queue;
mod receipt;
mod webhook;

pub use log_file::LogFileError;
pub(super) use queue::Room;
pub use receipt::NotStored;
pub(super) use receipt::Receipts;

use super::AuditCounts;
use crate::recorded_body::TRUNCATED;
use batches::{BatchLimits, Batches, Target, Throttle};
use bytes::Bytes;
use health::Health;
use log_file::LogFile;
use lost_events::LostEvents;
use pintle_config::{
    AuditConfig, AuditDelivery, AuditLogConfig, AuditMode, AuditWebhookConfig, EgressSelector,
};
use pintle_meta::value::{parse, to_json};
use pintle_sources::Sources;
use pintle_transport::KubeconfigError;
use queue::Queue;
use receipt::Receipt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::{Instant, timeout};
use tokio_util::task::TaskTracker;
use webhook::Webhook;

/// Size at which the queue of a backend is full, in bytes.
const QUEUE_BYTES: usize = 64 * 1024 * 1024;
/// Size up to which an event keeps its objects when the queue is nearly full, in bytes.
const SMALL_EVENT: usize = 4 * 1024;
/// Maximum size of a batch, in bytes, if truncation does not limit it.
const BATCH_BYTES: usize = 10 * 1024 * 1024;
/// Wait before queued events are written to a log file, so that one write stores many.
const LOG_WAIT: Duration = Duration::from_millis(50);
/// Maximum duration of storing the remaining events on shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum time on shutdown in which no backend finishes a batch.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);

/// All backends.
#[derive(Debug)]
pub(super) struct Backends {
    log: Option<Backend>,
    webhook: Option<Backend>,
    tasks: TaskTracker,
    /// Threads that encode large events.
    encoders: TaskTracker,
    events: AtomicU64,
}

/// Backend that can't start.
#[derive(Debug, thiserror::Error)]
pub enum BackendError {
    /// The log file can't be opened.
    #[error(transparent)]
    Log(#[from] LogFileError),
    /// The kubeconfig of the webhook is invalid.
    #[error("initializing audit webhook: {0}")]
    Webhook(#[from] KubeconfigError),
    /// The system can't start a thread.
    #[error("starting the thread of the audit log: {0}")]
    Thread(#[source] std::io::Error),
}

#[derive(Debug)]
struct Backend {
    mode: AuditMode,
    /// Events above this size in bytes lose their objects.
    max_event_size: Option<usize>,
    /// Size of the queue beyond which large events lose their objects, in bytes.
    bytes_with_objects: usize,
    queue: Arc<Queue>,
    lost: Arc<LostEvents>,
    health: Arc<Health>,
}

impl Backends {
    /// Starts the backends in `config`.
    ///
    /// # Errors
    /// [`BackendError`]
    pub(super) fn start(
        config: &AuditConfig,
        egress: &EgressSelector,
        sources: Sources,
    ) -> Result<Backends, BackendError> {
        let tasks = TaskTracker::new();
        let log = match &config.log {
            Some(log) => Some(Backend::log(log, sources, &tasks)?),
            None => None,
        };
        let webhook = match &config.webhook {
            Some(webhook) => Some(Backend::webhook(webhook, egress, sources, &tasks)?),
            None => None,
        };

        Ok(Backends { log, webhook, tasks, encoders: TaskTracker::new(), events: AtomicU64::new(0) })
    }

    /// Whether a request can begin now: no blocking backend has a full queue.
    pub(super) fn have_room(&self) -> bool {
        !self.blocking().any(|backend| backend.queue.is_full())
    }

    /// Waits until a request can begin.
    pub(super) async fn wait_for_room(&self, deadline: Option<Instant>) -> Result<(), NotStored> {
        let free = async {
            for backend in self.blocking() {
                backend.queue.until_free().await;
            }
        };
        receipt::until(deadline, free).await
    }

    fn blocking(&self) -> impl Iterator<Item = &Backend> {
        self.all().filter(|backend| backend.mode != AuditMode::Batch)
    }

    /// Passes events of one request to all backends, in order. Only the blocking backends reserve `room`.
    pub(super) fn store(&self, events: &[Bytes], room: Room) -> Receipts {
        self.events.fetch_add(events.len() as u64, Ordering::Relaxed);

        Receipts {
            log: self.log.as_ref().map_or(Receipt::Done, |backend| backend.store(events, room)),
            webhook: self.webhook.as_ref().map_or(Receipt::Done, |backend| backend.store(events, room)),
        }
    }

    /// Whether a request must not begin before its first event is stored.
    pub(super) fn are_strict(&self) -> bool {
        self.all().any(|backend| backend.mode == AuditMode::BlockingStrict)
    }

    /// Whether a backend in the mode `blocking-strict` would probably lose the events of a request.
    pub(super) fn has_failing_strict(&self) -> bool {
        self.all().any(|backend| backend.mode == AuditMode::BlockingStrict && backend.health.is_failing())
    }

    /// Runs `work` on a thread that may block. [`shutdown`](Self::shutdown) waits for it.
    pub(super) fn run_blocking(&self, work: impl FnOnce() + Send + 'static) {
        drop(self.encoders.spawn_blocking(work));
    }

    pub(super) fn counts(&self) -> AuditCounts {
        let lost = |backend: &Option<Backend>| backend.as_ref().map_or(0, |backend| backend.lost.count());
        AuditCounts {
            events: self.events.load(Ordering::Relaxed),
            lost_by_log: lost(&self.log),
            lost_by_webhook: lost(&self.webhook),
        }
    }

    /// Stores the queued events, as long as the backends make progress, and counts the others as lost.
    pub(super) async fn shutdown(&self) {
        let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
        self.finish_encoding().await;

        for backend in self.all() {
            backend.queue.close();
        }
        self.drain(deadline).await;

        for backend in self.all() {
            backend.lost.add(backend.queue.unfinished(), "the server stops before they are stored");
            backend.lost.flush();
        }
    }

    async fn finish_encoding(&self) {
        self.encoders.close();

        if timeout(STALL_TIMEOUT, self.encoders.wait()).await.is_err() {
            for backend in self.all() {
                backend.lost.add(self.encoders.len(), "the server stops before they are encoded");
            }
        }
    }

    /// Waits until the closed queues are empty, the backends stall, or `deadline` has passed.
    async fn drain(&self, deadline: Instant) {
        let unfinished = || self.all().map(|backend| backend.queue.unfinished()).sum::<usize>();

        self.tasks.close();
        loop {
            let before = unfinished();
            let is_done = timeout(STALL_TIMEOUT, self.tasks.wait()).await.is_ok();
            if is_done || unfinished() == before || Instant::now() >= deadline {
                break;
            }
        }
    }

    fn all(&self) -> impl Iterator<Item = &Backend> {
        self.log.iter().chain(&self.webhook)
    }
}

impl Backend {
    fn log(config: &AuditLogConfig, sources: Sources, tasks: &TaskTracker) -> Result<Backend, BackendError> {
        let log = Arc::new(LogFile::open(config, sources, tasks)?);
        let delivery = &config.delivery;
        let limits = BatchLimits {
            // Without a rate limit, the number of events in a write does not matter.
            events: if delivery.throttle.is_some() { delivery.max_batch_size } else { usize::MAX },
            bytes: BATCH_BYTES,
            wait: if delivery.mode == AuditMode::Batch { LOG_WAIT } else { Duration::ZERO },
        };

        Backend::start("log", delivery, limits, Target::Log(log), tasks)
    }

    fn webhook(
        config: &AuditWebhookConfig,
        egress: &EgressSelector,
        sources: Sources,
        tasks: &TaskTracker,
    ) -> Result<Backend, BackendError> {
        let webhook = Webhook::new(config, egress, sources)?;
        let delivery = &config.delivery;
        let is_batch = delivery.mode == AuditMode::Batch;
        let limits = BatchLimits {
            events: if is_batch { delivery.max_batch_size } else { usize::MAX },
            bytes: delivery.truncate.map_or(BATCH_BYTES, |limits| limits.max_batch_size),
            wait: if is_batch { delivery.max_batch_wait } else { Duration::ZERO },
        };

        Backend::start("webhook", delivery, limits, Target::Webhook(Arc::new(webhook)), tasks)
    }

    fn start(
        name: &'static str,
        delivery: &AuditDelivery,
        limits: BatchLimits,
        target: Target,
        tasks: &TaskTracker,
    ) -> Result<Backend, BackendError> {
        // As upstream, blocking modes have no buffer size: all watches of a cluster can end at the same time.
        let max_events = match delivery.mode {
            AuditMode::Batch => delivery.buffer_size,
            AuditMode::Blocking | AuditMode::BlockingStrict => usize::MAX,
        };
        let queue = Arc::new(Queue::new(max_events, QUEUE_BYTES, limits.events));
        let lost = Arc::new(LostEvents::new(name));
        let health = Arc::new(Health::default());

        let batches = Batches {
            queue: Arc::clone(&queue),
            limits,
            throttle: delivery.throttle.map(Throttle::new),
            target,
            lost: Arc::clone(&lost),
            health: Arc::clone(&health),
        };
        batches.start(tasks).map_err(BackendError::Thread)?;

        let max_event_size = delivery.truncate.map(|limits| limits.max_event_size);
        let bytes_with_objects = match delivery.mode {
            // Otherwise a client could fill the queue with a few large objects, and the next requests would leave no trace.
            AuditMode::Batch => QUEUE_BYTES / 4 * 3,
            // Only the requests that had begun when the queue became full get here.
            AuditMode::Blocking | AuditMode::BlockingStrict => 2 * QUEUE_BYTES,
        };
        Ok(Backend { mode: delivery.mode, max_event_size, bytes_with_objects, queue, lost, health })
    }

    fn store(&self, events: &[Bytes], room: Room) -> Receipt {
        let room = if self.mode == AuditMode::Batch { Room::Limited } else { room };
        let limit = self.max_event_size.unwrap_or(usize::MAX);
        if events.iter().all(|event| event.len() <= limit) {
            return self.store_as_they_are(events, room);
        }

        let truncate = |event: &Bytes| {
            if event.len() <= limit { Some(event.clone()) } else { without_objects(event, limit) }
        };
        let truncated: Vec<Bytes> = events.iter().filter_map(truncate).collect();
        let receipt = self.store_as_they_are(&truncated, room);

        match events.len() - truncated.len() {
            0 => receipt,
            lost => self.lose(lost, "the event is too large"),
        }
    }

    fn store_as_they_are(&self, events: &[Bytes], room: Room) -> Receipt {
        let mut last = Receipt::Done;
        for event in events {
            let (stored, receipt) = Receipt::new(self.mode);
            let is_queued = self.queue.push(self.fit(event), room, stored);
            last = if is_queued { receipt } else { self.lose(1, "the queue is full") };
        }
        last
    }

    /// The event, without its objects if they would take too much memory.
    fn fit(&self, event: &Bytes) -> Bytes {
        if event.len() <= SMALL_EVENT {
            // Its buffer has spare capacity, which the queue would not count.
            return Bytes::copy_from_slice(event);
        }
        if self.queue.bytes() + event.len() <= self.bytes_with_objects {
            return event.clone();
        }

        without_objects(event, usize::MAX).unwrap_or_else(|| event.clone())
    }

    fn lose(&self, events: usize, reason: &str) -> Receipt {
        self.lost.add(events, reason);
        if self.mode == AuditMode::BlockingStrict { Receipt::Lost } else { Receipt::Done }
    }
}

impl Drop for Backend {
    /// Ends the thread of a log file, which no runtime owns.
    fn drop(&mut self) {
        self.queue.close();
    }
}

/// The event without its objects, with an annotation that says so; `None` if it is still larger than `limit` bytes.
///
/// Upstream: k8s.io/apiserver/plugin/pkg/audit/truncate
///
/// Upstream: truncate.truncate
fn without_objects(event: &[u8], limit: usize) -> Option<Bytes> {
    let mut event = parse(event).ok()?;
    let map = event.as_map_mut()?;
    map.remove_all(["requestObject", "responseObject"]);

    *event.entry_at(&["annotations", TRUNCATED])? = "true".into();
    event.entry_at(&["annotations"])?.as_map_mut()?.sort();

    let mut json = to_json(&event);
    json.push(b'\n');
    if json.len() <= limit { Some(json.into()) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn log_file_is_written_while_no_task_runs() {
        let path = std::env::temp_dir().join(format!("pintle-audit-thread-{}.log", std::process::id()));
        let config = crate::tests::log_config(path, AuditMode::BlockingStrict);
        let backend = Backend::log(&config, Sources, &TaskTracker::new()).unwrap();

        let log = backend.store(&[Bytes::from("{}\n")], Room::Reserved);
        // This blocks the only thread of the runtime.
        let deadline = Instant::now() + Duration::from_secs(60);
        while std::fs::read(&config.path).unwrap() != b"{}\n" {
            assert!(Instant::now() < deadline, "the event is not written");
            std::thread::yield_now();
        }

        Receipts { log, webhook: Receipt::Done }.wait(None).await.unwrap();
        std::fs::remove_file(&config.path).unwrap();
    }

    #[tokio::test]
    async fn large_events_lose_their_objects_before_any_event_is_lost() {
        let backend = Backend {
            mode: AuditMode::Batch,
            max_event_size: None,
            bytes_with_objects: 7 * SMALL_EVENT,
            queue: Arc::new(Queue::new(100, 10 * SMALL_EVENT, 100)),
            lost: Arc::new(LostEvents::new("webhook")),
            health: Arc::default(),
        };
        let large =
            Bytes::from(r#"{"auditID":"a","requestObject":"x"}"#.replace('x', &"x".repeat(3 * SMALL_EVENT)));

        for _ in 0..5 {
            drop(backend.store(std::slice::from_ref(&large), Room::Limited));
        }
        assert_eq!(backend.lost.count(), 0);

        let batch = backend.queue.next_batch(usize::MAX, Duration::ZERO).await.unwrap();
        let truncated = concat!(r#"{"auditID":"a","annotations":{"audit.k8s.io/truncated":"true"}}"#, "\n");
        assert_eq!(batch.events()[..2], [large.clone(), large]);
        assert_eq!(batch.events()[2..], [truncated; 3]);
    }

    #[test]
    fn large_event_keeps_its_metadata() {
        let event = br#"{"kind":"Event","verb":"get","requestObject":{"a":1},"responseObject":{},"annotations":{"b":"2"}}"#;
        let small = without_objects(event, 200).unwrap();
        let expected = "{\"kind\":\"Event\",\"verb\":\"get\",\"annotations\":{\"audit.k8s.io/truncated\":\"true\",\"b\":\"2\"}}\n";
        assert_eq!(small, expected);
        assert_eq!(without_objects(event, expected.len() - 1), None);

        let bare = without_objects(br#"{"kind":"Event"}"#, 200).unwrap();
        assert_eq!(bare, "{\"kind\":\"Event\",\"annotations\":{\"audit.k8s.io/truncated\":\"true\"}}\n");
    }
}
