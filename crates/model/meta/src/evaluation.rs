//! Limits the threads and the memory for patterns, schemas and CEL. Users write those, and one evaluation can take seconds
//! and a gigabyte.
//!
//! Nothing tells in advance what it will take. So each one begins, and asks for a place or for memory when it has grown.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Steps that need no place.
const SHORT_STEPS: u64 = 2_000_000;
/// Memory is reserved in multiples of this. The first needs no reservation, because the number of threads is bounded.
const GRANULE: usize = 1 << 20;

thread_local! {
    static STEPS_LEFT: Cell<u64> = const { Cell::new(u64::MAX) };
    static BYTES_LEFT: Cell<usize> = const { Cell::new(usize::MAX) };
    /// `None` outside of [`LongEvaluations::run`].
    static CURRENT: RefCell<Option<Running>> = const { RefCell::new(None) };
}

/// Raises the memory that a request has for its values to a number of bytes. Returns false if there is no room.
pub type ReserveMemory = Arc<dyn Fn(usize) -> bool + Send + Sync>;

/// The places for long evaluations.
#[derive(Clone, Debug)]
pub struct LongEvaluations {
    free: Arc<AtomicUsize>,
}

/// Why an evaluation was ended.
#[derive(Debug, PartialEq, Eq)]
pub enum Shortage {
    /// It became long while all places were taken.
    Places,
    /// There was no memory for its values.
    Memory,
}

struct Running {
    places: LongEvaluations,
    has_place: bool,
    reserve: ReserveMemory,
    reserved_bytes: usize,
}

impl LongEvaluations {
    /// Allows this many at once.
    pub fn new(places: usize) -> LongEvaluations {
        LongEvaluations { free: Arc::new(places.into()) }
    }

    /// Runs `work`, which keeps a place until it returns.
    ///
    /// # Errors
    /// [`Shortage`]. The work is unwound, because a policy that ignores failures would take an error for consent.
    pub fn run<T>(&self, reserve: ReserveMemory, work: impl FnOnce() -> T) -> Result<T, Shortage> {
        let running = Running { places: self.clone(), has_place: false, reserve, reserved_bytes: 0 };
        let outer = CURRENT.replace(Some(running));
        let outer_steps = STEPS_LEFT.replace(SHORT_STEPS);
        let outer_bytes = BYTES_LEFT.replace(GRANULE);
        let outcome = catch_unwind(AssertUnwindSafe(work));

        STEPS_LEFT.set(outer_steps);
        BYTES_LEFT.set(outer_bytes);
        if CURRENT.replace(outer).is_some_and(|ended| ended.has_place) {
            self.free.fetch_add(1, Ordering::Relaxed);
        }
        outcome.map_err(|payload| *payload.downcast().unwrap_or_else(|panic| resume_unwind(panic)))
    }
}

/// Counts the steps of an evaluation. Within [`LongEvaluations::run`], it may not return.
#[inline]
pub fn count_steps(steps: u64) {
    match STEPS_LEFT.get().checked_sub(steps) {
        Some(left) => STEPS_LEFT.set(left),
        None => take_place(),
    }
}

/// Counts the memory for new values. Within [`LongEvaluations::run`], it may not return.
#[inline]
pub fn count_bytes(bytes: usize) {
    match BYTES_LEFT.get().checked_sub(bytes) {
        Some(left) => BYTES_LEFT.set(left),
        None => reserve_more(bytes - BYTES_LEFT.get()),
    }
}

/// Lets later values use memory that [`count_bytes`] has counted.
#[inline]
pub fn release_bytes(bytes: usize) {
    BYTES_LEFT.set(BYTES_LEFT.get().saturating_add(bytes));
}

/// Runs `work`, and lets later values use all memory that it has counted. So ten policies in a row need the memory of one.
/// The caller counts what it keeps of the result.
pub fn with_temporary_values<T>(work: impl FnOnce() -> T) -> T {
    let before = counted_bytes();
    let result = work();
    release_bytes(counted_bytes().saturating_sub(before));
    result
}

fn counted_bytes() -> usize {
    let reserved =
        CURRENT.with_borrow(|running| running.as_ref().map_or(0, |running| running.reserved_bytes));
    reserved.saturating_add(GRANULE).saturating_sub(BYTES_LEFT.get())
}

#[cold]
fn take_place() {
    STEPS_LEFT.set(u64::MAX);
    require(Shortage::Places, |running| {
        let free = &running.places.free;
        if !running.has_place {
            let taken = free.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |free| free.checked_sub(1));
            running.has_place = taken.is_ok();
        }
        running.has_place
    });
}

#[cold]
fn reserve_more(missing: usize) {
    let added = missing.checked_next_multiple_of(GRANULE).unwrap_or(usize::MAX);
    BYTES_LEFT.set(added - missing);
    require(Shortage::Memory, |running| {
        running.reserved_bytes = running.reserved_bytes.saturating_add(added);
        (running.reserve)(running.reserved_bytes)
    });
}

/// Ends the current evaluation unless `acquire` succeeds.
fn require(shortage: Shortage, acquire: impl FnOnce(&mut Running) -> bool) {
    if !CURRENT.with_borrow_mut(|running| running.as_mut().is_none_or(acquire)) {
        resume_unwind(Box::new(shortage));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::regexp::Regexp;

    fn search(length: usize) -> bool {
        let text: String =
            (0..length).map(|index| if (index * index).count_ones() % 2 == 0 { 'a' } else { 'b' }).collect();
        Regexp::new("[ab]*a[ab]{999}c").is_match(&text).unwrap()
    }

    #[test]
    fn temporary_values_share_their_memory_but_not_that_of_kept_values() {
        let run = |kept: usize| {
            LongEvaluations::new(0).run(Arc::new(|bytes| bytes <= 4 * GRANULE), || {
                for _ in 0..10 {
                    count_bytes(kept);
                    with_temporary_values(|| count_bytes(3 * GRANULE));
                }
            })
        };
        assert_eq!(run(0), Ok(()));
        assert_eq!(run(GRANULE / 2), Err(Shortage::Memory));
    }

    #[test]
    fn only_long_evaluations_need_a_place_and_each_returns_it() {
        let places = LongEvaluations::new(1);
        for _ in 0..2 {
            let others = places.run(Arc::new(|_| true), || {
                search(5000);
                [10, 5000].map(|length| places.run(Arc::new(|_| true), || search(length)))
            });
            assert_eq!(others, Ok([Ok(false), Err(Shortage::Places)]));

            let panics = || places.run(Arc::new(|_| true), || assert!(search(5000), "on purpose"));
            assert!(catch_unwind(panics).is_err());
        }
    }
}
