//! The dependents that a deletion of new objects might take with it. An object gets an owner only by a change, so history has them.

use super::selection::Role;
use crate::undo::plan::Dependents;
use crate::undo::removals::former_of;
use pintle_command::failure::Failure;
use pintle_meta::Object;
use pintle_reports::history::{ChangeAction, ObjectChange};
use std::collections::{BTreeSet, HashMap, HashSet};

/// The changed objects that have an owner now, and the UIDs of those among them that are older, or somebody else's.
pub(super) fn of(
    changes: &[ObjectChange],
    roles: &[Role],
) -> Result<(Dependents, BTreeSet<String>), Failure> {
    let mut last_changes = HashMap::new();
    let mut may_go = HashSet::new();
    for (change, role) in changes.iter().zip(roles) {
        last_changes.insert(change.key(), change);
        if change.action == ChangeAction::Created {
            // An operator runs as a ServiceAccount.
            let is_by_person =
                change.author.as_ref().is_some_and(|author| !author.user.starts_with("system:"));
            if *role == Role::Foreign && is_by_person {
                may_go.remove(&change.key());
            } else {
                may_go.insert(change.key());
            }
        }
    }

    let mut dependents = Dependents::default();
    let mut protected = BTreeSet::new();
    for (key, change) in last_changes {
        let Some(former) = former_of(change, change.after.as_deref())? else { continue };
        dependents.add(&former);
        if !former.object.owner_references().is_empty() && !may_go.contains(&key) {
            protected.insert(former.object.uid().to_owned());
        }
    }
    Ok((dependents, protected))
}
