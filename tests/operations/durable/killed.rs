//! `pintle dev` is killed during writes, again and again: acknowledged writes survive, and revisions never
//! decrease.
//!
//! `PINTLE_TEST_ROUNDS=30 PINTLE_SEED=7 cargo tests --test operations durable::killed -- --nocapture`
//! kills more often, with reproducible delays.

use super::{config_map, resource_version};
use crate::support::CONFIG_MAPS;
use pintle_tests::{Connection, Directory, Identity, Protocol, Server, request};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;

const WRITERS: u32 = 4;
/// Time from readiness to the kill, in milliseconds.
const KILL_AFTER_MILLIS: std::ops::Range<u64> = 20..700;

/// Resource versions of the acknowledged objects, by name.
type Acknowledged = BTreeMap<String, u64>;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_writes_survive_every_kill() {
    let variable = |name| std::env::var(name).ok().map(|value: String| value.parse::<u64>().unwrap());
    let seed = pintle_skip::seed();
    let default_rounds = if pintle_skip::is_long_run() { 5 } else { 2 };
    let rounds = variable("PINTLE_TEST_ROUNDS").unwrap_or(default_rounds);
    println!("PINTLE_SEED={seed} PINTLE_TEST_ROUNDS={rounds}");

    let mut rng = StdRng::seed_from_u64(seed);
    let mut directory = Arc::new(Directory::new());
    let mut expected = Acknowledged::new();
    let mut newest = 0;
    for round in 0..rounds {
        let server = Server::start_in(directory);
        newest = check(&server, &expected, newest).await;

        let seen = Arc::new(AtomicU64::new(newest));
        let mut writers = JoinSet::new();
        for writer in 0..WRITERS {
            let connection = server.connect(Identity::Admin, Protocol::H2).await;
            writers.spawn(write(connection, format!("r{round}w{writer}"), Arc::clone(&seen)));
        }

        tokio::time::sleep(Duration::from_millis(rng.random_range(KILL_AFTER_MILLIS))).await;
        directory = server.kill();

        let before = expected.len();
        while let Some(written) = writers.join_next().await {
            expected.extend(written.unwrap());
        }
        newest = seen.load(Ordering::Relaxed);
        println!("round {round}: {} acknowledged, up to {newest}", expected.len() - before);
    }

    let server = Server::start_in(directory);
    check(&server, &expected, newest).await;
    // A graceful stop loses nothing either.
    server.stop().await;
}

/// Creates objects until the server is killed; returns the acknowledged ones.
async fn write(mut connection: Connection, name: String, newest: Arc<AtomicU64>) -> Acknowledged {
    let headers = [("content-type", "application/json")];
    let mut acknowledged = Acknowledged::new();
    for number in 0.. {
        let name = format!("{name}n{number}");
        let Ok(reply) = connection.send(request("POST", CONFIG_MAPS, &headers, config_map(&name))).await
        else {
            break;
        };

        assert_eq!(reply.status, 201, "{}", reply.text());
        let version = resource_version(reply.text());
        newest.fetch_max(version, Ordering::Relaxed);
        acknowledged.insert(name, version);
    }
    acknowledged
}

/// Checks that all acknowledged objects are unchanged, and that the revision is at least `newest`; returns
/// the revision.
async fn check(server: &Server, expected: &Acknowledged, newest: u64) -> u64 {
    let mut connection = server.connect(Identity::Admin, Protocol::H2).await;
    let list = connection.get(CONFIG_MAPS, &[]).await;
    assert_eq!(list.status, 200, "{}", list.text());
    let revision = resource_version(list.text());
    assert!(revision >= newest, "the revision decreased from {newest} to {revision}");

    for (name, version) in expected {
        let object = format!(r#""name":"{name}","namespace""#);
        let (_, found) = list.text().split_once(&object).unwrap_or_else(|| panic!("{name} is lost"));
        assert_eq!(resource_version(found), *version, "{name}");
    }
    revision
}
