//! Managed fields after a create or update: the manager owns the fields that it changed. The number of managers that
//! update is limited.
//!
//! Most updates leave the fields of most managers as they are, also those of the writer. Such entries keep
//! their FieldsV1, and only the others are parsed and printed.

use super::change::{ChangedFields, Changes, Live, ManagedFieldsError, Write, reconcile_all};
use super::compare::NewDocument;
use super::fields_v1_scan::count_written;
use super::managers::{self, Entry, ManagedFields, ManagedSet, Manager};
use super::{FieldSet, unowned};
use crate::decode;
use crate::object_meta::set_meta;
use pintle_meta::{Object, ObjectMut, Str, UngatedChange, Value};

/// Sets the managed fields of `object`, which replaces `live` (a zero document if the object is new).
///
/// If they cannot be computed, they are removed, as in kube-apiserver. Since Kubernetes 1.37, those of `live` stay.
///
/// Upstream: internal.FieldManager.UpdateNoErrors
pub fn update(write: &Write<'_>, live: &Value, object: &mut Value) {
    let mut live = live.clone();
    let stored = live.remove_meta("managedFields");
    let sent = object.remove_meta("managedFields");

    // Requests to a subresource cannot set managed fields.
    let requested = if write.subresource.is_empty() { sent } else { None };
    let update = Update { write, writer: write.writer(false), live: &live, object };
    let list = match update.entries_after(requested, stored.clone()) {
        Ok(entries) => managers::to_list(entries),
        Err(_) if UngatedChange::FailedTrackingKeepsManagedFields.applies(write.kubernetes) => stored,
        Err(_) => None,
    };

    if let Some(list) = list {
        set_meta(write.schema, object, "managedFields", list);
    }
}

/// Managed fields in which the writer owns all of `object`, which has no managed fields.
///
/// # Errors
/// A list item has no key.
pub(super) fn created(write: &Write<'_>, object: &Value) -> Result<ManagedFields, ManagedFieldsError> {
    let update = Update { write, writer: write.writer(false), live: &decode::zero(write.schema), object };

    let mut managers = ManagedFields::default();
    update.add_to_writer(&mut managers, update.changed_fields()?.written);
    Ok(managers)
}

/// Replacement of `live` by `object`, both without managed fields.
struct Update<'a> {
    write: &'a Write<'a>,
    writer: Manager,
    live: &'a Value,
    object: &'a Value,
}

/// Managers before an update.
#[derive(Default)]
struct Managers {
    /// Those whose fields stay as they are.
    kept: Vec<Entry>,
    parsed: ManagedFields,
}

impl Update<'_> {
    /// Entries after the update, in any order. It starts from the `requested` ones if they are valid, and else
    /// from the `stored` ones.
    fn entries_after(
        &self,
        requested: Option<Value>,
        stored: Option<Value>,
    ) -> Result<Vec<Entry>, ManagedFieldsError> {
        // After a reset only an apply adds managed fields again.
        let exists = !self.live.uid().is_empty();
        if exists && requested.is_none() && stored.is_none() {
            return Ok(Vec::new());
        }

        let changed = self.changed_fields()?;
        let read = |list: Option<Value>| self.read_managers(list?.as_list()?, &changed);
        let Managers { mut kept, mut parsed } = read(requested).or_else(|| read(stored)).unwrap_or_default();
        if exists && kept.is_empty() && parsed.0.is_empty() {
            return Ok(Vec::new());
        }

        reconcile_all(self.write, &mut parsed);

        // An update must work while a conversion webhook is down. Most fields have the same path in all
        // versions, and one that doesn't only gets a second manager.
        let live = Live::new(self.write, self.live, &parsed);
        let others = live.and_then(|live| live.changes_in_other_versions(self.write, self.object, &parsed));
        let changes = Changes { in_write_version: changed, others: others.unwrap_or_default() };
        changes.take_from(&mut parsed, None);

        let written = changes.in_write_version.written;
        // A kept entry of the writer has all written fields already, so only its time changes.
        match kept.iter_mut().find(|entry| entry.manager == self.writer) {
            Some(_) if written.is_empty() => {}
            Some(entry) => entry.time = self.write.now.into(),
            None => self.add_to_writer(&mut parsed, written),
        }
        cap_managers(&mut parsed);

        kept.extend(parsed.entries());
        Ok(kept)
    }

    /// Changes in the version of the write. The writer gets all written fields: those that cannot have a
    /// manager count as removed.
    fn changed_fields(&self) -> Result<ChangedFields, ManagedFieldsError> {
        let changed =
            ChangedFields::between(self.write.schema, self.live, self.object, NewDocument::Decoded)?;
        let ChangedFields { written, removed } = changed.without(self.write.ignored);

        let removed = removed.union(written.intersection(unowned()));
        Ok(ChangedFields { written: written.difference(unowned()), removed })
    }

    /// `None` if kube-apiserver rejects one of the entries.
    fn read_managers(&self, entries: &[Value], changed: &ChangedFields) -> Option<Managers> {
        let mut managers = Managers::default();
        if managers::is_reset(entries) {
            return Some(managers);
        }

        // The writer may be one more, and any manager may then be merged with another.
        let may_exceed_cap = entries.len() >= UPDATERS_MAX;
        for document in entries {
            let entry = Entry::read(document)?;

            // Of several entries of a manager the last one counts.
            managers.kept.retain(|earlier| earlier.manager != entry.manager);
            managers.parsed.0.remove(&entry.manager);

            if !may_exceed_cap && self.keeps_fields(&entry, changed) {
                managers.kept.push(entry);
            } else {
                managers.parsed.insert(entry)?;
            }
        }
        Some(managers)
    }

    /// Whether it is certain that the FieldsV1 of `entry` is valid, and the same after the update.
    fn keeps_fields(&self, entry: &Entry, changed: &ChangedFields) -> bool {
        if entry.api_version != self.write.api_version {
            return false;
        }

        let written_afterwards = if entry.manager == self.writer { changed.written.len() } else { 0 };
        count_written(&entry.fields_v1, self.write.schema, changed) == Some(written_afterwards)
    }

    fn add_to_writer(&self, managers: &mut ManagedFields, written: FieldSet) {
        if written.is_empty() {
            return;
        }

        let previous_fields =
            managers.0.remove(&self.writer).map(|manager_set| manager_set.fields).unwrap_or_default();
        let manager_set = ManagedSet {
            fields: previous_fields.union(written),
            api_version: self.write.api_version.into(),
            time: self.write.now.into(),
        };
        managers.0.insert(self.writer.clone(), manager_set);
    }
}

/// Maximum number of managers that update.
const UPDATERS_MAX: usize = 10;
/// Name of the merged managers.
const OLD_UPDATES_MANAGER: &str = "ancient-changes";

/// Merges the oldest managers that update, by version, until the limit is met. Like kube-apiserver's
/// capManagersManager.
fn cap_managers(managers: &mut ManagedFields) {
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
