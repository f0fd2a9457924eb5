//! The slice that runs on this thread, and the calls by which the work in it cooperates. They also work
//! outside of the scheduler, as in the server's own controllers.

use rustix::time::{ClockId, clock_gettime};
use std::cell::Cell;
use std::future::poll_fn;
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::task::coop::{has_budget_remaining, poll_proceed};
use tokio::time::Instant;

/// Sent bytes that count as one of the 128 units in tokio's budget of a poll.
const BYTES_PER_UNIT: usize = 2048;

thread_local! {
    static CURRENT: Cell<Option<Slice>> = const { Cell::new(None) };
}

/// State of one poll.
#[derive(Clone, Copy, Debug)]
struct Slice {
    end: Instant,
    items: u32,
    has_more: bool,
    needs_turn: bool,
}

/// Result of one poll, and what it has used.
#[derive(Debug)]
pub(super) struct Polled<T> {
    pub(super) result: Poll<T>,
    pub(super) ended: Instant,
    /// CPU time.
    pub(super) cost: Duration,
    /// Number of calls of [`check_slice`].
    pub(super) items: u32,
    /// Whether the work has stopped for the sake of others, and not because it waits for something.
    pub(super) has_more: bool,
    /// Whether the work has stopped to wait for a turn of its flow. Nothing else wakes it.
    pub(super) needs_turn: bool,
}

/// Restores the outer slice, also after a panic.
struct Restore(Option<Slice>);

impl Drop for Restore {
    fn drop(&mut self) {
        CURRENT.set(self.0);
    }
}

/// Polls work from `now`, in a slice that lasts until `end`.
pub(super) fn run<T>(now: Instant, end: Instant, poll: impl FnOnce() -> Poll<T>) -> Polled<T> {
    let slice = Slice { end, items: 0, has_more: false, needs_turn: false };
    let _restore = Restore(CURRENT.replace(Some(slice)));

    let stopwatch = Stopwatch::start(now);
    let result = poll();
    let ended = Instant::now();
    let cost = stopwatch.stop(ended);

    let slice = CURRENT.get().expect("only the end of a slice removes it");
    Polled {
        result,
        ended,
        cost,
        items: slice.items,
        has_more: slice.has_more || !has_budget_remaining(),
        needs_turn: slice.needs_turn,
    }
}

/// Changes the current slice; `None` if there is none.
fn update<T>(change: impl FnOnce(&mut Slice) -> T) -> Option<T> {
    let mut slice = CURRENT.get()?;
    let result = change(&mut slice);
    CURRENT.set(Some(slice));
    Some(result)
}

/// Call this for each item of long work. If the slice is over, it uses up tokio's budget of the task, which
/// then yields at its next `consume_budget`. So it also works in callbacks, which can't yield themselves.
pub fn check_slice() {
    let is_over = update(|slice| {
        slice.items = slice.items.saturating_add(1);
        Instant::now() >= slice.end
    });

    if is_over == Some(true) {
        spend_budget(u8::MAX);
    }
}

/// Call this for the bytes that a connection encrypts. Its task yields at the socket after 256 KiB; otherwise
/// it would send the buffers of all its streams in one poll.
pub fn count_sent(bytes: usize) {
    spend_budget(u8::try_from(bytes / BYTES_PER_UNIT).unwrap_or(u8::MAX));
}

fn spend_budget(units: u8) {
    let mut context = Context::from_waker(Waker::noop());
    for _ in 0..units {
        let Poll::Ready(unit) = poll_proceed(&mut context) else { return };
        unit.made_progress();
    }
}

/// Lets other tasks run, in a response body that has more to send. Return the result.
pub fn yield_while_busy<T>(context: &mut Context<'_>) -> Poll<T> {
    update(|slice| slice.has_more = true);
    context.waker().wake_by_ref();
    Poll::Pending
}

/// Ends the poll of a request, which goes on in its next turn. Returns at once outside of the scheduler.
pub(super) async fn end_turn() {
    let is_scheduled = update(|slice| slice.needs_turn = true).is_some();
    if !is_scheduled {
        return;
    }

    // It needs no waker: the scheduler polls it again in its next turn.
    let mut has_turn = false;
    poll_fn(|_| {
        if has_turn {
            return Poll::Ready(());
        }

        has_turn = true;
        Poll::Pending
    })
    .await;
}

/// Wall time from which a measurement is corrected.
const CORRECTED_FROM: Duration = Duration::from_micros(250);
/// Greatest age of a reading of the CPU clock that a measurement starts from, and so its greatest error.
const READING_AGE_MAX: Duration = Duration::from_micros(500);

thread_local! {
    /// Last reading of the CPU clock of this thread, and when it was taken.
    static READING: Cell<Option<(Duration, Instant)>> = const { Cell::new(None) };
}

/// CPU time of a poll.
///
/// The wall clock is cheap, but goes on while the kernel runs another thread; a flow must not pay for that.
/// The CPU clock of the thread needs a system call, so it only corrects long measurements.
///
/// Measurement on one thread. While tokio's clock is paused, it measures nothing.
#[derive(Debug)]
struct Stopwatch {
    started: Instant,
    cpu_before: Duration,
}

impl Stopwatch {
    fn start(now: Instant) -> Stopwatch {
        let cpu_before = match READING.get() {
            Some((cpu, taken)) if now.saturating_duration_since(taken) < READING_AGE_MAX => cpu,
            _ => read_cpu_clock(now),
        };
        Stopwatch { started: now, cpu_before }
    }

    fn stop(self, now: Instant) -> Duration {
        let wall = now.saturating_duration_since(self.started);
        if wall < CORRECTED_FROM {
            return wall;
        }
        wall.min(read_cpu_clock(now).saturating_sub(self.cpu_before))
    }
}

fn read_cpu_clock(now: Instant) -> Duration {
    let cpu = thread_cpu_time();
    READING.set(Some((cpu, now)));
    cpu
}

pub(super) fn thread_cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).expect("CPU time is not negative")
}
