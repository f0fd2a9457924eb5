//! Storage that is restored or replaced under a running API server.

use super::{config_map, resource_version};
use crate::support::{CONFIG_MAPS, put};
use futures_util::future::try_join_all;
use pintle_storage::{KeyRange, Op, RangeRequest, Storage, Txn};
use pintle_testkit::process::Process;
use pintle_tests::member::{Plan, start_single};
use pintle_tests::{Apiserver, Directory, TOKEN, pintle};
use std::process::Command;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const RESTARTING: &str = "restarting the API server";
const NEW_CLUSTER: &str = "storage has come back without the cluster's data";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_cluster_is_refused_until_the_data_is_back_or_restored() {
    let directory = Directory::new();
    let (plan, member) = start_single(&directory).await;
    let server = start_server(&plan.clients).await;
    create(&server, "kept").await;

    drop(member);
    let member = plan.start(0, &directory.path().join("empty"));
    server.until_logged(NEW_CLUSTER, 1).await;
    assert_eq!(plan.storage().revision().await.unwrap().get(), 1, "the server has written nothing");

    // A server that starts now knows no better, and writes the default objects.
    let newcomer = start_server(&plan.clients).await;
    create(&newcomer, "of-the-new-cluster").await;
    newcomer.stop().await;
    for query in ["", "?resourceVersion=0", "?watch=true"] {
        let reply = server.get(&format!("{CONFIG_MAPS}{query}")).await;
        assert!(reply.status == 503 && reply.text().contains(NEW_CLUSTER), "{query}: {}", reply.text());
    }
    assert_eq!(server.get("/livez").await.status, 200);
    assert_eq!(server.get("/readyz").await.status, 500);
    let backup = directory.path().join("new.db").display().to_string();
    plan.ctl(&format!("snapshot save {backup}")).await.assert_success();

    drop(member);
    let member = plan.start(0, &directory.path().join("first"));
    server.until_logged("listening address=", 2).await;
    server.until(&format!("{CONFIG_MAPS}/kept"), 200).await;

    // That cluster is accepted once somebody has restored it.
    drop(member);
    let restored = directory.path().join("restored");
    let flags = format!("--name={} --initial-advertise-peer-urls={}", Plan::name(0), plan.peers[0]);
    let restore = format!("snapshot restore {backup} --data-dir={} {flags}", restored.display());
    plan.ctl(&format!("{restore} --initial-cluster-token=restored")).await.assert_success();
    let _member = plan.start(0, &restored);
    server.until_logged("listening address=", 3).await;
    server.until(&format!("{CONFIG_MAPS}/of-the-new-cluster"), 200).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn server_restarts_when_the_storage_revision_decreases() {
    let directory = Directory::new();
    let (plan, member) = start_single(&directory).await;
    let server = start_server(&plan.clients).await;
    grow_to(&plan, 1000).await;
    let lost = create(&server, "lost").await;

    // A restart with the same data does not restart the API server.
    member.stop().await;
    let member = plan.start(0, &directory.path().join("first"));
    plan.healthy().await;
    server.until(&format!("{CONFIG_MAPS}/lost"), 200).await;
    assert!(!server.log().contains(RESTARTING));

    let backup = first_object(&plan).await;
    member.stop().await;
    let _member = plan.start(0, &directory.path().join("empty"));
    restore(&plan, backup).await;
    assert_restarts(&server, "the revision went back", lost).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn server_restarts_when_replaced_storage_has_a_higher_revision() {
    replace_with_higher_revision("first", "has other changes than before").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn server_restarts_when_replaced_storage_has_another_cluster_id() {
    replace_with_higher_revision("second", "the cluster ID is").await;
}

/// Replaces storage by a cluster with this token and a higher revision. The log must contain `divergence`.
async fn replace_with_higher_revision(token: &str, divergence: &str) {
    let directory = Directory::new();
    let (plan, member) = start_single(&directory).await;
    let server = start_server(&plan.clients).await;
    let lost = create(&server, "lost").await;
    server.until(&format!("{CONFIG_MAPS}/lost?resourceVersion=0"), 200).await;
    let backup = first_object(&plan).await;
    member.stop().await;

    // The cluster ID is derived from the peer URL and the token. The new cluster grows on a client URL
    // that the API server does not use.
    let mut other = Plan::new(1, token);
    other.peers.clone_from(&plan.peers);
    let member = start_member(&other, &directory).await;
    restore(&other, backup).await;
    grow_to(&other, lost + 100).await;
    member.stop().await;
    other.clients.clone_from(&plan.clients);
    let _member = start_member(&other, &directory).await;

    assert_restarts(&server, divergence, lost).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_endpoint_of_another_cluster_is_not_used() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    grow_to(&plan, 2).await;
    let other = Plan::new(1, "second");
    let server = start_server(&[plan.clients.clone(), other.clients.clone()].concat()).await;

    let _other_member = start_member(&other, &directory).await;
    server.until_logged("etcd member has other data", 1).await;

    create(&server, "kept").await;
    assert_eq!(server.get(&format!("{CONFIG_MAPS}/kept")).await.status, 200);
    assert_eq!(other.storage().revision().await.unwrap().get(), 1);
    assert!(!server.log().contains(RESTARTING));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_does_not_wait_for_a_slow_client() {
    let directory = Directory::new();
    let (plan, member) = start_single(&directory).await;
    let server =
        Apiserver::ready(&[&format!("--etcd-servers={}", plan.clients[0]), "--request-timeout=1h"]).await;

    let mut upload = server.tls("http/1.1").await;
    let head = format!(
        "POST {CONFIG_MAPS} HTTP/1.1\r\nHost: localhost\r\nAuthorization: {TOKEN}\r\n\
         Content-Type: application/json\r\nContent-Length: 1000\r\n\r\n"
    );
    upload.write_all(head.as_bytes()).await.unwrap();
    upload.flush().await.unwrap();

    let backup = first_object(&plan).await;
    drop(member);
    let _member = plan.start(0, &directory.path().join("empty"));
    restore(&plan, backup).await;
    server.until_logged("listening address=", 2).await;

    // The request was cut off before any timeout could respond to it.
    assert!(upload.read_u8().await.is_err());
}

/// A first member that has lost its disk founds an empty cluster with the old ID.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn empty_member_is_not_used_and_one_with_few_writes_is_given_up() {
    let directory = Directory::new();
    let (plan, member) = start_single(&directory).await;
    let server = start_server(&plan.clients).await;
    create(&server, "kept").await;
    server.kill();

    // Only the revisions are left to tell the two histories apart.
    grow_to(&plan, 1000).await;
    plan.storage().compact(1000.into()).await.unwrap();
    member.stop().await;

    // The cluster ID is derived from the advertised peer URL.
    let empty = Plan::new(1, plan.token());
    let mut command = Command::new(pintle());
    command.args(["storage", "--disk-reserve-bytes=0", "--initial-cluster-token", plan.token()]);
    command.arg("--data-dir").arg(directory.path().join("empty"));
    command.args(["--listen-client-urls", &empty.clients[0], "--advertise-client-urls", &empty.clients[0]]);
    command.args(["--listen-peer-urls", &empty.peers[0], "--initial-advertise-peer-urls", &plan.peers[0]]);
    let _empty_member = Process::spawn(command, directory.path().join("empty.log"));
    let endpoints = [empty.clients.clone(), plan.clients.clone()].concat().join(",");
    let server = Apiserver::start(&[&format!("--etcd-servers={endpoints}")]);
    server.until_logged("the member is empty", 1).await;
    assert_eq!(empty.storage().revision().await.unwrap().get(), 1);

    grow_to(&empty, 2).await;
    server.until("/readyz", 200).await;

    let _member = plan.start(0, &directory.path().join("first"));
    server.until_logged("listening address=", 2).await;
    server.until(&format!("{CONFIG_MAPS}/kept?resourceVersion=0"), 200).await;
    assert!(server.log().contains("but the members in use are at"), "{}", server.log());
}

/// Asserts that the server forgets the ConfigMap `lost`, and that a watch from its revision expires.
async fn assert_restarts(server: &Apiserver, divergence: &str, lost: u64) {
    server.until_logged("listening address=", 2).await;
    server.until("/readyz", 200).await;
    assert!(server.log().contains(divergence));

    create(server, "fresh").await;
    for query in ["", "?resourceVersion=0"] {
        let list = server.get(&format!("{CONFIG_MAPS}{query}")).await;
        assert!(list.text().contains(r#""fresh""#) && !list.text().contains(r#""lost""#), "{}", list.text());
    }

    let watch =
        server.get(&format!("{CONFIG_MAPS}?watch=true&timeoutSeconds=10&resourceVersion={lost}")).await;
    assert!(watch.text().contains(r#""code":410"#), "{}", watch.text());
}

/// The smallest backup of a cluster: the write of the object by which a server knows it.
async fn first_object(plan: &Plan) -> Txn {
    let request = RangeRequest::new(KeyRange::key("/registry/namespaces/kube-system"));
    let stored = plan.storage().range(request).await.unwrap().kvs.remove(0);
    Txn::new().then(Op::put(stored.key.clone(), stored.bytes().unwrap().clone()))
}

async fn restore(plan: &Plan, backup: Txn) {
    plan.healthy().await;
    plan.storage().txn(backup).await.unwrap();
}

async fn start_server(endpoints: &[String]) -> Apiserver {
    Apiserver::ready(&[&format!("--etcd-servers={}", endpoints.join(","))]).await
}

async fn start_member(plan: &Plan, directory: &Directory) -> Process {
    let member = plan.start(0, &directory.path().join("other"));
    plan.healthy().await;
    member
}

/// Creates a ConfigMap, and returns its revision.
async fn create(server: &Apiserver, name: &str) -> u64 {
    resource_version(server.post(CONFIG_MAPS, config_map(name)).await.text())
}

/// Writes until the storage has at least this revision.
pub(super) async fn grow_to(plan: &Plan, revision: u64) {
    let storage = plan.storage();
    while storage.revision().await.unwrap().get() < revision {
        try_join_all((0..100).map(|_| storage.txn(put("/other", "v")))).await.unwrap();
    }
}
