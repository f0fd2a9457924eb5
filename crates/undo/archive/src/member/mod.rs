//! The history that a storage member keeps: an archive in its data directory, with the key beside the files.
//!
//! ```text
//! keep       the member runs an archiver             remote  an API server reads the files through storage
//! directory  finds the files in their packs          writer  appends to the packs
//! frame      the format of a pack                    expire  deletes a history that is off
//! history    finds it in the open data directory     handle  an open directory
//! ```
//! The member owns the disk. It deletes the oldest packs when it needs their space, and archivers and readers follow.

mod directory;
mod expire;
mod frame;
mod handle;
mod history;
mod keep;
mod remote;
#[cfg(test)]
mod tests;
mod writer;

pub(crate) use directory::{HistoryDirectory, PACKS};
pub use expire::{delete_history, expire_history};
pub use history::MemberHistory;
pub use keep::{HistoryLimits, keep_history};
pub(crate) use remote::MemberFiles;
pub use writer::MakeRoom;
pub(crate) use writer::PackWriter;

use std::io::{self, ErrorKind};

/// The file with the key, in the directory of the archive.
const KEY_FILE: &str = "key";

fn if_exists<T>(outcome: io::Result<T>) -> io::Result<Option<T>> {
    match outcome {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}
