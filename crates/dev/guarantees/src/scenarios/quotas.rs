//! Creates that race for the last room in a quota, while deletes make the controller count again.
//!
//! One quota limits the number of Leases, and the storage that claims request. No volume can be bound to the
//! claims.

use super::collection::{Collection, listed, target_name};
use super::rounds::{Rounds, Wait, race};
use crate::client::{Client, Request};
use crate::error::Error;
use crate::history::{Call, Recording};
use crate::metadata::{is_terminating, name_of};
use crate::options::Scenario;
use crate::violation::{Findings, Guarantee};
use rand::Rng;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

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

/// A list is one state of the namespace, so its objects must fit into the quota.
///
/// An excess that ends before the next list is missed.
pub(super) fn examine(recording: &Recording) -> Findings {
    let mut findings = Findings::default().counting(Guarantee::ExactQuotas, "creates that a quota rejected");
    let mut creates: BTreeMap<String, &Call> = BTreeMap::new();
    let mut exceeded = BTreeSet::new();

    for call in recording.calls_of(Scenario::Quotas) {
        if call.method == http::Method::POST {
            creates.insert(target_name(call), call);
            if is_rejected_by_quota(call) {
                findings.count(Guarantee::ExactQuotas);
            }
        }

        let Some(objects) = listed(call) else { continue };
        let limit = if call.path().ends_with("/leases") { Limit::Leases } else { Limit::Storage };
        let used: u64 = objects.iter().map(|object| usage(limit, object)).sum();
        if used <= limit.hard() {
            exceeded.remove(&limit);
            continue;
        }

        // The next lists show the same excess.
        if exceeded.insert(limit) {
            let mut proof = vec![call];
            proof.extend(objects.iter().filter_map(|object| creates.get(name_of(object))));

            let message = format!(
                "The quota allows {} of {}, but a list has objects that use {}.",
                limit.quantity(limit.hard()),
                limit.name(),
                limit.quantity(used),
            );
            findings.report(Guarantee::ExactQuotas, message, &proof);
        }
    }
    findings
}

fn is_rejected_by_quota(call: &Call) -> bool {
    call.code() == Some(403)
        && call.response()["message"].as_str().is_some_and(|message| message.contains("exceeded quota"))
}

/// A size that a webhook has changed to another unit counts as nothing.
fn usage(limit: Limit, object: &Value) -> u64 {
    if limit == Limit::Leases {
        return 1;
    }

    let size = object["spec"]["resources"]["requests"]["storage"].as_str().unwrap_or_default();
    let mebibytes = size.strip_suffix("Mi").and_then(|number| number.parse::<u32>().ok());
    mebibytes.unwrap_or_default().into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenarios::recorder::Recorder;

    fn object(name: &str, size: &str) -> Value {
        json!({"metadata": {"name": name}, "spec": {"resources": {"requests": {"storage": size}}}})
    }

    #[test]
    fn too_many_objects_are_reported_once() {
        let leases = Limit::Leases.collection("n");
        let objects = ["a", "b", "c"].map(|name| object(name, ""));
        let mut recorder = Recorder::new(Scenario::Quotas);

        let a = recorder.respond(leases.create("a", json!({})), 201, json!({}));
        let b = recorder.respond(leases.create("b", json!({})), 201, json!({}));
        let c = recorder.lose(leases.create("c", json!({})));
        let list = recorder.list(leases.list(), &objects);
        recorder.list(leases.list(), &objects);

        assert_eq!(recorder.violations(), [(Guarantee::ExactQuotas, vec![a, b, c, list])]);
    }

    #[test]
    fn sizes_of_claims_are_added() {
        let claims = Limit::Storage.collection("n");
        let mut recorder = Recorder::new(Scenario::Quotas);

        recorder.list(claims.list(), &[object("a", "2Mi"), object("b", "3Mi")]);
        let list = recorder.list(claims.list(), &[object("b", "3Mi"), object("c", "3Mi")]);

        assert_eq!(recorder.violations(), [(Guarantee::ExactQuotas, vec![list])]);
    }

    #[test]
    fn unknown_writes_count_only_as_lists_show_them() {
        let leases = Limit::Leases.collection("n");
        let mut recorder = Recorder::new(Scenario::Quotas);

        for name in ["a", "b", "c"] {
            recorder.lose(leases.create(name, json!({})));
        }
        recorder.list(leases.list(), &[object("a", ""), object("b", "")]);
        recorder.respond(leases.create("d", json!({})), 403, json!({"message": "exceeded quota: limits"}));
        recorder.lose(leases.delete(&object("a", ""), "Background"));
        recorder.list(leases.list(), &[object("b", ""), object("c", "")]);

        assert_eq!(recorder.violations(), []);
        assert_eq!(examine(&recorder.recording).evidence[0].count, 1);
    }
}
