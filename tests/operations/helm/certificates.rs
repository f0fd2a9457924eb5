//! Secrets for the pods of the chart, created from `deploy/certificates.sh` as docs/install/helm.md says.

use super::pods::Node;
use pintle_tests::{Directory, program};
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;

/// Time limit of the script.
const TIMEOUT: Duration = Duration::from_secs(120);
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
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("deploy").join("certificates.sh");
    let mut command = Command::new(script);
    command.arg(directory.path()).arg("127.0.0.1").args(HOSTS);
    let created = program::run(command, "", TIMEOUT).await;
    assert_eq!(created.code, Some(0), "{created:?}");
    for (name, files) in SECRETS {
        for (key, file) in files {
            node.secret(
                name,
                key,
                &std::fs::read_to_string(directory.path().join("pki").join(file)).unwrap(),
            );
        }
    }
}
