//! Runs large writes as blocking work, so that they don't delay other requests.
//!
//! The runtime has one thread per core, which all requests share, `/livez` included. Once a write turns out
//! to be large, each of its polls runs in [`block_in_place`]: tokio moves the other tasks of the thread to
//! another thread. A limit on concurrent polls of this kind leaves a core for other requests. Small writes
//! stay on their thread.

use std::future::{Future, poll_fn};
use std::num::NonZero;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::task::ready;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::Semaphore;
use tokio::task::{block_in_place, yield_now};
use tokio_util::sync::PollSemaphore;

/// Size from which a body or an object makes a write large, in bytes: some milliseconds of work, so that the
/// cost of changing threads does not matter.
const LARGE: usize = 64 * 1024;

/// Limit of concurrent polls of large writes: one less than there are cores, but at least one.
static PERMITS: LazyLock<Arc<Semaphore>> = LazyLock::new(|| {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    Arc::new(Semaphore::new((cores - 1).max(1)))
});

/// Whether a write is large, as far as is known.
#[derive(Debug, Default)]
pub(super) struct Workload {
    is_large: AtomicBool,
}

impl Workload {
    /// Announces that the write will process `bytes` bytes. Returns when it may block the thread for as long
    /// as that takes.
    pub(super) async fn expect(&self, bytes: usize) {
        if bytes >= LARGE && !self.is_large.swap(true, Ordering::Relaxed) {
            // The current poll still blocks other tasks of the thread; the next one does not.
            yield_now().await;
        }
    }

    /// Runs `work`, the write that has this workload.
    pub(super) async fn run<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        let mut permits = None;
        poll_fn(|context| {
            if !self.is_large.load(Ordering::Relaxed) || !supports_blocking() {
                return work.as_mut().poll(context);
            }
            let permits = permits.get_or_insert_with(|| PollSemaphore::new(PERMITS.clone()));
            let _permit = ready!(permits.poll_acquire(context));
            block_in_place(|| work.as_mut().poll(context))
        })
        .await
    }
}

/// Whether the runtime supports [`block_in_place`]. That of most unit tests does not.
fn supports_blocking() -> bool {
    Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::sync_channel;
    use std::time::Duration;
    use tokio::task::JoinSet;

    /// Whether another task runs while a write of this size blocks the only thread of the runtime, for at
    /// most `time_limit`.
    fn other_task_runs_during_write(bytes: usize, time_limit: Duration) -> bool {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).build().unwrap();
        let write = runtime.spawn(async move {
            let workload = Workload::default();
            let compute = async {
                workload.expect(bytes).await;
                let (sender, receiver) = sync_channel(1);
                let mut others = JoinSet::new();
                others.spawn(async move { sender.send(()) });
                receiver.recv_timeout(time_limit).is_ok()
            };
            workload.run(compute).await
        });
        runtime.block_on(write).unwrap()
    }

    #[test]
    fn large_write_does_not_block_other_tasks() {
        assert!(other_task_runs_during_write(LARGE, Duration::from_secs(60)));
    }

    #[test]
    fn small_write_stays_on_its_thread() {
        assert!(!other_task_runs_during_write(LARGE - 1, Duration::from_millis(100)));
    }
}
