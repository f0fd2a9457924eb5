//! The limits of a tenant. docs/operations/tenants.md describes them for operators.
//!
//! Members remove compacted values at different times, so they don't agree on the size of a tenant's history. That is
//! why sizes are checked before a write is proposed, as the quota of the cluster is, and never when it is applied.

use super::changes::require;
use super::{AuthError, ROOT};
use crate::key_index::{Span, first_segment};
use crate::state_machine::{State, for_each_range, operations};
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{PutRequest, TxnRequest};
use pintle_wire::pintle::tenants::Tenant;
use std::ops::RangeInclusive;

/// Maximum number of leases of a tenant. An API server needs one for each minute or each thousand Events.
pub(super) const LEASES_MAX: usize = 4096;
/// The history of a tenant may be this many times as large as its limit.
const HISTORY_MULTIPLIER: u64 = 2;
/// Where Kubernetes stores Leases and the addresses of API servers, below its prefix.
const LEASE_DIRECTORIES: [&[u8]; 2] = [b"leases/", b"masterleases/"];
/// Maximum number of compares and operations in a tenant's transaction, with those of nested transactions.
const OPERATIONS_MAX: usize = 128;
/// Maximum number of those that name a range of keys.
const RANGES_MAX: usize = 4;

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

/// Whether a transaction is more than a tenant may send. All other writes wait while one is applied.
pub(crate) fn is_too_expensive(txn: &TxnRequest) -> bool {
    let mut ranges = 0;
    for_each_range(txn, &mut |_, range_end| ranges += usize::from(!range_end.is_empty()));
    ranges > RANGES_MAX || operations(txn) > OPERATIONS_MAX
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
    let new_bytes = if put.ignore_value { old_bytes } else { (put.key.len() + put.value.len()) as u64 };
    *written += new_bytes;

    // A full tenant must still be able to clean up. Kubernetes updates most objects before it deletes them, and its
    // controllers stop without their Leases. So updates get an eighth more than the limit, and Leases a quarter.
    let path = &put.key[tenant.name.len() + "//".len()..];
    let is_lease = LEASE_DIRECTORIES.iter().any(|directory| path.starts_with(directory));
    let extra_eighths = if is_lease { 2 } else { u64::from(stored.is_some()) };
    let limit = tenant.limit_bytes.saturating_add(tenant.limit_bytes / 8 * extra_eighths);

    let size = state.index.directory_size(tenant.name.as_bytes());
    let grows_too_much = new_bytes > old_bytes && size.current - old_bytes + *written > limit;
    grows_too_much || size.history + *written > limit.saturating_mul(HISTORY_MULTIPLIER)
}
