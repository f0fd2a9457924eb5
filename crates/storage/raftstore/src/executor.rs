//! Runs blocking work: on threads or, in a simulation, on the simulation's only thread, so that a seed determines the
//! order of everything.
//!
//! Simulation is a property of the thread: what is started on it is simulated, too. Other threads are not affected, so
//! simulations can run in parallel.
//!
//! Disks can be slow or hang in a simulation. Its only thread can't block in a write, so a task waits before it begins
//! one. Without a simulation every disk has its normal speed, and nothing waits here.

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

/// Interval at which a task checks whether its disk still hangs.
const HUNG_POLL: Duration = Duration::from_millis(20);

thread_local! {
    static SPEEDS: Cell<DiskSpeeds> = const { Cell::new(DiskSpeeds::NORMAL) };
}

/// Part of a data directory. Each may be on a disk of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Device {
    /// The Raft log.
    Log,
    /// The snapshot files.
    Snapshots,
    /// The state database.
    State,
}

/// Speed of a simulated disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Speed {
    /// Operations have their usual latency.
    Normal,
    /// Each operation takes this much longer.
    Slow(Duration),
    /// No operation completes.
    Hung,
}

/// Speed of each [`Device`] of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpeeds([Speed; 3]);

impl DiskSpeeds {
    /// No disk is slow.
    pub const NORMAL: DiskSpeeds = DiskSpeeds([Speed::Normal; 3]);

    /// Speed of a device.
    pub fn of(self, device: Device) -> Speed {
        self.0[device as usize]
    }

    /// Changes the speed of a device.
    pub fn set(&mut self, device: Device, speed: Speed) {
        self.0[device as usize] = speed;
    }
}

/// Sets the speeds for all tasks on this thread. A simulation calls it each time before it runs a member.
pub fn set_disk_speeds(speeds: DiskSpeeds) {
    SPEEDS.set(speeds);
}

/// Whether a simulated disk hangs.
pub(crate) fn is_hung(device: Device) -> bool {
    SPEEDS.get().of(device) == Speed::Hung
}

/// Waits for as long as a simulated disk would delay an operation.
pub(crate) async fn wait_for(device: Device) {
    if let Speed::Slow(delay) = SPEEDS.get().of(device) {
        tokio::time::sleep(delay).await;
    }
    while is_hung(device) {
        tokio::time::sleep(HUNG_POLL).await;
    }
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
