//! Continuous archive of one storage cluster: snapshots and every revision, in a directory or in S3.
//!
//! ```text
//! archiver   an ordinary client of storage: watch > segments; snapshots, summaries and retention beside them
//! reader     bounds and gaps, the state at a moment, the history of keys, verification
//! member     the archive that a storage member keeps on its own disk, and serves to API servers
//! tip        the newest segment, and evidence of lost ones       summary  which files have a key
//! files      names of files, and their conditional creation      bucket   a directory or S3
//! manifest   what the archive contains; each segment has one     format   content of files
//! keys       encryption of files                                 refusal  errors that come from a setting
//! http_client  requests to S3
//! ```
//!
//! Values are opaque bytes here. The crate never writes to storage, and never changes a file.

mod archiver;
mod bucket;
mod error;
mod files;
mod format;
mod http_client;
mod keys;
mod manifest;
mod member;
mod reader;
mod refusal;
mod summary;
#[cfg(test)]
mod tests;
mod time;
mod tip;

pub use archiver::{Settings, describe_metrics, run};
pub use error::{Damage, Error, Result};
pub use files::Archive;
pub use format::Record;
pub use keys::Keys;
pub use manifest::{ClockJump, KeyUse, Moment, Position, Span};
pub use member::{HistoryLimits, MakeRoom, MemberHistory, delete_history, expire_history, keep_history};
pub use reader::{
    ArchiveKey, OldValues, OldValuesReport, Progress, Protection, Reader, Scan, ScanEnd, Target, is_at_limit,
};
pub use refusal::Refusal;
pub use summary::Selection;
pub use time::Timestamp;
