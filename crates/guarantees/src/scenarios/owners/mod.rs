//! Dependents of an owner that is deleted, of one that stays, and of both.
//!
//! Owners are ConfigMaps and dependents are Leases, so that a garbage collector learns of them from different
//! watches.
//!
//! There is only one level of owners. A garbage collector that deletes without a resourceVersion loses the
//! race with an adoption.

mod checks;

use super::support::{Collection, Rounds, Wait, race, uid_of};
use crate::client::{Client, DOMAIN, Request};
use crate::history::Recording;
use crate::metadata::name_of;
use crate::violation::{Evidence, Violation};
use crate::workload::Error;
use rand::Rng;
use serde_json::{Value, json};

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

pub(super) fn check(recording: &Recording) -> Vec<Violation> {
    checks::examine(recording).violations
}

pub(super) fn evidence(recording: &Recording) -> Vec<Evidence> {
    checks::examine(recording).evidence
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
