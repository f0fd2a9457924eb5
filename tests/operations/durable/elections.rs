//! Storage elects a new leader while clients use the API: requests wait for it.

use super::config_map;
use crate::support::CONFIG_MAPS;
use pintle_storage::Storage;
use pintle_storage::etcd::{Etcd, Options};
use pintle_testkit::process::Process;
use pintle_tests::member::Plan;
use pintle_tests::{Apiserver, Connection, Directory, Protocol, TOKEN, request};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;

const MEMBERS: usize = 3;
const CLIENTS: usize = 4;
/// Pause of a client between two objects in the short form. An election takes many times as long.
const PAUSE: Duration = Duration::from_millis(100);
/// Number of failed creations after which a client gives up, so that the test ends.
const UNKNOWN_MAX: usize = 20;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_wait_for_elections() {
    let directory = Directory::new();
    let plan = Plan::new(MEMBERS, "elections").with_default_election_timeout();
    let data_dir = |index: usize| -> PathBuf { directory.path().join(Plan::name(index)) };
    let mut members: Vec<Option<Process>> =
        (0..MEMBERS).map(|index| Some(plan.start(index, &data_dir(index)))).collect();
    plan.healthy().await;
    let server = Apiserver::ready(&[&format!("--etcd-servers={}", plan.clients.join(","))]).await;

    let elections = if pintle_skip::is_long_run() { 4 } else { 2 };
    for kill in [false, true] {
        let stop = Arc::new(AtomicBool::new(false));
        let mut clients = JoinSet::new();
        let mut creations = Vec::new();
        for client in 0..CLIENTS {
            let connection = server.connect(Protocol::H2).await;
            let (created, receiver) = watch::channel(());
            creations.push(receiver);
            let prefix = format!("k{kill}c{client}");
            clients.spawn(create_and_read(connection, prefix, created, Arc::clone(&stop)));
        }

        for _ in 0..elections {
            let index = leader(&plan).await;
            let member = members[index].take().unwrap();
            if kill {
                drop(member);
            } else {
                member.stop().await;
            }

            // Responds after the election.
            plan.storage().revision().await.unwrap();
            members[index] = Some(plan.start(index, &data_dir(index)));
            plan.healthy().await;

            for created in &mut creations {
                created.mark_unchanged();
                created.changed().await.expect("each client creates an object under the new leader");
            }
        }

        stop.store(true, Ordering::Relaxed);
        for unknown in clients.join_all().await {
            assert!(
                kill || unknown.is_empty(),
                "a member that shuts down finishes its requests: {unknown:?}"
            );
            // Each leader can take at most one request of a client with it.
            assert!(unknown.len() <= elections, "{unknown:?}");
        }
    }
    server.stop().await;
}

/// Creates ConfigMaps one after the other, and reads each from storage. No read may fail, and no write that
/// storage has certainly not received. Returns the creations whose outcome is unknown.
async fn create_and_read(
    mut connection: Connection,
    prefix: String,
    creations: watch::Sender<()>,
    stop: Arc<AtomicBool>,
) -> Vec<String> {
    let headers = [("authorization", TOKEN), ("content-type", "application/json")];
    let mut unknown = Vec::new();

    for number in 0.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }

        let name = format!("{prefix}-{number}");
        let created =
            connection.send(request("POST", CONFIG_MAPS, &headers, config_map(&name))).await.unwrap();
        let was_created = created.status == 201;
        if !was_created {
            assert!(!created.text().contains("no leader"), "{}", created.text());
            assert_eq!(created.status, 500, "{}", created.text());
            unknown.push(format!("{name}: {}", created.text()));
            assert!(unknown.len() <= UNKNOWN_MAX, "{unknown:?}");
        }

        let read = connection.get(&format!("{CONFIG_MAPS}/{name}"), &headers[..1]).await;
        assert!(read.status == 200 || !was_created && read.status == 404, "{} {}", read.status, read.text());

        if was_created {
            creations.send_replace(());
        }
        if !pintle_skip::is_long_run() {
            tokio::time::sleep(PAUSE).await;
        }
    }
    unknown
}

/// Index of the leader.
pub(super) async fn leader(plan: &Plan) -> usize {
    let leader = plan.storage().status().await.unwrap().leader.expect("a healthy cluster has a leader");
    for (index, url) in plan.clients.iter().enumerate() {
        if Etcd::new(Options::new([url])).unwrap().status().await.unwrap().member == leader {
            return index;
        }
    }
    panic!("no member has the leader's ID {leader:x}");
}
