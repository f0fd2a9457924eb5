//! Metrics of loops that run beside requests. An item of a work queue is a piece of work that waits for its
//! loop.
//!
//! Upstream: workqueue.defaultQueueMetrics

use metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};
use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// Work queue of one loop.
#[derive(Clone, Debug)]
pub(crate) struct WorkQueue(Arc<Metrics>);

#[derive(Debug)]
struct Metrics {
    adds: Counter,
    depth: Gauge,
    waited: Histogram,
    worked: Histogram,
    retries: Counter,
    unfinished: Gauge,
    longest: Gauge,
    /// When the work in progress began. A loop has one item at a time.
    working_since: Mutex<Option<Instant>>,
}

/// Item that counts for the depth of its queue until it is run or dropped.
#[derive(Debug)]
pub(crate) struct WaitingItem {
    queue: WorkQueue,
    since: Instant,
}

/// Item in progress, until this is dropped.
#[derive(Debug)]
struct WorkingItem<'a> {
    metrics: &'a Metrics,
    since: Instant,
}

/// All work queues of this process.
static QUEUES: Mutex<Vec<Weak<Metrics>>> = Mutex::new(Vec::new());

impl WorkQueue {
    /// Creates the metrics of a loop. `name` is the one of kube-apiserver's queue, if it has one.
    pub(crate) fn new(name: &'static str) -> WorkQueue {
        let metrics = Arc::new(Metrics {
            adds: counter!("workqueue_adds_total", "name" => name),
            depth: gauge!("workqueue_depth", "name" => name),
            waited: histogram!("workqueue_queue_duration_seconds", "name" => name),
            worked: histogram!("workqueue_work_duration_seconds", "name" => name),
            retries: counter!("workqueue_retries_total", "name" => name),
            unfinished: gauge!("workqueue_unfinished_work_seconds", "name" => name),
            longest: gauge!("workqueue_longest_running_processor_seconds", "name" => name),
            working_since: Mutex::default(),
        });

        let mut queues = QUEUES.lock();
        queues.retain(|queue| queue.strong_count() > 0);
        queues.push(Arc::downgrade(&metrics));
        WorkQueue(metrics)
    }

    /// Counts an item, which waits from now on.
    pub(crate) fn add(&self) -> WaitingItem {
        self.0.adds.increment(1);
        self.0.depth.increment(1);

        WaitingItem { queue: self.clone(), since: Instant::now() }
    }

    /// Adds an item and works on it at once.
    pub(crate) async fn run<T>(&self, work: impl Future<Output = T>) -> T {
        self.add().run(work).await
    }

    /// Records that an item failed and is tried again.
    pub(crate) fn retry(&self) {
        self.0.retries.increment(1);
    }
}

impl WaitingItem {
    /// Runs `work`, and records how long the item waited and how long it took.
    pub(crate) async fn run<T>(self, work: impl Future<Output = T>) -> T {
        let queue = self.queue.clone();
        let now = Instant::now();
        queue.0.waited.record(now - self.since);
        drop(self);

        *queue.0.working_since.lock() = Some(now);
        let _working = WorkingItem { metrics: &queue.0, since: now };
        work.await
    }
}

impl Drop for WaitingItem {
    fn drop(&mut self) {
        self.queue.0.depth.decrement(1);
    }
}

impl Drop for WorkingItem<'_> {
    fn drop(&mut self) {
        *self.metrics.working_since.lock() = None;
        self.metrics.worked.record(self.since.elapsed());
    }
}

/// Sets the durations of unfinished work.
pub(crate) fn observe_work_queues() {
    for queue in QUEUES.lock().iter().filter_map(Weak::upgrade) {
        let since = *queue.working_since.lock();
        let seconds = since.map_or(Duration::ZERO, |since| since.elapsed()).as_secs_f64();
        queue.unfinished.set(seconds);
        queue.longest.set(seconds);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_telemetry::Exporter;

    #[tokio::test(start_paused = true)]
    async fn items_are_counted_while_they_wait_and_work() {
        let exporter = Exporter::new([]);
        let queue = metrics::with_local_recorder(&exporter, || WorkQueue::new("test"));
        let value = |name: &str| {
            let text = exporter.render(|_| true);
            let line = text.lines().find(|line| line.starts_with(name)).unwrap();
            line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()
        };

        let first = queue.add();
        let second = queue.add();
        tokio::time::advance(Duration::from_secs(2)).await;
        assert_eq!(value("workqueue_adds_total"), 2.0);
        assert_eq!(value("workqueue_depth"), 2.0);

        first
            .run(async {
                tokio::time::advance(Duration::from_secs(3)).await;
                observe_work_queues();
                assert_eq!(value("workqueue_unfinished_work_seconds"), 3.0);
                assert_eq!(value("workqueue_depth"), 1.0);
            })
            .await;

        drop(second);
        observe_work_queues();
        assert_eq!(value("workqueue_unfinished_work_seconds") + value("workqueue_depth"), 0.0);
        assert_eq!(value("workqueue_queue_duration_seconds_sum"), 2.0);
        assert_eq!(value("workqueue_work_duration_seconds_sum"), 3.0);
    }
}
