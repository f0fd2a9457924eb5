//! Tells storage that was restored from storage that has lost its data and begun a new cluster.
//!
//! Emptiness is no test, because another API server may already have written its default objects there. So the test is
//! the age of one of those objects: the cluster is new if that object is younger than the known one, and was not restored.

use super::{SeenData, read_key, refuse, value_of};
use crate::inspect::decode_built_in;
use pintle_handlers::{DataCheck, Server};
use pintle_meta::Object;
use pintle_retry::{Backoff, next_tick};
use pintle_storage::{ClusterIndex, KeyValue, Result, Revision, StorageClusters};
use std::time::Duration;
use tokio::time::sleep;

/// Delays while the start has not created the object yet.
const FIRST_READS: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_secs(1));
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// A restore raises the revision by at least this much, in Pintle by default and in etcd as Kubernetes advises. No new
/// cluster gets that far by its own writes.
const RESTORED: Revision = Revision::new(1_000_000_000);

const UNCHECKED: &str =
    "storage was restored or replaced, and this server has not yet found the cluster's data there";
const NEW_CLUSTER: &str = "storage has come back without the cluster's data. Attach the members' volumes again, or restore a \
    backup: the API server then resumes by itself. If you have wiped or replaced storage on purpose, restart the API server";

/// Identity and age of the first object of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Founding {
    uid: String,
    /// A timestamp in UTC, which sorts as text.
    created: String,
}

/// The object is one that no client can delete, if the main cluster has it. APIServices are always there.
struct FirstObject {
    plural: &'static str,
    path: &'static str,
}

impl FirstObject {
    fn of(clusters: &StorageClusters) -> FirstObject {
        if clusters.index_of("namespaces") == ClusterIndex::MAIN {
            return FirstObject { plural: "namespaces", path: "namespaces/kube-system" };
        }
        FirstObject { plural: "apiservices", path: "apiregistration.k8s.io/apiservices/v1." }
    }

    async fn read(&self, server: &Server, clusters: &StorageClusters) -> Result<Option<KeyValue>> {
        read_key(&**clusters.main(), format!("{}{}", server.config.storage_prefix, self.path)).await
    }

    /// `None` if it can't be decrypted or decoded.
    async fn founding(&self, server: &Server, stored: &KeyValue) -> Option<Founding> {
        let decrypted =
            server.storage.encryption.decrypt(&stored.key, value_of(stored).clone()).await.ok()?;
        let object = decode_built_in(self.plural, &decrypted.value)?;
        let created = object.text_at(&["metadata", "creationTimestamp"]).to_owned();
        Some(Founding { uid: object.uid().to_owned(), created })
    }
}

/// Takes note of the cluster as soon as it has its first object. Returns when somebody has deleted that object in storage.
pub(super) async fn remember(server: &Server, clusters: &StorageClusters, seen: &SeenData) {
    server.storage.cache.wait_ready().await;

    let first = FirstObject::of(clusters);
    let mut backoff = FIRST_READS;
    let created = loop {
        // Other loops report an outage, and an object that can't be read.
        if let Ok(Some(stored)) = first.read(server, clusters).await
            && let Some(founding) = first.founding(server, &stored).await
        {
            *seen.0.lock() = Some(founding);
            break stored.create_revision;
        }
        sleep(backoff.next_delay()).await;
    };

    loop {
        next_tick(super::CHECK_INTERVAL).await;
        if let Ok(found) = first.read(server, clusters).await
            && found.is_none_or(|stored| stored.create_revision != created)
        {
            return;
        }
    }
}

/// Refuses until storage has a cluster that is not new. Returns the clients that have found it.
pub(super) async fn wait_for_data(
    server: &Server,
    known: &Founding,
    mut clusters: StorageClusters,
) -> StorageClusters {
    server.storage.data_checks.set(ClusterIndex::MAIN, DataCheck::Refused(UNCHECKED.into()));

    loop {
        let checking = async {
            loop {
                match has_data(server, known, &clusters).await {
                    Ok(true) => return,
                    Ok(false) => refuse(server, ClusterIndex::MAIN, NEW_CLUSTER),
                    Err(error) => tracing::debug!(%error, "check of the replaced storage failed; retrying"),
                }
                sleep(CHECK_INTERVAL).await;
            }
        };
        let successor = tokio::select! {
            () = checking => None,
            successor = clusters.replaced() => Some(successor),
        };
        match successor {
            Some(successor) => clusters = successor,
            None => return clusters,
        }
    }
}

async fn has_data(server: &Server, known: &Founding, clusters: &StorageClusters) -> Result<bool> {
    let first = FirstObject::of(clusters);
    let Some(stored) = first.read(server, clusters).await? else { return Ok(false) };

    if clusters.main().revision().await? >= RESTORED {
        return Ok(true);
    }
    let found = first.founding(server, &stored).await;
    Ok(found.is_some_and(|found| found.uid == known.uid || found.created < known.created))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_handlers::test_server;
    use pintle_storage::memory::Memory;
    use pintle_storage::{Op, Storage, Txn};
    use serde_json::json;
    use std::sync::Arc;
    use tokio_util::sync::CancellationToken;
    use tokio_util::task::TaskTracker;

    #[tokio::test]
    async fn only_the_known_cluster_or_an_older_one_has_data() {
        let halt = CancellationToken::new();
        let server = test_server(Arc::new(Memory::new()), &TaskTracker::new(), halt.clone());
        let _halted = halt.drop_guard();
        let known = Founding { uid: "known".to_owned(), created: "2026-06-01T00:00:00Z".to_owned() };
        let namespace = |uid: &str, created: &str| {
            let metadata = json!({"name": "kube-system", "uid": uid, "creationTimestamp": created});
            Some(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}).to_string())
        };

        for (stored, expected) in [
            (None, false),
            (Some("unreadable".to_owned()), false),
            (namespace("new", "2026-06-02T00:00:00Z"), false),
            (namespace("of-the-same-second", "2026-06-01T00:00:00Z"), false),
            (namespace("known", "2026-06-01T00:00:00Z"), true),
            (namespace("older", "2026-05-31T23:59:59Z"), true),
        ] {
            let storage = Arc::new(Memory::new());
            if let Some(value) = stored.clone() {
                storage
                    .txn(Txn::new().then(Op::put("/registry/namespaces/kube-system", value)))
                    .await
                    .unwrap();
            }
            assert_eq!(has_data(&server, &known, &storage.into()).await, Ok(expected), "{stored:?}");
        }
    }
}
