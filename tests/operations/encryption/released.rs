//! Values that an earlier release has encrypted are still read, with each provider.

use super::{ConfigFile, SECRETS, key, kms_provider};
use crate::releases::fixture;
use crate::support::put;
use pintle_meta::value::parse;
use pintle_meta::{Object, ObjectMut, base64};
use pintle_storage::Storage;
use pintle_testkit::kms_plugin::KmsPlugin;
use pintle_tests::{Cluster, Directory, member};

/// Name of the key of each provider. It protects nothing: its secret follows from this name.
const TEST_KEY: &str = "test-key";

// The plugin has to respond while this thread waits for the server to listen.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn values_that_releases_encrypted_are_read() {
    for release in ["f0955a3", "77a1644", "df989f4", "dd422fa", "30f378b"] {
        assert_values_are_read(release).await;
    }
}

async fn assert_values_are_read(release: &str) {
    let entries = parse(&std::fs::read(fixture(release, "encrypted.json")).unwrap()).unwrap();
    let entries = entries.as_list().unwrap();
    let names: Vec<&str> = entries.iter().map(|entry| entry["object"].name()).collect();
    assert_eq!(names, ["aescbc", "aesgcm", "secretbox", "kms"]);

    let directory = Directory::new();
    let (plan, _member) = member::start_single(&directory).await;
    for entry in entries.iter() {
        let value = base64::decode(entry.text_at(&["value_base64"]).as_bytes()).unwrap();
        plan.storage().txn(put(entry.text_at(&["key"]).to_owned(), value)).await.unwrap();
    }

    let socket = directory.path().join("kms.sock");
    let _plugin = KmsPlugin::start(&socket);
    // Without `identity`, a value in plain text would not be read.
    let [aescbc, aesgcm, secretbox] =
        ["aescbc", "aesgcm", "secretbox"].map(|provider| key(provider, TEST_KEY));
    let providers: [&str; 4] = [&aescbc, &aesgcm, &secretbox, &kms_provider(&socket, "1m")];
    let config = ConfigFile::new(directory.path().join("keys.yaml"), &providers);
    let storage = format!("--etcd-servers={}", plan.clients[0]);
    let mut api = Cluster::start_with(&[&storage, &config.flag()]).await;

    for entry in entries.iter() {
        let written = &entry["object"];
        let mut read = api.ok("GET", &format!("{SECRETS}/{}", written.name()), "").await;
        read.remove_meta("resourceVersion");
        assert_eq!(read, *written, "{release}");
    }
}
