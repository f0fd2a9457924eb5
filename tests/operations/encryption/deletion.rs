//! The unsafe delete in an outage that the Status of a KMS plugin does not show.

use super::{ConfigFile, SECRETS, UNSAFE, kms_provider, object};
use pintle_testkit::kms_plugin::{KmsPlugin, UNAVAILABLE};
use pintle_tests::member;
use pintle_tests::{Cluster, Directory};

// The plugin must respond while the test's thread waits for the start of a server.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn unsafe_delete_keeps_an_intact_object_while_decrypt_fails() {
    let directory = Directory::new();
    let (plan, _storage) = member::start_single(&directory).await;
    let servers = format!("--etcd-servers={}", plan.clients[0]);
    let socket = directory.path().join("kms.sock");
    let config = ConfigFile::new(directory.path().join("keys.yaml"), &[&kms_provider(&socket, "1m")]);
    let plugin = KmsPlugin::start(&socket);
    plugin.state().decrypt_failure = Some(("1", UNAVAILABLE));

    let mut writer = Cluster::start_with(&[&servers, &config.flag()]).await;
    let mut other = Cluster::start_with(&[&servers, &config.flag()]).await;
    writer.ok("POST", SECRETS, &object("a")).await;

    let message = other.error(500, "DELETE", &format!("{SECRETS}/a"), UNSAFE).await;
    assert!(message.contains("code = Unavailable"), "{message}");
    assert_eq!(writer.names(SECRETS).await, ["a"]);
}
