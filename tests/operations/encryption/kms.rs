//! A KMS plugin that starts after the API server, as static Pods may, and one whose key is rotated.

use super::{ConfigFile, SECRETS, UNSAFE, encryption, kms_provider, object, rows, start_unready};
use crate::support::CONFIG_MAPS;
use pintle_testkit::kms_plugin::{KmsPlugin, UNAVAILABLE};
use pintle_tests::{Apiserver, Cluster, Directory, member};

// The plugin must respond while the test's thread waits for the start of a server.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn server_is_ready_when_its_plugin_is() {
    let directory = Directory::new();
    let socket = directory.path().join("kms.sock");
    let storage = format!("--embedded-storage={}", directory.path().join("data").display());
    let config = ConfigFile::new(directory.path().join("keys.yaml"), &[&kms_provider(&socket, "1m")]);

    let plugin = KmsPlugin::start(&socket);
    let mut api = Cluster::start_with(&[&storage, &config.flag()]).await;
    api.ok("POST", SECRETS, &object("a")).await;
    metrics_name_the_plugin(&api.server).await;
    drop(api);
    drop(plugin);

    // The start waits for the plugin until the timeout.
    config.set(&[&kms_provider(&socket, "2s")]);
    let mut api = start_unready(&[&storage, &config.flag()], "informer-sync").await;
    api.server.until("/readyz?exclude=kms-providers&exclude=informer-sync", 200).await;
    assert_eq!(api.status("GET", "/livez", "").await, 200);
    assert_eq!(api.status("GET", "/readyz", "").await, 500);
    let check = api.send("GET", "/healthz/kms-providers", "").await;
    let unhealthy = "kms-provider-0: kmsv2 Provider plugin is not healthy";
    assert!(check.text().contains(unhealthy), "{}", check.text());

    let message = api.error(500, "GET", SECRETS, "").await;
    let failure = r#"/registry/secrets/default/a: the kms provider "plugin" failed"#;
    assert!(message.contains(failure), "{message}");
    let message = api.error(500, "POST", SECRETS, &object("b")).await;
    assert!(message.contains("unable to encrypt"), "{message}");
    api.ok("POST", CONFIG_MAPS, &object("a")).await;
    // The value is intact, so without the feature gate nothing may delete it unseen.
    api.error(500, "DELETE", &format!("{SECRETS}/a"), UNSAFE).await;

    let _plugin = KmsPlugin::start(&socket);
    api.server.until("/readyz", 200).await;
    api.ok("POST", SECRETS, &object("b")).await;
    api.until(SECRETS, |list| list.items_at(&["items"]).len() == 2).await;
}

async fn metrics_name_the_plugin(server: &Apiserver) {
    let metrics = server.get("/metrics").await;
    for (name, label) in [
        ("apiserver_encryption_config_controller_last_config_info", r#"hash="sha256:"#),
        ("apiserver_envelope_encryption_dek_source_cache_size", r#"provider_name="plugin""#),
        ("apiserver_envelope_encryption_key_id_hash_total", r#"transformation_type="to_storage""#),
        ("apiserver_envelope_encryption_kms_operations_latency_seconds_count", r#"grpc_status_code="OK""#),
        (
            "apiserver_storage_transformation_operations_total",
            r#"transformer_prefix="k8s:enc:kms:v2:plugin:""#,
        ),
    ] {
        assert!(metrics.text().lines().any(|line| line.starts_with(name) && line.contains(label)), "{name}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn rewrite_succeeds_only_with_the_key_id_that_the_plugin_reports() {
    let directory = Directory::new();
    let socket = directory.path().join("kms.sock");
    let config = ConfigFile::new(directory.path().join("keys.yaml"), &[&kms_provider(&socket, "1m")]);
    let plugin = KmsPlugin::start(&socket);
    let mut api = Cluster::start_with(&["--embedded-storage=memory", &config.flag()]).await;
    api.ok("POST", SECRETS, &object("a")).await;

    plugin.state().denies_encrypt = true;
    plugin.state().key_id = "2".to_owned();
    let rewrite = encryption(&api.server, "rewrite").await;
    rewrite.assert_failure("still stale: 1");
    assert!(rewrite.stdout.starts_with("Rewritten values: 0\n"), "{rewrite:?}");

    plugin.state().is_denied = true;
    for command in ["status", "rewrite"] {
        let ended = encryption(&api.server, command).await;
        ended.assert_failure("reports no key ID: 1");
        assert_eq!(rows(&ended.stdout), ["secrets kms plugin/sha256:6b86b273ff34 unknown 1"]);
    }

    plugin.state().is_denied = false;
    plugin.state().denies_encrypt = false;
    let rewrite = encryption(&api.server, "rewrite").await;
    assert!(rewrite.stderr.contains("other API servers may write with the old one"), "{rewrite:?}");
    assert_eq!(rows(&rewrite.assert_success()), ["secrets kms plugin/sha256:d4735e3a265e current 1"]);
}

// The plugin must respond while the test's thread waits for the start of a server.
/// The unsafe delete in an outage that the Status of a KMS plugin does not show.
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
