//! Deletes of ConfigMaps with finalizers, which race with writes that add and remove finalizers.

mod checks;

use super::support::{Collection, Rounds, race};
use crate::client::{Client, DOMAIN, Request};
use crate::history::Recording;
use crate::metadata::name_of;
use crate::violation::{Evidence, Violation};
use crate::workload::Error;
use rand::Rng;
use serde_json::{Value, json};

const REQUESTS_PER_ROUND: usize = 8;

/// The finalizers with which the object of a round is created. Without any, a delete removes it at once.
const CASES: [&[&str]; 4] = [&[], &["first"], &[], &["first", "second"]];

pub(super) async fn run(mut client: Client) -> Result<(), Error> {
    let namespace = client.create_namespace("finalizers").await?;
    let config_maps = Collection::core(&namespace, "configmaps");

    let mut rounds = Rounds::new(REQUESTS_PER_ROUND, CASES.len());
    while let Some(round) = rounds.next(&mut client).await {
        let finalizers: Vec<String> = CASES[round % CASES.len()].iter().copied().map(finalizer).collect();
        let object = json!({"metadata": {"finalizers": finalizers}});

        let create = client.send(config_maps.create(&format!("r{round}"), object)).await;
        if create.is_acknowledged() {
            race_deletes(&mut client, &config_maps, &create.response()).await;
        }
        config_maps.sweep(&mut client).await?;
    }
    Ok(())
}

pub(super) fn check(recording: &Recording) -> Vec<Violation> {
    checks::examine(recording).violations
}

pub(super) fn evidence(recording: &Recording) -> Vec<Evidence> {
    checks::examine(recording).evidence
}

async fn race_deletes(client: &mut Client, config_maps: &Collection, object: &Value) {
    let name = name_of(object);

    let delete = any_delete(client, config_maps, object);
    race(client, vec![delete, config_maps.add_finalizer(name, &finalizer("racing"))]).await;
    if client.send(config_maps.get(name)).await.code() == Some(404) {
        return;
    }

    let undelete = json!({"deletionTimestamp": null, "deletionGracePeriodSeconds": null});
    let requests = vec![
        any_delete(client, config_maps, object),
        config_maps.remove_finalizers(name, &[&finalizer("first")]),
        config_maps.add_finalizer(name, &finalizer("late")),
        config_maps.patch_metadata(name, undelete),
    ];
    race(client, requests).await;
    client.send(config_maps.get(name)).await;
}

fn any_delete(client: &mut Client, config_maps: &Collection, object: &Value) -> Request {
    let name = name_of(object);

    match client.random.random_range(0..4) {
        0 => Request::delete(config_maps.path_of(name), Value::Null),
        1 => Request::delete(config_maps.path_of(name), json!({"gracePeriodSeconds": 0})),
        2 => config_maps.delete(object, "Background"),
        _ => config_maps.delete_selected(name),
    }
}

fn finalizer(name: &str) -> String {
    format!("{DOMAIN}{name}")
}
