//! The runtime and the clocks of an API server, or of the clients.

use crate::network::Address;
use parking_lot::{Condvar, Mutex};
use pintle_simulated_libc::{Clocks, set_clocks};
use std::cell::Cell;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::time::{Instant, advance, sleep};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;

/// Wall clock time at the start of a run.
const START: Duration = Duration::from_secs(1_700_000_000);
/// A machine at which nothing arrives runs only at this interval, in microseconds. Most of the steps would
/// find nothing to do.
const IDLE_INTERVAL: u64 = 4000;
/// Resolution of tokio's timers.
const TICK: Duration = Duration::from_millis(1);

thread_local! {
    /// The time, and the machine that runs; `None` for the storage members.
    static RUNNING: Cell<(u64, Option<Address>)> = const { Cell::new((0, None)) };
}

/// The clocks at a time of the network. The wall clock is ahead by `offset` microseconds.
pub(super) fn clocks(now: u64, offset: i64) -> Clocks {
    let wall = (START.as_micros() as u64 + now).saturating_add_signed(offset);
    Clocks { monotonic: Duration::from_micros(now), wall: Duration::from_micros(wall) }
}

/// Sets the clocks for the storage members.
pub(super) fn switch_to_storage(now: u64) {
    set_clocks(clocks(now, 0));
    RUNNING.set((now, None));
}

/// Starts each line of the log with the simulated time and the machine.
pub(super) struct LogPrefix;

impl FormatTime for LogPrefix {
    fn format_time(&self, writer: &mut Writer<'_>) -> fmt::Result {
        let (now, machine) = RUNNING.get();
        let name = machine.map_or_else(|| "storage".to_owned(), |address| address.to_string());
        write!(writer, "{:>9}.{:03} ms  {name}", now / 1000, now % 1000)
    }
}

/// A process with a single thread and paused time. Dropping it drops its tasks.
#[derive(Debug)]
pub(super) struct Machine {
    address: Address,
    runtime: Runtime,
    blocking: Arc<BlockingThread>,
    /// Time of the network up to which it has run.
    reached: u64,
}

impl Machine {
    /// The runtime takes its random numbers from the simulated C library.
    pub(super) fn new(address: Address, now: u64) -> Machine {
        Machine::build(Builder::new_current_thread(), address, now)
    }

    /// Runs the only machine of a simulation until `main` completes. Its clocks jump to each next timer.
    pub(super) fn run_alone<T>(address: Address, main: impl Future<Output = T>) -> T {
        let start = Instant::now();
        let mut builder = Builder::new_current_thread();
        builder.on_thread_unpark(move || {
            let now = start.elapsed().as_micros() as u64;
            set_clocks(clocks(now, 0));
            RUNNING.set((now, Some(address)));
        });

        let machine = Machine::build(builder, address, 0);
        let result = machine.runtime.block_on(main);
        // A drop would wait for the blocking thread, which waits for its turn. The process ends soon.
        std::mem::forget(machine);
        result
    }

    fn build(mut builder: Builder, address: Address, now: u64) -> Machine {
        let blocking = Arc::new(BlockingThread::default());
        builder.enable_time().start_paused(true);
        blocking.install(&mut builder);

        let runtime = builder.build().expect("a runtime without I/O needs no system resources");
        Machine { address, runtime, blocking, reached: now }
    }

    pub(super) fn handle(&self) -> &Handle {
        self.runtime.handle()
    }

    /// Whether it has to run in this step. `receivers` are the addresses at which something has arrived.
    pub(super) fn is_due(&self, now: u64, receivers: &[Address]) -> bool {
        now >= self.reached + IDLE_INTERVAL || receivers.contains(&self.address)
    }

    /// Runs the tasks up to `now`. All timers that were missed fire at once, as after a pause of a process.
    /// Returns the result of `main` if it completes meanwhile.
    pub(super) fn run<T>(&mut self, now: u64, clock_offset: i64, main: impl Future<Output = T>) -> Option<T> {
        set_clocks(clocks(now, clock_offset));
        RUNNING.set((now, Some(self.address)));
        let missed = Duration::from_micros(now - self.reached).saturating_sub(TICK);
        self.reached = now;

        let result = self.runtime.block_on(async {
            if !missed.is_zero() {
                advance(missed).await;
            }
            tokio::select! {
                biased;
                result = main => Some(result),
                () = sleep(TICK) => None,
            }
        });
        self.blocking.run_to_end();
        result
    }
}

/// The thread of `spawn_blocking` and `tokio::fs`. It works only while the runtime has nothing else to do and
/// waits for it, so its results arrive at the same point of each run.
#[derive(Debug, Default)]
struct BlockingThread {
    state: Mutex<ThreadState>,
    changed: Condvar,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum ThreadState {
    #[default]
    Absent,
    Waiting,
    Working,
}

impl BlockingThread {
    fn install(self: &Arc<Self>, builder: &mut Builder) {
        // The thread ends as soon as its queue is empty.
        builder.max_blocking_threads(1).thread_keep_alive(Duration::ZERO);

        // The only hook that runs on the thread that spawns.
        let thread = Arc::clone(self);
        builder.thread_name_fn(move || {
            thread.set(ThreadState::Waiting);
            "blocking".to_owned()
        });

        let thread = Arc::clone(self);
        builder.on_thread_start(move || thread.wait_for(ThreadState::Working));
        let thread = Arc::clone(self);
        builder.on_thread_stop(move || thread.set(ThreadState::Absent));
        let thread = Arc::clone(self);
        builder.on_thread_park(move || thread.run_to_end());
    }

    fn run_to_end(&self) {
        if *self.state.lock() == ThreadState::Waiting {
            self.set(ThreadState::Working);
            self.wait_for(ThreadState::Absent);
        }
    }

    fn set(&self, state: ThreadState) {
        *self.state.lock() = state;
        self.changed.notify_all();
    }

    fn wait_for(&self, wanted: ThreadState) {
        self.changed.wait_while(&mut self.state.lock(), |state| *state != wanted);
    }
}
