//! The limits of a tenant. docs/operations/tenants.md describes them for operators.
//!
//! Members remove compacted values at different times, so they don't agree on the size of a tenant's history. That is
//! why sizes are checked before a write is proposed, as the quota of the cluster is, and never when it is applied.

use super::changes::require;
use super::{AuthError, ROOT};
use crate::key_index::{FRAME, Span, first_segment};
use crate::state_machine::State;
use bytes::Bytes;
use pintle_wire::etcdserverpb::compare::CompareTarget;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{PutRequest, TxnRequest};
use pintle_wire::pintle::tenants::Tenant;
use std::ops::RangeInclusive;

/// Maximum number of leases of a tenant. An API server needs one for each minute or each thousand Events.
pub(super) const LEASES_MAX: usize = 4096;
/// A tenant with its history may be this many times as large as its limit. A delete hardly changes that sum.
const TOTAL_MULTIPLIER: u64 = 3;
/// Where Kubernetes stores Leases and the addresses of API servers, below its prefix.
const LEASE_DIRECTORIES: [&[u8]; 2] = [b"leases/", b"masterleases/"];
/// Maximum of the stored bytes that a transaction may read. All other writes wait while one is applied.
const BYTES_READ_MAX: usize = 8 << 20;
/// What a key counts for if its value is not read.
const KEY_BYTES: usize = 32;

pub(super) fn check_name(name: &str, others: &[Tenant]) -> Result<(), AuthError> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    require(is_plain && (1..=63).contains(&name.len()) && name != ROOT, AuthError::InvalidTenant)?;
    require(others.iter().all(|other| lease_ids(&other.name) != lease_ids(name)), AuthError::SimilarTenant)
}

/// The IDs of a tenant's leases. Their upper half is a hash of its name, so no lease has to store its owner.
pub(crate) fn lease_ids(tenant: &str) -> RangeInclusive<i64> {
    let hash = (crc32c::crc32c(tenant.as_bytes()) >> 1).max(1);
    let first = i64::from(hash) << 32;
    first..=first + i64::from(u32::MAX)
}

/// The stored bytes that all branches of a transaction read or copy. `None` if they exceed [`BYTES_READ_MAX`].
pub(crate) fn bytes_read(state: &State, txn: &TxnRequest) -> Option<usize> {
    let mut counter = ReadCounter { state, bytes: 0 };
    counter.add_txn(txn)?;
    Some(counter.bytes)
}

struct ReadCounter<'a> {
    state: &'a State,
    bytes: usize,
}

impl ReadCounter<'_> {
    fn add_txn(&mut self, txn: &TxnRequest) -> Option<()> {
        for compare in &txn.compare {
            self.add_range(&compare.key, &compare.range_end, 0, compare.target() == CompareTarget::Value)?;
        }

        let mut requests = txn.success.iter().chain(&txn.failure).flat_map(|operation| &operation.request);
        requests.try_for_each(|request| match request {
            Request::RequestRange(range) => {
                self.add_range(&range.key, &range.range_end, range.revision, !range.count_only)
            }
            Request::RequestPut(put) if put.prev_kv || put.ignore_value => {
                self.add_range(&put.key, &Bytes::new(), 0, true)
            }
            Request::RequestPut(_) => Some(()),
            Request::RequestDeleteRange(delete) => {
                self.add_range(&delete.key, &delete.range_end, 0, delete.prev_kv)
            }
            Request::RequestTxn(nested) => self.add_txn(nested),
        })
    }

    fn add_range(&mut self, key: &Bytes, range_end: &Bytes, revision: i64, reads_values: bool) -> Option<()> {
        let revision = u64::try_from(revision).ok().filter(|revision| *revision > 0);
        self.state.index.range(&Span::of(key, range_end), revision).try_for_each(|found| {
            self.bytes += if reads_values { found.record_bytes as usize } else { KEY_BYTES };
            (self.bytes <= BYTES_READ_MAX).then_some(())
        })
    }
}

/// Whether the puts in all branches of a transaction would take a tenant above its limit. `written` counts their bytes.
pub(crate) fn exceeds_limit(state: &State, txn: &TxnRequest, written: &mut u64) -> bool {
    txn.success.iter().chain(&txn.failure).any(|operation| match &operation.request {
        Some(Request::RequestPut(put)) => put_exceeds_limit(state, put, written),
        Some(Request::RequestTxn(nested)) => exceeds_limit(state, nested, written),
        Some(Request::RequestRange(_) | Request::RequestDeleteRange(_)) | None => false,
    })
}

fn put_exceeds_limit(state: &State, put: &PutRequest, written: &mut u64) -> bool {
    let Some(tenant) = first_segment(&put.key).and_then(|name| state.rights.tenant(name)) else {
        return false;
    };
    if tenant.limit_bytes == 0 {
        return false;
    }

    let stored = state.index.range(&Span::Key(put.key.clone()), None).next();
    let old_bytes = stored.map_or(0, |stored| u64::from(stored.record_bytes));
    let new_bytes =
        if put.ignore_value { old_bytes } else { (FRAME + put.key.len() + put.value.len()) as u64 };
    *written += new_bytes;

    // A full tenant must still be able to clean up. Kubernetes updates most objects before it deletes them, and its
    // controllers stop without their Leases. So updates get an eighth more than the limit, and Leases a quarter.
    let path = &put.key[tenant.name.len() + "//".len()..];
    let is_lease = LEASE_DIRECTORIES.iter().any(|directory| path.starts_with(directory));
    let extra_eighths = if is_lease { 2 } else { u64::from(stored.is_some()) };
    let limit = tenant.limit_bytes.saturating_add(tenant.limit_bytes / 8 * extra_eighths);

    let size = state.index.directory_size(tenant.name.as_bytes());
    let grows_too_much = new_bytes > old_bytes && size.current - old_bytes + *written > limit;
    grows_too_much || size.current + size.history + *written > limit.saturating_mul(TOTAL_MULTIPLIER)
}
