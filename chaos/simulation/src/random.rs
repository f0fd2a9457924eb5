//! Source of all random decisions, derived from the seed.

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

/// Deterministic random number generator. Each component has its own, so that they do not influence each other.
#[derive(Clone, Debug)]
pub(crate) struct Random(StdRng);

impl Random {
    pub(crate) fn new(seed: u64) -> Random {
        Random(StdRng::seed_from_u64(seed))
    }

    /// Derives an independent generator.
    pub(crate) fn fork(&mut self) -> Random {
        Random::new(self.0.random())
    }

    pub(crate) fn number(&mut self) -> u64 {
        self.0.random()
    }

    /// Number below `bound`, which must not be 0.
    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.0.random_range(0..bound)
    }

    /// Number from `least` up to, but not including, `most`.
    pub(crate) fn within(&mut self, least: u64, most: u64) -> u64 {
        self.0.random_range(least..most)
    }

    pub(crate) fn one_in(&mut self, many: u64) -> bool {
        self.below(many) == 0
    }

    /// Random element; `None` if the slice is empty.
    pub(crate) fn pick<'a, T>(&mut self, among: &'a [T]) -> Option<&'a T> {
        let index = usize::try_from(self.below((among.len() as u64).max(1))).ok()?;
        among.get(index)
    }
}
