//! The history that a storage member keeps: an archive in its data directory, with the key beside the files.
//!
//! ```text
//! keep    the member runs an archiver, and deletes the files when it needs their space
//! remote  an API server reads the files through storage
//! ```

mod keep;
mod remote;

pub use keep::{HistoryLimits, SpareBytes, keep_history};
pub(crate) use remote::MemberFiles;

/// The file with the key, in the directory of the archive.
const KEY_FILE: &str = "key";
