//! Which objects name which owners, according to the watch events so far. It does no I/O.

use super::super::lister::Key;
use super::{FOREGROUND, awaited_finalizer, is_blocking};
use pintle_meta::{GroupResource, GroupVersionKind, Object, Str, Value};
use std::collections::{BTreeMap, BTreeSet, HashMap};

#[derive(Debug, Default)]
pub(super) struct Graph {
    /// UIDs of the owners of each object that has any, each with its `blockOwnerDeletion`.
    references: BTreeMap<Key, Vec<(Str, bool)>>,
    /// The owners that they name, by UID.
    owners: HashMap<Str, Owner>,
    /// Objects that wait for a finalizer of the garbage collector, by UID, with that finalizer.
    finalizing: HashMap<Str, (Key, &'static str)>,
    /// Objects whose invalid references have been reported.
    reported: BTreeSet<Key>,
    /// Objects that can't be decrypted, so that their owners are unknown.
    undecryptable: BTreeSet<Key>,
}

#[derive(Debug, Default)]
struct Owner {
    dependents: BTreeMap<Key, bool>,
    /// The object with this UID whose deletion was seen, and its kind in the preferred version.
    deleted: Option<(Key, GroupVersionKind)>,
}

impl Graph {
    /// Takes the current state of an object; null if it has no owners and is not terminating. Returns the objects to check.
    pub(super) fn update(&mut self, key: &Key, object: &Value) -> Vec<Key> {
        let reference = |reference: &Value| (reference.text_at(&["uid"]).into(), is_blocking(reference));
        let now: Vec<(Str, bool)> = object.owner_references().iter().map(reference).collect();
        let mut affected = Vec::new();
        if self.references.get(key).map_or(&[][..], Vec::as_slice) != now {
            affected = self.replace_references(key, now);
            affected.push(key.clone());
        }

        let Some(finalizer) = awaited_finalizer(object) else {
            self.finalizing.remove(object.uid());
            return affected;
        };
        let before = self.finalizing.insert(object.uid().into(), (key.clone(), finalizer));
        if before.is_none_or(|(_, before)| before != finalizer) {
            affected.extend(self.dependents(object.uid()).map(|(dependent, _)| dependent.clone()));
        }
        affected.push(key.clone());
        affected
    }

    /// Takes the deletion of an object. Returns the objects to check.
    pub(super) fn remove(
        &mut self,
        key: &Key,
        uid: &str,
        kind: impl FnOnce() -> GroupVersionKind,
    ) -> Vec<Key> {
        self.finalizing.remove(uid);
        let mut affected = self.replace_references(key, Vec::new());
        if let Some(owner) = self.owners.get_mut(uid) {
            owner.deleted = Some((key.clone(), kind()));
            affected.extend(owner.dependents.keys().cloned());
        }
        affected
    }

    /// Notes whether an object exists that can't be decrypted.
    pub(super) fn set_undecryptable(&mut self, key: Key, is_undecryptable: bool) {
        if is_undecryptable {
            self.undecryptable.insert(key);
        } else {
            self.undecryptable.remove(&key);
        }
    }

    /// An object that can't be decrypted, and may be a dependent of an owner in `namespace`.
    pub(super) fn undecryptable_in(&self, namespace: &str) -> Option<Key> {
        self.undecryptable.iter().find(|key| namespace.is_empty() || key.namespace == namespace).cloned()
    }

    /// Forgets the objects of a resource whose watch has ended. Returns the owners that waited for them.
    pub(super) fn forget(&mut self, resource: &GroupResource) -> Vec<Key> {
        let is_of_it = |key: &Key| key.group == resource.group && key.plural == resource.resource;
        self.finalizing.retain(|_, (key, _)| !is_of_it(key));
        self.undecryptable.retain(|key| !is_of_it(key));
        let own: Vec<Key> = self.references.keys().filter(|key| is_of_it(key)).cloned().collect();
        own.iter().flat_map(|key| self.replace_references(key, Vec::new())).collect()
    }

    /// All objects that have owners or wait for dependents.
    pub(super) fn all(&self) -> Vec<Key> {
        self.references.keys().chain(self.finalizing.values().map(|(key, _)| key)).cloned().collect()
    }

    /// Dependents of an owner, with their `blockOwnerDeletion`.
    pub(super) fn dependents<'a>(&'a self, uid: &str) -> impl Iterator<Item = (&'a Key, bool)> + use<'a> {
        let all = self.owners.get(uid).into_iter().flat_map(|owner| &owner.dependents);
        all.map(|(key, blocks)| (key, *blocks))
    }

    /// Whether the deletion of exactly the object was seen that a dependent in `namespace` names. Its kind may
    /// be unknown by now.
    ///
    /// Upstream: GarbageCollector.absentOwnerCache
    pub(super) fn was_deleted(&self, reference: &Value, namespace: &str) -> bool {
        let text = |field: &str| reference.text_at(&[field]);
        let deleted = self.owners.get(text("uid")).and_then(|owner| owner.deleted.as_ref());
        deleted.is_some_and(|(key, kind)| {
            (key.namespace.is_empty() || key.namespace == namespace)
                && key.name == text("name")
                && kind.kind == text("kind")
                && kind.group_version().to_string() == text("apiVersion")
        })
    }

    /// Whether a dependent of this owner waits for its own dependents, which may be a cycle.
    pub(super) fn has_waiting_dependent(&self, uid: &str) -> bool {
        let Some(owner) = self.owners.get(uid) else { return false };
        let mut finalizing = self.finalizing.values();
        finalizing.any(|(key, finalizer)| *finalizer == FOREGROUND && owner.dependents.contains_key(key))
    }

    /// Whether this is the first call for the object since its references changed.
    pub(super) fn begin_report(&mut self, key: &Key) -> bool {
        self.references.contains_key(key) && self.reported.insert(key.clone())
    }

    /// Returns the former owners that wait for their dependents.
    fn replace_references(&mut self, key: &Key, now: Vec<(Str, bool)>) -> Vec<Key> {
        self.reported.remove(key);
        let before = self.references.remove(key).unwrap_or_default();
        for (uid, blocks) in &now {
            self.owners.entry(uid.clone()).or_default().dependents.insert(key.clone(), *blocks);
        }
        for (uid, _) in before.iter().filter(|(uid, _)| now.iter().all(|(kept, _)| kept != uid)) {
            let is_unused = self.owners.get_mut(uid).is_some_and(|owner| {
                owner.dependents.remove(key);
                owner.dependents.is_empty()
            });
            if is_unused {
                self.owners.remove(uid);
            }
        }
        if !now.is_empty() {
            self.references.insert(key.clone(), now);
        }
        before.iter().filter_map(|(uid, _)| self.finalizing.get(uid)).map(|(key, _)| key.clone()).collect()
    }
}
