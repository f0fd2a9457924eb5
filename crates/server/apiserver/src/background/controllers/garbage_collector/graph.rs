//! Which objects name which owners, according to the watch events so far. It does no I/O.

use super::super::lister::Key;
use super::{FOREGROUND, awaited_finalizer, is_blocking};
use pintle_meta::{GroupResource, GroupVersionKind, Object, Str, Value};
use std::collections::{BTreeMap, BTreeSet, HashMap};

#[derive(Debug, Default)]
pub(super) struct Graph {
    /// The owner references of each object that has any.
    references: BTreeMap<Key, Vec<Reference>>,
    /// The owners that they name, by UID.
    owners: HashMap<Str, Owner>,
    /// Objects that wait for a finalizer of the garbage collector, by UID.
    finalizing: HashMap<Str, Finalizing>,
    /// Objects whose invalid references have been reported.
    reported: BTreeSet<Key>,
    /// Objects that can't be decrypted or decoded, so that their owners are unknown.
    unreadable: BTreeSet<Key>,
}

/// The part of an owner reference that the graph needs.
#[derive(Debug, PartialEq)]
struct Reference {
    uid: Str,
    blocks_owner_deletion: bool,
}

impl Reference {
    fn from_document(reference: &Value) -> Reference {
        Reference { uid: reference.text_at(&["uid"]).into(), blocks_owner_deletion: is_blocking(reference) }
    }
}

#[derive(Debug, Default)]
struct Owner {
    /// Each with its `blockOwnerDeletion`.
    dependents: BTreeMap<Key, bool>,
    /// The object with this UID, if its deletion was seen.
    deleted: Option<DeletedOwner>,
}

#[derive(Debug)]
struct DeletedOwner {
    key: Key,
    /// In the preferred version.
    kind: GroupVersionKind,
}

#[derive(Debug)]
struct Finalizing {
    key: Key,
    finalizer: &'static str,
}

impl Graph {
    /// Takes the current state of an object; null if it has no owners and is not terminating. Returns the
    /// objects to check.
    pub(super) fn update(&mut self, key: &Key, object: &Value) -> Vec<Key> {
        let references: Vec<Reference> =
            object.owner_references().iter().map(Reference::from_document).collect();
        let known_references = self.references.get(key).map(Vec::as_slice).unwrap_or_default();

        let mut affected = Vec::new();
        if known_references != references {
            affected = self.replace_references(key, references);
            affected.push(key.clone());
        }

        let Some(finalizer) = awaited_finalizer(object) else {
            self.finalizing.remove(object.uid());
            return affected;
        };

        let previous =
            self.finalizing.insert(object.uid().into(), Finalizing { key: key.clone(), finalizer });
        if previous.is_none_or(|previous| previous.finalizer != finalizer) {
            affected.extend(self.dependents(object.uid()).cloned());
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
            owner.deleted = Some(DeletedOwner { key: key.clone(), kind: kind() });
            affected.extend(owner.dependents.keys().cloned());
        }
        affected
    }

    /// Notes whether an object exists that can't be decrypted or decoded.
    pub(super) fn set_unreadable(&mut self, key: Key, is_unreadable: bool) {
        if is_unreadable {
            self.unreadable.insert(key);
        } else {
            self.unreadable.remove(&key);
        }
    }

    /// An object that can't be decrypted or decoded, and may be a dependent of an owner in `namespace`.
    pub(super) fn unreadable_in(&self, namespace: &str) -> Option<Key> {
        self.unreadable.iter().find(|key| namespace.is_empty() || key.namespace == namespace).cloned()
    }

    /// Forgets the objects of a resource whose watch has ended. Returns the owners that waited for them.
    pub(super) fn forget(&mut self, resource: &GroupResource) -> Vec<Key> {
        let is_of_resource = |key: &Key| key.group == resource.group && key.plural == resource.resource;
        self.finalizing.retain(|_, finalizing| !is_of_resource(&finalizing.key));
        self.unreadable.retain(|key| !is_of_resource(key));

        let dependents: Vec<Key> =
            self.references.keys().filter(|key| is_of_resource(key)).cloned().collect();
        let mut waiting_owners = Vec::new();
        for key in &dependents {
            waiting_owners.extend(self.replace_references(key, Vec::new()));
        }
        waiting_owners
    }

    /// All objects that have owners or wait for dependents.
    pub(super) fn all(&self) -> Vec<Key> {
        let finalizing = self.finalizing.values().map(|finalizing| &finalizing.key);
        self.references.keys().chain(finalizing).cloned().collect()
    }

    pub(super) fn dependents<'a>(&'a self, uid: &str) -> impl Iterator<Item = &'a Key> + use<'a> {
        self.owners.get(uid).into_iter().flat_map(|owner| owner.dependents.keys())
    }

    /// Whether a dependent of this owner has `blockOwnerDeletion`.
    pub(super) fn has_blocking_dependent(&self, uid: &str) -> bool {
        self.owners.get(uid).is_some_and(|owner| owner.dependents.values().any(|blocks| *blocks))
    }

    /// Whether the deletion of exactly the object was seen that a dependent in `namespace` names. Its kind
    /// may be unknown by now.
    ///
    /// Upstream: GarbageCollector.absentOwnerCache
    pub(super) fn was_deleted(&self, reference: &Value, namespace: &str) -> bool {
        let text = |field: &str| reference.text_at(&[field]);

        let deleted = self.owners.get(text("uid")).and_then(|owner| owner.deleted.as_ref());
        let Some(DeletedOwner { key, kind }) = deleted else { return false };

        (key.namespace.is_empty() || key.namespace == namespace)
            && key.name == text("name")
            && kind.kind == text("kind")
            && kind.group_version().to_string() == text("apiVersion")
    }

    /// Whether a dependent of this owner waits for its own dependents, which may be a cycle.
    pub(super) fn has_waiting_dependent(&self, uid: &str) -> bool {
        let Some(owner) = self.owners.get(uid) else { return false };
        self.finalizing.values().any(|finalizing| {
            finalizing.finalizer == FOREGROUND && owner.dependents.contains_key(&finalizing.key)
        })
    }

    /// Whether this is the first call for the object since its references changed.
    pub(super) fn begin_report(&mut self, key: &Key) -> bool {
        if !self.references.contains_key(key) {
            return false;
        }
        self.reported.insert(key.clone())
    }

    /// Returns the former owners that wait for their dependents.
    fn replace_references(&mut self, key: &Key, new: Vec<Reference>) -> Vec<Key> {
        self.reported.remove(key);
        let old = self.references.remove(key).unwrap_or_default();

        for reference in &new {
            let owner = self.owners.entry(reference.uid.clone()).or_default();
            owner.dependents.insert(key.clone(), reference.blocks_owner_deletion);
        }
        for reference in &old {
            let is_kept = new.iter().any(|kept| kept.uid == reference.uid);
            if !is_kept {
                self.remove_dependent(&reference.uid, key);
            }
        }
        if !new.is_empty() {
            self.references.insert(key.clone(), new);
        }

        let waiting_owners = old.iter().filter_map(|reference| self.finalizing.get(&reference.uid));
        waiting_owners.map(|owner| owner.key.clone()).collect()
    }

    /// An owner leaves the graph with its last dependent.
    fn remove_dependent(&mut self, owner_uid: &str, dependent: &Key) {
        let Some(owner) = self.owners.get_mut(owner_uid) else { return };

        owner.dependents.remove(dependent);
        if owner.dependents.is_empty() {
            self.owners.remove(owner_uid);
        }
    }
}
