//! Damaged values, missing keys, and outages of a KMS plugin.

use super::kms::start_plugin;
use super::*;
use pintle_storage::ClusterIndex;
use pintle_testkit::kms_plugin::{INVALID_ARGUMENT, PERMISSION_DENIED, UNAVAILABLE, UNKNOWN};

/// Writes a value that is as long as a small object.
async fn put_object(server: &Server, key: &str) {
    put(&*server.storage, &format!("/registry/{key}"), VALUE.repeat(8)).await;
}

/// The resources for which a server that starts now lacks a key.
async fn lacking(server: &Server) -> Vec<String> {
    let loaded = server.storage.range(RangeRequest::new(KeyRange::all())).await.unwrap();
    let missing = server.encryption.missing_keys(ClusterIndex::MAIN, loaded.revision).await.unwrap();
    missing.iter().map(|key| key.resource.to_string()).collect()
}

#[tokio::test]
async fn key_of_a_single_value_is_missed() {
    let common = key("aescbc", "common", 1);
    for rare in [key("aesgcm", "rare", 2), key("secretbox", "rare", 2), IDENTITY.to_owned()] {
        let server = Server::new(&for_secrets(&[&common])).await;
        put_object(&server, "secrets/n/a").await;
        put_object(&server, "secrets/n/b").await;
        let complete = server.peer(&for_secrets(&[&rare, &common])).await;
        put_object(&complete, "secrets/n/c").await;

        assert!(lacking(&complete).await.is_empty());
        assert_eq!(lacking(&server).await, ["secrets"]);
        let other_secret = server.peer(&for_secrets(&[&key("aesgcm", "rare", 3), &common])).await;
        assert_eq!(lacking(&other_secret).await, ["secrets"]);
    }
}

#[tokio::test]
async fn wrong_secret_is_not_proven_by_its_own_writes_or_by_a_key_of_the_same_name() {
    let with_secret =
        |byte| config(&[("secrets", &[&key("aesgcm", "a", byte)]), ("pods", &[&key("aesgcm", "a", 9)])]);
    let writer = Server::new(&with_secret(1)).await;
    put_object(&writer, "secrets/n/a").await;
    put_object(&writer, "pods/n/a").await;

    let server = writer.peer(&with_secret(2)).await;
    let started = server.raw.revision().await.unwrap();
    put_object(&server, "secrets/n/b").await;
    let missing = server.encryption.missing_keys(ClusterIndex::MAIN, started).await.unwrap();
    assert_eq!(missing.len(), 1);
    assert!(missing[0].to_string().contains("/registry/secrets/n/a"), "{missing:?}");
}

#[tokio::test]
async fn damaged_value_is_no_missing_key() {
    let directory = TempDir::new().unwrap();
    let (_plugin, with_kms) = start_plugin(&directory);
    for config in [for_secrets(&[&key("aesgcm", "a", 1)]), with_kms] {
        let server = Server::new(&config).await;
        put_object(&server, "secrets/n/good").await;

        let moved = server.stored("/registry/secrets/n/good").await;
        for damaged in [moved.slice(..120), moved, "garbage".into(), "k8s:enc:aescbc:v1:x:".into()] {
            put(&*server.raw, SECRET, damaged).await;
            assert!(lacking(&server).await.is_empty());

            let kv = get(&*server.storage, SECRET).await;
            assert_eq!(server.encryption.stays_undecryptable(ClusterIndex::MAIN, &kv).await, Ok(true));
        }
    }
}

#[tokio::test]
async fn disabled_kms_key_is_missed_although_the_plugin_is_healthy() {
    let directory = TempDir::new().unwrap();
    let (plugin, config) = start_plugin(&directory);
    let first = Server::new(&config).await;
    put_object(&first, "secrets/n/a").await;

    plugin.state().key_id = "2".to_owned();
    plugin.state().decrypt_failure = Some(("1", PERMISSION_DENIED));
    let server = first.peer(&config).await;
    put_object(&server, "secrets/n/b").await;
    put_object(&server, "secrets/n/c").await;

    assert_eq!(server.encryption.health(), Some(Ok(())));
    assert_eq!(lacking(&server).await, ["secrets"]);
}

#[tokio::test]
async fn value_is_lost_only_if_a_working_plugin_rejects_it() {
    let directory = TempDir::new().unwrap();
    let (plugin, config) = start_plugin(&directory);
    let writer = Server::new(&config).await;
    writer.put(SECRET).await;

    for (current_key_id, code, is_lost) in [
        ("1", UNAVAILABLE, false),
        ("1", INVALID_ARGUMENT, false),
        ("2", UNAVAILABLE, false),
        ("2", UNKNOWN, false),
        ("2", PERMISSION_DENIED, false),
        ("2", INVALID_ARGUMENT, true),
    ] {
        plugin.state().key_id = current_key_id.to_owned();
        plugin.state().decrypt_failure = Some(("1", code));
        let server = writer.peer(&config).await;

        let kv = get(&*server.storage, SECRET).await;
        let stays = server.encryption.stays_undecryptable(ClusterIndex::MAIN, &kv).await;
        assert_eq!(stays, Ok(is_lost), "key ID {current_key_id}, code {code}");
    }
}

#[tokio::test]
async fn plugin_is_not_changed_while_an_outage_hides_the_effect() {
    let directory = TempDir::new().unwrap();
    let (plugin, config) = start_plugin(&directory);
    let writer = Server::new(&config).await;
    writer.put(SECRET).await;

    plugin.state().decrypt_failure = Some(("1", UNAVAILABLE));
    let server = writer.peer(&config).await;
    let changed = config.replace("10m", "11m");
    assert_fails(server.reload(&changed).await, "needs it");

    plugin.state().decrypt_failure = None;
    server.reload(&changed).await.unwrap();
}
