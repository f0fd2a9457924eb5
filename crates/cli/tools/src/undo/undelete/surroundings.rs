//! What happened just before and after the revision from which `undelete` takes its objects.

use crate::history_client::{HistoryClient, Notes, Parameters, since};
use crate::undo::helm::{Record, Release};
use crate::undo::missing::{self, Removed};
use crate::undo::removals::{former_of, read_changes, removals_in};
use crate::undo::step::{Action, Step};
use crate::undo::{edits, rules};
use pintle_archive::Timestamp;
use pintle_command::failure::Failure;
use pintle_meta::Object;
use pintle_reports::history::{ChangeAction, ObjectChange, When};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::time::Duration;

/// Tools that destroy an application delete its objects first, and its namespace within this time.
const PRELUDE: Duration = Duration::from_secs(600);

/// One namespace around a revision.
pub(super) struct Surroundings<'a> {
    pub(super) client: &'a HistoryClient,
    pub(super) namespace: &'a str,
    pub(super) revision: u64,
    pub(super) time: Timestamp,
}

/// What a namespace and the cluster had at a revision, and have lost since.
pub(super) async fn removed_since(
    client: &HistoryClient,
    namespace: &str,
    revision: u64,
    notes: &mut Notes,
) -> Vec<Removed> {
    let parameters = vec![
        ("namespace", namespace.to_owned()),
        ("clusterScoped", "true".to_owned()),
        since(When::Revision(revision)),
        ("createdUntilRevision", revision.to_string()),
    ];
    let changes = read_changes(client, parameters, &mut Notes::default(), |_| false).await;
    or_note(changes.and_then(|changes| missing::removed_by(&changes)), "since then", notes)
}

/// The undelete works without the other objects, so a failure to read them is only a note.
fn or_note(removed: Result<Vec<Removed>, Failure>, when: &str, notes: &mut Notes) -> Vec<Removed> {
    removed.unwrap_or_else(|failure| {
        let problem = failure.to_string();
        let problem = problem.lines().next().unwrap_or_default();
        notes.add_remark(format!("It is unknown what else was deleted {when}: {problem}"));
        Vec::new()
    })
}

