//! KMS v2: seeds, changes of the key ID, and outages of the plugin.

use super::*;
use crate::cipher::Cipher;
use pintle_testkit::kms_plugin::KmsPlugin;
use std::path::Path;
use std::time::Duration;
use tokio::time::{advance, pause, resume, sleep, timeout};

fn provider(socket: &Path) -> String {
    format!("kms: {{apiVersion: v2, name: plugin, endpoint: 'unix://{}', timeout: 10m}}", socket.display())
}

/// A plugin, and the configuration that uses it for Secrets.
pub(super) fn start_plugin(directory: &TempDir) -> (KmsPlugin, String) {
    let socket = directory.path().join("kms.sock");
    (KmsPlugin::start(&socket), for_secrets(&[&provider(&socket)]))
}

/// A paused clock would skip the timeouts of calls, so it is only paused for the step.
async fn skip_time(duration: Duration) {
    pause();
    advance(duration).await;
    resume();
}

/// Lets probes run until a condition holds.
async fn probe_until(condition: impl AsyncFn() -> bool) {
    let holds = async {
        while !condition().await {
            skip_time(Duration::from_millis(200)).await;
            sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(Duration::from_secs(3600), holds).await.expect("the probe runs");
}

#[tokio::test]
async fn plugin_decrypts_each_seed_once() {
    let directory = TempDir::new().unwrap();
    let (plugin, config) = start_plugin(&directory);
    let writer = Server::new(&config).await;
    for number in 0..600 {
        writer.put(&format!("{SECRET}{number}")).await;
    }

    for (server, decrypts) in [(&writer, 0), (&writer.peer(&config).await, 1)] {
        let listed = server.storage.range(RangeRequest::new(KeyRange::all())).await.unwrap();
        assert!(listed.kvs.iter().all(|kv| kv.bytes().unwrap() == VALUE && !kv.stale));
        assert_eq!(plugin.state().decrypts, decrypts);
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn socket_may_be_abstract() {
    let name = format!("pintle-encryption-{}", std::process::id());
    let _plugin = KmsPlugin::start(Path::new(&format!("\0{name}")));
    let server = Server::new(&for_secrets(&[&provider(Path::new(&format!("/@{name}")))])).await;

    assert_eq!(server.encryption.health(), Some(Ok(())));
}

#[tokio::test]
async fn value_with_a_key_in_place_of_a_seed_is_stale() {
    let directory = TempDir::new().unwrap();
    let (_plugin, config) = start_plugin(&directory);
    let server = Server::new(&config).await;

    let data = Cipher::gcm(&[1; 32]).unwrap().encrypt(b"", SECRET.as_bytes(), VALUE.as_bytes()).unwrap();
    let field = |number: u8, bytes: &[u8]| [&[(number << 3) | 2, bytes.len() as u8][..], bytes].concat();
    let annotation = [field(1, b"version.example.com"), field(2, b"1")].concat();
    let prefix = b"k8s:enc:kms:v2:plugin:".to_vec();
    let stored =
        [prefix, field(1, &data), field(2, b"1"), field(3, &[!1; 32]), field(4, &annotation)].concat();
    put(&*server.raw, SECRET, stored.clone()).await;
    assert_eq!(server.is_stale(SECRET).await, Ok(true));

    put(&*server.raw, SECRET, stored[..40].to_vec()).await;
    assert_fails(server.is_stale(SECRET).await, "the value is damaged");
}

#[tokio::test]
async fn new_key_id_makes_values_stale() {
    let directory = TempDir::new().unwrap();
    let (plugin, config) = start_plugin(&directory);
    let server = Server::new(&config).await;
    server.put(SECRET).await;

    plugin.state().key_id = "2".to_owned();
    probe_until(async || server.is_stale(SECRET).await.unwrap()).await;
    server.put(SECRET).await;
    assert_eq!(server.is_stale(SECRET).await, Ok(false));
}

#[tokio::test]
async fn writes_end_after_three_minutes_without_the_plugin_and_reads_go_on() {
    let directory = TempDir::new().unwrap();
    let (plugin, config) = start_plugin(&directory);
    let server = Server::new(&config).await;

    plugin.state().is_denied = true;
    skip_time(Duration::from_secs(61)).await;
    server.put(SECRET).await;
    probe_until(async || server.encryption.health().unwrap().is_err()).await;
    assert_fails(server.encryption.health().unwrap(), "code = PermissionDenied");

    skip_time(Duration::from_secs(120)).await;
    let write = server.storage.txn(Txn::new().then(Op::put(SECRET, "lost"))).await;
    assert!(!write.as_ref().unwrap_err().may_have_applied());
    assert_fails(write, "has not been healthy for 3 minutes");
    assert_eq!(server.is_stale(SECRET).await, Ok(false));

    plugin.state().is_denied = false;
    probe_until(async || server.encryption.retries.is_pending()).await;
    assert_fails(server.encryption.health().unwrap(), "being decrypted");
    server.encryption.retry(async {}).await;
    assert_eq!(server.encryption.health(), Some(Ok(())));
    server.put(SECRET).await;
}

#[tokio::test]
async fn reload_waits_for_a_healthy_plugin() {
    let directory = TempDir::new().unwrap();
    let (plugin, config) = start_plugin(&directory);
    let server = Server::new(&for_secrets(&[IDENTITY])).await;
    assert_eq!(server.encryption.health(), None);

    plugin.state().healthz = "sealed";
    assert_fails(server.reload(&config).await, "got unexpected healthz status: sealed");
    plugin.state().healthz = "ok";
    plugin.state().key_id = String::new();
    assert_fails(server.reload(&config).await, "keyID is empty");

    plugin.state().key_id = "1".to_owned();
    server.reload(&config).await.unwrap();
    server.put(SECRET).await;
    server.reload(&config.replace("10m", "11m")).await.unwrap();
    assert_eq!(server.is_stale(SECRET).await, Ok(false));
}

#[tokio::test]
async fn failing_plugin_is_not_dropped_while_it_has_values() {
    let directory = TempDir::new().unwrap();
    let (plugin, config) = start_plugin(&directory);
    let writer = Server::new(&config).await;
    writer.put(SECRET).await;

    plugin.state().is_denied = true;
    let server = writer.peer(&config).await;
    assert_fails(server.is_stale(SECRET).await, r#"the kms provider "plugin" failed: rpc error"#);
    assert_fails(server.reload(&for_secrets(&[IDENTITY])).await, r#"lacks the kms provider "plugin""#);
}
