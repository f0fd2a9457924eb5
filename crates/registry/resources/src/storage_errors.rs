//! Conversion of errors of storage, the watch cache, the memory budget and stored objects to [`Status`].

use pintle_flowcontrol::memory::NoMemory;
use pintle_meta::Status;
use pintle_schema::form::StoredError;
use pintle_watchcache::Error as CacheError;

/// Status for a watch cache error.
pub fn cache_status(error: CacheError) -> Status {
    match error {
        CacheError::TooLargeRevision { requested, current } => {
            Status::too_large_resource_version(requested.get(), current.get())
        }
        CacheError::Expired { oldest } => {
            Status::expired(format!("too old resource version, the oldest is {oldest}"))
        }
        CacheError::NotReady => Status::too_many_requests("storage is (re)initializing", 1),
        unreachable @ CacheError::Unreachable(_) => {
            Status::service_unavailable(unreachable.to_string()).retry_after(1)
        }
        CacheError::Storage(error) => storage_status(&error),
        CacheError::Conversion(status) => *status,
        damaged @ CacheError::Damaged(_) => Status::unclassified(damaged.to_string()),
        undecryptable @ CacheError::Undecryptable { .. } => Status::internal(undecryptable.to_string()),
    }
}

/// 429, after which a client sends its request again.
pub fn no_memory_status(_: NoMemory) -> Status {
    Status::too_many_requests("Too many requests, please try again later.", 1)
}

/// Status for a storage error.
pub fn storage_status(error: &pintle_storage::Error) -> Status {
    use pintle_storage::{Error, Reason};

    match error {
        Error::Compacted { .. } => Status::expired("The provided resource version is too old"),
        // kube-apiserver sends 500 without a reason.
        Error::TooLarge => Status::unclassified(error.to_string()),
        // The request had no effect, so the client may send it again.
        Error::NotApplied(Reason::TooManyRequests) => Status::too_many_requests(error.to_string(), 1),
        Error::NotApplied(_) | Error::Unknown(_) | Error::LeaderLost => {
            // The client gets the error. `background::storage_health` logs an outage once, not for each
            // request.
            tracing::debug!(%error, "storage request failed");
            Status::unclassified(error.to_string())
        }
        other => Status::unclassified(other.to_string()),
    }
}

/// Status for the stored object at `key` that cannot be decoded. Like kube-apiserver's, it has no reason.
pub fn undecodable_status(key: &[u8], error: &StoredError) -> Status {
    match error {
        // Clients know this text.
        StoredError::UnknownVersion(_) => stored_status(error),
        other => Status::unclassified(format!("cannot decode {}: {other}", String::from_utf8_lossy(key))),
    }
}

/// Status for an object that cannot be read back in the requested version.
pub fn stored_status(error: &StoredError) -> Status {
    match error {
        StoredError::UnknownVersion(_) => Status::unclassified(error.to_string()),
        other => Status::internal(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_storage::{Error, Reason};

    #[test]
    fn overload_of_storage_is_429_only_if_nothing_was_applied() {
        let rejected = storage_status(&Error::NotApplied(Reason::TooManyRequests));
        assert_eq!(rejected, Status::too_many_requests("etcdserver: too many requests", 1));
        assert_eq!(storage_status(&Error::Unknown(Reason::TooManyRequests)).code, 500);
    }
}
