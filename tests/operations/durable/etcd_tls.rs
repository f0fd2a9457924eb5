//! The API server on etcd with mutual TLS, as kubeadm sets it up. etcd then serves gRPC through Go's HTTP
//! server, which behaves differently from its plain listener.

use super::{config_map, resource_version};
use crate::support::CONFIG_MAPS;
use pintle_tests::{Apiserver, Directory, Etcd, issue};

#[tokio::test]
async fn api_server_serves_from_etcd_with_mutual_tls() {
    if !Etcd::is_installed() {
        return;
    }

    let pki = Directory::new();
    issue(pki.path(), &["server", "client"]);
    let etcd = Etcd::start_with_tls(pki.path());
    let file = |flag: &str, name: &str| format!("--etcd-{flag}={}", pki.path().join(name).display());
    let ca = file("cafile", "ca.crt");
    let certificate = file("certfile", "client.crt");
    let key = file("keyfile", "client.key");

    let first = Apiserver::ready(&[&format!("--etcd-servers={}", etcd.url()), &ca, &certificate, &key]).await;
    let written = resource_version(first.post(CONFIG_MAPS, config_map("before")).await.text());

    // As in kube-apiserver, the scheme is optional.
    let servers = format!("--etcd-servers={}", etcd.url().trim_start_matches("https://"));
    let second = Apiserver::ready(&[&servers, &ca, &certificate, &key]).await;
    assert_eq!(first.post(CONFIG_MAPS, config_map("after")).await.status, 201);

    let list = second.get(CONFIG_MAPS).await;
    assert!(list.text().contains(r#""before""#) && list.text().contains(r#""after""#), "{}", list.text());
    let watch =
        second.get(&format!("{CONFIG_MAPS}?watch=true&timeoutSeconds=1&resourceVersion={written}")).await;
    assert!(watch.text().contains(r#""name":"after""#), "{}", watch.text());
}
