//! Objects whose owners the garbage collector can't know.

use crate::background::{api_services, crds};
use pintle_encryption::Encryption;
use pintle_handlers::{ControllerClient, loopback, test_server};
use pintle_meta::Object;
use pintle_storage::memory::Memory;
use pintle_storage::{Op, Storage, Txn};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Simulated time within which the collector does all that it can, with its retries.
const SETTLE: Duration = Duration::from_secs(15);
const DEPENDENT: &str = "/registry/secrets/n/dependent";

#[tokio::test(start_paused = true)]
async fn orphaning_waits_for_an_object_that_cannot_be_decrypted() {
    let storage: Arc<dyn Storage> = Arc::new(Memory::new());
    let encryption = Arc::new(Encryption::without_keys("/registry/"));
    let halt = CancellationToken::new();
    let server = test_server(encryption.wrap(Arc::clone(&storage)), &TaskTracker::new(), halt.clone());
    let _halted = halt.drop_guard();
    server.storage.cache.wait_ready().await;

    let mut loops = JoinSet::new();
    loops.spawn(crds::run(Arc::clone(&server)));
    loops.spawn(api_services::run(Arc::clone(&server)));
    loops.spawn(super::run(Arc::clone(&server)));

    let [namespaces, config_maps, secrets] =
        ["namespaces", "configmaps", "secrets"].map(|plural| server.served().preferred("", plural).unwrap());
    Box::pin(loopback::create(&server, &namespaces, loopback::named("", "n"))).await.unwrap();
    let owner =
        Box::pin(loopback::create(&server, &config_maps, loopback::named("n", "owner"))).await.unwrap();
    storage.txn(Txn::new().then(Op::put(DEPENDENT, "k8s:enc:aescbc:v1:lost:"))).await.unwrap();

    let client = ControllerClient { server: &server, name: "generic-garbage-collector" };
    Box::pin(client.delete(&config_maps, &owner, Some("Orphan"))).await.unwrap();
    sleep(SETTLE).await;

    let reference = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner.uid()});
    let metadata = json!({"name": "dependent", "namespace": "n", "uid": "1", "ownerReferences": [reference]});
    let readable = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "Opaque"});
    storage.txn(Txn::new().then(Op::put(DEPENDENT, readable.to_string()))).await.unwrap();
    sleep(SETTLE * 2).await;

    let dependent =
        loopback::get_stored(&server, &secrets, &loopback::named("n", "dependent")).await.unwrap();
    assert_eq!(dependent.unwrap().owner_references(), []);
    assert_eq!(loopback::get_stored(&server, &config_maps, &owner).await.unwrap(), None);
}
