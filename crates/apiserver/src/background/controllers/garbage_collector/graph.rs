//! Which objects name which owners, according to the watch events so far. It does no I/O.

use super::super::lister::Key;
use super::{FOREGROUND, ORPHAN};
use pintle_meta::{Object, Str, Value};
use std::collections::{BTreeMap, HashMap};

#[derive(Debug, Default)]
pub(super) struct Graph {
    /// UIDs of the owners of each object that has any, each with its `blockOwnerDeletion`.
    references: BTreeMap<Key, Vec<(Str, bool)>>,
    /// The owners that they name, by UID.
    owners: HashMap<Str, Owner>,
    /// Objects that wait for a finalizer of the garbage collector, by UID.
    finalizing: HashMap<Str, Key>,
}

#[derive(Debug, Default)]
struct Owner {
    dependents: BTreeMap<Key, bool>,
    /// The namespace in which its deletion was seen; "" for a cluster-scoped object.
    deleted_in: Option<Str>,
}

impl Graph {
    /// Takes the current state of an object; null if it has no owners and is not terminating. Returns the objects to check.
    pub(super) fn update(&mut self, key: &Key, object: &Value) -> Vec<Key> {
        let reference = |reference: &Value| {
            (reference.text_at(&["uid"]).into(), reference["blockOwnerDeletion"] == Value::Bool(true))
        };
        let now: Vec<(Str, bool)> = object.owner_references().iter().map(reference).collect();
        let mut affected = Vec::new();
        if self.references.get(key).map_or(&[][..], Vec::as_slice) != now {
            affected = self.replace_references(key, now);
            affected.push(key.clone());
        }
        if object.deletion_timestamp().is_some()
            && object.finalizers().any(|finalizer| [FOREGROUND, ORPHAN].contains(&finalizer))
        {
            if self.finalizing.insert(object.uid().into(), key.clone()).is_none() {
                affected.extend(
                    self.dependents(object.uid(), &key.namespace).map(|(dependent, _)| dependent.clone()),
                );
            }
            affected.push(key.clone());
        } else {
            self.finalizing.remove(object.uid());
        }
        affected
    }

    /// Takes the deletion of an object. Returns the objects to check.
    pub(super) fn remove(&mut self, key: &Key, uid: &str) -> Vec<Key> {
        self.finalizing.remove(uid);
        let mut affected = self.replace_references(key, Vec::new());
        if let Some(owner) = self.owners.get_mut(uid) {
            owner.deleted_in = Some(key.namespace.clone());
            affected.extend(owner.dependents.keys().cloned());
        }
        affected
    }

    /// Forgets the objects of a resource whose watch has ended. Returns the owners that waited for them.
    pub(super) fn forget(&mut self, group: &str, plural: &str) -> Vec<Key> {
        let is_of_it = |key: &Key| key.group == group && key.plural == plural;
        self.finalizing.retain(|_, key| !is_of_it(key));
        let own: Vec<Key> = self.references.keys().filter(|key| is_of_it(key)).cloned().collect();
        own.iter().flat_map(|key| self.replace_references(key, Vec::new())).collect()
    }

    /// All objects that have owners or wait for dependents.
    pub(super) fn all(&self) -> Vec<Key> {
        self.references.keys().chain(self.finalizing.values()).cloned().collect()
    }

    /// Dependents of an owner in `namespace`, with their `blockOwnerDeletion`. A reference from another namespace is invalid.
    pub(super) fn dependents<'a>(
        &'a self,
        uid: &str,
        namespace: &'a str,
    ) -> impl Iterator<Item = (&'a Key, bool)> + use<'a> {
        let all = self.owners.get(uid).into_iter().flat_map(|owner| &owner.dependents);
        all.filter(move |(key, _)| namespace.is_empty() || key.namespace == namespace)
            .map(|(key, blocks)| (key, *blocks))
    }

    /// Whether a dependent in `namespace` could have this owner, and its deletion was seen. Its kind may be unknown by now.
    pub(super) fn was_deleted(&self, uid: &str, namespace: &str) -> bool {
        let deleted_in = self.owners.get(uid).and_then(|owner| owner.deleted_in.as_ref());
        deleted_in.is_some_and(|own| own.is_empty() || own == namespace)
    }

    /// Whether a dependent of this owner waits for its own dependents, which may be a cycle.
    pub(super) fn has_finalizing_dependent(&self, uid: &str) -> bool {
        self.owners
            .get(uid)
            .is_some_and(|owner| self.finalizing.values().any(|key| owner.dependents.contains_key(key)))
    }

    /// Returns the former owners that wait for their dependents.
    fn replace_references(&mut self, key: &Key, now: Vec<(Str, bool)>) -> Vec<Key> {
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
        before.iter().filter_map(|(uid, _)| self.finalizing.get(uid).cloned()).collect()
    }
}
