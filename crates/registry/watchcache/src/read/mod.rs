//! Gets, lists and watches of a resource, with the freshness that the request requires.
//!
//! ```text
//!   Any -----------------------------------------------.
//!   NotOlderThan(r) ------------- wait for revision ----+--> cached objects, or a checkpoint and the ring buffer
//!   Latest -- current revision --------'      \         |
//!   Exact(r) ----------------------------------\--------'--> not available: storage, at that revision
//! ```

mod from_storage;
mod get;
mod list;
mod list_reader;
mod undecryptable;
mod view;
mod watch;

pub use get::GetResponse;
pub use list::{CachedView, Count, ListRequest};
pub use list_reader::{ListReader, NextPage, Page};
pub use view::ResourceView;
