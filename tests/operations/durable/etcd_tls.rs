//! The API server on etcd with mutual TLS, as kubeadm sets it up. etcd then serves gRPC through Go's HTTP
//! server, which behaves differently from its plain listener.

use super::{CONFIG_MAPS, config_map, resource_version};
use pintle_tests::{Apiserver, Directory, Etcd, issue};

#[tokio::test]
async fn api_server_serves_from_etcd_with_mutual_tls() {
    if !Etcd::is_here() {
        return;
    }
    let pki = Directory::new();
    issue(pki.path(), &["server", "client"]);
    let etcd = Etcd::start_with_tls(pki.path());
    let start = |url: &str| {
        let file = |flag: &str, name: &str| format!("--etcd-{flag}={}", pki.path().join(name).display());
        let servers = format!("--etcd-servers={url}");
        Apiserver::start(&[
            &servers,
            &file("cafile", "ca.crt"),
            &file("certfile", "client.crt"),
            &file("keyfile", "client.key"),
        ])
    };

    let first = start(&etcd.url());
    first.until("/readyz", 200).await;
    let written = resource_version(first.post(CONFIG_MAPS, config_map("before")).await.text());

    // As in kube-apiserver, the scheme is optional.
    let second = start(etcd.url().trim_start_matches("https://"));
    second.until("/readyz", 200).await;
    assert_eq!(first.post(CONFIG_MAPS, config_map("after")).await.status, 201);

    let list = second.get(CONFIG_MAPS).await;
    assert!(list.text().contains(r#""before""#) && list.text().contains(r#""after""#), "{}", list.text());
    let watch =
        second.get(&format!("{CONFIG_MAPS}?watch=true&timeoutSeconds=1&resourceVersion={written}")).await;
    assert!(watch.text().contains(r#""name":"after""#), "{}", watch.text());
}
