//! Checks of leases: attached keys exist for the granted TTL, and are deleted after the last keepalive.

use bytes::Bytes;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// Key with a lease that was kept alive for some time and then abandoned.
#[derive(Clone, Debug)]
pub struct LeasedKey {
    /// The key, which had no other lease.
    pub key: Bytes,
    /// Granted TTL.
    pub ttl: Duration,
    /// Time of the last successful grant or keepalive request; the lease must live for at least its TTL from then on.
    pub renewed: Instant,
    /// Time at which a keepalive returned "lease not found".
    pub not_found_at: Option<Instant>,
}

/// Finds leases that expired too early or not at all. `deletions` are those that a watch received, with their times.
pub fn check_leases(leased_keys: &[LeasedKey], deletions: &[(Bytes, Instant)], violations: &mut Vec<String>) {
    let mut deletions_by_key: HashMap<&Bytes, Vec<Instant>> = HashMap::new();
    for (key, at) in deletions {
        deletions_by_key.entry(key).or_default().push(*at);
    }

    for LeasedKey { key, ttl, renewed, not_found_at } in leased_keys {
        let expiry = *renewed + *ttl;
        if let Some(not_found_at) = *not_found_at
            && not_found_at < expiry
        {
            let early = expiry - not_found_at;
            violations.push(format!("the lease of {key:?} was not found {early:?} before it could expire"));
        }

        match deletions_by_key.get(key).map_or(&[] as &[_], Vec::as_slice) {
            [] => violations.push(format!("the lease of {key:?} never expired")),
            [deleted_at] if *deleted_at < expiry => {
                let early = expiry - *deleted_at;
                violations.push(format!("{key:?} was deleted {early:?} before its lease could expire"));
            }
            [_] => {}
            several => violations.push(format!("{key:?} was deleted {} times", several.len())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn early_repeated_and_missing_expirations_are_detected() {
        let begun = Instant::now();
        let after = |seconds| begun + Duration::from_secs(seconds);
        let lease =
            LeasedKey { key: "k".into(), ttl: Duration::from_secs(5), renewed: begun, not_found_at: None };
        let not_found_after = |seconds| LeasedKey { not_found_at: Some(after(seconds)), ..lease.clone() };
        let count_violations = |lease: &LeasedKey, deleted_after: &[u64]| {
            let deletion = |seconds: &u64| (lease.key.clone(), after(*seconds));
            let deletions: Vec<_> = deleted_after.iter().map(deletion).collect();
            let mut violations = Vec::new();
            check_leases(std::slice::from_ref(lease), &deletions, &mut violations);
            violations.len()
        };

        assert_eq!(count_violations(&lease, &[5]), 0);
        assert_eq!(count_violations(&lease, &[4]), 1, "too early");
        assert_eq!(count_violations(&lease, &[]), 1, "never");
        assert_eq!(count_violations(&lease, &[6, 7]), 1, "twice");
        assert_eq!(count_violations(&not_found_after(3), &[6]), 1, "not found too early");
        assert_eq!(count_violations(&not_found_after(8), &[6]), 0);
    }
}
