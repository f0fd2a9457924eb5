//! What one pass over the calls of a scenario has found.

use crate::history::{Call, CallId};
use crate::violation::{Evidence, Guarantee, Violation};

/// The violations of a scenario's guarantees, and how often each was put to the test.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) violations: Vec<Violation>,
    pub(crate) evidence: Vec<Evidence>,
}

impl Findings {
    /// Adds a guarantee whose tests are counted in `unit`.
    pub(crate) fn counting(mut self, guarantee: Guarantee, unit: &'static str) -> Findings {
        self.evidence.push(Evidence { guarantee, count: 0, unit });
        self
    }

    pub(crate) fn count(&mut self, guarantee: Guarantee) {
        for evidence in self.evidence.iter_mut().filter(|evidence| evidence.guarantee == guarantee) {
            evidence.count += 1;
        }
    }

    pub(crate) fn report(&mut self, guarantee: Guarantee, message: String, proof: &[&Call]) {
        let mut calls: Vec<CallId> = proof.iter().map(|call| call.id).collect();
        calls.sort();
        calls.dedup();

        self.violations.push(Violation { guarantee, message, calls });
    }
}
