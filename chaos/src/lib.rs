//! Checks of storage guarantees, based on what clients have observed. Used by chaos tests with real processes, by the
//! simulation, and by tests that record their operations.
//!
//! ```text
//! history         all operations with their outcomes  --> model: are they linearizable?
//! watch_history   all watch events, in order          --> checks: compares operations, events and the final state
//! bounds          times within which a cluster must recover
//! ```
//!
//! This library does not know how operations were sent, or which faults were injected.

pub mod bounds;
pub mod checks;
pub mod history;
pub mod keys;
pub mod model;
pub mod watch_history;
