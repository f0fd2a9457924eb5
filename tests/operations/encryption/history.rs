//! What history keeps of the values that a rewrite has replaced.

use super::{ConfigFile, IDENTITY, RELOAD, SECRETS, encryption, key, object, rows};
use pintle_testkit::eventually;
use pintle_tests::{Cluster, Directory, member};
use std::time::Duration;

/// Waits until `status` has these lines about history, apart from their times.
async fn until_history_has(api: &Cluster, expected: &[&str]) {
    eventually!(every = Duration::from_millis(500), {
        let status = encryption(&api.server, "status").await.assert_success();
        let lines = status.lines().filter(|line| line.starts_with("History "));
        let found: Vec<&str> = lines.map(|line| line.split(" 20").next().unwrap()).collect();
        if found == expected { Ok(()) } else { Err(status) }
    })
    .await;
}

#[tokio::test]
async fn plain_values_and_old_keys_are_named_until_a_purge() {
    let directory = Directory::new();
    let plan = member::Plan::new(1, "history");
    let _member = plan.start_with(0, &directory.path().join("data"), &["--history-retention=24h"]);
    plan.healthy().await;
    let [old, new] = [key("aescbc", "old"), key("aesgcm", "new")];
    let config = ConfigFile::new(directory.path().join("keys.yaml"), &[IDENTITY, &old]);
    let mut api = Cluster::start_with(&[&plan.etcd_servers(), &config.flag(), RELOAD]).await;
    api.ok("POST", SECRETS, &object("a")).await;

    config.set(&[&old, IDENTITY]);
    api.server.until_logged("encryption config reloaded", 1).await;
    let unwritten =
        "History has plain values of secrets, until they are rewritten, and then for its retention.";
    until_history_has(&api, &[unwritten]).await;

    let plain = "History has plain values of secrets, until about";
    let rewritten = encryption(&api.server, "rewrite").await.assert_success();
    assert_eq!(rows(&rewritten), ["secrets aescbc old current 1"]);
    assert!(rewritten.contains(plain), "{rewritten}");

    config.set(&[&new, &old, IDENTITY]);
    api.server.until_logged("encryption config reloaded", 2).await;
    encryption(&api.server, "rewrite").await.assert_success();
    until_history_has(&api, &[r#"History has values that need the aescbc key "old", until about"#, plain])
        .await;

    // The key may have leaked, so the file is loaded.
    let warning = "lacks a key that history needs";
    assert!(!api.server.log().contains(warning));
    config.set(&[&new]);
    api.server.until_logged("encryption config reloaded", 3).await;
    api.server.until_logged(warning, 1).await;

    plan.ctl("defrag --purge-history").await.assert_success();
    until_history_has(&api, &[]).await;
}
