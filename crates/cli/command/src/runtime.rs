//! tokio runtime of a process. Its watchdog keeps sockets and timers polled while a task occupies its thread.
//! docs/decisions/long-work.md has the design.
//!
//! One idle worker of tokio waits for sockets and timers, and the others sleep. If that worker gets a single task, it
//! runs it without waking another one, so nothing is polled until the task yields.

use crate::failure::Failure;
use pintle_meta::value::STACK_SIZE;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::io;
use std::num::NonZero;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread, available_parallelism};
use std::time::Duration;
use tokio::runtime::{Builder, Handle, Runtime};

/// Timeout for blocking threads to finish after the main future.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// Variable with which tokio sets the number of its threads.
pub const WORKER_THREADS: &str = "TOKIO_WORKER_THREADS";

/// Time for which a worker may be busy before a sleeping one is woken.
const INTERVAL: Duration = Duration::from_millis(10);

/// Settings of a runtime with a thread for each processor, but at least two: while a task occupies one, the other
/// polls sockets and timers.
pub fn multi_thread() -> Builder {
    let workers = match std::env::var(WORKER_THREADS) {
        Ok(text) => text.parse().ok(),
        Err(_) => Some(available_parallelism().map_or(1, NonZero::get)),
    };

    let mut threads = Builder::new_multi_thread();
    if workers == Some(1) {
        threads.worker_threads(2);
    }
    threads
}

/// Runs a future on a new runtime.
///
/// # Errors
/// Error of the future, or of the system if it can't start threads.
pub fn block_on(
    threads: &mut Builder,
    work: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    raise_open_file_limit();
    let (runtime, _watchdog) = build_with_watchdog(threads.enable_all()).map_err(Failure::no_threads)?;

    let done = runtime.block_on(work);
    // A thread may block on a hanging disk; it must not prevent the process from ending.
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    done
}

/// Runs a future on a new [`multi_thread`] runtime, whose stacks fit the deepest objects of the API.
///
/// # Errors
/// Error of the future, or of the system if it can't start threads.
pub fn block_on_multi_thread(work: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    let mut threads = multi_thread();
    block_on(threads.thread_stack_size(STACK_SIZE), work)
}

/// Raises the soft limit of open files to the hard limit, as Go programs do. systemd and shells start processes with a
/// soft limit of 1,024, and each connection needs a file descriptor. The low limit protects programs that use `select`,
/// which this one does not.
fn raise_open_file_limit() {
    /// macOS has no hard limit, but rejects an unlimited soft one. setrlimit(2) names this one.
    const OPEN_MAX: u64 = 10_240;

    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.unwrap_or(OPEN_MAX);
    if current.is_none_or(|current| current >= wanted) {
        return;
    }

    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum }) {
        tracing::warn!(%error, ?current, ?maximum, "raising the limit of open files (RLIMIT_NOFILE) failed; keeping the current one");
    }
}

/// Thread that watches the workers of a runtime until this is dropped. It sleeps while they all do.
#[derive(Debug, Default)]
pub(crate) struct Watchdog(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    thread: OnceLock<Thread>,
    is_stopped: AtomicBool,
}

/// Builds a runtime with its watchdog.
fn build_with_watchdog(builder: &mut Builder) -> io::Result<(Runtime, Watchdog)> {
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
                // The first call may return at once, for a worker that has run and gone to sleep since.
                while park_counts(runtime).into_iter().all(is_parked)
                    && !self.is_stopped.load(Ordering::Relaxed)
                {
                    thread::park();
                }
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
                build_with_watchdog(Builder::new_multi_thread().worker_threads(workers).enable_all())
                    .unwrap();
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
