//! etcdctl over TLS, with an allowed client certificate and with another one.

use super::side::Side;
use crate::support::has_etcdctl;
use pintle_tests::{Directory, issue};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_client_certificates_with_the_allowed_hostname_are_accepted() {
    if !has_etcdctl().await {
        return;
    }

    let directory = Directory::new();
    issue(directory.path(), &["server", "client", "other"]);
    let file = |name: &str| directory.path().join(name).display().to_string();
    let ca = file("ca.crt");
    let certificate = file("server.crt");
    let key = file("server.key");
    let client_certificate = file("client.crt");
    let client_key = file("client.key");

    let server = ["--cert-file", &certificate, "--key-file", &key, "--trusted-ca-file", &ca];
    let client_auth = ["--client-cert-auth", "--client-cert-allowed-hostname", "client.local"];
    let flags = ["--cacert", &ca, "--cert", &client_certificate, "--key", &client_key];
    let side = Side::pintle_with("https", &[&server[..], &client_auth].concat(), &flags).await;

    for line in ["put k v", "endpoint status", "endpoint hashkv", "member list", "lock name true"] {
        let words: Vec<&str> = line.split(' ').collect();
        let ended = side.etcdctl(&words, "").await;
        assert_eq!(ended.code, Some(0), "{line}: {ended:#?}");
    }

    // The last occurrence of a flag counts.
    let other = file("other.crt");
    let other_key = file("other.key");
    let ended =
        side.etcdctl(&["get", "k", "--command-timeout=2s", "--cert", &other, "--key", &other_key], "").await;
    assert_eq!(ended.code, Some(1), "{ended:#?}");
    assert!(!ended.stdout.contains('v'), "{ended:#?}");
}
