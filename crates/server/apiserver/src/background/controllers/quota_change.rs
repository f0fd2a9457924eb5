//! Decides whether the change of an object can alter the usage of a quota. A count decodes all objects of a namespace,
//! so the other changes, such as most updates of a Pod's status, must not cause one.
//!
//! See upstream: install.DefaultUpdateFilter, resourcequota.Controller.replenishQuota

use super::lister::Lister;
use pintle_catalog::amounts::{ResourceList, quantities};
use pintle_catalog::quota::{self, Evaluator, ExtendedResources};
use pintle_meta::{Object, Value};
use pintle_watchcache::{Entry, EventKind, WatchEvent};

/// An object before and after a change.
pub(super) struct ObjectChange {
    evaluator: Evaluator,
    /// `None` if the object does not exist, and null if only its existence counts.
    before: Option<Value>,
    after: Option<Value>,
    /// Whether `before` and `after` do not tell what the change does to a quota.
    has_unknown_effect: bool,
}

impl ObjectChange {
    pub(super) fn new(lister: &Lister, mut evaluator: Evaluator, event: &WatchEvent) -> ObjectChange {
        let decode =
            |entry: &Entry| if evaluator.only_counts() { Ok(Value::Null) } else { lister.decode(entry) };
        let (before, after) = match event.kind {
            EventKind::Added => (None, Some(&*event.entry)),
            EventKind::Modified => (event.previous.as_deref(), Some(&*event.entry)),
            EventKind::Deleted => (Some(&*event.entry), None),
        };
        let (Ok(before), Ok(after)) = (before.map(decode).transpose(), after.map(decode).transpose()) else {
            return ObjectChange { evaluator, before: None, after: None, has_unknown_effect: true };
        };

        // What a ResourceClaim uses also depends on device classes, and on the Pod for which it was created.
        let has_unknown_effect = match (&before, &after) {
            (Some(before), Some(after)) => changes_claim_of_pod(before, after),
            _ => evaluator.extended_resources().is_some(),
        };
        ObjectChange { evaluator, before, after, has_unknown_effect }
    }

    /// Whether `quota` has to be counted again. `now` is in Unix time.
    pub(super) fn may_alter(&self, quota: &Value, now: i64) -> bool {
        // A Pod whose grace period is over uses nothing now, but the last count may have been earlier.
        self.has_unknown_effect
            || self.usage(quota, self.before.as_ref(), 0) != self.usage(quota, self.after.as_ref(), now)
    }

    /// What one object adds to the usage of a quota.
    fn usage(&self, quota: &Value, object: Option<&Value>, now: i64) -> ResourceList {
        let limited = quantities(&quota["spec"]["hard"]).into_keys();
        let mut used: ResourceList = limited.map(|name| (name, quota::count(0))).collect();

        if let Some(object) = object {
            self.evaluator.add_usage(quota, object, now, &mut used);
        }
        used
    }
}

/// Whether an update of a Pod or a ResourceClaim may change which claim has the extended resources of a Pod.
fn changes_claim_of_pod(before: &Value, after: &Value) -> bool {
    let pod = ExtendedResources::pod_of(before);
    let changes_owners = pod.is_some() && before.owner_references() != after.owner_references();

    changes_owners
        || pod != ExtendedResources::pod_of(after)
        || before["status"]["extendedResourceClaimStatus"] != after["status"]["extendedResourceClaimStatus"]
}
