//! The watchdog keeps sockets and timers polled while a task occupies its thread. docs/decisions/long-work.md has the design.
//!
//! One idle worker of tokio waits for sockets and timers, and the others sleep. If that worker gets a single task, it
//! runs it without waking another one, so nothing is polled until the task yields.
//!
//! A timer of the kernel runs while any worker is awake. Most workers fall asleep before it expires, so the watchdog's
//! thread costs a quiet server no wake-up.

use parking_lot::Mutex;
use rustix::io::{read, retry_on_intr};
use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, timerfd_create, timerfd_settime,
};
use std::io;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;
use tokio::runtime::{Builder, Handle, Runtime};

/// Time for which workers may be busy before a sleeping one is woken.
const INTERVAL: Duration = Duration::from_millis(10);

/// Watches the workers of a runtime until it is dropped, which waits for the end of its thread.
#[derive(Debug)]
pub(super) struct Watchdog {
    timer: Arc<Timer>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug)]
struct Timer {
    fd: OwnedFd,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Number of workers that tokio has started. It stays 0 for a single thread, which no other can replace.
    workers: usize,
    asleep: usize,
    is_stopped: bool,
}

impl State {
    /// A stopped watchdog needs one more expiry, on which its thread ends.
    fn needs_timer(&self) -> bool {
        self.asleep < self.workers || self.is_stopped
    }
}

/// Builds a runtime with its watchdog.
pub(super) fn build(builder: &mut Builder) -> io::Result<(Runtime, Watchdog)> {
    let fd = timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::CLOEXEC)?;
    let timer = Arc::new(Timer { fd, state: Mutex::default() });

    let parking = Arc::clone(&timer);
    let unparking = Arc::clone(&timer);
    builder.on_thread_park(move || parking.change(|state| state.asleep += 1));
    builder.on_thread_unpark(move || unparking.change(|state| state.asleep = state.asleep.saturating_sub(1)));
    let runtime = builder.build()?;

    let workers = runtime.metrics().num_workers();
    let mut thread = None;
    if workers > 1 {
        timer.change(|state| state.workers = workers);
        let watched = Arc::clone(&timer);
        let handle = runtime.handle().clone();
        thread =
            Some(thread::Builder::new().name("watchdog".to_owned()).spawn(move || watched.watch(&handle))?);
    }
    Ok((runtime, Watchdog { timer, thread }))
}

impl Timer {
    /// Changes the state, and starts or stops the timer as the new state requires.
    fn change(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.state.lock();
        let was_running = state.needs_timer();
        change(&mut state);
        if state.needs_timer() == was_running {
            return;
        }

        self.set(if was_running { Duration::ZERO } else { INTERVAL });
    }

    /// Lets the timer expire after `first`, and then at each interval. Zero stops it.
    fn set(&self, first: Duration) {
        let [it_value, it_interval] =
            [first, INTERVAL].map(|time| time.try_into().expect("the time is short"));
        timerfd_settime(&self.fd, TimerfdTimerFlags::empty(), &Itimerspec { it_value, it_interval })
            .expect("the timer and its times are valid");
    }

    fn watch(&self, runtime: &Handle) {
        let mut expiries = [0; 8];
        loop {
            retry_on_intr(|| read(&self.fd, &mut expiries)).expect("the timer is valid, and blocks");

            let State { is_stopped, asleep, .. } = *self.state.lock();
            if is_stopped {
                return;
            }
            if asleep > 0 {
                // The worker that runs this task then takes over the sockets and timers.
                drop(runtime.spawn(async {}));
            }
        }
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        self.timer.change(|state| state.is_stopped = true);
        // Otherwise each command would end up to an interval later.
        self.timer.set(Duration::from_nanos(1));

        if let Some(thread) = self.thread.take() {
            // A panic of the thread is printed already.
            drop(thread.join());
        }
    }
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
