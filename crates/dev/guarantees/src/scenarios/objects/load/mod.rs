//! The clients of the scenario.
//!
//! They work in rounds, each with new names. That bounds the history of a name, and a write with an unknown outcome,
//! which may be applied at any later time, excuses nothing in later rounds.
//!
//! One client changes the CRD of the custom resources, but never the fields that the checks read. `v1` is always
//! served; requests to `v2` may get a 404.

mod lists;
mod pool;
mod watchers;
mod writes;

use super::draft::Draft;
use super::kind::{Endpoint, Kind, SECOND_SUFFIX, SERVICE_ACCOUNT};
use super::object::COLORS;
use super::selector::Selector;
use crate::client::{CRDS, Client, Request};
use crate::error::Error;
use futures_util::future::{join_all, try_join_all};
use pool::Pool;
use rand::Rng;
use serde_json::{Value, json};
use watchers::{Choice, Watcher};

/// Least number of writers. Each stays with one server, so that a server that hangs can't hold up all of
/// them.
const MIN_WRITERS: usize = 3;

/// Number of requests that race for one object.
const RACERS: usize = 3;

const VERSIONS: [&str; 2] = ["v1", "v2"];

/// Most pauses between two changes. Most changes end all watches.
const MAX_PAUSES: usize = 60;

pub(in crate::scenarios) async fn run(mut client: Client, kind: Kind) -> Result<(), Error> {
    let pool = &prepare(&mut client, kind).await?;

    let servers = client.servers();
    let writers =
        (0..servers.max(MIN_WRITERS)).map(|index| writes::write(client.fork(), pool, index % servers));
    let writers = join_all(writers);
    let racers = writes::race((0..RACERS).map(|_| client.fork()).collect(), pool);
    let sweeper = writes::sweep(client.fork(), pool);
    let lister = lists::list_at_random(client.fork(), pool);
    let resting = writes::write_resting(client.fork(), pool);
    let crd_client = client.fork();
    let crd = async {
        if kind == Kind::Custom {
            change_crd(crd_client).await;
        }
    };

    let mut choices = vec![
        Choice::Fixed(Selector::default()),
        Choice::Fixed(Selector::default()),
        Choice::Random(Pool::random_selector),
        Choice::Random(if kind == Kind::Pod { Pool::kubelet_selector } else { Pool::random_selector }),
    ];
    if client.options().has_all_selectors {
        choices.extend(pool.all_selectors().into_iter().map(Choice::Fixed));
    }
    let mut watchers: Vec<Watcher<'_>> =
        choices.into_iter().map(|choice| Watcher::new(client.fork(), pool, choice)).collect();

    let watching = join_all(watchers.iter_mut().map(Watcher::watch));
    tokio::join!(writers, racers, sweeper, lister, resting, crd, watching);

    try_join_all(watchers.iter_mut().map(Watcher::catch_up)).await?;
    lists::list_final_state(&mut client, pool).await
}

/// Creates the namespaces, and what the objects need.
async fn prepare(client: &mut Client, kind: Kind) -> Result<Pool, Error> {
    let namespace = prepare_namespace(client, kind, "").await?;
    if client.options().has_all_selectors {
        prepare_namespace(client, kind, SECOND_SUFFIX).await?;
    }

    let mut api_versions = vec!["v1".to_owned()];
    if kind == Kind::Custom {
        create_crd(client).await?;
        let group = client.options().crd_group();
        api_versions = VERSIONS.map(|version| format!("{group}/{version}")).into();
    }

    let endpoint = |api_version| Endpoint { kind, api_version, namespace: namespace.clone() };
    let pool = Pool::new(kind, api_versions.into_iter().map(endpoint).collect());

    // A cluster that rejects the objects is an error now, and not a run without evidence.
    let name = pool.random_name(client);
    let draft = Draft { endpoint: pool.served_endpoint().clone(), ..pool.draft(client, name, COLORS[0]) };
    client.require(draft.create().with_parameter("dryRun", "All"), &[]).await?;
    Ok(pool)
}

/// Returns the name of the new namespace.
async fn prepare_namespace(client: &mut Client, kind: Kind, suffix: &str) -> Result<String, Error> {
    let namespace = client.create_namespace(&format!("{}{suffix}", kind.scenario().name())).await?;

    if kind == Kind::Pod {
        let accounts = format!("/api/v1/namespaces/{namespace}/serviceaccounts");
        client.create(&accounts, json!({"metadata": {"name": SERVICE_ACCOUNT}})).await?;
    }
    Ok(namespace)
}

/// What changes in the CRD.
#[derive(Debug, Default)]
struct Variant {
    /// Only in descriptions, so that Pintle's watches continue.
    edition: u64,
    /// Whether the schema has a field with a default, which objects gain and lose when they are read.
    has_default: bool,
    hides_v2: bool,
    stores_v2: bool,
}

async fn create_crd(client: &mut Client) -> Result<(), Error> {
    let crd = json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": client.options().crd_name()},
        "spec": {
            "group": client.options().crd_group(),
            "names": {"kind": Kind::Custom.name(), "plural": Kind::Custom.plural()},
            "scope": "Namespaced",
            "versions": Variant::default().versions(),
        },
    });

    client.create_crd(crd).await
}

/// Changes one thing after the other, until the load is to stop.
async fn change_crd(mut client: Client) {
    let path = format!("{CRDS}/{}", client.options().crd_name());
    let mut variant = Variant::default();

    loop {
        for _ in 0..client.random.random_range(1..MAX_PAUSES) {
            if !client.pause().await {
                return;
            }
        }

        match client.random.random_range(0..4) {
            // Mostly served, so that its watches get events.
            _ if variant.hides_v2 => variant.hides_v2 = false,
            0 => variant.hides_v2 = true,
            1 => variant.has_default = !variant.has_default,
            2 => variant.stores_v2 = !variant.stores_v2,
            _ => variant.edition += 1,
        }
        client.send(Request::merge_patch(&path, json!({"spec": {"versions": variant.versions()}}))).await;
    }
}

impl Variant {
    fn versions(&self) -> Value {
        let text = json!({"type": "string"});
        let mut fields = json!({"write": text, "before": text, "padding": text});
        if self.has_default {
            fields["size"] = json!({"type": "integer", "default": 1});
        }

        let schema = json!({"openAPIV3Schema": {
            "type": "object",
            "description": format!("Test object of pintle-chaos, edition {}.", self.edition),
            "properties": {"spec": {"type": "object", "properties": fields}},
        }});
        json!([
            {"name": VERSIONS[0], "served": true, "storage": !self.stores_v2, "schema": schema},
            {"name": VERSIONS[1], "served": !self.hides_v2, "storage": self.stores_v2, "schema": schema},
        ])
    }
}
