//! What the scenarios of invariants share. Each repeats a round of a few racing requests, and deletes its
//! objects again.
//!
//! Each round has new names and sends each create once. So a write with an unknown outcome that lands late
//! can't undo a delete, nor change an object of another round.

mod collection;
mod findings;
#[cfg(test)]
mod recorder;
mod rounds;

pub(super) use collection::{
    Collection, REMOVED_FINALIZERS, finalizers_of, is_terminating, listed, target_name, uid_of,
};
pub(super) use findings::Findings;
#[cfg(test)]
pub(super) use recorder::Recorder;
pub(super) use rounds::{Rounds, Wait, race};
