//! Runs blocking work: on threads or, in a simulation, on the simulation's only thread, so that a seed determines the
//! order of everything.
//!
//! Simulation is a property of the thread: what is started on it is simulated, too. Other threads are not affected, so
//! simulations can run in parallel.

mod disk_speed;

pub use disk_speed::{Device, DiskSpeeds, Speed, set_disk_speeds};
pub(crate) use disk_speed::{is_hung, wait_for};

use std::cell::Cell;
use std::time::Duration;

/// Maximum latency of a simulated disk operation, in microseconds.
const LATENCY_MAX: u64 = 4000;

thread_local! {
    /// State of the random number generator; `None` without a simulation.
    static RANDOM_STATE: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Members started on this thread are simulated until this is dropped.
#[derive(Debug)]
pub struct SimulationGuard(());

/// Simulates the members that are started on this thread: they start no threads. Blocking work runs between tasks of
/// the thread's tokio runtime and takes virtual time. Random numbers, as for election timeouts, follow from `seed`.
///
/// # Panics
/// When the thread has a simulation already.
pub fn simulate(seed: u64) -> SimulationGuard {
    let before = RANDOM_STATE.replace(Some(seed));
    assert!(before.is_none(), "a thread can run only one simulation at a time");
    SimulationGuard(())
}

impl Drop for SimulationGuard {
    fn drop(&mut self) {
        RANDOM_STATE.set(None);
        set_disk_speeds(DiskSpeeds::NORMAL);
    }
}

/// The work panicked, or the runtime is shutting down.
#[derive(Debug, thiserror::Error)]
#[error("blocking task failed: {0}")]
pub(crate) struct TaskError(#[from] tokio::task::JoinError);

/// Runs blocking work and returns its result.
///
/// # Errors
/// [`TaskError`].
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, TaskError> {
    if !is_simulated() {
        return Ok(tokio::task::spawn_blocking(work).await?);
    }

    tokio::time::sleep(latency()).await;
    Ok(work())
}

/// Blocking work on a thread of its own. In a simulation it runs when its result is requested.
pub(crate) enum BlockingTask<T> {
    Thread(std::thread::JoinHandle<T>),
    Deferred(Box<dyn FnOnce() -> T>),
}

impl<T: Send + 'static> BlockingTask<T> {
    pub(crate) fn begin(work: impl FnOnce() -> T + Send + 'static) -> BlockingTask<T> {
        if is_simulated() {
            BlockingTask::Deferred(Box::new(work))
        } else {
            BlockingTask::Thread(std::thread::spawn(work))
        }
    }

    /// Waits for the result. Panics if the work has panicked.
    pub(crate) fn finish(self) -> T {
        match self {
            BlockingTask::Thread(thread) => {
                thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            }
            BlockingTask::Deferred(work) => work(),
        }
    }
}

/// Whether this thread has a simulation.
pub(crate) fn is_simulated() -> bool {
    RANDOM_STATE.get().is_some()
}

/// Latency of the next simulated disk operation.
pub(crate) fn latency() -> Duration {
    Duration::from_micros(random().map_or(0, |number| number % LATENCY_MAX))
}

/// Next random number of the simulation; `None` without one.
pub(crate) fn random() -> Option<u64> {
    // SplitMix64.
    let state = RANDOM_STATE.get()?.wrapping_add(0x9E37_79B9_7F4A_7C15);
    RANDOM_STATE.set(Some(state));

    let value = (state ^ (state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let mixed = (value ^ (value >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    Some(mixed ^ (mixed >> 31))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_numbers_follow_from_the_seed_until_the_guard_is_dropped() {
        let draw = |seed| {
            let _simulated = simulate(seed);
            (0..10).map(|_| random().unwrap()).collect::<Vec<_>>()
        };

        assert_eq!(draw(1), draw(1));
        assert_ne!(draw(1), draw(2));
        assert_eq!(random(), None);
        assert!(!is_simulated());
    }
}
