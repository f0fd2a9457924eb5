//! The rules for tenants on which all members must agree. Their limits are in `node::tenants`.

use super::changes::require;
use super::{AuthError, ROOT};
use crate::key_index::Span;
use pintle_storage::KeyRange;
use pintle_wire::pintle::tenants::Tenant;
use std::ops::RangeInclusive;

/// Maximum number of leases of a tenant, for the grants that members of 0.3 propose in its name.
pub(super) const LEASES_MAX: usize = 4096;

pub(super) fn check_name(name: &str, others: &[Tenant]) -> Result<(), AuthError> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    require(is_plain && (1..=63).contains(&name.len()) && name != ROOT, AuthError::InvalidTenant)?;
    require(others.iter().all(|other| lease_ids(&other.name) != lease_ids(name)), AuthError::SimilarTenant)
}

/// The keys below `/NAME/`.
pub(crate) fn keys_of_tenant(name: &[u8]) -> Span {
    let (start, end) = KeyRange::prefix([b"/", name, b"/"].concat()).to_etcd();
    Span::of(&start, &end)
}

/// The IDs of a tenant's leases. Their upper half is a hash of its name, so no lease has to store its owner.
pub fn lease_ids(tenant: &str) -> RangeInclusive<i64> {
    let hash = (crc32c::crc32c(tenant.as_bytes()) >> 1).max(1);
    let first = i64::from(hash) << 32;
    first..=first + i64::from(u32::MAX)
}
