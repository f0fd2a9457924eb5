//! Restores to a time, new timelines, and the archives of etcd and `pintle dev`.

use super::Archive;
use crate::support::{all_keys, json_output, put};
use pintle_storage::{Op, Storage, Txn};
use pintle_testkit::eventually;
use pintle_tests::member::{Plan, start_single};
use pintle_tests::{Directory, Etcd, Server, files_contain};
use std::sync::Arc;
use std::time::Duration;

#[tokio::test]
async fn restore_to_a_time_begins_a_timeline_above_all_revisions() {
    let directory = Directory::new();
    let archive = Archive::in_directory(&directory);
    let (plan, mut member) = start_single(&directory).await;
    let storage = plan.storage();
    let _archiver = archive.start(&plan.clients, &[], directory.path().join("archiver.log"));
    archive.until(1).await;

    let lease = storage.lease_grant(Duration::from_secs(1234), None).await.unwrap().id;
    let wanted = storage.txn(Txn::new().then(Op::put_leased("key", "wanted-value", lease))).await.unwrap();
    archive.until(wanted.revision.get()).await;
    let time = format!("{:.3}", jiff::Timestamp::now());
    // The next change must not have the same millisecond.
    tokio::time::sleep(Duration::from_millis(2)).await;

    let held = all_keys(&storage).await;
    let highest = storage.txn(put("key", "mistake")).await.unwrap().revision.get();
    archive.until(highest).await;
    member.kill();
    assert!(!files_contain(&directory.path().join("archive"), "wanted-value"));

    let data = directory.path().join("restored");
    let refused = archive.restore(&plan, &data, &["--to-time", "1h ago"]).await;
    refused.assert_failure("does not have this moment");
    assert!(!data.exists());

    // Members of different moments must reject each other, although they have the same token.
    let targets: [&[&str]; 3] = [&["--to-time", &time], &["--to-time", &time], &[]];
    let mut clusters = Vec::new();
    for (index, target) in targets.into_iter().enumerate() {
        let data = directory.path().join(format!("member-{index}"));
        let output = archive.restore(&plan, &data, &[target, &["-w", "json"]].concat()).await;
        clusters.push(json_output(output)["clusterId"].as_u64().unwrap());
    }
    assert_eq!(clusters[0], clusters[1]);
    assert_ne!(clusters[0], clusters[2]);

    let output = archive.restore(&plan, &data, &["--to-time", &time, "--bump-revision=10"]).await;
    let output = output.assert_success();
    assert!(output.contains(&format!("(revision {} of timeline 1)", wanted.revision)), "{output}");

    let _member = plan.start(0, &data);
    let storage = plan.storage();
    assert_eq!(all_keys(&storage).await, held);
    assert_eq!(storage.revision().await.unwrap().get(), highest + 10);
    assert_eq!(storage.lease_time_to_live(lease, false).await.unwrap().granted.as_secs(), 1234);

    let spans = archive.until(highest + 10).await;
    assert_eq!(spans.last().unwrap()["timeline"], 2, "{spans:?}");
}

#[tokio::test]
async fn archive_of_etcd_is_restored() {
    if !Etcd::is_installed() {
        return;
    }

    let etcd = Etcd::start();
    let directory = Directory::new();
    let archive = Archive::in_directory(&directory);
    let mut plan = Plan::new(1, "etcd");
    plan.clients = vec![etcd.url()];
    let storage = plan.storage();

    storage.txn(put("before", "the snapshot")).await.unwrap();
    let _archiver = archive.start(&plan.clients, &[], directory.path().join("archiver.log"));
    archive.until(1).await;
    let last = storage.txn(put("after", "the snapshot")).await.unwrap().revision;
    archive.until(last.get()).await;

    assert_eq!(archive.restored_keys(&[]).await, all_keys(&storage).await);
}

#[tokio::test]
async fn development_server_keeps_an_archive() {
    let directory = Arc::new(Directory::new());
    let server = Server::start_with(Arc::clone(&directory), &["--no-controllers"]);
    let url = directory.path().join("storage-archive").display().to_string();
    let archive = Archive { url, key_file: server.pki("archive.key"), variables: Vec::new() };

    archive.until(1).await;
    server.stop().await;

    let keys = archive.restored_keys(&[]).await;
    assert!(keys.iter().any(|kv| kv.key == "/registry/namespaces/default"), "{} keys", keys.len());
}

/// Users in an archive. `ctl/tenants.rs` has an archiver with a certificate.
#[tokio::test]
async fn passwords_are_restored_and_unknown_users_are_only_discarded_on_request() {
    let directory = Directory::new();
    let path = |name: &str| directory.path().join(name);
    let archive = Archive::in_directory(&directory);
    let (plan, _member) = start_single(&directory).await;
    plan.ctl("user add root:secret").await.assert_success();
    let _archiver = archive.start(&plan.clients, &[], path("archiver.log"));
    archive.until(1).await;

    let restored = Plan::new(1, "restored");
    archive.restore(&restored, &path("restored"), &[]).await.assert_success();
    let _restored_member = restored.start(0, &path("restored"));
    restored.healthy().await;
    restored.ctl("auth enable").await.assert_success();
    assert_eq!(restored.ctl("--user root:secret user list").await.assert_success(), "root\n");

    // The archiver has no user, so this locks it out.
    plan.ctl("auth enable").await.assert_success();
    eventually!(every = Duration::from_millis(200), {
        let ended = archive.restore(&restored, Directory::new().path(), &[]).await;
        if ended.stderr.contains("the archiver lacked the role root") { Ok(()) } else { Err(ended.stderr) }
    })
    .await;
    archive.restore(&restored, &path("open"), &["--discard-auth"]).await.assert_success();
}
