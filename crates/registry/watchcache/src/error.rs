//! Errors of reads and watches. The API server converts them to a status.

use std::sync::Arc;

use pintle_meta::Status;
use pintle_storage::Revision;

use crate::entry::Entry;

/// Result of a read or watch.
pub type Result<T> = std::result::Result<T, Error>;

/// Why a read or watch failed.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Error {
    /// The cache did not reach the requested revision before the timeout.
    #[error("Too large resource version: {requested}, current: {current}")]
    TooLargeRevision {
        /// The requested revision.
        requested: Revision,
        /// The revision that the cache has reached.
        current: Revision,
    },
    /// The requested revision is no longer available.
    #[error("too old resource version, the oldest is {oldest}")]
    Expired {
        /// The lowest revision that can be listed, or after which a watch can start.
        oldest: Revision,
    },
    /// The cache is still loading, or its storage watch has been disconnected for too long.
    #[error("the watch cache is not ready")]
    NotReady,
    /// The resource is [unreachable](crate::Placement::Unreachable), for this reason.
    #[error("this API server has not found the storage of the resource: {0}")]
    Unreachable(Arc<str>),
    /// Storage returned an error.
    #[error(transparent)]
    Storage(#[from] pintle_storage::Error),
    /// The [`Converter`](crate::Converter) of a list failed with this status.
    #[error("{}", .0.message)]
    Conversion(Box<Status>),
    /// A requested object cannot be decrypted. The text of the encryption layer names its key.
    #[error("{0}")]
    Undecryptable(Arc<str>),
    /// A selector needs a part of an object that is [`Unreadable`](crate::Unreadable). The text names the object.
    #[error("{0}")]
    Damaged(Arc<str>),
}

impl Error {
    /// The error of a list whose selector has found `entry` unreadable.
    pub fn damaged(entry: &Entry) -> Error {
        let key = String::from_utf8_lossy(entry.key());
        let text = format!(
            "cannot apply the selector to {key}, because the stored object is damaged or of an unknown version"
        );
        Error::Damaged(text.into())
    }
}
