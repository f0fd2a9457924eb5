//! The budget for patterns, schemas and CEL. Users write those, and one evaluation can take seconds and a gigabyte.
//!
//! Nothing tells in advance what an evaluation will take. So it begins with an [`Allowance`], and asks for a place or for
//! memory when it has grown. If it gets none, [`Budget::run`] returns the [`Shortage`] in place of its result.

use std::cell::Cell;
use std::fmt;

/// Memory is reserved in multiples of this.
const GRANULE: usize = 1 << 20;

/// What an evaluation may use without asking.
#[derive(Clone, Copy, Debug)]
pub struct Allowance {
    /// Steps of a few nanoseconds each that need no place.
    pub steps: u64,
    /// Memory that needs no reservation. The number of threads bounds its sum.
    pub bytes: usize,
}

impl Default for Allowance {
    fn default() -> Allowance {
        Allowance { steps: 2_000_000, bytes: GRANULE }
    }
}

/// What an evaluation asks for when it has used up its [`Allowance`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// One of the places for long evaluations. It allows any number of steps.
    Place,
    /// A reservation of this many bytes in all.
    Memory(usize),
}

/// An evaluation has not got what it needs. That says nothing about the object, and the evaluation can be repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the server has no capacity for the evaluation")]
pub struct Shortage(pub Need);

/// The steps and the memory of one evaluation. Copies share them.
#[derive(Clone, Copy, Debug)]
pub struct Budget<'a>(Option<&'a Account<'a>>);

struct Account<'a> {
    steps_left: Cell<u64>,
    used_bytes: Cell<usize>,
    reserved_bytes: Cell<usize>,
    allowed_bytes: usize,
    grant: &'a dyn Fn(Need) -> bool,
    /// The first shortage. It is never cleared, and no step is allowed after it.
    shortage: Cell<Option<Shortage>>,
}

impl Budget<'_> {
    /// The budget for work that belongs to no request.
    pub const UNLIMITED: Budget<'static> = Budget(None);

    /// Runs `evaluate` with a new budget. `grant` acquires what it needs beyond `allowance`, and returns false if that is not
    /// free. No other function makes a budget that can run short.
    ///
    /// # Errors
    /// The first [`Shortage`], whatever `evaluate` has made of it. Many things absorb errors: `||` in CEL, `not` in a
    /// schema, and `failurePolicy: Ignore`. None of them can turn a shortage into a verdict, because the result is dropped.
    pub fn run<T>(
        allowance: Allowance,
        grant: &dyn Fn(Need) -> bool,
        evaluate: impl FnOnce(Budget<'_>) -> T,
    ) -> Result<T, Shortage> {
        let account = Account {
            steps_left: Cell::new(allowance.steps),
            used_bytes: Cell::new(0),
            reserved_bytes: Cell::new(0),
            allowed_bytes: allowance.bytes,
            grant,
            shortage: Cell::new(None),
        };

        let result = evaluate(Budget(Some(&account)));
        match account.shortage.get() {
            Some(shortage) => Err(shortage),
            None => Ok(result),
        }
    }

    /// Counts steps.
    ///
    /// # Errors
    /// If they need a place and none is free, and after any earlier shortage.
    #[inline]
    pub fn spend(self, steps: u64) -> Result<(), Shortage> {
        let Some(account) = self.0 else { return Ok(()) };
        let Some(left) = account.steps_left.get().checked_sub(steps) else { return account.take_place() };
        account.steps_left.set(left);
        Ok(())
    }

    /// Counts the memory for new values.
    ///
    /// # Errors
    /// If it needs a reservation and there is no room.
    #[inline]
    pub fn hold(self, bytes: usize) -> Result<(), Shortage> {
        let Some(account) = self.0 else { return Ok(()) };
        let used = account.used_bytes.get().saturating_add(bytes);
        account.used_bytes.set(used);

        let needed = used.saturating_sub(account.allowed_bytes);
        if needed <= account.reserved_bytes.get() { Ok(()) } else { account.reserve(needed) }
    }

    /// Lets later values use memory that [`Budget::hold`] has counted.
    #[inline]
    pub fn release(self, bytes: usize) {
        let Some(account) = self.0 else { return };
        let used = account.used_bytes.get().checked_sub(bytes);
        account.used_bytes.set(used.expect("only memory that is held is released"));
    }
}

impl Account<'_> {
    #[cold]
    fn take_place(&self) -> Result<(), Shortage> {
        self.require(Need::Place)?;
        self.steps_left.set(u64::MAX);
        Ok(())
    }

    #[cold]
    fn reserve(&self, bytes: usize) -> Result<(), Shortage> {
        let bytes = bytes.checked_next_multiple_of(GRANULE).unwrap_or(usize::MAX);
        self.require(Need::Memory(bytes))?;
        self.reserved_bytes.set(bytes);
        Ok(())
    }

    fn require(&self, need: Need) -> Result<(), Shortage> {
        if let Some(earlier) = self.shortage.get() {
            return Err(earlier);
        }
        if (self.grant)(need) {
            return Ok(());
        }

        self.shortage.set(Some(Shortage(need)));
        // Code that absorbs the error then stops at its next step.
        self.steps_left.set(0);
        Err(Shortage(need))
    }
}

impl fmt::Debug for Account<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Account").field("shortage", &self.shortage).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::regexp::{self, SearchError};

    #[test]
    fn released_memory_is_used_again_but_that_of_kept_values_is_not() {
        let run = |kept: usize| {
            let grant = |need| matches!(need, Need::Memory(bytes) if bytes <= 4 * GRANULE);
            Budget::run(Allowance::default(), &grant, |budget| {
                for _ in 0..10 {
                    budget.hold(kept + 3 * GRANULE)?;
                    budget.release(3 * GRANULE);
                }
                Ok::<(), Shortage>(())
            })
        };
        assert_eq!(run(0), Ok(Ok(())));
        assert_eq!(run(GRANULE / 2), Err(Shortage(Need::Memory(5 * GRANULE))));
    }

    #[test]
    fn only_long_searches_need_a_place() {
        let pattern = regexp::compile("[ab]*a[ab]{999}c").unwrap();
        let search = |length: usize, has_place: bool| {
            let letter =
                |index: usize| if (index * index).count_ones().is_multiple_of(2) { 'a' } else { 'b' };
            let text: String = (0..length).map(letter).collect();
            let mut steps = u64::MAX;
            Budget::run(Allowance::default(), &|_| has_place, |budget| {
                let found = pattern.is_match(&text, &mut steps, budget);
                assert_ne!(found, Err(SearchError::OutOfSteps));
                found
            })
        };
        assert_eq!(search(10, false), Ok(Ok(false)));
        assert_eq!(search(5000, true), Ok(Ok(false)));
        assert_eq!(search(5000, false), Err(Shortage(Need::Place)));
    }

    #[test]
    fn absorbed_shortage_stops_later_steps_and_replaces_the_result() {
        let shortage = Shortage(Need::Memory(GRANULE));
        let outcome = Budget::run(Allowance::default(), &|need| need == Need::Place, |budget| {
            assert_eq!(budget.hold(2 * GRANULE), Err(shortage));
            assert_eq!(budget.spend(1), Err(shortage));
            "allowed"
        });
        assert_eq!(outcome, Err(shortage));
    }
}
