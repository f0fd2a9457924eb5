//! The last line of `pintle history`: the command that undoes what it has shown. The command names revisions, so it means
//! the same when it is run later. It only prints a plan.

use super::HistoryArgs;
use crate::history_client::{HistoryClient, object_arguments, shell_word};
use crate::undo::is_own_manager;
use pintle_reports::history::{ChangeAction, ObjectChange};
use std::collections::BTreeMap;

/// Most objects that get a command each.
const OBJECTS_MAX: usize = 20;

/// The shown changes that are not those of controllers, which no revert selects.
#[derive(Default)]
pub(super) struct UndoCommand {
    /// The revisions of the whole list. A run of Helm may begin and end with changes that it does not show.
    listed: Option<[u64; 2]>,
    all: Option<Period>,
    last: Option<Period>,
    /// Whether the last change has left its object marked for deletion.
    is_being_deleted: bool,
    /// The last deleted Namespace, as `namespaces/NAME`, unless it was created again.
    deleted_namespace: Option<String>,
    /// By namespace and object. It has at most one more than [`OBJECTS_MAX`].
    by_object: BTreeMap<(String, String), Period>,
}

#[derive(Clone, Copy)]
struct Period {
    first: u64,
    last: u64,
    has_creation: bool,
}

impl Period {
    fn of(change: &ObjectChange) -> Period {
        let has_creation = change.action == ChangeAction::Created;
        Period { first: change.revision, last: change.revision, has_creation }
    }

    fn then(self, later: Period) -> Period {
        Period { first: self.first, last: later.last, has_creation: self.has_creation || later.has_creation }
    }

    fn flags(self, args: &HistoryArgs) -> String {
        let users = args
            .user
            .as_ref()
            .map_or("--all-users".to_owned(), |user| format!("--user={}", shell_word(user)));
        let deletion = if self.has_creation { " --delete-created" } else { "" };
        format!("{users} --since revision={} --until revision={}{deletion}", self.first - 1, self.last)
    }
}

impl UndoCommand {
    pub(super) fn add_page(&mut self, revisions: Option<[u64; 2]>) {
        self.listed = revisions.map(|[after, last]| [self.listed.map_or(after, |[first, _]| first), last]);
    }

    /// Takes the changes oldest first.
    pub(super) fn add(&mut self, change: &ObjectChange) {
        if change.object.starts_with("namespaces/") && change.is_removal() {
            self.deleted_namespace = Some(change.object.clone());
        } else if change.action == ChangeAction::Created {
            self.deleted_namespace.take_if(|deleted| *deleted == change.object);
        }
        if change.is_by_controller || change.action == ChangeAction::Existed {
            return;
        }

        // No revert selects the writes of an earlier one, and it can't go back beyond them.
        if change.managers.iter().any(|manager| is_own_manager(manager)) {
            self.last = None;
            return;
        }

        let period = Period::of(change);
        self.all = Some(self.all.map_or(period, |all| all.then(period)));
        // The end of a deletion is a part of the change that has begun it.
        let is_being_deleted = self.is_being_deleted;
        self.last = self.last.filter(|_| is_being_deleted).map(|last| last.then(period)).or(Some(period));
        self.is_being_deleted = change.action == ChangeAction::Terminating
            || (is_being_deleted && change.action == ChangeAction::Changed);

        let key = (change.namespace.clone(), change.object.clone());
        if let Some(known) = self.by_object.get_mut(&key) {
            *known = known.then(period);
        } else if self.by_object.len() <= OBJECTS_MAX {
            self.by_object.insert(key, period);
        }
    }

    /// Whether the deletion of this Namespace is all there is to undo. If the list has its creation too, a revert would undo both,
    /// and bring nothing back.
    fn needs_only_undelete(&self, deleted: &str, args: &HistoryArgs) -> bool {
        let period = self.by_object.get(&(String::new(), deleted.to_owned()));
        !args.all_namespaces && period.is_some_and(|period| period.has_creation || self.by_object.len() == 1)
    }

    /// `is_list` is false for the changes of one object.
    pub(super) fn lines(&self, client: &HistoryClient, args: &HistoryArgs, is_list: bool) -> Vec<String> {
        let Some(all) = self.all else { return Vec::new() };
        if let Some(deleted) =
            self.deleted_namespace.as_ref().filter(|deleted| self.needs_only_undelete(deleted, args))
        {
            let command = client.advice.pintle(&format!("undelete {}", shell_word(deleted)));
            return vec![format!("To bring the namespace back: {command}")];
        }

        let revert = |scope: &str, period: Period| {
            client.advice.pintle(&format!("revert {scope} {}", period.flags(args)))
        };
        let mut objects = self
            .by_object
            .iter()
            .map(|((namespace, object), period)| (object_arguments(object, namespace), *period));

        if !is_list {
            let command = objects.next().zip(self.last).map(|((object, _), last)| revert(&object, last));
            return Vec::from_iter(command.map(|command| format!("To undo the last change: {command}")));
        }

        // A revert can't select by resource, or only deletions.
        let is_subset = args.deleted || !args.object.is_empty();
        if is_subset && self.by_object.len() <= OBJECTS_MAX {
            let commands = objects.map(|(object, period)| format!("  {}", revert(&object, period)));
            return ["To undo these changes:".to_owned()].into_iter().chain(commands).collect();
        }

        let is_everywhere = args.all_namespaces
            || self.by_object.keys().any(|(namespace, object)| {
                *namespace != client.namespace && *object != format!("namespaces/{}", client.namespace)
            });
        let scope = if is_everywhere {
            "-A".to_owned()
        } else {
            shell_word(&format!("namespace/{}", client.namespace))
        };
        let all = self.listed.map_or(all, |[after, last]| Period { first: after + 1, last, ..all });
        let what = if is_subset { "these changes, and the others of that time" } else { "these changes" };
        vec![format!("To undo {what}: {}", revert(&scope, all))]
    }
}
