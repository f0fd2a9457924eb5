//! A run of Helm is undone as a whole: its records, and its objects in all namespaces.

use super::selection::Role;
use crate::undo::helm::{self, Record, Release};
use crate::undo::removals::former_of;
use crate::undo::rules;
use crate::undo::step::{Action, Step};
use pintle_command::failure::Failure;
use pintle_reports::history::{ChangeAction, ObjectChange};
use std::collections::{HashMap, HashSet};

/// If a change by Helm is selected, this selects what the same user has done to that release with Helm. A change is Helm's if it is
/// one of a record, or if it is made while a record says that Helm is running.
pub(super) fn select_whole(
    changes: &[ObjectChange],
    roles: &mut [Role],
    is_in_period: impl Fn(&ObjectChange) -> bool,
) -> Result<(), Failure> {
    let mut running = running_at_start(changes)?;
    let mut selected = HashSet::new();
    let mut candidates = Vec::new();

    for (change, role) in changes.iter().zip(roles) {
        let is_record = Record::of_change(change).is_some();
        let is_by_hand = rules::is_by_hand(change.managers.iter().map(String::as_str));
        if *role == Role::Incidental || (!is_record && (running.is_empty() || is_by_hand)) {
            continue;
        }

        let Some(release) = Release::of_change(change)? else { continue };
        if is_record {
            if is_running(change, change.after.as_deref())? {
                running.insert(release.clone());
            } else if is_running(change, change.before.as_deref())? {
                running.remove(&release);
            }
        } else if !running.contains(&release) {
            continue;
        }

        let run = (release, change.author.as_ref().map(ToString::to_string));
        if *role == Role::Selected {
            selected.insert(run);
        } else if is_in_period(change) {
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

fn is_running(change: &ObjectChange, record: Option<&str>) -> Result<bool, Failure> {
    Ok(former_of(change, record)?.is_some_and(|record| helm::is_running(&record.object)))
}

/// The releases within whose run the period begins.
fn running_at_start(changes: &[ObjectChange]) -> Result<HashSet<Release>, Failure> {
    let mut seen = HashSet::new();
    let mut running = HashSet::new();
    for change in
        changes.iter().filter(|change| Record::of_change(change).is_some() && seen.insert(change.key()))
    {
        if is_running(change, change.before.as_deref())? {
            running.extend(Release::of_change(change)?);
        }
    }
    Ok(running)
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
    pub(super) fn of(changes: &[ObjectChange], roles: &[Role]) -> Result<Releases, Failure> {
        let mut fates = HashMap::new();
        for (change, role) in changes.iter().zip(roles) {
            let Some(Record { revision, .. }) = Record::of_change(change) else { continue };
            let Some(release) = Release::of_change(change)? else { continue };
            if *role == Role::Selected {
                let is_installation = change.action == ChangeAction::Created && revision == 1;
                fates.entry(release).or_insert(if is_installation { Fate::New } else { Fate::SetBack });
            } else if *role == Role::Foreign && !change.is_removal() {
                // Helm edits a record before it deletes one. A deletion alone may be that of an earlier revert.
                fates.entry(release).and_modify(|fate| *fate = Fate::Continued);
            }
        }
        Ok(Releases(fates))
    }

    /// Decides on the step of a record. A release that can't be undone as a whole is left alone, with its objects.
    pub(super) fn decide(&self, step: &mut Step) {
        let is_record = Record::of(&step.former).is_some();
        match (Release::of(&step.former).and_then(|release| self.0.get(&release)), &step.action) {
            (Some(Fate::Continued), _) => {
                step.action = Action::Skip;
                let reason = "a later run of Helm is not undone, so the release stays; correct it with Helm";
                step.differences.push(reason.to_owned());
            }
            (Some(Fate::SetBack), Action::Keep) if is_record => {
                step.action = Action::Delete;
                step.remarks.insert(0, "it is Helm's record of the undone revision".to_owned());
            }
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
            (None, Action::Update(_))
                if !rules::is_by_hand(step.undone_managers.iter().map(String::as_str)) =>
            {
                step.remarks.push(format!(
                    "if Helm has made the change, its release {} still has it; a revert of its whole namespace undoes that too",
                    release.name
                ));
            }
            _ => {}
        }
    }
}
