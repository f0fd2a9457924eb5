//! Limit for the number of managers that update: the oldest ones are merged.

use super::managers::{ManagedFields, Manager};
use pintle_meta::Str;

/// Managers that update.
pub(super) const UPDATERS_MAX: usize = 10;
/// Name of the merged managers.
const ANCIENT: &str = "ancient-changes";

/// Merges the oldest managers that update, by version, until the limit is met. Like kube-apiserver's
/// capManagersManager.
pub(super) fn cap(managers: &mut ManagedFields) {
    let updaters = managers.0.iter().filter(|(manager, _)| !manager.applies);
    if updaters.clone().count() <= UPDATERS_MAX {
        return;
    }

    let mut updaters: Vec<(Str, String, Manager)> = updaters
        .map(|(manager, owned)| (owned.time.clone(), manager.identifier(), manager.clone()))
        .collect();
    updaters.sort();
    let mut left = updaters.len();
    let mut first_of: Vec<(Str, Manager)> = Vec::new();
    for (_, _, manager) in updaters {
        if left <= UPDATERS_MAX {
            return;
        }
        let Some((_, first)) = first_of.iter().find(|(version, _)| *version == manager.api_version) else {
            first_of.push((manager.api_version.clone(), manager));
            continue;
        };
        merge(managers, &first.clone(), &manager);
        left -= 1;
    }
}

/// Merges a manager into the one for its version, which the first such manager becomes.
fn merge(managers: &mut ManagedFields, first: &Manager, manager: &Manager) {
    let bucket = Manager {
        name: ANCIENT.into(),
        applies: false,
        api_version: manager.api_version.clone(),
        subresource: Str::new(),
    };
    let Some(merged) = managers.0.remove(manager) else { return };
    if !managers.0.contains_key(&bucket)
        && let Some(owned) = managers.0.remove(first)
    {
        managers.0.insert(bucket.clone(), owned);
    }
    if let Some(owned) = managers.0.get_mut(&bucket) {
        owned.fields = std::mem::take(&mut owned.fields).union(merged.fields);
        owned.time = merged.time;
    }
}
