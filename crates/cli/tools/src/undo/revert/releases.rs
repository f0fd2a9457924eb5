//! A run of Helm is undone as a whole: its records, and its objects in all namespaces.

use super::selection::Role;
use crate::undo::helm::{self, Record, Release};
use crate::undo::step::{Action, Step};
use pintle_command::failure::Failure;
use pintle_reports::history::{ChangeAction, ObjectChange};
use std::collections::{HashMap, HashSet};

/// If a change by Helm is selected, this selects what the same user has done to that release with Helm.
pub(super) fn select_whole(
    changes: &[ObjectChange],
    roles: &mut [Role],
    is_early_enough: impl Fn(&ObjectChange) -> bool,
) -> Result<(), Failure> {
    let mut selected = HashSet::new();
    let mut candidates = Vec::new();

    for (change, role) in changes.iter().zip(roles) {
        let record = Record::of_change(change);
        let is_by_helm = record.is_some() || helm::is_among(&change.managers);
        // A deletion, and an edit that only removes fields, have no field manager.
        let may_be_by_helm = is_by_helm || change.managers.is_empty();
        if *role == Role::Incidental || !may_be_by_helm || !is_early_enough(change) {
            continue;
        }

        let release = match record {
            Some(record) => Some(record.release),
            None => Release::of_change(change)?,
        };
        let Some(release) = release else { continue };
        let run = (release, change.author.as_ref().map(ToString::to_string));
        if *role == Role::Selected && is_by_helm {
            selected.insert(run);
        } else {
            candidates.push((run, role));
        }
    }

    for (run, role) in candidates {
        if selected.contains(&run) {
            *role = Role::Selected;
        }
    }
    Ok(())
}

/// What the revert means for a release with selected changes of its records.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    /// The selected changes have installed it. It stays or goes like any new object.
    New,
    /// It returns to an earlier revision.
    SetBack,
    /// Somebody else has written its records since. Setting the earlier ones back would leave two deployed revisions.
    Continued,
}

#[derive(Default)]
pub(super) struct Releases(HashMap<Release, Fate>);

impl Releases {
    pub(super) fn of(changes: &[ObjectChange], roles: &[Role]) -> Releases {
        let mut fates = HashMap::new();
        for (change, role) in changes.iter().zip(roles) {
            let Some(Record { release, revision }) = Record::of_change(change) else { continue };
            if *role == Role::Selected {
                let is_installation = change.action == ChangeAction::Created && revision == 1;
                fates.entry(release).or_insert(if is_installation { Fate::New } else { Fate::SetBack });
            } else if *role == Role::Foreign && !change.is_removal() {
                // Helm edits a record before it deletes one. A deletion alone may be that of an earlier revert.
                fates.entry(release).and_modify(|fate| *fate = Fate::Continued);
            }
        }
        Releases(fates)
    }

    /// Decides on the step of a record. A release that can't be undone as a whole is left alone, with its objects.
    pub(super) fn decide(&self, step: &mut Step) {
        let record = Record::of(&step.former);
        let is_record = record.is_some();
        let release = record.map(|record| record.release).or_else(|| Release::of_object(&step.former.object));
        let status = helm::status(&step.former.object);
        let is_within_run = status == "uninstalling" || status.starts_with("pending-");

        match (release.and_then(|release| self.0.get(&release)), &step.action) {
            (Some(Fate::Continued), _) => {
                step.action = Action::Skip;
                let reason = "a later run of Helm is not undone, so the release stays; correct it with Helm";
                step.differences.push(reason.to_owned());
            }
            (Some(Fate::SetBack), Action::Keep) if is_record => {
                step.action = Action::Delete;
                step.remarks.insert(0, "it is Helm's record of the undone revision".to_owned());
            }
            (_, Action::Create | Action::Update(_)) if is_record && is_within_run => step.differences.push(format!(
                "its status is {status}, so the next upgrade fails; choose a --since before that run of Helm"
            )),
            _ => {}
        }
    }

    /// Says so if an object and the records of its release will disagree.
    pub(super) fn name_disagreement(&self, step: &mut Step) {
        let Some(release) = Release::of_object(&step.former.object) else { return };
        match (self.0.get(&release), &step.action) {
            (Some(Fate::SetBack), Action::Keep) => {
                step.differences.push(format!("the Helm release {} no longer has it", release.name));
            }
            (None, Action::Update(_)) if helm::is_among(&step.undone_managers) => step.remarks.push(format!(
                "the Helm release {} still has the change; a revert of its whole namespace undoes that too",
                release.name
            )),
            _ => {}
        }
    }
}
