//! Dependents of an owner that is deleted, of one that stays, and of both.
//!
//! Owners are ConfigMaps and dependents are Leases, so that a garbage collector learns of them from different
//! watches.
//!
//! There is only one level of owners. A garbage collector that deletes without a resourceVersion loses the
//! race with an adoption.

use super::collection::{Collection, listed, target_name};
use super::rounds::{Rounds, Wait, race};
use crate::client::{Client, DOMAIN, Request};
use crate::error::Error;
use crate::history::{Call, Recording};
use crate::metadata::{finalizers_of, name_of, uid_of};
use crate::options::Scenario;
use crate::violation::{Findings, Guarantee};
use http::Method;
use rand::Rng;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const REQUESTS_PER_ROUND: usize = 12;

/// The `propagationPolicy` with which a round deletes its owner.
const POLICIES: [&str; 3] = ["Background", "Orphan", "Foreground"];

/// The objects of one round.
struct Family<'a> {
    owners: &'a Collection,
    dependents: &'a Collection,
    round: usize,
}

pub(super) async fn run(mut client: Client) -> Result<(), Error> {
    let namespace = client.create_namespace("owners").await?;
    let owners = Collection::core(&namespace, "configmaps");
    let dependents = Collection::leases(&namespace);

    let mut rounds = Rounds::new(REQUESTS_PER_ROUND, POLICIES.len());
    while let Some(round) = rounds.next(&mut client).await {
        let family = Family { owners: &owners, dependents: &dependents, round };
        family.run(&mut client, POLICIES[round % POLICIES.len()]).await?;

        // In this order: an owner in the second list was alive during the first.
        dependents.sweep(&mut client).await?;
        owners.sweep(&mut client).await?;
    }
    Ok(())
}

impl Family<'_> {
    async fn run(&self, client: &mut Client, policy: &str) -> Result<(), Error> {
        let held = json!({"metadata": {"finalizers": [format!("{DOMAIN}hold")]}});
        let Some(keeper) = self.create_owner(client, "keeper", held).await else { return Ok(()) };
        let Some(doomed) = self.create_owner(client, "doomed", json!({})).await else { return Ok(()) };

        let creates = vec![
            self.create_dependent("garbage", &[&doomed]),
            self.create_dependent("adopted", &[&doomed]),
            self.create_dependent("shared", &[&doomed, &keeper]),
            self.create_dependent("kept", &[&keeper]),
        ];
        race(client, creates).await;

        if client.random.random() {
            // An owner that waits for its finalizer is still alive.
            client.send(self.owners.delete(&keeper, "Background")).await;
        }
        self.delete_and_adopt(client, self.owners.delete(&doomed, policy), &keeper).await?;
        wait_until_gone(client, self.owners.get(name_of(&doomed))).await?;

        // A new owner with the old name has other dependents.
        if let Some(successor) = self.create_owner(client, "doomed", json!({})).await {
            client.send(self.create_dependent("heir", &[&successor])).await;
        }

        if policy != "Orphan" {
            wait_until_gone(client, self.dependents.get(&self.name("garbage"))).await?;
        }
        // Time for the collector to make a mistake.
        client.pause().await;
        Ok(())
    }

    /// The adoption races with the delete, or with the garbage collector after it.
    async fn delete_and_adopt(
        &self,
        client: &mut Client,
        delete: Request,
        keeper: &Value,
    ) -> Result<(), Error> {
        let references = json!({"ownerReferences": [reference(keeper)]});
        let adoption = self.dependents.patch_metadata(&self.name("adopted"), references);

        if client.random.random() {
            race(client, vec![delete.clone(), adoption]).await;
            // The delete may have failed.
            client.require(delete, &[404]).await?;
        } else {
            client.require(delete, &[404]).await?;
            race(client, vec![adoption]).await;
        }
        Ok(())
    }

    fn name(&self, role: &str) -> String {
        format!("r{}-{role}", self.round)
    }

    async fn create_owner(&self, client: &mut Client, role: &str, object: Value) -> Option<Value> {
        let call = client.send(self.owners.create(&self.name(role), object)).await;

        call.is_acknowledged().then(|| call.response())
    }

    fn create_dependent(&self, role: &str, owners: &[&Value]) -> Request {
        let references: Vec<Value> = owners.iter().copied().map(reference).collect();

        self.dependents.create(&self.name(role), json!({"metadata": {"ownerReferences": references}}))
    }
}

fn reference(owner: &Value) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "name": name_of(owner),
        "uid": uid_of(owner),
        "blockOwnerDeletion": true,
    })
}

async fn wait_until_gone(client: &mut Client, get: Request) -> Result<(), Error> {
    let mut wait = Wait::new(format!(
        "the removal of {}; if the cluster has no garbage collector, leave out the scenario owners",
        get.target
    ));

    while client.require(get.clone(), &[404]).await?.is_acknowledged() {
        wait.next(client).await?;
    }
    Ok(())
}

