//! The history of objects: who has changed what, and what a deletion has removed. An API server answers
//! `/debug/history` with it, and the commands use it directly when they are given `--archive`.
//!
//! ```text
//! request   the parameters, and the Host that supplies records and rights
//!   > changes, deleted   the reports      describe, diff   one write as people read it
//! source    records from the archive and from storage      coverage   what they lack
//! objects   keys and values as objects                     viewer     what a user may see
//! authors   the user of each write                         marks      times of recent revisions
//! archived  the Host of a command, which has only an archive      stored     objects for such a command
//! namespaces   the namespace that had a name at a revision
//! ```
//!
//! The crate never changes an object, and knows nothing of HTTP besides the query.

mod archived;
mod authors;
mod changes;
mod coverage;
mod deleted;
mod describe;
pub mod diff;
mod marks;
mod namespaces;
mod objects;
mod request;
mod source;
mod stored;
mod viewer;

pub use archived::ArchivedHistory;
pub use authors::AuthorLog;
pub use marks::Marks;
pub use objects::{Objects, Unreadable};
pub use request::{Host, report};
pub use source::{NoArchive, Recent, Source, storage_failure};
pub use stored::{Decoded, Decoder, ObjectKey};
pub use viewer::Action;
