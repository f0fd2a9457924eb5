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

/// Finds leases that expired too early or not at all. `gone` contains the deletions that a watch received, with their
/// times.
pub fn leases(held: &[LeasedKey], gone: &[(Bytes, Instant)], broken: &mut Vec<String>) {
    let mut deletions: HashMap<&Bytes, Vec<Instant>> = HashMap::new();
    for (key, at) in gone {
        deletions.entry(key).or_default().push(*at);
    }
    for lease in held {
        let due = lease.renewed + lease.ttl;
        let deletions = deletions.get(&lease.key).map_or(&[] as &[_], Vec::as_slice);
        if let Some(not_found_at) = lease.not_found_at
            && not_found_at < due
        {
            let early = due - not_found_at;
            broken
                .push(format!("the lease of {:?} was not found {early:?} before it could expire", lease.key));
        }
        match deletions {
            [] => broken.push(format!("the lease of {:?} never expired", lease.key)),
            [gone] if *gone < due => {
                broken.push(format!(
                    "{:?} was deleted {:?} before its lease could expire",
                    lease.key,
                    due - *gone
                ));
            }
            [_] => {}
            more => broken.push(format!("{:?} was deleted {} times", lease.key, more.len())),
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
        let held =
            LeasedKey { key: "k".into(), ttl: Duration::from_secs(5), renewed: begun, not_found_at: None };
        let broken = |held: &LeasedKey, gone: &[u64]| {
            let gone: Vec<_> = gone.iter().map(|seconds| (held.key.clone(), after(*seconds))).collect();
            let mut broken = Vec::new();
            leases(std::slice::from_ref(held), &gone, &mut broken);
            broken.len()
        };
        assert_eq!(broken(&held, &[5]), 0);
        assert_eq!(broken(&held, &[4]), 1, "too early");
        assert_eq!(broken(&held, &[]), 1, "never");
        assert_eq!(broken(&held, &[6, 7]), 1, "twice");
        assert_eq!(
            broken(&LeasedKey { not_found_at: Some(after(3)), ..held.clone() }, &[6]),
            1,
            "not found too early"
        );
        assert_eq!(broken(&LeasedKey { not_found_at: Some(after(8)), ..held }, &[6]), 0);
    }
}
