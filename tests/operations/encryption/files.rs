//! Turning encryption on: what is left in the data directory and in backups.

use super::{ConfigFile, IDENTITY, SECRETS, encryption, key, marker, object, rows};
use pintle_meta::value::to_json;
use pintle_meta::{Object, Value};
use pintle_tests::member::ctl;
use pintle_tests::{Cluster, Directory, files_contain};

#[tokio::test]
async fn no_plain_text_is_left_after_the_procedure() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let storage = format!("--embedded-storage={}", data.display());
    let mut plain = Cluster::start_with(&[&storage]).await;
    plain.ok("POST", SECRETS, &object("old")).await;
    let untouched = plain.ok("POST", SECRETS, &object("untouched")).await;
    drop(plain);

    let config = ConfigFile::new(directory.path().join("keys.yaml"), &[&key("aescbc", "key1"), IDENTITY]);
    let mut api = Cluster::start_with(&[&storage, &config.flag()]).await;
    api.ok("POST", SECRETS, &object("new")).await;
    update_without_a_change_writes_once(&mut api, &untouched).await;

    let endpoints = format!("--endpoints=unix://{}", data.join("etcd.sock").display());
    let backup = directory.path().join("backup.db");
    let save = [endpoints.as_str(), "snapshot", "save", backup.to_str().unwrap()];
    ctl(&save).await.assert_success();
    for path in [&data, &backup] {
        assert!(files_contain(path, &marker("old")), "the search finds plain text");
        assert!(!files_contain(path, &marker("new")), "{path:?}");
    }

    let status = encryption(&api.server, "status").await.assert_success();
    assert_eq!(rows(&status), ["secrets aescbc key1 current 2", "secrets identity <none> stale 1"]);
    let rewrite = encryption(&api.server, "rewrite").await.assert_success();
    assert!(rewrite.starts_with("Rewritten values: 1\n"), "{rewrite}");
    assert_eq!(rows(&rewrite), ["secrets aescbc key1 current 3"]);

    let list = api.ok("GET", SECRETS, "").await;
    assert_eq!(list.items_at(&["items"]).len(), 3);
    ctl(&[&endpoints, "compaction", "--physical", list.resource_version()]).await.assert_success();
    ctl(&[&endpoints, "defrag", "--purge-log"]).await.assert_success();
    std::fs::remove_file(&backup).unwrap();
    ctl(&save).await.assert_success();
    for path in [&data, &backup] {
        assert!(files_contain(path, "k8s:enc:aescbc:v1:key1:"), "{path:?}");
        assert!(!files_contain(path, &marker("")), "{path:?}");
    }
}

/// This is how `kubectl get -o json | kubectl replace` rewrites objects.
async fn update_without_a_change_writes_once(api: &mut Cluster, stale: &Value) {
    let path = format!("{SECRETS}/{}", stale.name());
    let text = |object: &Value| String::from_utf8(to_json(object)).unwrap();

    let written = api.ok("PUT", &path, &text(stale)).await;
    assert_ne!(written.resource_version(), stale.resource_version());
    assert_eq!(api.ok("PUT", &path, &text(&written)).await, written);
}
