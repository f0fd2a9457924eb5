//! Watches of clients. Each is a position in the ring buffer of a resource, without a queue.
//!
//! ```text
//!           next(): no more events                a matching change is published
//!   active ------------------------>  idle  ------------------------------------->  active
//!   position = next change            no position: all                              position = that change
//!   to look at                        changes were looked at
//!     |
//!     '-- that change was dropped from the ring buffer --> Ended(Expired)
//! ```
//!
//! A watcher becomes idle when it takes its last event. So a watch without undelivered events never expires, however
//! slow its client is.

mod initial_events;
mod request;
mod watcher;

pub use request::{Start, WatchRequest, WatchScope};
pub use watcher::{EncodedEvent, Watcher};

pub(crate) use initial_events::{InitialEvents, InitialEventsFilter};