impl Surroundings<'_> {
    /// The objects of the namespace that were deleted shortly before the revision.
    pub(super) async fn removed_shortly_before(&self, notes: &mut Notes) -> Vec<Removed> {
        let scope = self.since(When::Time(self.time.minus(PRELUDE)));
        let is_late = |change: &ObjectChange| change.revision > self.revision;
        // History need not reach back that far.
        let changes = read_changes(self.client, scope, &mut Notes::default(), is_late).await;
        let removed = changes.and_then(|mut changes| {
            changes.retain(|change| !is_late(change));
            // An object that was created again before the revision comes back with the namespace.
            let last_changes: HashMap<_, _> =
                changes.iter().map(|change| (change.key(), change.action)).collect();
            let is_back = |removed: &Removed| {
                let object = format!("{}/{}", removed.former.resource(), removed.former.object.name());
                last_changes.get(&(removed.former.object.namespace(), object.as_str()))
                    != Some(&ChangeAction::Deleted)
            };
            let (back, gone): (Vec<_>, Vec<_>) = missing::removed_by(&changes)?.into_iter().partition(is_back);
            if !back.is_empty() {
                let titles = BTreeSet::from_iter(back.iter().map(|removed| removed.former.title()));
                notes.add_remark(format!(
                    "These were deleted and created again shortly before the namespace, and come back as they were after that: {}.",
                    edits::listed(Vec::from_iter(titles))
                ));
            }
            Ok(gone)
        });

        let removed = or_note(removed, "shortly before the namespace", notes);
        if !removed.is_empty() {
            notes.add_remark(
                "Some objects were deleted shortly before the namespace. If that was a part of the incident, name a moment \
                 before it with --at.",
            );
        }
        removed
    }

    /// Corrects the steps by what happened to their objects after the revision. `elsewhere` has the changes of the whole cluster.
    pub(super) async fn apply_later_changes(
        &self,
        steps: &mut Vec<Step>,
        elsewhere: &[ObjectChange],
        notes: &mut Notes,
    ) -> Result<(), Failure> {
        if !steps.iter().any(|step| may_finish(step) || Release::of(&step.former).is_some()) {
            return Ok(());
        }

        let gaps = notes.gaps.len();
        let changes =
            read_changes(self.client, self.since(When::Revision(self.revision)), notes, |_| false).await?;
        take_final_statuses(steps, &changes, notes.gaps.len() > gaps)?;

        let of_releases = self.objects_of_releases_elsewhere(steps, &changes, elsewhere)?;
        steps.extend(of_releases);
        Ok(())
    }

    /// The objects and records that the Helm releases of the namespace had elsewhere at the revision, if they have changed since.
    fn objects_of_releases_elsewhere(
        &self,
        steps: &[Step],
        later: &[ObjectChange],
        elsewhere: &[ObjectChange],
    ) -> Result<Vec<Step>, Failure> {
        let releases: HashSet<Release> = steps.iter().filter_map(|step| Release::of(&step.former)).collect();
        let is_run = |change: &&ObjectChange| {
            Record::of_change(change)
                .is_some_and(|record| releases.iter().any(|release| release.name == record.release_name))
        };

        // The user has named only the namespace. What somebody else has deleted outside of it stays deleted.
        let user = |change: &ObjectChange| change.author.as_ref().map(ToString::to_string);
        let users_of_runs: HashSet<_> = later.iter().chain(elsewhere).filter(is_run).map(user).collect();
        let removals = elsewhere.iter().rev().filter(|change| change.is_removal());
        let removers: HashMap<_, _> = removals.map(|change| (change.key(), user(change))).collect();

        let mut first_changes = BTreeMap::new();
        for change in
            elsewhere.iter().filter(|change| change.namespace != self.namespace && change.before.is_some())
        {
            first_changes.entry(change.key()).or_insert(change);
        }

        let mut found = Vec::new();
        for change in first_changes.into_values() {
            if let Some(former) = former_of(change, change.before.as_deref())?
                && Release::of(&former).is_some_and(|release| releases.contains(&release))
            {
                let mut step = Step::new(former, Action::Create);
                if let Some(remover @ Some(name)) = removers.get(&change.key())
                    && !users_of_runs.contains(remover)
                {
                    step.action = Action::Skip;
                    step.differences
                        .push(format!("{name} has deleted it, and not Helm; name it to bring it back"));
                }
                found.push(step);
            }
        }
        Ok(found)
    }

    fn since(&self, when: When) -> Parameters {
        vec![("namespace", self.namespace.to_owned()), since(when)]
    }
}

/// Whether it is a Job, or a Pod without a controller, that was still running.
fn may_finish(step: &Step) -> bool {
    let is_bare_pod = step.former.is("Pod") && step.former.controller().is_none();
    (step.former.is("Job") || is_bare_pod) && !rules::has_finished(&step.former)
}

/// Work that has finished since must not be done again. A deletion fails a running Pod, so what counts is the status from
/// before the deletion began.
fn take_final_statuses(steps: &mut [Step], later: &[ObjectChange], has_gap: bool) -> Result<(), Failure> {
    let removed = removals_in(later)?.into_iter().map(|(_, removal)| removal.former);
    let last_versions: HashMap<String, _> =
        removed.map(|former| (former.object.uid().to_owned(), former)).collect();

    for step in steps.iter_mut().filter(|step| may_finish(step)) {
        match last_versions.get(step.uid()) {
            Some(last) if rules::has_finished(last) => {
                rules::set(&mut step.former.object, &["status"], last.object["status"].clone());
            }
            None if has_gap && !step.is_named => {
                step.action = Action::Skip;
                step.differences
                    .push("it may have finished in a gap of history; name it to run it again".to_owned());
            }
            _ => {}
        }
    }
    Ok(())
}
