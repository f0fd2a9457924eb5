//! What exists only because of the selected changes: the objects that they have created, the later dependents of those, and the
//! ReplicaSets of their edits. If these came back, they would start the Pods of the incident, or grant its access.

use super::selection::Role;
use crate::undo::removals::{Removal, former_of};
use crate::undo::rules;
use crate::undo::step::Former;
use pintle_command::failure::Failure;
use pintle_meta::{Object, ObjectMut, Value};
use pintle_reports::history::{ChangeAction, ObjectChange};
use std::collections::{HashMap, HashSet};

/// All objects are known by their UIDs.
#[derive(Default)]
pub(super) struct Offspring {
    created: HashSet<String>,
    edited: HashSet<String>,
    dependents: HashMap<String, Dependent>,
    /// The newest Service with each namespace and name. Endpoints have no reference to it.
    services: HashMap<(String, String), String>,
    /// Namespaces and names of the new StatefulSets. Their claims have no reference to them.
    stateful_sets: Vec<(String, String)>,
    /// The titles of those claims.
    claims: HashMap<String, String>,
}

struct Dependent {
    title: String,
    owners: Vec<String>,
}

impl Offspring {
    pub(super) fn of(changes: &[ObjectChange], roles: &[Role]) -> Result<Offspring, Failure> {
        let mut offspring = Offspring::default();
        for (change, role) in changes.iter().zip(roles) {
            let is_edit = *role == Role::Selected && change.action == ChangeAction::Changed;
            if !is_edit && change.action != ChangeAction::Created {
                continue;
            }

            let Some(former) = former_of(change, change.after.as_deref())? else { continue };
            if is_edit {
                offspring.edited.insert(former.object.uid().to_owned());
            } else {
                offspring.add_new(&former, *role);
            }
        }
        Ok(offspring)
    }

    fn add_new(&mut self, new: &Former, role: Role) {
        let uid = new.object.uid().to_owned();
        let name = (new.object.namespace().to_owned(), new.object.name().to_owned());
        let mut owners = Vec::from_iter(
            new.object.owner_references().iter().map(|owner| owner.text_at(&["uid"]).to_owned()),
        );
        if new.is("Service") {
            self.services.insert(name, uid.clone());
        } else if new.is("Endpoints") {
            owners.extend(self.services.get(&name).cloned());
        } else if new.is("StatefulSet") && role == Role::Selected {
            self.stateful_sets.push(name);
        } else if new.is("PersistentVolumeClaim")
            && role != Role::Selected
            && self.is_claim_of_new_set(&new.object)
        {
            self.claims.insert(uid.clone(), new.title());
        }

        let is_cause =
            |owner: &String| self.contains(owner) || (new.is("ReplicaSet") && self.edited.contains(owner));
        if !owners.is_empty() && owners.iter().all(is_cause) && !rules::holds_data(new) {
            self.dependents.insert(uid, Dependent { title: new.title(), owners });
        } else if role == Role::Selected {
            self.created.insert(uid);
        }
    }

    /// A claim is named after its template and its Pod: `data-web-0`.
    fn is_claim_of_new_set(&self, claim: &Value) -> bool {
        let Some((start, _ordinal)) = claim.name().rsplit_once('-') else { return false };
        let mut sets = self.stateful_sets.iter();
        sets.any(|(namespace, set)| namespace == claim.namespace() && start.ends_with(&format!("-{set}")))
    }

    pub(super) fn contains(&self, uid: &str) -> bool {
        self.created.contains(uid) || self.dependents.contains_key(uid)
    }

    /// A dependent that has got another owner since does not count.
    pub(super) fn has_dependent(&self, object: &Value) -> bool {
        let Some(dependent) = self.dependents.get(object.uid()) else { return false };
        let mut owners = object.owner_references().iter().map(|owner| owner.text_at(&["uid"]));
        owners.all(|owner| self.contains(owner) || dependent.owners.iter().any(|first| first == owner))
    }

    /// An object that the offspring has only adopted comes back without that owner, which will not replace it.
    pub(super) fn release(&self, object: &mut Value) {
        let is_offspring = |owner: &Value| self.contains(owner.text_at(&["uid"]));
        if self.contains(object.uid()) || !object.owner_references().iter().any(is_offspring) {
            return;
        }

        let others =
            Vec::from_iter(object.owner_references().iter().filter(|owner| !is_offspring(owner)).cloned());
        if others.is_empty() {
            object.remove_meta("ownerReferences");
        } else {
            object.set_meta("ownerReferences", Value::from_iter(others));
        }
    }

    /// If the change deletes an older object that the offspring controls, or scales it, this returns that object as it
    /// was before. For example, a new Deployment adopts an older ReplicaSet, and scales it down.
    pub(super) fn harmed_by(&self, change: &ObjectChange) -> Result<Option<Former>, Failure> {
        let Some(before) = former_of(change, change.before.as_deref())? else { return Ok(None) };
        let is_controlled = before.controller().is_some_and(|owner| self.contains(owner.text_at(&["uid"])));
        let uid = before.object.uid();
        if !is_controlled
            || self.contains(uid)
            || self.claims.contains_key(uid)
            || rules::is_terminating(&before.object)
        {
            return Ok(None);
        }

        let after = former_of(change, change.after.as_deref())?;
        let is_scaled =
            after.is_some_and(|after| after.object["spec"]["replicas"] != before.object["spec"]["replicas"]);
        Ok((change.is_removal() || is_scaled).then_some(before))
    }

    /// A sentence for each claim of a new StatefulSet, and for each dependent that has outlived its owners, as after
    /// `kubectl delete --cascade=orphan`.
    pub(super) fn notes_on_leftovers(&self, removals: &[Removal]) -> Vec<String> {
        let removed: HashSet<&str> = removals.iter().map(|removal| removal.former.object.uid()).collect();
        let is_gone_for_good = |owner: &String| self.contains(owner) && removed.contains(owner.as_str());

        let mut notes = Vec::new();
        for (uid, Dependent { title, owners }) in &self.dependents {
            if !removed.contains(uid.as_str()) && owners.iter().all(is_gone_for_good) {
                notes.push(format!(
                    "{title} has outlived an owner that these changes created. The revert does not delete it."
                ));
            }
        }
        for (uid, title) in &self.claims {
            if !removed.contains(uid.as_str()) {
                notes.push(format!(
                    "{title} was made for a StatefulSet that these changes created. It stays, because it may hold data."
                ));
            }
        }
        notes.sort();
        notes
    }
}
