//! Servers on storage whose objects are in another cluster, or of another Kubernetes version, than their flags say.

use super::cluster::Cluster;
use super::server::TestServer;
use crate::{ShutdownSignals, StartError, VersionError, run_without_port};
use futures_util::FutureExt;
use pintle_config::{Config, default_gates};
use pintle_meta::{EffectiveVersion, KubernetesVersion};
use pintle_storage::memory::Memory;
use pintle_storage::{KeyRange, Op, RangeRequest, Storage, Txn};
use pintle_telemetry::Exporter;
use pintle_testkit::eventually;
use pintle_transport::ServeOptions;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

const SECRETS: &str = "/api/v1/namespaces/default/secrets";
const SECRET: &str = r#"{"metadata":{"name":"db"}}"#;
const SECRET_KEY: &str = "/registry/secrets/default/db";
const RECORD_KEY: &str = "/registry/pintle-places/secrets";
const VERSION_KEY: &str = "/registry/pintle-version/cluster";
/// Longer than any key of a server lives, and than the record of the version needs.
const MINUTE: Duration = Duration::from_secs(60);

#[tokio::test(start_paused = true, flavor = "local")]
async fn override_without_a_move_is_refused_until_the_move_is_finished() {
    let cluster = Cluster::new();
    let first = cluster.start(cluster.config(1)).await;
    first.ok("POST", SECRETS, SECRET).await;
    first.stop().await;

    let second = Arc::new(Memory::new());
    let server = cluster.spawn_with_override(&second, &["secrets"]);
    assert_refuses(&server, "the objects of /secrets are in the main storage cluster").await;

    // The keys of the server expire, and it writes no new ones.
    sleep(MINUTE).await;
    let revision = cluster.storage.revision().await.unwrap();
    sleep(MINUTE).await;
    assert_eq!(cluster.storage.revision().await.unwrap(), revision);
    assert_eq!(second.revision().await.unwrap().get(), 1);

    let copy = Op::put(SECRET_KEY, cluster.stored(SECRET_KEY).await);
    second.txn(Txn::new().then(Op::put(RECORD_KEY, "arriving 1")).then(copy)).await.unwrap();
    assert_refuses(&server, "is not finished").await;

    write(&*second, Op::delete(RECORD_KEY)).await;
    sleep(MINUTE).await;
    server.ok("DELETE", &format!("{SECRETS}/db"), "").await;

    // The original is a stale copy now.
    sleep(MINUTE).await;
    assert!(server.ok("GET", SECRETS, "").await.items_at(&["items"]).is_empty());
}

#[tokio::test(start_paused = true, flavor = "local")]
async fn lock_of_a_move_is_obeyed_in_the_main_cluster_and_in_the_recorded_one() {
    let cluster = Cluster::new();
    let second = Arc::new(Memory::new());

    for (storage, prefix) in [(&*cluster.storage as &dyn Storage, "deployments"), (&*second, "secrets")] {
        let server = cluster.spawn_with_override(&second, &[prefix]);
        server.until("/readyz", 200).await;
        server.ok("POST", SECRETS, SECRET).await;

        for lock in ["leaving 1", "arriving 1"] {
            sleep(MINUTE).await;
            write(storage, Op::put(RECORD_KEY, lock)).await;
            assert_refuses(&server, "is not finished").await;
            write(storage, Op::delete(RECORD_KEY)).await;
        }
        sleep(MINUTE).await;
        server.ok("DELETE", &format!("{SECRETS}/db"), "").await;
        server.stop().await;
    }
}

