//! What happened just before and after the revision from which `undelete` takes its objects.

use crate::history_client::{HistoryClient, Notes, Parameters, since};
use crate::undo::helm::{Record, Release, UNSEEN_OBJECTS};
use crate::undo::removals::{Removal, changes_while_collected, former_of, read_changes, removals_in};
use crate::undo::step::{Action, Step};
use crate::undo::{edits, rules};
use pintle_archive::Timestamp;
use pintle_command::failure::Failure;
use pintle_meta::Object;
use pintle_reports::history::{ObjectChange, When};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

/// Tools that destroy an application delete its objects first, and its namespace within this time.
const PRELUDE: Duration = Duration::from_secs(600);

/// One namespace around a revision.
pub(super) struct Surroundings<'a> {
    pub(super) client: &'a HistoryClient,
    pub(super) namespace: &'a str,
    pub(super) revision: u64,
    pub(super) time: Timestamp,
    pub(super) needs_secrets: bool,
}

impl Surroundings<'_> {
    /// A note that names the objects which were deleted shortly before the revision. The undelete works without it, so a
    /// failure to read them is a note, too.
    pub(super) async fn note_on_earlier_deletions(&self) -> Option<String> {
        let removals = match self.earlier_deletions().await {
            Ok(removals) => removals,
            Err(failure) => {
                let problem = failure.to_string();
                let problem = problem.lines().next().unwrap_or_default();
                return Some(format!(
                    "It is unknown what was deleted shortly before the namespace: {problem}"
                ));
            }
        };

        let before_all = removals.first()?.revision - 1;
        let titles = edits::listed(removals.iter().map(|removal| removal.former.title()).collect());
        Some(format!(
            "These were deleted shortly before the namespace, and are not brought back: {titles}. \
             --at revision={before_all} takes the objects from before that."
        ))
    }

    async fn earlier_deletions(&self) -> Result<Vec<Removal>, Failure> {
        let scope = self.since(When::Time(self.time.minus(PRELUDE)));
        let is_late = |change: &ObjectChange| change.revision > self.revision;
        // History need not reach back that far.
        let (mut changes, _) =
            read_changes(self.client, scope, false, &mut Notes::default(), is_late).await?;
        changes.retain(|change| !is_late(change));

        let is_missed = |(index, removal): &(usize, Removal)| {
            let is_routine = changes[*index].is_by_controller || rules::is_routinely_deleted(&removal.former);
            removal.replaced_at == u64::MAX && !is_routine
        };
        Ok(removals_in(&changes)?.into_iter().filter(is_missed).map(|(_, removal)| removal).collect())
    }

    /// Corrects the steps by what happened to their objects after the revision.
    pub(super) async fn apply_later_changes(
        &self,
        steps: &mut Vec<Step>,
        notes: &mut Notes,
    ) -> Result<(), Failure> {
        if !steps.iter().any(|step| may_finish(step) || Record::of(&step.former).is_some()) {
            return Ok(());
        }

        let scope = self.since(When::Revision(self.revision));
        let (changes, _) = read_changes(self.client, scope, false, notes, |_| false).await?;
        take_final_statuses(steps, &changes)?;

        let elsewhere = self.objects_of_releases_elsewhere(steps, &changes, notes).await?;
        steps.extend(elsewhere);
        Ok(())
    }

    /// The objects outside of the namespace that its Helm releases had at the revision, and have lost since.
    async fn objects_of_releases_elsewhere(
        &self,
        steps: &[Step],
        later: &[ObjectChange],
        notes: &mut Notes,
    ) -> Result<Vec<Step>, Failure> {
        let releases: HashSet<Release> =
            steps.iter().filter_map(|step| Some(Record::of(&step.former)?.release)).collect();
        let is_run = |change: &&ObjectChange| {
            Record::of_change(change).is_some_and(|record| releases.contains(&record.release))
        };
        let Some(last_run) = later.iter().rfind(is_run) else { return Ok(Vec::new()) };

        let mut of_cluster = Notes::default();
        let changes = changes_while_collected(
            self.client,
            self.revision,
            last_run.time,
            self.needs_secrets,
            &mut of_cluster,
        )
        .await?;
        if of_cluster.is_incomplete {
            notes.add([UNSEEN_OBJECTS.to_owned()], true);
        }
        // The user has named only the namespace. What somebody else has deleted outside of it stays deleted.
        let user = |change: &ObjectChange| change.author.as_ref().map(ToString::to_string);
        let users_of_runs: HashSet<_> = later.iter().filter(is_run).map(user).collect();
        let removals = changes.iter().rev().filter(|change| change.is_removal());
        let removed: HashMap<_, _> = removals.map(|change| (change.key(), user(change))).collect();

        let mut first_changes = BTreeMap::new();
        for change in changes
            .iter()
            .filter(|change| change.namespace != self.namespace && removed.contains_key(&change.key()))
        {
            first_changes.entry(change.key()).or_insert(change);
        }

        let mut found = Vec::new();
        for change in first_changes.into_values() {
            if let Some(former) = former_of(change, change.before.as_deref())?
                && Release::of_object(&former.object).is_some_and(|release| releases.contains(&release))
            {
                let mut step = Step::new(former, Action::Create);
                if let remover @ Some(name) = &removed[&change.key()]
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
fn take_final_statuses(steps: &mut [Step], later: &[ObjectChange]) -> Result<(), Failure> {
    let removed = removals_in(later)?.into_iter().map(|(_, removal)| removal.former);
    let finished: HashMap<String, _> = removed
        .filter(rules::has_finished)
        .map(|former| (former.object.uid().to_owned(), former.object))
        .collect();

    for step in steps {
        if let Some(last) = finished.get(step.uid()) {
            rules::set(&mut step.former.object, &["status"], last["status"].clone());
        }
    }
    Ok(())
}
