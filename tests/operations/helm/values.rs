//! Invalid values are rejected with the name of the value and the reason.

use super::cli::{self, chart};

/// Flags of Helm, and parts of the error.
const INVALID: [(&str, &[&str]); 30] = [
    ("--set=storage.replica=3", &["/storage", "additional properties 'replica' not allowed"]),
    ("--set=storage.replicas=0", &["/storage/replicas", "minimum: got 0, want 1"]),
    ("--set-string=storage.replicas=3", &["/storage/replicas", "got string, want integer"]),
    ("--set=storage.volume.size=ten", &["/storage/volume/size", "'ten' does not match pattern"]),
    (
        "--set=storage.antiAffinity=none",
        &["/storage/antiAffinity", "value must be one of 'required', 'preferred'"],
    ),
    (
        "--set=storage.extraArgs.--name=a",
        &["/storage/extraArgs", "additional properties '--name' not allowed"],
    ),
    (
        "--set=certificates.source=files",
        &["/certificates/source", "value must be one of 'cert-manager', 'secrets'"],
    ),
    ("--set=apiserver.port=70000", &["/apiserver/port", "maximum: got 70,000, want 65,535"]),
    (
        "--set=apiserver.service.type=ExternalName",
        &["/apiserver/service/type", "'ClusterIP', 'NodePort', 'LoadBalancer'"],
    ),
    (
        "--set=apiserver.advertiseAddress=api.example.com",
        &["/apiserver/advertiseAddress", "does not match pattern"],
    ),
    (
        "--set=apiserver.serviceClusterIPRange=10.96.0.0",
        &["/apiserver/serviceClusterIPRange", "does not match pattern"],
    ),
    (
        "--set=apiserver.etcdServers={http://10.0.0.1:2379}",
        &["/apiserver/etcdServers/0", "does not match pattern"],
    ),
    (
        r"--set=apiserver.serviceClusterIPRange=10.96.0.0/12\,10.112.0.0/12",
        &["/apiserver/serviceClusterIPRange", "does not match pattern"],
    ),
    ("--set=image.digest=1234abcd", &["/image/digest", "does not match pattern"]),
    ("--set=backup.keep=0", &["/backup/keep", "minimum: got 0, want 1"]),
    ("--set=backup.restore.file=../other/backup.db", &["/backup/restore/file", "does not match pattern"]),
    // Errors that concern several values.
    (
        "--set=storage.enabled=false",
        &["apiserver.etcdServers: list the client URLs of your etcd, because storage.enabled is false"],
    ),
    (
        "--set=apiserver.etcdServers={https://10.0.0.1:2379}",
        &["apiserver.etcdServers: set storage.enabled to false"],
    ),
    (
        "--set=apiserver.serviceClusterIPRange=10.97.0.0/12",
        &["apiserver.serviceClusterIPRange: 10.97.0.0/12 does not start at a multiple of its size"],
    ),
    (
        "--set=apiserver.extraArgs.anonymous-auth=false",
        &["apiserver.extraArgs.anonymous-auth: the probes of the kubelet have no credentials"],
    ),
    (
        r"--set=commonLabels.app\.kubernetes\.io/name=other",
        &["commonLabels: remove app.kubernetes.io/name, which the chart sets itself"],
    ),
    (
        r#"--set-json=kubernetesVersion="1.34",scheduler.enabled=true"#,
        &["kubernetesVersion: kube-scheduler v1.36.2 is newer than the API servers"],
    ),
    (
        "--set=apiserver.autoscaling.enabled=true,apiserver.replicas=7",
        &["apiserver.autoscaling.maxReplicas: it must be at least apiserver.replicas"],
    ),
    ("--set=ipFamilies={IPv4,IPv6}", &["ipFamilies: two families need ipFamilyPolicy"]),
    ("--set=apiserver.service.nodePort=30443", &["apiserver.service.nodePort: set apiserver.service.type"]),
    ("--set=storage.newClusterUntil=tomorrow", &["/storage/newClusterUntil", "does not match pattern"]),
    ("--set=storage.newClusterUntil=2999-01-01T00:00:00Z", &["apiserver.encryption.allowPlainSecrets=true"]),
    ("--set=backup.enabled=true", &["backup.claimName: create a PersistentVolumeClaim"]),
    ("--set=backup.claimName=backups,backup.restore.file=a.db", &["backup.restore.count: set it to 1"]),
    ("--kube-version=1.26.0", &["chart requires kubeVersion: >=1.27.0-0"]),
];

#[tokio::test]
async fn invalid_values_are_rejected() {
    if !cli::is_installed().await {
        return;
    }

    for (flag, parts) in INVALID {
        let ended = cli::run(&["template", "pintle", chart().to_str().unwrap(), flag]).await;
        assert_eq!(ended.code, Some(1), "{flag}");
        for part in parts {
            assert!(ended.stderr.contains(part), "{flag}: no {part:?} in {}", ended.stderr);
        }
    }
}
