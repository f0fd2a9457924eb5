//! Compaction of storage: revisions that are older than the compaction interval are removed from the history.
//!
//! Every API server of a cluster runs this loop, kube-apiserver included. They coordinate through a shared
//! key, whose version counts the compactions. A server that finds the version unchanged after an interval
//! increments it, and compacts to the revision that was current one interval ago. A server that finds a new
//! version knows that another one compacted, and waits for another interval. So a revision can be read for at
//! least one interval, and for less than two, even if the server that compacted stops.
//!
//! The value of the key tells the watch cache of every server which revisions it may no longer list.
//!
//! Storage without space rejects the put of the key, although a compaction would free space. Each server then
//! compacts without the key, and still only to the revision that it has seen one interval ago.

use bytes::Bytes;
use futures_util::future::join_all;
use pintle_handlers::Server;
use pintle_retry::next_tick;
use pintle_storage::{
    ClusterIndex, Compare, Error, KeyRange, Op, OpResponse, RangeRequest, Relation, Result, Revision,
    Storage, Target, Txn,
};
use std::sync::Arc;
use std::time::Duration;

/// Shared key, also used by kube-apiserver. It is outside of all prefixes. Its value is the compacted
/// revision.
const COMPACT_REV_KEY: Bytes = Bytes::from_static(b"compact_rev_key");

/// Interval at which the shared key is read.
const POLL_INTERVAL: Duration = Duration::from_secs(15);
/// Further delay for a server that may not read the key, such as that of a tenant.
const DENIED_POLL_DELAY: Duration = Duration::from_secs(3600);

/// Compacts each storage cluster by its own key and revisions.
pub(super) async fn run(server: Arc<Server>) {
    let all = server.storage.clusters.indexes();
    let server = &*server;
    join_all(all.map(|cluster| server.storage.cache.restart_on_reload(move || run_for(server, cluster))))
        .await;
}

/// Compacts at every interval, unless that is zero, and tells the watch cache of all compactions.
async fn run_for(server: &Server, cluster: ClusterIndex) {
    if !server.storage.clusters.is_used(cluster) {
        return;
    }

    let interval = server.config.compaction_interval;
    let storage = &**server.storage.clusters.get(cluster);
    let compacted = |revision| server.storage.cache.cluster(cluster).set_compacted(revision);

    let compacting = async {
        if !interval.is_zero() {
            compact_every(storage, cluster, interval, compacted).await;
        }
    };
    tokio::join!(compacting, poll_compacted(storage, compacted));
}

async fn compact_every(
    storage: &dyn Storage,
    cluster: ClusterIndex,
    interval: Duration,
    compacted: impl Fn(Revision),
) {
    let mut compactor = Compactor::default();
    let mut was_denied = false;
    loop {
        tokio::time::sleep(interval).await;

        match compactor.compact_if_due(storage).await {
            Ok(Some(revision)) => {
                tracing::debug!(%cluster, %revision, "storage history compacted");
                compacted(revision);
            }
            Ok(None) => {
                tracing::debug!("storage history not compacted: first interval, or done by another client")
            }
            // A tenant leaves the compaction to storage. It goes on asking, because its rights may change.
            Err(error) if error.is_denied() => {
                if !std::mem::replace(&mut was_denied, true) {
                    tracing::info!(%cluster, "this server's storage user may not compact; storage has to compact by itself");
                }
            }
            // The next compaction covers this one.
            Err(error) => {
                tracing::warn!(
                    %cluster,
                    %error,
                    "storage history compaction failed; retrying after the compaction interval"
                )
            }
        }
    }
}

/// Passes the revision in the shared key to `compacted`, whichever server has written it.
///
/// Upstream: cacher.compactor
async fn poll_compacted(storage: &dyn Storage, compacted: impl Fn(Revision)) {
    loop {
        next_tick(POLL_INTERVAL).await;

        match storage.range(RangeRequest::new(KeyRange::Key(COMPACT_REV_KEY))).await {
            Ok(response) => {
                let value = response.kvs.first().and_then(|kv| kv.bytes().ok());
                let revision = value.and_then(|bytes| std::str::from_utf8(bytes).ok()?.parse().ok());
                compacted(Revision::new(revision.unwrap_or_default()));
            }
            Err(error) if error.is_denied() => tokio::time::sleep(DENIED_POLL_DELAY).await,
            Err(error) => tracing::debug!(%error, "compacted revision not read; retrying"),
        }
    }
}

/// State of one API server.
#[derive(Debug, Default)]
struct Compactor {
    /// Version of the shared key at the last check.
    key_version: u64,
    /// Revision of storage at the last check.
    revision_at_check: Revision,
}

