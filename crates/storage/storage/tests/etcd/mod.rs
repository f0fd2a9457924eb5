//! Runs the storage suite on etcd, with a new member for each case. Also tests what needs a real etcd: TLS, slow
//! readers, and the loss of a leader.
//!
//! Needs `etcd` in PATH, or its path in `PINTLE_TEST_ETCD`. Without it, all tests are skipped with a message.

mod cluster;
mod server;
mod tls;

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::{KeyRange, Op, Storage, Txn, WatchRequest, WatchUpdate};
use pintle_storage_suite::{Running, Subject, run};

use self::server::{Server, version_or_skip};
use futures_util::StreamExt;

const WRITES: usize = 1000;

struct RealEtcd {
    client: Arc<Etcd>,
    _server: Server,
}

impl Subject for RealEtcd {
    fn storage(&self) -> Arc<dyn Storage> {
        Arc::clone(&self.client) as Arc<dyn Storage>
    }

    fn advance(&self, time: Duration) -> Running<'_> {
        Box::pin(tokio::time::sleep(time))
    }
}

async fn new_etcd() -> Arc<dyn Subject> {
    let server = Server::start();
    let client = Arc::new(server.client(server.options()).await);
    Arc::new(RealEtcd { client, _server: server })
}

/// Cases that a version of etcd cannot pass, with the reason.
fn exemption(case: &str, version: &str) -> Option<&'static str> {
    match case {
        "limits::status_describes_the_member" if !version.starts_with("3.6.") => {
            Some("it expects the version that our own storage reports")
        }
        _ => None,
    }
}

async fn try_case(case: &str) {
    let Some(version) = version_or_skip() else { return };
    match exemption(case, version) {
        Some(reason) => log(&format!("{case} does not apply to etcd {version}: {reason}")),
        None => run(case, new_etcd).await,
    }
}

/// Writes to stderr, which is also shown for passing tests.
fn log(text: &str) {
    writeln!(std::io::stderr(), "{text}").expect("stderr is open");
}

macro_rules! a_test_each {
    ($($group:ident { $($case:ident)* })*) => {
        $(mod $group {
            $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $case() {
                super::try_case(concat!(stringify!($group), "::", stringify!($case))).await;
            })*
        })*
    };
}

pintle_storage_suite::for_each_storage_case!(a_test_each);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_reader_gets_all_events_without_delaying_others() {
    let Some(_) = version_or_skip() else { return };
    let server = Server::start();
    let client = server.client(Options { watch_buffer_bytes: 10_000, ..server.options() }).await;
    let everything = || WatchRequest::new(KeyRange::all());
    let mut slow = client.watch(everything()).await.expect("it is opened");
    let mut quick = client.watch(everything()).await.expect("it is opened");
    let before = client.revision().await.expect("it is known").get();

    for round in 0..WRITES {
        let write = Txn::new().then(Op::put("/a", vec![b'x'; 1000])).then(Op::put("/b", round.to_string()));
        client.txn(write).await.expect("it is written");
        assert_eq!(next(&mut quick).await, [before + 1 + round as u64; 2], "it comes at once");
    }

    let mut seen = Vec::new();
    while seen.len() < 2 * WRITES {
        let batch = next(&mut slow).await;
        assert_eq!(batch.len() % 2, 0, "revisions are not split");
        seen.extend(batch);
    }
    let expected = (before + 1..).flat_map(|revision| [revision; 2]).take(2 * WRITES);
    assert!(seen.into_iter().eq(expected), "nothing is missed and nothing repeated");
}

/// Revisions of the next events.
async fn next(watch: &mut pintle_storage::WatchStream) -> Vec<u64> {
    loop {
        let update = watch.next().await.expect("the watch has not ended").expect("it does not fail");
        if let WatchUpdate::Events(events) = update {
            return events.iter().map(|event| event.revision().get()).collect();
        }
    }
}
