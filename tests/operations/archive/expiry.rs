//! A history that is turned off: its files are deleted, or expire by the retention that wrote them.

use super::members::archive_in;
use crate::releases::formats;
use pintle_testkit::{eventually, visible_entries};
use pintle_tests::member::Plan;
use pintle_tests::{Cluster, Directory, Server};
use std::path::Path;
use std::sync::Arc;

/// What a member logs once it knows when its files expire.
const EXPIRES: &str = "expire by the retention that wrote them";

async fn until_gone(path: &Path) {
    eventually!(!path.exists(), "the history is still there").await;
}

#[tokio::test]
async fn only_an_explicit_zero_deletes_a_history_early() {
    let directory = Directory::new();
    let (plan, data) = (Plan::new(1, "expiry"), directory.path().join("data"));
    let member = plan.start_with(0, &data, &["--history-retention=24h"]);
    archive_in(&data).until(1).await;
    member.stop().await;

    let member = plan.start_with(0, &data, &[]);
    eventually!(member.log().contains(EXPIRES), "the member ignores its history").await;
    member.stop().await;
    archive_in(&data).until(1).await;

    let _member = plan.start_with(0, &data, &["--history-retention=0"]);
    until_gone(&data.join("history")).await;
    plan.healthy().await;
}

#[tokio::test]
async fn history_of_embedded_storage_expires_without_a_setting() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let flags = [&directory.flag("--embedded-storage", "data"), "--embedded-storage-history-retention=8s"];
    let api = Cluster::start_with(&flags).await;
    archive_in(&data).until(1).await;
    api.server.stop().await;

    let _api = Cluster::start_with(&flags[..1]).await;
    until_gone(&data.join("history")).await;
}

#[tokio::test]
async fn history_with_several_snapshots_expires() {
    let directory = Directory::new();
    let (plan, data) = (Plan::new(1, "expiry"), directory.path().join("data"));
    let member = plan.start_with(0, &data, &["--history-retention=12s"]);
    archive_in(&data).until(1).await;
    let first = visible_entries(&data.join("history/packs")).into_iter().min().unwrap();
    eventually!({
        plan.ctl("put key value").await.assert_success();
        archive_in(&data).until(1).await[0]["snapshots"].as_u64() > Some(1)
    })
    .await;
    member.stop().await;

    let _member = plan.start_with(0, &data, &[]);
    until_gone(&first).await;
    until_gone(&data.join("history")).await;
}

/// Release 0.4 has not recorded its retention.
#[tokio::test]
async fn files_of_release_0_4_0_expire_after_a_day() {
    assert_history_expires_after("dd422fa", "86400s").await;
}

/// They were written with a retention of 876,000 hours.
#[tokio::test]
async fn packs_of_release_0_5_0_expire_by_their_recorded_retention() {
    assert_history_expires_after("30f378b", "3153600000s").await;
}

async fn assert_history_expires_after(release: &str, retention: &str) {
    let directory = Directory::new();
    formats::unpack(release, "history.tar.gz", &directory);
    let data = directory.path().join(Plan::name(0));

    let member = Plan::new(1, "history").start_with(0, &data, &[]);
    eventually!(member.log().contains(EXPIRES), "the member ignores its history").await;
    assert!(member.log().contains(retention), "{}", member.log());
}

#[tokio::test]
async fn dev_announces_its_archive_and_deletes_it_on_request() {
    let server = Server::start_with(Arc::new(Directory::new()), &["--no-controllers"]);
    server.line_with("deleted Secrets stay on the disk");
    let archive = server.kubeconfig().with_file_name("storage-archive");
    assert!(archive.exists());

    let server = Server::start_with(server.kill(), &["--no-controllers", "--in-memory", "--no-archive"]);
    assert!(archive.exists());
    let _server = Server::start_in(server.kill());
    assert!(!archive.exists());
}