#[tokio::test(start_paused = true, flavor = "local")]
async fn dropped_entry_and_emptied_cluster_are_refused_once_the_resource_has_had_objects() {
    let cluster = Cluster::new();
    let second = Arc::new(Memory::new());
    let first = cluster.spawn_with_override(&second, &["secrets", "deployments"]);
    first.until("/readyz", 200).await;
    first.ok("POST", SECRETS, SECRET).await;
    first.stop().await;

    let without_unused_entry = cluster.spawn_with_override(&second, &["secrets"]);
    without_unused_entry.until(&format!("{SECRETS}/db"), 200).await;
    without_unused_entry.stop().await;

    let on_emptied_cluster = cluster.spawn_with_override(&Arc::new(Memory::new()), &["secrets"]);
    assert_refuses(&on_emptied_cluster, "the objects of /secrets were in another storage cluster").await;
    on_emptied_cluster.stop().await;

    let without_entry = cluster.spawn(cluster.config(1));
    assert_refuses(&without_entry, "pintle ctl del /registry/pintle-places/secrets").await;
    write(&*cluster.storage, Op::delete(RECORD_KEY)).await;
    sleep(MINUTE).await;
    without_entry.ok("POST", SECRETS, SECRET).await;
}

#[tokio::test(start_paused = true, flavor = "local")]
async fn old_flags_are_refused_after_a_move_between_two_other_clusters() {
    let cluster = Cluster::new();
    let second = Arc::new(Memory::new());
    let third = Arc::new(Memory::new());
    let first = cluster.spawn_with_override(&second, &["secrets"]);
    first.until("/readyz", 200).await;
    first.ok("POST", SECRETS, SECRET).await;
    first.stop().await;

    let secret = second.range(RangeRequest::new(KeyRange::key(SECRET_KEY))).await.unwrap().kvs.remove(0);
    write(&*third, Op::put(SECRET_KEY, secret.bytes().unwrap().clone())).await;
    write(&*second, Op::delete(SECRET_KEY)).await;
    write(&*second, Op::put(RECORD_KEY, "moved 1")).await;

    let with_old_flags = cluster.spawn_with_override(&second, &["secrets"]);
    assert_refuses(&with_old_flags, "the objects of /secrets were in another storage cluster").await;
    with_old_flags.stop().await;
    cluster.spawn_with_override(&third, &["secrets"]).until(&format!("{SECRETS}/db"), 200).await;
}

#[tokio::test(start_paused = true, flavor = "local")]
async fn storage_whose_keys_were_all_deleted_is_refused_until_they_are_back() {
    let cluster = Cluster::new();
    let server = cluster.start(cluster.config(1)).await;
    server.ok("POST", SECRETS, SECRET).await;
    sleep(MINUTE).await;

    let stored = cluster.storage.range(RangeRequest::new(KeyRange::all())).await.unwrap().kvs;
    write(&*cluster.storage, Op::delete_range(KeyRange::all())).await;
    assert_refuses(&server, "without the cluster's data").await;

    let success = stored.iter().map(|kv| Op::put(kv.key.clone(), kv.bytes().unwrap().clone()));
    for put in success {
        write(&*cluster.storage, put).await;
    }
    sleep(MINUTE).await;
    server.ok("GET", &format!("{SECRETS}/db"), "").await;
}

#[tokio::test(start_paused = true, flavor = "local")]
async fn events_get_a_new_cluster_without_a_move() {
    let cluster = Cluster::new();
    write(&*cluster.storage, Op::put("/registry/events/default/old", "{}")).await;

    cluster.spawn_with_override(&Arc::new(Memory::new()), &["events"]).until("/readyz", 200).await;
}

#[tokio::test(start_paused = true, flavor = "local")]
async fn version_changes_only_when_all_live_servers_are_set_to_it() {
    let cluster = Cluster::new();
    let unset = cluster.start(cluster.config(1)).await;
    let canary = cluster.start(set_to(37, cluster.config(2))).await;
    sleep(MINUTE).await;

    // During a reboot, the canary is the only server.
    unset.stop().await;
    sleep(10 * MINUTE).await;
    let unset = cluster.start(cluster.config(1)).await;
    assert_eq!(minor(&unset).await, "36");

    unset.stop().await;
    sleep(61 * MINUTE).await;
    assert_eq!(cluster.stored(VERSION_KEY).await, "1.37");
    canary.stop().await;

    let unset = cluster.spawn(cluster.config(1));
    eventually!(cluster.log.count("as the Kubernetes version that storage records") == 1, "no restart").await;
    sleep(MINUTE).await;
    assert_eq!(minor(&unset).await, "37");
    unset.stop().await;

    // The last server to get a setting changes the record before it is ready.
    let _back = cluster.start(set_to(36, cluster.config(1))).await;
    assert_eq!(cluster.stored(VERSION_KEY).await, "1.36");
}

