//! The rules for tenants on which all members must agree. Their limits are in `node::tenants`.

use super::changes::require;
use super::{AuthError, ROOT};
use pintle_wire::pintle::tenants::Tenant;
use std::ops::RangeInclusive;

/// Maximum number of leases of a tenant, for the grants that members of 0.3 propose in its name.
pub(super) const LEASES_MAX: usize = 4096;

pub(super) fn check_name(name: &str, others: &[Tenant]) -> Result<(), AuthError> {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    require(is_plain && (1..=63).contains(&name.len()) && name != ROOT, AuthError::InvalidTenant)?;
    require(others.iter().all(|other| lease_ids(&other.name) != lease_ids(name)), AuthError::SimilarTenant)
}

/// The first key of a tenant's prefix, and the first one after it. The byte after the slash is the digit 0.
pub(crate) fn prefix_bounds(tenant: &[u8]) -> [Vec<u8>; 2] {
    [b"/", b"0"].map(|last| [b"/", tenant, last].concat())
}

/// The IDs of a tenant's leases. Their upper half is a hash of its name, so no lease has to store its owner.
pub fn lease_ids(tenant: &str) -> RangeInclusive<i64> {
    let hash = (crc32c::crc32c(tenant.as_bytes()) >> 1).max(1);
    let first = i64::from(hash) << 32;
    first..=first + i64::from(u32::MAX)
}
