//! Keeps sockets and timers polled while a task occupies its thread. docs/decisions/long-work.md has the design.
//!
//! One idle worker of tokio waits for sockets and timers, and the others sleep. If that worker gets a single
//! task, it runs it without waking another one, so nothing is polled until the task yields.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread};
use std::time::Duration;
use tokio::runtime::{Builder, Handle, Runtime};

/// Time for which a worker may be busy before a sleeping one is woken.
const INTERVAL: Duration = Duration::from_millis(10);

/// Thread that watches the workers of a runtime until this is dropped. It sleeps while they all do.
#[derive(Debug, Default)]
pub(crate) struct Watchdog(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    thread: OnceLock<Thread>,
    is_stopped: AtomicBool,
}

/// Builds a runtime with its watchdog.
pub(crate) fn build(builder: &mut Builder) -> io::Result<(Runtime, Watchdog)> {
    let watchdog = Watchdog::default();
    let shared = Arc::clone(&watchdog.0);
    let runtime = builder.on_thread_unpark(move || shared.wake()).build()?;

    if runtime.metrics().num_workers() > 1 {
        let shared = Arc::clone(&watchdog.0);
        let handle = runtime.handle().clone();
        let spawned =
            thread::Builder::new().name("watchdog".to_owned()).spawn(move || shared.watch(&handle))?;
        watchdog.0.thread.get_or_init(|| spawned.thread().clone());
    }
    Ok((runtime, watchdog))
}

impl Shared {
    fn watch(&self, runtime: &Handle) {
        while !self.is_stopped.load(Ordering::Relaxed) {
            let before = park_counts(runtime);
            thread::sleep(INTERVAL);
            let after = park_counts(runtime);

            let has_busy_worker = before.iter().zip(&after).any(|(old, new)| old == new && !is_parked(*new));
            let parked = after.iter().filter(|count| is_parked(**count)).count();
            if parked == after.len() {
                thread::park();
            } else if has_busy_worker && parked > 0 {
                // The worker that runs this task then takes over the sockets and timers.
                drop(runtime.spawn(async {}));
            }
        }
    }

    /// Needs no system call unless the thread is parked.
    fn wake(&self) {
        if let Some(thread) = self.thread.get() {
            thread.unpark();
        }
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        self.0.is_stopped.store(true, Ordering::Relaxed);
        self.0.wake();
    }
}

/// How often each worker has parked or unparked.
fn park_counts(runtime: &Handle) -> Vec<u64> {
    let metrics = runtime.metrics();
    (0..metrics.num_workers()).map(|worker| metrics.worker_park_unpark_count(worker)).collect()
}

fn is_parked(park_count: u64) -> bool {
    park_count % 2 == 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::sync_channel;
    use tokio::time::sleep;

    #[test]
    fn timers_fire_while_the_only_task_blocks_its_thread() {
        for workers in [2, 32] {
            let (runtime, _watchdog) =
                build(Builder::new_multi_thread().worker_threads(workers).enable_all()).unwrap();
            let (sender, receiver) = sync_channel(1);

            let blocked = runtime.spawn(async move {
                // All workers fall asleep, and the one that polls the timers gets this task.
                sleep(5 * INTERVAL).await;
                receiver.recv_timeout(Duration::from_secs(60))
            });

            runtime.block_on(async {
                sleep(10 * INTERVAL).await;
                sender.send(()).unwrap();
                blocked.await.unwrap().unwrap();
            });
        }
    }
}
