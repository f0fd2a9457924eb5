//! Trials: a common limit for all evaluations in a piece of work. An evaluation can't pause, so a caller that
//! must not compute for long tries it first, and repeats it elsewhere if it turns out to be expensive.

use std::cell::Cell;

thread_local! {
    /// Steps that the trial on this thread has left; `None` without one.
    static STEPS_LEFT: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Ends a trial, also after a panic.
struct Restore(Option<u64>);

impl Drop for Restore {
    fn drop(&mut self) {
        STEPS_LEFT.set(self.0);
    }
}

/// Returns the result of `work`, or `None` if its evaluations need `steps` or reach a limit of their own. They
/// fail then, so `work` must keep nothing but its result. A step is about one node of an expression.
pub fn try_within<T>(steps: u64, work: impl FnOnce() -> T) -> Option<T> {
    let _restore = Restore(STEPS_LEFT.replace(Some(steps)));
    let result = work();
    if STEPS_LEFT.get() == Some(0) { None } else { Some(result) }
}

pub(super) fn trial_steps_left() -> Option<u64> {
    STEPS_LEFT.get()
}

pub(super) fn spend_in_trial(steps: u64) {
    STEPS_LEFT.set(STEPS_LEFT.get().map(|left| left.saturating_sub(steps)));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{CALL_COST_MAX, Environment, Type, Val};

    #[test]
    fn evaluations_share_the_steps_of_a_trial() {
        let program = Environment::kubernetes().with_variable("a", Type::Int).compile("a + 1 == 2").unwrap();
        let successes = |evaluations: usize| {
            let succeeds = |_: &usize| {
                let (result, usage) = program.evaluate_within(&[("a", Val::Int(1))], CALL_COST_MAX);
                assert!(!usage.is_out_of_steps);
                result.is_ok()
            };
            (0..evaluations).filter(succeeds).count()
        };

        assert_eq!(try_within(100, || successes(2)), Some(2));
        assert_eq!(try_within(100, || assert!(successes(100) < 50)), None);
        assert_eq!(successes(100), 100);
    }
}
