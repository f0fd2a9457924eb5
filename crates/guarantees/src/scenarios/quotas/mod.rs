//! Creates that race for the last room in a quota, while deletes make the controller count again.
//!
//! One quota limits the number of Leases, and the storage that claims request. No volume can be bound to the
//! claims.

mod checks;

use super::support::{Collection, Rounds, Wait, is_terminating, race};
use crate::client::{Client, Request};
use crate::history::Recording;
use crate::violation::{Evidence, Violation};
use crate::workload::Error;
use rand::Rng;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};

const QUOTA: &str = "limits";
const RACERS: usize = 3;
const REQUESTS_PER_ROUND: usize = 5;

/// A limit of the quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Limit {
    Leases,
    Storage,
}

impl Limit {
    const ALL: [Limit; 2] = [Limit::Leases, Limit::Storage];

    /// Its key in `spec.hard`.
    fn name(self) -> &'static str {
        match self {
            Limit::Leases => "count/leases.coordination.k8s.io",
            Limit::Storage => "requests.storage",
        }
    }

    /// Its amount, in objects or MiB.
    fn hard(self) -> u64 {
        match self {
            Limit::Leases => 2,
            Limit::Storage => 5,
        }
    }

    fn quantity(self, amount: u64) -> String {
        match self {
            Limit::Leases => amount.to_string(),
            Limit::Storage => format!("{amount}Mi"),
        }
    }

    fn collection(self, namespace: &str) -> Collection {
        match self {
            Limit::Leases => Collection::leases(namespace),
            Limit::Storage => Collection::core(namespace, "persistentvolumeclaims"),
        }
    }
}

pub(super) async fn run(mut client: Client) -> Result<(), Error> {
    let namespace = client.create_namespace("quotas").await?;
    let quotas = Collection::core(&namespace, "resourcequotas");
    create_quota(&mut client, &quotas).await?;

    let mut rounds = Rounds::new(REQUESTS_PER_ROUND, Limit::ALL.len());
    while let Some(round) = rounds.next(&mut client).await {
        let limit = Limit::ALL[round % Limit::ALL.len()];
        let collection = limit.collection(&namespace);
        delete_some(&mut client, &collection).await?;

        // So the creates come before, during or after the controller's count.
        client.pause().await;
        let mut creates = Vec::new();
        for racer in 0..RACERS {
            let object = new_object(&mut client, limit, &namespace);
            creates.push(collection.create(&format!("r{round}-{racer}"), object));
        }
        race(&mut client, creates).await;
    }

    for limit in Limit::ALL {
        release(&mut client, &quotas, limit, &limit.collection(&namespace)).await?;
    }
    Ok(())
}

pub(super) fn check(recording: &Recording) -> Vec<Violation> {
    checks::examine(recording).violations
}

pub(super) fn evidence(recording: &Recording) -> Vec<Evidence> {
    checks::examine(recording).evidence
}

/// Creates the quota, and waits for its status. It limits nothing before that.
async fn create_quota(client: &mut Client, quotas: &Collection) -> Result<(), Error> {
    let mut quota = json!({});
    for limit in Limit::ALL {
        quota["spec"]["hard"][limit.name()] = limit.quantity(limit.hard()).into();
    }
    quotas.ensure(client, QUOTA, quota).await?;

    let mut wait = Wait::new(
        "the status of a quota; if the cluster has no quota controller, leave out the scenario quotas".into(),
    );
    for limit in Limit::ALL {
        while used(client, quotas, limit).await?.is_null() {
            wait.next(client).await?;
        }
    }

    if client.options().has_separate_leases {
        wait_for_watch_caches(client, quotas).await?;
    }
    Ok(())
}

/// Waits until the watch cache of each server has the quota as it is now.
async fn wait_for_watch_caches(client: &mut Client, quotas: &Collection) -> Result<(), Error> {
    let quota = client.require(quotas.get(QUOTA), &[]).await?.response();
    let version = quota["metadata"]["resourceVersion"].as_str().unwrap_or_default();

    for server in 0..client.servers() {
        let request = quotas.get(QUOTA).with_parameter("resourceVersion", version);
        client.require(request.to_server(server), &[]).await?;
    }
    Ok(())
}

async fn used(client: &mut Client, quotas: &Collection, limit: Limit) -> Result<Value, Error> {
    let quota = client.require(quotas.get(QUOTA), &[]).await?.response();

    Ok(quota["status"]["used"][limit.name()].clone())
}

/// Lists the objects before it deletes any, so that the check sees what the last race has left.
async fn delete_some(client: &mut Client, collection: &Collection) -> Result<(), Error> {
    let mut objects = collection.objects(client).await?;
    objects.retain(|object| !is_terminating(object));

    // A server that ignores the quota must not fill the namespace.
    let count = objects.len().saturating_sub(RACERS) + client.random.random_range(0..=2);
    let chosen = objects.choose_multiple(&mut client.random, count);
    let deletes: Vec<Request> = chosen.map(|object| collection.delete(object, "Background")).collect();

    race(client, deletes).await;
    Ok(())
}

fn new_object(client: &mut Client, limit: Limit, namespace: &str) -> Value {
    if limit == Limit::Leases {
        return json!({});
    }

    // No class has the name of the namespace.
    let size = limit.quantity(client.random.random_range(2..=3));
    json!({"spec": {
        "storageClassName": namespace,
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": size}},
    }})
}

/// Deletes all objects, and waits until the quota is not charged for them.
async fn release(
    client: &mut Client,
    quotas: &Collection,
    limit: Limit,
    collection: &Collection,
) -> Result<(), Error> {
    // Without a delete, kube-controller-manager takes minutes to undo the charge of a failed create.
    if collection.sweep(client).await? == 0 {
        return Ok(());
    }

    let mut wait = Wait::new(format!("a quota to release the {} of deleted objects", limit.name()));
    while used(client, quotas, limit).await? != "0" {
        wait.next(client).await?;
        // A create may have landed late.
        collection.sweep(client).await?;
    }
    Ok(())
}
