//! What has happened since a plan was saved, and left no trace in its objects. For example, somebody has created and deleted
//! one of them.

use crate::history_client::{HistoryClient, Notes, since};
use crate::undo::helm::{Record, Release};
use crate::undo::removals::{former_of, is_replacing, read_changes};
use crate::undo::step::Step;
use crate::undo::{is_own_manager, rules};
use pintle_command::failure::{Failure, failed};
use pintle_meta::Object;
use pintle_reports::history::{ChangeAction, ObjectChange, When};
use std::collections::{BTreeSet, HashSet};

#[derive(Default)]
pub(in crate::undo) struct LaterChanges {
    /// Paths of the objects that people have written.
    written: HashSet<String>,
    /// Paths of the objects that an earlier run has deleted, to replace them.
    replaced: HashSet<String>,
    /// Releases whose records they have written.
    releases: HashSet<Release>,
}

impl LaterChanges {
    /// A plan outlives the history, so a lack of it is only a note.
    pub(super) async fn read(
        client: &HistoryClient,
        caller: Option<&str>,
        steps: &[Step],
        revision: u64,
        notes: &mut Notes,
    ) -> Result<LaterChanges, Failure> {
        let namespaces: BTreeSet<&str> = steps.iter().map(|step| step.former.object.namespace()).collect();
        let scopes: Vec<_> = if namespaces.contains("") {
            vec![("allNamespaces", "true".to_owned())]
        } else {
            namespaces.into_iter().map(|namespace| ("namespace", namespace.to_owned())).collect()
        };

        let mut later = LaterChanges::default();
        let mut gaps = Notes::default();
        for scope in scopes {
            match read_changes(client, vec![scope, since(When::Revision(revision))], &mut gaps, |_| false)
                .await
            {
                Ok(changes) => changes.iter().try_for_each(|change| later.add(change, caller))?,
                Err(failure) => gaps.add_omission(failure.to_string().lines().next().unwrap_or_default()),
            }
        }

        if gaps.is_incomplete {
            let reasons = gaps.sentences.join(" ");
            notes.add_remark(format!(
                "History does not show all that others have done since the plan was saved: {reasons}"
            ));
        }
        Ok(later)
    }

    fn add(&mut self, change: &ObjectChange, caller: Option<&str>) -> Result<(), Failure> {
        // A deletion has no field manager.
        let is_of_earlier_run = if change.is_removal() {
            change.author.as_ref().is_none_or(|author| Some(author.user.as_str()) == caller)
        } else {
            change.managers.iter().any(|manager| is_own_manager(manager))
        };
        let written = former_of(change, change.after.as_deref().or(change.before.as_deref()))?;
        let Some(written) = written
            .filter(|written| !change.is_by_controller && !rules::is_plain_default_account(&written.object))
        else {
            return Ok(());
        };

        if is_of_earlier_run && is_replacing(change)? {
            self.replaced.insert(written.path().map_err(failed)?);
        }

        // If an earlier run has created an object, and it is missing again, somebody has deleted it on purpose.
        if !is_of_earlier_run || change.action == ChangeAction::Created {
            self.written.insert(written.path().map_err(failed)?);
        }
        if !is_of_earlier_run && Record::of(&written).is_some() {
            self.releases.extend(Release::of(&written));
        }
        Ok(())
    }

    /// Whether history shows that an earlier run, and nobody else, has deleted the object that has to make room.
    pub(super) fn has_begun_to_replace(&self, step: &Step) -> bool {
        step.former.path().is_ok_and(|path| self.replaced.contains(&path))
    }

    /// Why the write of this step must not be made any more.
    pub(super) fn objection(&self, step: &Step) -> Option<&'static str> {
        if Release::of(&step.former).is_some_and(|release| self.releases.contains(&release)) {
            return Some("Helm has changed its release since the plan was saved");
        }

        let is_written = step.former.path().is_ok_and(|path| self.written.contains(&path));
        is_written.then_some("somebody has written or deleted it since the plan was saved")
    }
}
