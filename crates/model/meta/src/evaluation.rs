//! Limits how many threads evaluate patterns, schemas and CEL for long. Users write those, and one evaluation can take seconds.
//!
//! Nothing tells in advance how long it will be. So each one begins, and needs a place only when it has become long.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Steps that need no place. They take some tens of milliseconds.
const SHORT_STEPS: u64 = 2_000_000;
const UNLIMITED: u64 = u64::MAX;

thread_local! {
    static STEPS_LEFT: Cell<u64> = const { Cell::new(UNLIMITED) };
    /// Where the current work gets a place. `None` once it has one, and outside of [`LongEvaluations::run`].
    static NEEDS_PLACE: RefCell<Option<LongEvaluations>> = const { RefCell::new(None) };
}

/// The places for long evaluations.
#[derive(Clone, Debug)]
pub struct LongEvaluations {
    free: Arc<AtomicUsize>,
}

/// An evaluation was ended, because it became long while all places were taken.
#[derive(Debug, PartialEq, Eq)]
pub struct NoPlace;

impl LongEvaluations {
    /// Allows this many at once.
    pub fn new(places: usize) -> LongEvaluations {
        LongEvaluations { free: Arc::new(places.into()) }
    }

    /// Runs `work`, which keeps a place until it returns.
    ///
    /// # Errors
    /// [`NoPlace`]. The work is unwound, because a policy that ignores failures would take an error for consent.
    pub fn run<T>(&self, work: impl FnOnce() -> T) -> Result<T, NoPlace> {
        let outer = NEEDS_PLACE.replace(Some(self.clone()));
        let outer_steps = STEPS_LEFT.replace(SHORT_STEPS);
        let outcome = catch_unwind(AssertUnwindSafe(work));

        STEPS_LEFT.set(outer_steps);
        if NEEDS_PLACE.replace(outer).is_none() {
            self.free.fetch_add(1, Ordering::Relaxed);
        }
        outcome.map_err(|payload| if payload.is::<NoPlace>() { NoPlace } else { resume_unwind(payload) })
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

#[cold]
fn take_place() {
    STEPS_LEFT.set(UNLIMITED);
    let Some(places) = NEEDS_PLACE.take() else { return };

    if places.free.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |free| free.checked_sub(1)).is_err() {
        NEEDS_PLACE.set(Some(places));
        resume_unwind(Box::new(NoPlace));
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
    fn only_long_evaluations_need_a_place_and_each_returns_it() {
        let places = LongEvaluations::new(1);
        for _ in 0..2 {
            let others = places.run(|| {
                search(5000);
                [10, 5000].map(|length| places.run(|| search(length)))
            });
            assert_eq!(others, Ok([Ok(false), Err(NoPlace)]));

            let panics = || places.run(|| assert!(search(5000), "on purpose"));
            assert!(catch_unwind(panics).is_err());
        }
    }
}
