//! Values that kube-apiserver has stored, with each provider and each length of key.

use super::*;
use crate::KeyName;
use pintle_testkit::kms_plugin::KmsPlugin;

const CONFIG: &str = include_str!("../../testdata/recorded.yaml");
const RECORDED: &str = include_str!("../../testdata/recorded.txt");

#[tokio::test]
async fn values_of_kube_apiserver_are_read_and_written_in_the_same_form() {
    let directory = TempDir::new().unwrap();
    let socket = directory.path().join("kms.sock");
    let _plugin = KmsPlugin::start(&socket);
    let server = Server::new(&CONFIG.replace("SOCKET", socket.to_str().unwrap())).await;

    for line in RECORDED.lines().filter(|line| !line.starts_with('#')) {
        let (key, recorded) = line.split_once(' ').unwrap();
        let recorded = base64::decode(recorded.as_bytes()).unwrap();
        put(&*server.raw, key, recorded.clone()).await;

        let kv = get(&*server.storage, key).await;
        let value = kv.bytes().unwrap().clone();
        let is_object = value.starts_with(b"k8s\0") || value.starts_with(b"{\"apiVersion\"");
        assert!(is_object && !kv.stale, "{key}");

        put(&*server.storage, key, value.clone()).await;
        let stored = server.stored(key).await;
        assert_eq!(stored.len(), recorded.len(), "{key}");
        assert_eq!(stored[..12], recorded[..12], "{key}");
        assert_eq!(get(&*server.storage, key).await.bytes(), Ok(&value), "{key}");
    }
}

#[tokio::test]
async fn error_names_the_key_that_is_missing() {
    let server = Server::new(&for_secrets(&[IDENTITY])).await;
    let line =
        RECORDED.lines().find_map(|line| line.strip_prefix("/registry/secrets/default/recorded ")).unwrap();
    let stored = base64::decode(line.as_bytes()).unwrap();

    let error = server.encryption.decrypt(SECRET.as_bytes(), stored.into()).await.err().unwrap();
    assert_eq!(error.key(), KeyName::new("aescbc", "aescbckey-2026-01-02T03:04:05Z"));
}
