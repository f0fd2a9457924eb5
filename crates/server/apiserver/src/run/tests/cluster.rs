//! What the servers of a test share: storage, files and the log.

use super::server::{TOKEN, TestServer};
use crate::test_log::TestLog;
use parking_lot::Mutex;
use pintle_config::{Config, ControllersConfig, Egress, EgressSelector};
use pintle_handlers::test_config;
use pintle_storage::memory::{Memory, TxnHook};
use pintle_storage::{KeyRange, RangeRequest, Storage, StorageClusters, Txn, TxnResponse};
use pintle_testkit::pki::Subject;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tokio_util::task::TaskTracker;

/// Time that storage needs for a write to a slow key.
pub(super) const SLOW_WRITE: Duration = Duration::from_millis(300);

pub(super) struct Cluster {
    pub(super) storage: Arc<SlowStorage>,
    pub(super) log: TestLog,
    files: TempDir,
}

impl Cluster {
    pub(super) fn new() -> Cluster {
        let files = TempDir::new().unwrap();
        Subject::hosts(&["kubernetes"]).self_signed().write(files.path(), "server");
        std::fs::write(files.path().join("tokens.csv"), format!("{TOKEN},admin,1,system:masters\n")).unwrap();

        Cluster { storage: Arc::default(), log: TestLog::capture(), files }
    }

    /// Settings of the server that advertises `192.0.2.HOST`. It can't reach the real network.
    pub(super) fn config(&self, host: u8) -> Config {
        let mut config = test_config();
        config.advertise_address = [192, 0, 2, host].into();
        config.membership.hostname = format!("host-{host}");
        config.tls.certificate = self.files.path().join("server.crt");
        config.tls.key = self.files.path().join("server.key");
        config.authentication.token_file = Some(self.files.path().join("tokens.csv"));
        config.egress = EgressSelector::all(Egress::InProcess(|_| Box::pin(pending())));
        config
    }

    /// Like [`config`](Self::config), with `--controllers`.
    pub(super) fn config_with_controllers(&self, host: u8) -> Config {
        Config { controllers: Some(ControllersConfig::default()), ..self.config(host) }
    }

    /// Starts a server, which runs when the test next waits.
    pub(super) fn spawn(&self, config: Config) -> TestServer {
        TestServer::spawn(config, self.storage.clone())
    }

    /// Starts a server, and waits until it is ready.
    pub(super) async fn start(&self, config: Config) -> TestServer {
        let server = self.spawn(config);
        server.until("/readyz", 200).await;
        server
    }

    /// Starts a server that keeps the resources with these prefixes in `second`. It runs when the test next waits.
    pub(super) fn spawn_with_override(&self, second: &Arc<Memory>, prefixes: &[&str]) -> TestServer {
        let clusters = StorageClusters::from(self.storage.clone()).with_override(second.clone(), prefixes);
        TestServer::spawn(self.config(1), clusters)
    }

    /// The value of a key; empty if there is none.
    pub(super) async fn stored(&self, key: &str) -> String {
        let found = self.storage.range(RangeRequest::new(KeyRange::key(key.to_owned()))).await.unwrap();
        found.kvs.iter().map(|kv| String::from_utf8_lossy(kv.bytes().unwrap())).collect()
    }
}

/// Storage in which the writes to one key take time. Like a real one, it applies a write whose caller has gone.
#[derive(Default)]
pub(super) struct SlowStorage {
    memory: Arc<Memory>,
    slow_key: Mutex<Option<KeyRange>>,
    slow_write_begun: Notify,
    slow_writes: TaskTracker,
}

impl SlowStorage {
    /// Makes the writes to `key` slow, and waits until one has begun.
    pub(super) async fn until_write_to(&self, key: &str) {
        *self.slow_key.lock() = Some(KeyRange::key(key.to_owned()));
        let begun = timeout(Duration::from_secs(60), self.slow_write_begun.notified()).await;
        assert!(begun.is_ok(), "nobody writes to {key}");
    }

    pub(super) fn is_writing(&self) -> bool {
        !self.slow_writes.is_empty()
    }
}

impl TxnHook for SlowStorage {
    fn memory(&self) -> &Memory {
        &self.memory
    }

    async fn on_txn(&self, txn: Txn) -> pintle_storage::Result<TxnResponse> {
        let slow_key = self.slow_key.lock().clone();
        if !txn.compares.iter().any(|compare| Some(&compare.range) == slow_key.as_ref()) {
            return self.memory.txn(txn).await;
        }

        self.slow_write_begun.notify_waiters();
        let memory = Arc::clone(&self.memory);
        let writing = self.slow_writes.spawn(async move {
            sleep(SLOW_WRITE).await;
            memory.txn(txn).await
        });
        writing.await.unwrap()
    }
}
