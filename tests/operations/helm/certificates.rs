//! Secrets for the pods of the chart, created from `deploy/certificates.sh` as docs/install/helm.md says.

use super::pods::Node;
use crate::support::{deploy, run};
use pintle_tests::Directory;

/// Host names of the storage members.
const HOSTS: [&str; 4] = [
    "pintle-storage.default.svc.cluster.local",
    "*.pintle-storage.default.svc.cluster.local",
    "pintle-events.default.svc.cluster.local",
    "*.pintle-events.default.svc.cluster.local",
];

/// Secrets, and the files of their keys.
const SECRETS: [(&str, &[(&str, &str)]); 10] = [
    ("pintle-ca", &[("ca.crt", "ca.crt"), ("tls.crt", "ca.crt"), ("tls.key", "ca.key")]),
    ("pintle-apiserver", &[("tls.crt", "apiserver.crt"), ("tls.key", "apiserver.key")]),
    ("pintle-service-account", &[("tls.key", "sa.key")]),
    (
        "pintle-kubelet-client",
        &[("tls.crt", "apiserver-kubelet-client.crt"), ("tls.key", "apiserver-kubelet-client.key")],
    ),
    (
        "pintle-front-proxy-client",
        &[
            ("tls.crt", "front-proxy-client.crt"),
            ("tls.key", "front-proxy-client.key"),
            ("ca.crt", "front-proxy-ca.crt"),
        ],
    ),
    (
        "pintle-controller-manager",
        &[("tls.crt", "controller-manager.crt"), ("tls.key", "controller-manager.key")],
    ),
    ("pintle-scheduler", &[("tls.crt", "scheduler.crt"), ("tls.key", "scheduler.key")]),
    (
        "pintle-storage",
        &[("tls.crt", "etcd/server.crt"), ("tls.key", "etcd/server.key"), ("ca.crt", "etcd/ca.crt")],
    ),
    (
        "pintle-events",
        &[("tls.crt", "etcd/server.crt"), ("tls.key", "etcd/server.key"), ("ca.crt", "etcd/ca.crt")],
    ),
    (
        "pintle-storage-client",
        &[
            ("tls.crt", "apiserver-etcd-client.crt"),
            ("tls.key", "apiserver-etcd-client.key"),
            ("ca.crt", "etcd/ca.crt"),
        ],
    ),
];

/// Creates all Secrets on the node.
pub(crate) async fn create(node: &Node) {
    let directory = Directory::new();
    let arguments = [directory.path().to_str().unwrap(), "127.0.0.1"];
    run(deploy("certificates.sh"), &[&arguments[..], &HOSTS].concat()).await.assert_success();

    for (name, files) in SECRETS {
        for (key, file) in files {
            let text = std::fs::read_to_string(directory.path().join("pki").join(file)).unwrap();
            node.secret(name, key, &text);
        }
    }
}
