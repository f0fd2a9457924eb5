//! The right answer: which objects a command selects, and the recorded version that each must get back.

use super::invocation::{Invocation, Source};
use super::journal::{CRD, Change, Journal, Key, Version};
use super::release::{FLUX_SYSTEM, SHOP};
use std::collections::BTreeMap;

pub(super) struct Goal<'a> {
    /// The version just before the first selected change; `None` for a new object.
    pub(super) then: Option<Version>,
    /// False if the command is free to leave it out.
    pub(super) is_required: bool,
    /// The changes since `then`, each with whether it is selected.
    pub(super) changes: Vec<(&'a Change, bool)>,
}

impl Goal<'_> {
    pub(super) fn revision(&self) -> Option<u64> {
        self.then.as_ref().map(Version::revision)
    }

    /// The changes since `then` that the command must respect.
    pub(super) fn of_others(&self) -> impl Iterator<Item = &Change> {
        self.changes.iter().filter(|(_, is_selected)| !is_selected).map(|(change, _)| *change)
    }
}

pub(super) struct Goals<'a> {
    pub(super) objects: BTreeMap<Key, Goal<'a>>,
    /// Whether history lacks a part of the period.
    pub(super) has_gap: bool,
}

impl<'a> Goals<'a> {
    /// `changes` are those of the journal before the command.
    pub(super) fn of(invocation: &Invocation, journal: &Journal, changes: &'a [Change]) -> Goals<'a> {
        let mut goals = Goals { objects: BTreeMap::new(), has_gap: false };
        match invocation.source {
            Source::Since(since) => {
                goals.has_gap = since < journal.lost_until;
                goals.add_changed(invocation, changes, since);
            }
            Source::LastDeletion => {
                for target in &invocation.targets {
                    goals.add_last_deletion(invocation, journal, changes, target);
                }
            }
            Source::At(revision) | Source::Snapshot(revision) => {
                goals.has_gap = invocation.source == Source::At(revision) && revision < journal.lost_until;
                goals.add_stored(invocation, journal, changes, revision);
            }
        }
        goals.objects.retain(|key, _| !invocation.skipped.contains(key));
        goals
    }

    fn add_changed(&mut self, invocation: &Invocation, changes: &'a [Change], since: u64) {
        let is_chosen = |change: &Change| {
            let is_of_user = invocation.users.is_empty() || invocation.users.contains(&change.user);
            is_of_user
                && since < change.end
                && change.start < invocation.until.min(invocation.saved_at.unwrap_or(u64::MAX))
        };
        let is_in_scope = |change: &Change| {
            let is_covered = |target: &Key| {
                let mut deletions = changes.iter().filter(|root| root.key == *target && root.is_deletion());
                is_named_by(target, &change.key, change.version())
                    || deletions.any(|root| is_chosen(root) && went_with(change, root))
            };
            invocation.targets.is_empty() || invocation.targets.iter().any(is_covered)
        };

        for change in changes {
            if let Some(goal) = self.objects.get_mut(&change.key) {
                goal.changes.push((change, is_chosen(change)));
            } else if is_chosen(change) && is_in_scope(change) {
                let goal =
                    Goal { then: change.before.clone(), is_required: true, changes: vec![(change, true)] };
                self.objects.insert(change.key.clone(), goal);
            }
        }
    }

    fn add_last_deletion(
        &mut self,
        invocation: &Invocation,
        journal: &Journal,
        changes: &'a [Change],
        target: &Key,
    ) {
        let mut known =
            changes.iter().filter(|change| change.start < invocation.saved_at.unwrap_or(u64::MAX));
        let Some(root) = known.rfind(|change| change.key == *target && change.is_deletion()) else {
            return;
        };
        self.has_gap |= root.start < journal.lost_until;

        for change in changes.iter().filter(|change| went_with(change, root)) {
            let later = changes.iter().filter(|later| later.key == change.key && later.start >= root.start);
            let changes = later.map(|later| (later, later.start == root.start)).collect();
            self.objects
                .insert(change.key.clone(), Goal { then: change.before.clone(), is_required: true, changes });
        }
    }

    fn add_stored(
        &mut self,
        invocation: &Invocation,
        journal: &Journal,
        changes: &'a [Change],
        revision: u64,
    ) {
        for (key, then) in journal.state_at(revision) {
            let is_dependent = |target: &Key| {
                then.owner(&key).as_ref() == Some(target)
                    || (target.kind == CRD && (key.kind == "Database" || then.owner(&key).is_some()))
            };
            let targets = &invocation.targets;
            if !targets.iter().any(|target| is_named_by(target, &key, &then) || is_dependent(target)) {
                continue;
            }

            // Nothing is promised of a snapshot about the parts of a release that are outside of its namespace.
            let is_inside = |target: &Key| *target == key || *target == key.home() || is_dependent(target);
            let is_required = invocation.source == Source::At(revision) || targets.iter().any(is_inside);
            let later = changes.iter().filter(|change| change.key == key && change.end > revision);
            // An undelete takes back deletions, and respects all else.
            let changes = later.map(|change| (change, change.after.is_none())).collect();
            self.objects.insert(key, Goal { then: Some(then), is_required, changes });
        }
    }
}

/// A namespace stands for its objects, and for all parts of its release.
fn is_named_by(target: &Key, key: &Key, version: &Version) -> bool {
    let has_release = [SHOP, FLUX_SYSTEM].map(Key::of_namespace).contains(target);
    target == key || *target == key.home() || (has_release && version.is_of_release())
}

/// Whether a change is the deletion `root`, or that of an object that depended on it.
fn went_with(change: &Change, root: &Change) -> bool {
    let is_dependent = ["Namespace", CRD].contains(&root.key.kind.as_str())
        || change.version().owner(&change.key).as_ref() == Some(&root.key);
    change.start == root.start && change.is_deletion() && (change.key == root.key || is_dependent)
}