/// A dependent, as the response to its last acknowledged write has it.
struct Dependent<'a> {
    write: &'a Call,
    /// UIDs.
    owners: Vec<String>,
    /// Whether a patch was sent that may have given it another owner.
    may_be_adopted: bool,
}

struct Collected<'a> {
    name: String,
    dependent: Dependent<'a>,
    /// The list that lacks it.
    list: &'a Call,
}

#[derive(Default)]
struct Examination<'a> {
    findings: Findings,
    /// Dependents that were written since their last list, by name.
    written: BTreeMap<String, Dependent<'a>>,
    /// Dependents that were collected since the last list of owners.
    collected: Vec<Collected<'a>>,
    /// The first delete of each owner whose deletes all have the policy `Orphan`, by UID; `None` for other
    /// deleted owners.
    orphaning: BTreeMap<String, Option<&'a Call>>,
    /// The last get that has not found an owner, by name.
    absences: BTreeMap<String, &'a Call>,
}

/// A dependent that is missing from a list, and that the scenario has not deleted, was collected. None of its
/// owners may be alive in a later list. The calls are those of one client, which sends nothing else during a
/// list.
pub(super) fn examine(recording: &Recording) -> Findings {
    let findings = Findings::default()
        .counting(Guarantee::LiveOwners, "collected dependents")
        .counting(Guarantee::Orphans, "orphaned dependents");
    let mut examination = Examination { findings, ..Examination::default() };

    for call in recording.calls_of(Scenario::Owners) {
        let is_for_dependents = call.path().contains("/leases");

        match listed(call) {
            Some(dependents) if is_for_dependents => examination.list_dependents(call, &dependents),
            Some(owners) => examination.list_owners(call, &owners),
            None if is_for_dependents && call.is_write() => examination.write_dependent(call),
            None if call.method == Method::DELETE => examination.delete_owner(call),
            None if call.method == Method::GET && call.code() == Some(404) => {
                examination.absences.insert(target_name(call), call);
            }
            None => {}
        }
    }
    examination.findings
}

impl<'a> Examination<'a> {
    fn write_dependent(&mut self, call: &'a Call) {
        let name = target_name(call);

        if call.method == Method::DELETE {
            self.written.remove(&name);
        } else if call.is_acknowledged() {
            let object = call.response();
            let references = object["metadata"]["ownerReferences"].as_array().into_iter().flatten();
            let owners = references.filter_map(|owner| owner["uid"].as_str()).map(str::to_owned).collect();
            let may_be_adopted = call.method == Method::PATCH;
            self.written.insert(name, Dependent { write: call, owners, may_be_adopted });
        } else if let Some(dependent) = self.written.get_mut(&name) {
            dependent.may_be_adopted = true;
        }
    }

    fn delete_owner(&mut self, call: &'a Call) {
        let options = call.request();
        let uid = options["preconditions"]["uid"].as_str().unwrap_or_default();

        let orphaning = self.orphaning.entry(uid.to_owned()).or_insert(Some(call));
        if options["propagationPolicy"] != "Orphan" {
            *orphaning = None;
        }
    }

    fn list_dependents(&mut self, list: &'a Call, dependents: &[Value]) {
        for (name, dependent) in std::mem::take(&mut self.written) {
            let listed = dependents.iter().find(|object| name_of(object) == name);

            if let Some(delete) = self.orphaning_delete(&dependent) {
                self.findings.count(Guarantee::Orphans);
                if let Some(message) = self.orphaning_failure(&name, listed, delete) {
                    self.findings.report(Guarantee::Orphans, message, &[dependent.write, delete, list]);
                }
            } else if listed.is_none() {
                self.findings.count(Guarantee::LiveOwners);
                self.collected.push(Collected { name, dependent, list });
            }
        }
    }

    /// A dependent that still refers to an owner that is gone will be collected, if perhaps after the list.
    fn orphaning_failure(&self, name: &str, listed: Option<&Value>, delete: &Call) -> Option<String> {
        let Some(listed) = listed else {
            return Some(format!("The Lease {name} is gone, but the delete of its owner was to orphan it."));
        };

        let absence = self.absences.get(&target_name(delete))?;
        let has_owner = listed["metadata"]["ownerReferences"].get(0).is_some();
        if has_owner && absence.begun > delete.begun {
            return Some(format!(
                "The Lease {name} still refers to its owner, which is gone and was to orphan it."
            ));
        }
        None
    }

