//! The clients of the scenario.
//!
//! They work in rounds, each with new names. That bounds the history of a name, and a write with an unknown
//! outcome, which may be applied at any later time, excuses nothing in later rounds.

mod crd;
mod lists;
mod pool;
mod watchers;
mod writes;

use super::draft::Draft;
use super::kind::{Endpoint, Kind, SECOND_SUFFIX, SERVICE_ACCOUNT};
use super::object::COLORS;
use super::selector::Selector;
use crate::client::Client;
use crate::error::Error;
use futures_util::future::{join_all, try_join_all};
use pool::Pool;
use serde_json::json;
use watchers::{Choice, Watcher};

/// Least number of writers. Each stays with one server, so that a server that hangs can't hold up all of
/// them.
const MIN_WRITERS: usize = 3;

/// Number of requests that race for one object.
const RACERS: usize = 3;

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
            crd::change(crd_client).await;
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
        crd::create(client).await?;
        let group = client.options().crd_group();
        api_versions = crd::VERSIONS.map(|version| format!("{group}/{version}")).into();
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
