//! Which changes are undone. What controllers have changed is never selected, because they follow by themselves.

use super::{RevertArgs, Scope, releases};
use crate::history_client::Notes;
use crate::undo::removals::{Removal, caused_by, former_of, is_replacing, removals_in};
use crate::undo::{helm, is_own_manager, rules};
use pintle_command::failure::Failure;
use pintle_command::terminal::printable;
use pintle_reports::history::{ChangeAction, ObjectChange, When};
use std::collections::{BTreeSet, HashSet};

/// What a change means for this run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// It is undone.
    Selected,
    /// It is somebody else's, and must not be overwritten.
    Foreign,
    /// It is the work of a controller, or of an earlier run.
    Incidental,
}

pub(super) struct Selection<'a> {
    pub(super) args: &'a RevertArgs,
    pub(super) scope: &'a Scope,
    pub(super) start: When,
    pub(super) until: Option<When>,
    /// The user who runs the command, if the server has said so.
    pub(super) caller: Option<String>,
}

impl Selection<'_> {
    /// The role of each change. Adds notes on those that may be wanted, but are not selected.
    pub(super) fn roles(&self, changes: &[ObjectChange], notes: &mut Notes) -> Result<Vec<Role>, Failure> {
        let mut roles = Vec::new();
        let mut routine_deletions = 0;
        let mut removed = HashSet::new();

        for change in changes {
            let is_wanted = self.scope.contains(change) && self.is_in_period(change);
            let is_named = is_wanted && matches!(self.scope, Scope::Object(_)) && change.is_removal();
            let is_routine = !is_named && is_routine(change)?;
            // A revision names one change, so a second run can't take the first one for it.
            let is_listed = is_wanted && self.args.revisions.is_some() && !change.is_by_controller;

            let role = if is_listed && !is_routine {
                Role::Selected
            } else if self.is_own(change, removed.contains(&change.key()))? || is_routine {
                Role::Incidental
            } else if is_wanted && self.matches_flags(change) {
                Role::Selected
            } else if change.is_by_controller {
                Role::Incidental
            } else {
                Role::Foreign
            };
            roles.push(role);
            if change.is_removal() {
                removed.insert(change.key());
            }

            routine_deletions += usize::from(is_wanted && is_routine && change.is_removal());
        }

        if !matches!(self.scope, Scope::Cluster) {
            self.select_consequences(changes, &mut roles)?;
        }
        if !matches!(self.scope, Scope::Object(_)) {
            releases::select_whole(changes, &mut roles, |change| self.is_in_period(change))?;
        }

        leave_consequences_to_their_causes(changes, &mut roles)?;

        let foreign = changes.iter().zip(&roles).filter(|(_, role)| **role == Role::Foreign);
        let unattributed = foreign.filter(|(change, _)| self.may_be_wanted(change)).count();
        if unattributed > 0 {
            let note = format!(
                "{unattributed} of the changes have no known user, and are not undone. An API server that is killed \
                 loses the users of its last second, and kube-apiserver records none. --all-users selects these changes."
            );
            notes.add_omission(note);
        }
        if routine_deletions > 0 {
            let note = "What controllers delete every day, such as Pods, Nodes and VolumeAttachments, comes back only \
                        with its owner, or if you name it.";
            notes.add_remark(note);
        }
        Ok(roles)
    }

    /// The scope only says which objects are set back. So an object in it that went with one outside of it, as a Secret with its
    /// namespace, is selected if the flags select that deletion.
    fn select_consequences(&self, changes: &[ObjectChange], roles: &mut [Role]) -> Result<(), Failure> {
        let (indexes, removals): (Vec<usize>, Vec<Removal>) = removals_in(changes)?.into_iter().unzip();
        let is_cause = |position: &usize| {
            let change = &changes[indexes[*position]];
            roles[indexes[*position]] == Role::Foreign
                && self.is_in_period(change)
                && self.matches_flags(change)
        };
        let causes = (0..removals.len()).filter(is_cause).collect();

        for (index, is_caused) in indexes.iter().zip(caused_by(&removals, causes)) {
            if is_caused && roles[*index] == Role::Incidental && self.scope.contains(&changes[*index]) {
                roles[*index] = Role::Selected;
            }
        }
        Ok(())
    }

    /// Whether the flags might select the change if its user were known.
    pub(super) fn may_be_wanted(&self, change: &ObjectChange) -> bool {
        let may_match = !self.args.user.is_empty() || change.managers.is_empty();
        self.scope.contains(change) && self.is_in_period(change) && change.author.is_none() && may_match
    }

    fn is_in_period(&self, change: &ObjectChange) -> bool {
        if let Some(revisions) = &self.args.revisions {
            return revisions.contains(change.revision);
        }
        match self.until {
            Some(When::Time(until)) => change.just_before < until,
            Some(When::Revision(until)) => change.revision <= until,
            None => true,
        }
    }

    fn matches_flags(&self, change: &ObjectChange) -> bool {
        let RevertArgs { user: users, field_manager: managers, .. } = self.args;
        if users.is_empty() && managers.is_empty() {
            return !change.is_by_controller;
        }

        let is_by_user =
            change.author.as_ref().is_some_and(|author| users.iter().any(|user| author.is(user)));
        let is_by_manager = change.managers.iter().any(|manager| managers.contains(manager))
            || (helm::is_among(managers) && helm::is_among(&change.managers));
        is_by_user || is_by_manager
    }

    /// A second run must not undo the first one. Any client can choose the name of a field manager, so the user must
    /// match, too. An object without any field gets no manager, so its return after a deletion counts as well.
    fn is_own(&self, change: &ObjectChange, was_removed: bool) -> Result<bool, Failure> {
        let is_of_earlier_run =
            |manager: &String| is_own_manager(manager) && !self.args.field_manager.contains(manager);
        let is_by_caller =
            change.author.as_ref().is_none_or(|author| Some(&author.user) == self.caller.as_ref());
        let is_back_without_fields =
            was_removed && change.action == ChangeAction::Created && change.managers.is_empty();
        Ok(is_by_caller
            && (is_back_without_fields
                || change.managers.iter().any(is_of_earlier_run)
                || is_replacing(change)?))
    }

    /// Without a named user, one person's repair must not be undone together with another one's mistake. A name that
    /// selects nothing is probably mistyped.
    pub(super) fn objection(&self, changes: &[ObjectChange], roles: &[Role]) -> Option<Failure> {
        let Some(first) = roles.iter().position(|role| *role == Role::Selected) else {
            let in_scope = changes
                .iter()
                .zip(roles)
                .filter(|(change, role)| **role == Role::Foreign && self.scope.contains(change));
            let others = flags_for(in_scope.map(|(change, _)| change));
            let mut help = "check the names and --since with `pintle history`".to_owned();
            if !others.is_empty() {
                help += &format!("; that time has changes of {}", others.join(", "));
            }
            return Some(Failure::with_help("history has no such change", &help));
        };

        // History begins too early rather than too late, for example with all changes before a server's start.
        let first = &changes[first];
        if !first.is_time_exact && matches!(self.start, When::Time(since) if first.earliest < since) {
            let help = "find the first change of the incident with `pintle history`, and pass the revision before it, in the \
                        form --since revision=N";
            return Some(Failure::with_help("the first of these changes may be older than --since", help));
        }

        let selected = changes.iter().zip(roles).filter(|(_, role)| **role == Role::Selected);
        let flags = flags_for(selected.map(|(change, _)| change).filter(|change| !change.is_by_controller));
        let RevertArgs { all_users, revisions, user, field_manager, .. } = self.args;
        let has_choice = *all_users || revisions.is_some() || !user.is_empty() || !field_manager.is_empty();
        let help = format!("choose with {}, or pass --all-users", flags.join(" or "));
        (flags.len() > 1 && !has_choice)
            .then(|| Failure::with_help("several users have made these changes", &help))
    }
}