    /// The delete of its only owner, if that must keep the dependent.
    fn orphaning_delete(&self, dependent: &Dependent<'a>) -> Option<&'a Call> {
        let [owner] = dependent.owners.as_slice() else { return None };
        let delete = (*self.orphaning.get(owner)?)?;

        (!dependent.may_be_adopted && dependent.write.ended < delete.begun).then_some(delete)
    }

    fn list_owners(&mut self, later_list: &'a Call, owners: &[Value]) {
        for Collected { name, dependent, list } in std::mem::take(&mut self.collected) {
            let mut own =
                owners.iter().filter(|owner| dependent.owners.iter().any(|uid| uid == uid_of(owner)));
            let Some(owner) = own.find(|owner| keeps_dependents(owner)) else { continue };

            let message = format!("The Lease {name} is gone, but its owner {} is alive.", name_of(owner));
            self.findings.report(Guarantee::LiveOwners, message, &[dependent.write, list, later_list]);
        }
    }
}

/// An owner with a finalizer of the garbage collector has given up its dependents.
fn keeps_dependents(owner: &Value) -> bool {
    !finalizers_of(owner).any(|finalizer| matches!(finalizer, "foregroundDeletion" | "orphan"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::CallId;
    use crate::scenarios::recorder::Recorder;

    fn owners() -> Collection {
        Collection::core("n", "configmaps")
    }

    fn dependents() -> Collection {
        Collection::leases("n")
    }

    fn owner(uid: &str) -> Value {
        json!({"metadata": {"name": "owner", "uid": uid}})
    }

    fn dependent(owners: &[&str]) -> Value {
        let references: Vec<Value> = owners.iter().map(|uid| json!({"uid": uid})).collect();

        json!({"metadata": {"ownerReferences": references}})
    }

    fn create(recorder: &mut Recorder, name: &str, owners: &[&str]) -> CallId {
        recorder.respond(dependents().create(name, json!({})), 201, dependent(owners))
    }

    #[test]
    fn collected_dependents_of_a_live_owner_are_reported() {
        let mut recorder = Recorder::new(Scenario::Owners);

        create(&mut recorder, "adopted", &["1"]);
        let shared = create(&mut recorder, "shared", &["1", "2"]);
        recorder.respond(owners().delete(&owner("1"), "Background"), 200, json!({}));
        let patch = dependents().patch_metadata("adopted", json!({}));
        let adoption = recorder.respond(patch, 200, dependent(&["1", "2"]));
        let first = recorder.list(dependents().list(), &[]);
        let second = recorder.list(owners().list(), &[owner("2")]);

        let expected = [adoption, shared].map(|write| (Guarantee::LiveOwners, vec![write, first, second]));
        assert_eq!(recorder.violations(), expected);
    }

    #[test]
    fn collected_orphan_is_reported() {
        let mut recorder = Recorder::new(Scenario::Owners);

        let write = create(&mut recorder, "a", &["1"]);
        let delete = recorder.lose(owners().delete(&owner("1"), "Orphan"));
        let list = recorder.list(dependents().list(), &[]);

        assert_eq!(recorder.violations(), [(Guarantee::Orphans, vec![write, delete, list])]);
    }

    #[test]
    fn reference_to_an_owner_that_was_to_orphan_is_reported_once_the_owner_is_gone() {
        for (code, is_reported) in [(200, false), (404, true)] {
            let mut recorder = Recorder::new(Scenario::Owners);
            let mut listed = dependent(&["1"]);
            listed["metadata"]["name"] = "a".into();

            create(&mut recorder, "a", &["1"]);
            recorder.respond(owners().delete(&owner("1"), "Orphan"), 200, json!({}));
            recorder.respond(owners().get("owner"), code, json!({}));
            recorder.list(dependents().list(), &[listed]);

            assert_eq!(recorder.violations().len(), usize::from(is_reported));
        }
    }

    #[test]
    fn garbage_may_be_collected() {
        let mut waiting = owner("3");
        waiting["metadata"]["finalizers"] = json!(["foregroundDeletion"]);
        let mut recorder = Recorder::new(Scenario::Owners);

        create(&mut recorder, "of-a-replaced-owner", &["1"]);
        create(&mut recorder, "of-a-waiting-owner", &["3"]);
        create(&mut recorder, "perhaps-adopted", &["1"]);
        recorder.lose(dependents().patch_metadata("perhaps-adopted", dependent(&["2"])));
        recorder.lose(dependents().create("perhaps-created", dependent(&["2"])));
        create(&mut recorder, "perhaps-deleted", &["2"]);
        recorder.lose(dependents().delete_selected("perhaps-deleted"));
        recorder.lose(owners().delete(&owner("4"), "Orphan"));
        create(&mut recorder, "too-late-for-orphaning", &["4"]);
        recorder.list(dependents().list(), &[]);
        recorder.list(owners().list(), &[owner("2"), waiting]);

        assert_eq!(recorder.violations(), []);
        assert_eq!(examine(&recorder.recording).evidence[0].count, 4);
    }
}
