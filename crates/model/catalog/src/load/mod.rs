//! Parser of the facts in `data/`: types and resources.
//!
//! The facts are part of the binary. An error in them is a bug, which the tests of this crate find, so it panics.

pub(crate) mod outdated;
mod overlay;
pub(crate) mod resources;
pub(crate) mod types;
