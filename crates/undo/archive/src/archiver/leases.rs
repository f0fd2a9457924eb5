//! TTLs of leases. Watches and ranges have only their IDs.

use crate::error::Result;
use crate::format::Record;
use futures_util::future::join_all;
use pintle_storage::{Error as StorageError, LeaseId, Storage};
use std::collections::BTreeMap;

/// Most requests at a time.
const REQUESTS_MAX: usize = 32;

/// Sets the TTLs of the records' leases. That of a lease that is gone stays unknown. If it fails or is dropped, the
/// records have those that were read until then.
pub(super) async fn add_ttls(storage: &dyn Storage, records: &mut [Record]) -> Result<()> {
    let mut indexes_by_lease: BTreeMap<LeaseId, Vec<usize>> = BTreeMap::new();
    for (index, record) in records.iter().enumerate() {
        if let Some(lease) = LeaseId::new(record.lease) {
            indexes_by_lease.entry(lease).or_default().push(index);
        }
    }

    let leases: Vec<LeaseId> = indexes_by_lease.keys().copied().collect();
    for leases in leases.chunks(REQUESTS_MAX) {
        let requests: Vec<_> = leases.iter().map(|lease| storage.lease_time_to_live(*lease, false)).collect();

        for (lease, response) in leases.iter().zip(join_all(requests).await) {
            let ttl = match response {
                Ok(response) => response.granted.as_secs(),
                Err(StorageError::LeaseNotFound) => continue,
                Err(error) => return Err(error.into()),
            };
            for index in &indexes_by_lease[lease] {
                records[*index].lease_ttl = ttl;
            }
        }
    }
    Ok(())
}
