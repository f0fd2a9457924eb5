//! Runs the storage suite on etcd, with a new member for each case. Also tests what needs a real etcd: TLS, slow
//! readers, and the loss of a leader.
//!
//! Needs `etcd` in PATH, or its path in `PINTLE_TEST_ETCD`. Without it, all tests are skipped with a message.

mod cluster;
mod server;
mod slow;
mod tls;

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use pintle_storage::Storage;
use pintle_storage::etcd::Etcd;
use pintle_storage::suite::{Running, Subject, run};

use self::server::{Server, version_or_skip};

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

pintle_storage::for_each_storage_case!(a_test_each);
