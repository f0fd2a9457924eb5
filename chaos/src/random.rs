//! Source of all random decisions, derived from the seed.

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

/// Deterministic random number generator. Each component has its own, so that they do not influence each other.
#[derive(Clone, Debug)]
pub struct Random(StdRng);

impl Random {
    /// The same seed gives the same numbers.
    pub fn new(seed: u64) -> Random {
        Random(StdRng::seed_from_u64(seed))
    }

    /// Derives an independent generator.
    pub fn fork(&mut self) -> Random {
        Random::new(self.0.random())
    }

    /// Any number.
    pub fn number(&mut self) -> u64 {
        self.0.random()
    }

    /// Number below `bound`, which must not be 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0.random_range(0..bound)
    }

    /// Number from `start` up to, but not including, `end`.
    pub fn within(&mut self, start: u64, end: u64) -> u64 {
        self.0.random_range(start..end)
    }

    /// True in one out of this many calls.
    pub fn one_in(&mut self, rarity: u64) -> bool {
        self.below(rarity) == 0
    }

    /// Index below `length`; 0 if that is 0.
    pub fn index(&mut self, length: usize) -> usize {
        self.below(length.max(1) as u64) as usize
    }

    /// Random element; `None` if the slice is empty.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> Option<&'a T> {
        items.get(self.index(items.len()))
    }

    /// Random element of a slice that is not empty.
    pub fn choose<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.index(items.len())]
    }

    /// Random element, by the relative frequencies.
    pub fn choose_weighted<T: Copy>(&mut self, weights: &[(T, u64)]) -> T {
        let mut drawn = self.below(weights.iter().map(|(_, weight)| weight).sum());
        for &(item, weight) in weights {
            if drawn < weight {
                return item;
            }
            drawn -= weight;
        }
        unreachable!("the number is below the sum of the weights")
    }
}