/// A deletion without a known user that follows from a selected one is the work of the garbage collector, and comes back with it.
fn leave_consequences_to_their_causes(changes: &[ObjectChange], roles: &mut [Role]) -> Result<(), Failure> {
    let (indexes, removals): (Vec<usize>, Vec<Removal>) = removals_in(changes)?.into_iter().unzip();
    let causes = (0..removals.len()).filter(|position| roles[indexes[*position]] == Role::Selected).collect();

    for (index, is_caused) in indexes.iter().zip(caused_by(&removals, causes)) {
        if is_caused && roles[*index] == Role::Foreign && changes[*index].author.is_none() {
            roles[*index] = Role::Incidental;
        }
    }
    Ok(())
}

/// Whether a change with neither a user nor a field manager is probably the everyday work of a controller, such as
/// the binding of a Pod.
fn is_routine(change: &ObjectChange) -> Result<bool, Failure> {
    if change.author.is_some() || !change.managers.is_empty() || change.problem.is_some() {
        return Ok(false);
    }
    if change.is_removal() {
        // Otherwise it only completes a deletion that has begun earlier.
        return Ok(
            Removal::of_change(change)?.is_none_or(|removal| rules::is_routinely_deleted(&removal.former))
        );
    }

    let before = former_of(change, change.before.as_deref())?;
    let after = former_of(change, change.after.as_deref())?;
    Ok(match (change.action, before, after) {
        (ChangeAction::Created, _, Some(created)) => rules::is_plain_default_account(&created.object),
        (_, Some(before), Some(after)) => {
            let [earlier, later] = rules::comparable_without_additions(&before, &after.object);
            earlier == later || rules::is_terminating(&before.object) || rules::is_made_by_controller(&before)
        }
        _ => false,
    })
}

fn flags_for<'a>(changes: impl Iterator<Item = &'a ObjectChange>) -> Vec<String> {
    Vec::from_iter(changes.filter_map(flag_for).collect::<BTreeSet<_>>())
}

/// The flag that selects the changes of the same user or field manager; `None` if neither is known.
fn flag_for(change: &ObjectChange) -> Option<String> {
    match &change.author {
        Some(author) => Some(format!("--user {}", printable(&author.user))),
        None => change.managers.first().map(|manager| format!("--field-manager {}", printable(manager))),
    }
}
