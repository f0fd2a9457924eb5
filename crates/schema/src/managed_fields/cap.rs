//! Limit for the number of managers that update: the oldest ones are merged.

use super::managers::{ManagedFields, Manager};
use pintle_meta::Str;

/// Maximum number of managers that update.
pub(super) const UPDATERS_MAX: usize = 10;
/// Name of the merged managers.
const OLD_UPDATES_MANAGER: &str = "ancient-changes";

/// Merges the oldest managers that update, by version, until the limit is met. Like kube-apiserver's
/// capManagersManager.
pub(super) fn cap_managers(managers: &mut ManagedFields) {
    let updaters = managers.0.iter().filter(|(manager, _)| !manager.applies);
    if updaters.clone().count() <= UPDATERS_MAX {
        return;
    }

    let mut updaters: Vec<(Str, String, Manager)> = updaters
        .map(|(manager, manager_set)| (manager_set.time.clone(), manager.identifier(), manager.clone()))
        .collect();
    updaters.sort();

    let mut remaining = updaters.len();
    let mut first_by_version: Vec<(Str, Manager)> = Vec::new();
    for (_, _, manager) in updaters {
        if remaining <= UPDATERS_MAX {
            return;
        }

        let Some((_, first)) = first_by_version.iter().find(|(version, _)| *version == manager.api_version)
        else {
            first_by_version.push((manager.api_version.clone(), manager));
            continue;
        };
        merge_into_bucket(managers, &first.clone(), &manager);
        remaining -= 1;
    }
}

/// Merges a manager into the one for its version, which the first such manager becomes.
fn merge_into_bucket(managers: &mut ManagedFields, first: &Manager, manager: &Manager) {
    let bucket = Manager {
        name: OLD_UPDATES_MANAGER.into(),
        applies: false,
        api_version: manager.api_version.clone(),
        subresource: Str::new(),
    };

    let Some(removed) = managers.0.remove(manager) else { return };
    if !managers.0.contains_key(&bucket)
        && let Some(manager_set) = managers.0.remove(first)
    {
        managers.0.insert(bucket.clone(), manager_set);
    }

    if let Some(manager_set) = managers.0.get_mut(&bucket) {
        manager_set.fields = std::mem::take(&mut manager_set.fields).union(removed.fields);
        manager_set.time = removed.time;
    }
}