#[tokio::test(start_paused = true, flavor = "local")]
async fn version_changes_soon_after_the_last_server_with_the_old_setting() {
    let cluster = Cluster::new();
    let old = cluster.start(set_to(36, cluster.config(1))).await;
    let _new = cluster.start(set_to(37, cluster.config(2))).await;
    sleep(MINUTE).await;
    assert_eq!(cluster.stored(VERSION_KEY).await, "1.36");

    old.stop().await;
    sleep(MINUTE).await;
    assert_eq!(cluster.stored(VERSION_KEY).await, "1.37");
}

#[tokio::test(start_paused = true, flavor = "local")]
async fn data_of_another_version_without_a_record_needs_a_setting() {
    for version in [35, 37] {
        let cluster = Cluster::new();
        cluster.start(set_to(version, cluster.config(1))).await.stop().await;
        write(&*cluster.storage, Op::delete(VERSION_KEY)).await;

        let before = cluster.storage.range(RangeRequest::new(KeyRange::all())).await.unwrap().kvs;
        let expected = VersionError::OtherData(KubernetesVersion::new(version));
        assert_eq!(error_of_start(&cluster).await, expected);
        assert!(cluster.storage.range(RangeRequest::new(KeyRange::all())).await.unwrap().kvs == before);
    }
}

#[tokio::test(start_paused = true, flavor = "local")]
async fn record_of_a_later_release_needs_a_setting() {
    let cluster = Cluster::new();
    write(&*cluster.storage, Op::put(VERSION_KEY, "1.99")).await;

    assert_eq!(error_of_start(&cluster).await, VersionError::Unserved("1.99".to_owned()));
    cluster.start(set_to(36, cluster.config(1))).await;
}

#[tokio::test(start_paused = true, flavor = "local")]
async fn canary_records_the_version_that_it_finds() {
    let cluster = Cluster::new();
    let _of_earlier_release = cluster.start(cluster.config(1)).await;
    write(&*cluster.storage, Op::delete(VERSION_KEY)).await;

    let _canary = cluster.start(set_to(37, cluster.config(2))).await;
    assert_eq!(cluster.stored(VERSION_KEY).await, "1.36");
}

/// Asserts that the server lives, and responds to all requests for objects with 503 and this text.
async fn assert_refuses(server: &TestServer, reason: &str) {
    eventually!(server.send("GET", "/readyz/etcd-readiness", "").await.text.contains(reason), "{reason}")
        .await;

    for (method, path) in [("GET", SECRETS), ("GET", "/api/v1/secrets?resourceVersion=0"), ("POST", SECRETS)]
    {
        let reply = server.send(method, path, SECRET).await;
        assert!(reply.status == 503 && reply.text.contains(reason), "{method} {path}: {}", reply.text);
    }
    assert_eq!(server.send("GET", "/livez", "").await.status, 200);
}

async fn error_of_start(cluster: &Cluster) -> VersionError {
    let serve = |options: ServeOptions, _| options.phases.drain.cancelled_owned().boxed_local();
    let (config, storage) = (cluster.config(1), cluster.storage.clone());
    let ready = Box::new(|_| panic!("the server has started"));

    match run_without_port(config, storage, Exporter::new([]), &serve, ready, ShutdownSignals::default())
        .await
    {
        Err(StartError::Version(error)) => error,
        other => panic!("{other:?}"),
    }
}

fn set_to(minor: u8, mut config: Config) -> Config {
    config.feature_gates = default_gates(EffectiveVersion::of(KubernetesVersion::new(minor)));
    config.membership.has_version_setting = true;
    config
}

async fn minor(server: &TestServer) -> String {
    server.ok("GET", "/version", "").await.text_at(&["minor"]).to_owned()
}

async fn write(storage: &dyn Storage, op: Op) {
    storage.txn(Txn::new().then(op)).await.unwrap();
}
