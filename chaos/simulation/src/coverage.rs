//! The guarantees that no seed has put to the test yet. When its time is over, a run goes on with seeds that may.

use parking_lot::Mutex;
use pintle_guarantees::{Guarantee, Scenario};
use pintle_simulation::Outcome;

/// Most seeds after the end of the time.
const EXTRA_SEEDS: usize = 100;

/// Shared by the threads of a run.
pub(crate) struct Coverage(Mutex<State>);

struct State {
    unobserved: Vec<Guarantee>,
    extra_seeds: usize,
}

impl Coverage {
    /// Unless it `is_required`, nothing is missing.
    pub(crate) fn new(is_required: bool) -> Coverage {
        let unobserved = if is_required { Guarantee::ALL.to_vec() } else { Vec::new() };

        Coverage(Mutex::new(State { unobserved, extra_seeds: 0 }))
    }

    pub(crate) fn add(&self, outcome: &Outcome) {
        let is_observed =
            |guarantee: &Guarantee| outcome.observed.iter().any(|text| text == guarantee.statement());

        self.0.lock().unobserved.retain(|guarantee| !is_observed(guarantee));
    }

    pub(crate) fn unobserved(&self) -> Vec<Guarantee> {
        self.0.lock().unobserved.clone()
    }

    /// Whether a seed with some scenario would be admitted.
    pub(crate) fn needs_more_seeds(&self) -> bool {
        let state = self.0.lock();

        Scenario::ALL.into_iter().any(|scenario| state.needs(scenario))
    }

    /// Whether a seed with this scenario is to run after the end of the time. If so, it is counted.
    pub(crate) fn admits(&self, scenario: Scenario) -> bool {
        let mut state = self.0.lock();
        let is_needed = state.needs(scenario);

        if is_needed {
            state.extra_seeds += 1;
        }
        is_needed
    }
}

impl State {
    fn needs(&self, scenario: Scenario) -> bool {
        let has_unobserved =
            scenario.guarantees().iter().any(|guarantee| self.unobserved.contains(guarantee));

        has_unobserved && self.extra_seeds < EXTRA_SEEDS
    }
}