impl Compactor {
    /// Compacts, unless another server did so since the last check. Returns the compacted revision.
    async fn compact_if_due(&mut self, storage: &dyn Storage) -> Result<Option<Revision>> {
        let oldest = self.revision_at_check;
        match self.increment_key(storage).await {
            Ok(true) => {}
            Ok(false) => return Ok(None),
            // On etcd, a write without space has an unknown outcome. If the key was incremented, the other servers
            // leave this compaction to this one.
            Err(error @ (Error::NoSpace | Error::Unknown(_))) => {
                tracing::warn!(%error, "can't write compact_rev_key; compacting storage history without it");
                self.revision_at_check = storage.revision().await?;
            }
            Err(error) => return Err(error),
        }

        // First check of the cluster: the revision of one interval ago is unknown.
        if oldest == Revision::ZERO {
            return Ok(None);
        }

        match storage.compact(oldest).await {
            Ok(_) => Ok(Some(oldest)),
            // Compacted by another client, such as an operator.
            Err(Error::Compacted { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Increments the shared key, unless another server did so since the last check. Returns whether it did.
    async fn increment_key(&mut self, storage: &dyn Storage) -> Result<bool> {
        let is_unchanged = Compare::new(COMPACT_REV_KEY, Relation::Equal, Target::Version(self.key_version));
        let increment = Op::put(COMPACT_REV_KEY, self.revision_at_check.to_string());
        let txn = Txn::new().when(is_unchanged).then(increment).otherwise(Op::get(COMPACT_REV_KEY));
        let response = storage.txn(txn).await?;

        self.revision_at_check = response.revision;
        self.key_version =
            if response.succeeded { self.key_version + 1 } else { version(response.responses) };
        Ok(response.succeeded)
    }
}

/// Version of the key in the response; 0 if the key does not exist.
fn version(responses: Vec<OpResponse>) -> u64 {
    let Some(read) = responses.into_iter().find_map(OpResponse::into_range) else { return 0 };
    read.kvs.first().map_or(0, |kv| kv.version)
}

#[cfg(test)]
mod tests {
    use super::*;
    use parking_lot::Mutex;
    use pintle_handlers::test_server;
    use pintle_storage::memory::{Memory, TxnHook};
    use pintle_storage::{Reason, StorageClusters, TxnResponse};
    use tokio::task::JoinSet;
    use tokio_util::sync::CancellationToken;
    use tokio_util::task::TaskTracker;

    const INTERVAL: Duration = Duration::from_secs(300);

    /// Storage that fails all transactions while it has an error.
    struct Rejecting {
        memory: Memory,
        error: Mutex<Option<Error>>,
    }

    impl Rejecting {
        fn with(error: Error) -> Arc<Rejecting> {
            Arc::new(Rejecting { memory: Memory::new(), error: Mutex::new(Some(error)) })
        }
    }

    impl TxnHook for Rejecting {
        fn memory(&self) -> &Memory {
            &self.memory
        }

        async fn on_txn(&self, txn: Txn) -> Result<TxnResponse> {
            let error = self.error.lock().clone();
            match error {
                Some(error) => Err(error),
                None => self.memory.txn(txn).await,
            }
        }
    }

    /// Starts the loop of one API server. It stops when the set is dropped.
    fn start_server(storage: &Arc<impl Storage>) -> JoinSet<()> {
        let storage = Arc::clone(storage);
        let mut running = JoinSet::new();
        running.spawn(async move { compact_every(&*storage, ClusterIndex::MAIN, INTERVAL, |_| ()).await });
        running
    }

    async fn write(storage: &Memory) -> Revision {
        storage.txn(Txn::new().then(Op::put("key", "value"))).await.unwrap().revision
    }

    async fn can_be_read(storage: &Memory, revision: Revision) -> bool {
        let request = RangeRequest::new(KeyRange::key("key")).at(revision);
        match storage.range(request).await {
            Ok(_) => true,
            Err(Error::Compacted { .. }) => false,
            Err(error) => panic!("{error}"),
        }
    }

    /// Version and value of the shared key.
    async fn key_version(storage: &Memory) -> (u64, String) {
        let found = storage.range(RangeRequest::new(KeyRange::Key(COMPACT_REV_KEY))).await.unwrap();
        let Some(kv) = found.kvs.first() else { return (0, String::new()) };
        (kv.version, String::from_utf8(kv.bytes().unwrap().to_vec()).unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn two_servers_compact_once_per_interval_to_previous_revision() {
        let storage = Arc::new(Memory::new());
        let _first = start_server(&storage);
        tokio::time::sleep(INTERVAL / 3).await;
        let _second = start_server(&storage);

        let mut written = Vec::new();
        for interval in 1..=6 {
            written.push(write(&storage).await);
            tokio::time::sleep(INTERVAL).await;

            // The second server checks between two compactions of the first, always finds a new version, and
            // never compacts.
            assert_eq!(key_version(&storage).await.0, interval);
            for (at, revision) in written.iter().enumerate() {
                let age = written.len() - at;
                assert_eq!(can_be_read(&storage, *revision).await, age < 2, "{age} intervals old");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn another_server_compacts_after_one_stops() {
        let storage = Arc::new(Memory::new());
        let first = start_server(&storage);
        tokio::time::sleep(INTERVAL / 3).await;
        let _second = start_server(&storage);
        let revision = write(&storage).await;

        tokio::time::sleep(INTERVAL).await;
        assert_eq!(key_version(&storage).await.0, 1);

        drop(first);
        tokio::time::sleep(INTERVAL * 3).await;
        assert!(key_version(&storage).await.0 >= 2);

        write(&storage).await;
        tokio::time::sleep(INTERVAL * 2).await;
        assert!(!can_be_read(&storage, revision).await);
    }

    #[tokio::test(start_paused = true)]
    async fn servers_compact_storage_without_space_and_keep_one_interval() {
        const STEPS: usize = 10;
        let of_etcd = Error::Unknown(Reason::Unavailable(Error::NoSpace.to_string().into()));

        for error in [Error::NoSpace, of_etcd] {
            let storage = Rejecting::with(error);
            let _first = start_server(&storage);
            tokio::time::sleep(INTERVAL / 3).await;
            let _second = start_server(&storage);

            let mut written = Vec::new();
            for _ in 0..4 * STEPS {
                written.push(write(&storage.memory).await);
                tokio::time::sleep(INTERVAL / STEPS as u32).await;

                let one_interval_old = written[written.len().saturating_sub(STEPS)];
                assert!(can_be_read(&storage.memory, one_interval_old).await);
            }
            assert!(!can_be_read(&storage.memory, written[2 * STEPS - 2]).await);

            // With space, the servers take turns again.
            tokio::time::sleep(INTERVAL / 10).await;
            *storage.error.lock() = None;
            tokio::time::sleep(INTERVAL * 2).await;
            assert_eq!(key_version(&storage.memory).await.0, 2);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn server_without_access_to_the_key_does_not_compact() {
        let storage =
            Rejecting::with(Error::NotApplied(Reason::Unavailable("etcdserver: permission denied".into())));
        let old = write(&storage.memory).await;
        write(&storage.memory).await;

        let _server = start_server(&storage);
        tokio::time::sleep(INTERVAL * 4).await;

        assert!(can_be_read(&storage.memory, old).await);
    }

    #[tokio::test(start_paused = true)]
    async fn each_cluster_is_compacted_by_its_own_revisions() {
        let main = Arc::new(Memory::new());
        let second = Arc::new(Memory::new());
        for _ in 0..10 {
            write(&main).await;
        }

        let clusters = StorageClusters::from(Arc::clone(&main)).with_override(second.clone(), &["leases"]);
        let halt = CancellationToken::new();
        let mut server = test_server(clusters, &TaskTracker::new(), halt.clone());
        Arc::get_mut(&mut server).unwrap().config.compaction_interval = INTERVAL;
        let _halted = halt.drop_guard();

        let old = write(&second).await;
        tokio::time::timeout(INTERVAL * 5 / 2, run(Arc::clone(&server))).await.unwrap_err();

        assert_eq!(key_version(&main).await, (2, "12".to_owned()));
        assert_eq!(key_version(&second).await, (2, "3".to_owned()));
        assert!(!can_be_read(&second, old).await);
    }

    #[tokio::test(start_paused = true)]
    async fn compaction_by_another_server_is_noticed() {
        let storage = Memory::new();
        storage.txn(Txn::new().then(Op::put(COMPACT_REV_KEY, "7"))).await.unwrap();

        let noticed = std::cell::Cell::new(Revision::ZERO);
        let polling = poll_compacted(&storage, |revision| noticed.set(revision));
        tokio::time::timeout(POLL_INTERVAL * 2, polling).await.unwrap_err();
        assert_eq!(noticed.get(), Revision::new(7));
    }

    #[tokio::test(start_paused = true)]
    async fn compaction_is_shared_through_the_key() {
        let storage = Memory::new();
        let mut ours = Compactor::default();

        // The first check of a cluster writes 0: nothing was compacted.
        assert_eq!(ours.compact_if_due(&storage).await.unwrap(), None);
        assert_eq!(key_version(&storage).await, (1, "0".to_owned()));

        let at_first_check = ours.revision_at_check;
        write(&storage).await;
        // Another server compacts in the meantime, so this one does not.
        storage.txn(Txn::new().then(Op::put(COMPACT_REV_KEY, "2"))).await.unwrap();
        assert_eq!(ours.compact_if_due(&storage).await.unwrap(), None);
        assert!(can_be_read(&storage, at_first_check).await);

        // At the next check this server compacts, to the revision of the check before.
        let lost_at = ours.revision_at_check;
        write(&storage).await;
        assert_eq!(ours.compact_if_due(&storage).await.unwrap(), Some(lost_at));
        assert_eq!(key_version(&storage).await, (3, lost_at.to_string()));

        // A compaction by an operator beyond that revision is no error.
        let now = write(&storage).await;
        storage.compact(now).await.unwrap();
        assert_eq!(ours.compact_if_due(&storage).await.unwrap(), None);
    }
}
