//! Checks of leases: a key exists for the TTL of its lease, and is deleted once after the last keepalive.

use super::FinalState;
use crate::observations::{Leased, Watched};
use bytes::Bytes;
use std::collections::BTreeMap;

pub(super) fn check(leases: &[Leased], complete: &Watched, end: &FinalState, violations: &mut Vec<String>) {
    let mut deletions: BTreeMap<&Bytes, Vec<u64>> = BTreeMap::new();
    for (delivery, event) in complete.events.iter().filter(|(_, event)| event.version.is_none()) {
        deletions.entry(&event.key).or_default().push(delivery.time);
    }

    for lease in leases {
        let expiry = lease.renewed + lease.lifetime;
        if lease.not_found.is_some_and(|at| at < expiry) {
            violations.push(format!("{lease:?} was not found before it could expire"));
        }
        if lease.is_outlived {
            violations.push(format!("{:?} existed after its lease was not found", lease.key));
        }

        match deletions.get(&lease.key).map(Vec::as_slice).unwrap_or_default() {
            [] if lease.is_attached => violations.push(format!("{lease:?} never expired")),
            [at] if *at < expiry && !lease.is_revoked => {
                violations.push(format!("{lease:?} expired too early, at {at} us"));
            }
            [] | [_] => {}
            several => violations.push(format!("{:?} was deleted {} times", lease.key, several.len())),
        }
    }

    if end.has_leased_keys() {
        violations.push(format!("all leases were abandoned, but the storage has {:?}", end.keys.keys()));
    }
}
