//! Several values of one type, of which a name chooses one, so that different clients take different locks.

use foldhash::fast::FixedState;
use std::hash::BuildHasher;

pub(super) const SHARDS: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Shards<T>(Box<[Padded<T>; SHARDS]>);

/// A cache line of its own.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Padded<T>(T);

impl<T> Shards<T> {
    /// The shard of a name. It is the same in each run, which simulations need.
    pub(super) fn of(&self, name: &str) -> &T {
        &self.0[FixedState::default().hash_one(name) as usize % SHARDS].0
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.iter().map(|padded| &padded.0)
    }
}
