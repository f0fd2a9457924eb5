//! Many concurrent watches.

use pintle_storage::Revision;
use pintle_watchcache::{Delivery, WatchScope};
use tokio::task::JoinSet;

use crate::fixture::{Fixture, live, pod};

const WATCHERS: usize = 5000;
const WRITES: usize = 400;

/// Each watcher ends with the pod `last`.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn all_watchers_get_all_events_in_order() {
    let fixture = Fixture::new().await;
    let mut tasks = JoinSet::new();
    for number in 0..WATCHERS {
        let scope = match number % 4 {
            0 => WatchScope::default(),
            1 => WatchScope::namespace("a"),
            2 => WatchScope::field("spec.nodeName", format!("n{}", number % 50)),
            _ => WatchScope::default().named("last"),
        };
        let mut watcher = fixture.pods().watch(live().scope(scope)).await.unwrap();

        tasks.spawn(async move {
            let mut revisions: Vec<Revision> = Vec::new();
            loop {
                let Delivery::Event(event) = watcher.next().await else { panic!("watcher {number} ended") };
                assert!(
                    revisions.last().is_none_or(|last| *last < event.revision),
                    "watcher {number}: order"
                );
                revisions.push(event.revision);
                if event.entry.name() == "last" {
                    return (number, revisions);
                }
            }
        });
    }

    let mut written = Vec::new();
    for number in 0..WRITES {
        let namespace = if number % 2 == 0 { "a" } else { "b" };
        let node = format!("n{}", number % 50);
        let key = format!("/registry/pods/{namespace}/p{}", number % 100);
        written.push((namespace, node.clone(), fixture.put(&key, pod("a", &node)).await));
    }

    // Change the last pod so that it matches every watcher: it is assigned to each node in turn.
    let mut last_writes = Vec::new();
    for node in 0..50 {
        last_writes.push(fixture.put("/registry/pods/a/last", pod("a", &format!("n{node}"))).await);
    }

    while let Some(done) = tasks.join_next().await {
        let (number, revisions) = done.unwrap();
        let concerns = |namespace: &str, node: &str| match number % 4 {
            0 => true,
            1 => namespace == "a",
            2 => node == format!("n{}", number % 50),
            _ => false,
        };

        let mut expected: Vec<_> =
            written.iter().filter(|(ns, node, _)| concerns(ns, node)).map(|(_, _, at)| *at).collect();
        let first_match = if number % 4 == 2 { number % 50 } else { 0 };
        expected.push(last_writes[first_match]);
        assert_eq!(revisions, expected, "watcher {number}");
    }
}
