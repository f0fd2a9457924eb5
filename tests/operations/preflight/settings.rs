//! Flags and files of kube-apiserver and etcd, and users of etcd.

use super::{Installation, MANIFEST, SECRET, assert_messages, report};
use crate::support::{etcdctl_command, has_etcdctl};
use pintle_storage::Storage;
use pintle_tests::member::start_single;
use pintle_tests::{Directory, Etcd, Planned, WebhookServer, pintle};
use serde_json::json;
use std::path::PathBuf;

const AUDIT_EVERYTHING: &str = "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}";

/// Of the client certificate; etcd takes it for the name of the user.
const COMMON_NAME: &str = "rcgen self signed cert";

const ETCD_POD: &str = "{kind: Pod, spec: {containers: [{
    command: [etcd, --data-dir=/var/lib/etcd, --wal-dir=/wal, --auto-tls=true]
}]}}";

#[tokio::test]
async fn settings_are_judged_and_nothing_is_changed() {
    if !Etcd::is_installed() {
        return;
    }
    let installation = Installation::start().await;

    nothing_is_written_or_sent(&installation).await;
    warnings_must_be_allowed(&installation).await;
    all_invalid_flags_and_files_are_listed(&installation).await;
    users_of_etcd_are_reported(&installation).await;
}

/// Templates leave such flags behind, and kube-apiserver accepts them.
#[tokio::test]
async fn empty_values_of_unused_flags_are_accepted() {
    if !Etcd::is_installed() {
        return;
    }

    let flags = [
        "--service-node-port-range=",
        "--authentication-token-webhook-version=",
        "--authorization-webhook-version=",
    ];
    Installation::start().await.preflight(&[], &flags).await.assert_success();
}

#[tokio::test]
async fn endpoint_without_the_objects_is_reported() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    let directory = Directory::new();
    let (empty, _member) = start_single(&directory).await;

    // The installation's etcd is in the list twice, and so has the majority.
    let more = format!("--etcd-servers={},{}", installation.etcd.url(), empty.clients[0]);
    let report = report(&installation.preflight(&["--output=json"], &[&more]).await);

    let expected = format!("the endpoint {} has none of the objects", empty.clients[0]);
    assert_messages(&report, "warning", &[&expected]);
}

#[tokio::test]
async fn plugins_without_which_no_server_becomes_ready_must_respond() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    let kms =
        json!({"apiVersion": "v2", "name": "a", "endpoint": format!("unix://{}", installation.path("kms"))});
    let encryption = json!({
        "apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration",
        "resources": [{"resources": ["secrets"], "providers": [{"kms": kms}]}],
    });
    installation.files.write("encryption.json", &encryption.to_string());

    let flags = [
        "--encryption-provider-config=encryption.json",
        "--service-account-issuer=https://issuer.example",
        &format!("--service-account-signing-endpoint=@{}", installation.path("signer")),
    ];
    let report = report(&installation.preflight(&["--output=json"], &flags).await);
    assert_messages(&report, "error", &["a KMS plugin is not healthy", "has not sent its keys"]);
}

#[test]
fn verdict_does_not_need_a_reader() {
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);

    let mut command = std::process::Command::new(pintle());
    let output = command.args(["preflight", "--", "--no-such-flag"]).stdout(writer).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
}

async fn nothing_is_written_or_sent(installation: &Installation) {
    let webhook = WebhookServer::start(Planned::Body(200, String::new())).await;
    let kubeconfig = webhook.kubeconfig(installation.files.path(), "audit.conf");
    installation.files.write("audit.yaml", AUDIT_EVERYTHING);

    let files = || {
        let entries = installation.files.path().read_dir().unwrap();
        let mut paths: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
        paths.retain(|path| !path.ends_with(MANIFEST));
        paths.sort();
        paths
    };
    let files_before = files();
    let revision = installation.client.revision().await.unwrap();

    let flags = [
        "--audit-policy-file=audit.yaml",
        "--audit-log-path=audit.log",
        "--audit-webhook-mode=blocking",
        &format!("--audit-webhook-config-file={}", kubeconfig.display()),
    ];
    let text = installation.preflight(&[], &flags).await.assert_success();
    assert!(text.contains("Stored values read: 1. Errors: 0, warnings: 0"), "{text}");

    let self_signed = ["--tls-cert-file=", "--tls-private-key-file=", "--cert-dir=generated"];
    installation.preflight(&[], &self_signed).await.assert_failure("the move is not safe");

    assert_eq!(files(), files_before);
    assert_eq!(installation.client.revision().await.unwrap(), revision);
    assert_eq!(webhook.received(), [""; 0]);
}

async fn warnings_must_be_allowed(installation: &Installation) {
    installation.files.write("webhook.conf", "clusters: [{cluster: {server: 'http://127.0.0.1:1/?a=b'}}]");
    let flags = [
        "--kubelet-read-only-port=1",
        "--authentication-token-webhook-config-file=webhook.conf",
        // These are the defaults.
        "--watch-cache",
        "--contention-profiling=false",
        "--storage-initialization-timeout=60s",
    ];

    let ended = installation.preflight(&["--output=json"], &flags).await;
    ended.assert_failure("--allow-warnings");
    let warnings = ["--kubelet-read-only-port has no effect", "ignoring the query"];
    assert_messages(&report(&ended), "warning", &warnings);

    installation.preflight(&["--allow-warnings"], &flags).await.assert_success();
}

async fn all_invalid_flags_and_files_are_listed(installation: &Installation) {
    installation.files.write("etcd.yaml", ETCD_POD);
    installation.files.write("short.csv", &format!("{SECRET}\n"));
    let flags = [
        "--cloud-provider=aws",
        "--audit-policy-file=no-policy.yaml",
        "--token-auth-file=short.csv",
        "--admission-control-config-file=no-admission.yaml",
    ];

    let report =
        report(&installation.preflight(&["etcd.yaml", "--output=json", "--allow-warnings"], &flags).await);
    let errors = [
        "etcd: --wal-dir is not supported",
        "etcd: --auto-tls is not supported",
        "unknown flag: --cloud-provider",
        "no-policy.yaml",
        "short.csv",
        "no-admission.yaml",
    ];
    assert_messages(&report, "error", &errors);
    assert_eq!(report.get("safe"), Some(&false.into()));
}

async fn users_of_etcd_are_reported(installation: &Installation) {
    if !has_etcdctl().await {
        return;
    }

    let etcdctl = async |line: &str| installation.ctl(etcdctl_command(), line).await;
    etcdctl(&format!("user add root:{SECRET}")).await;
    etcdctl("role add root").await;
    etcdctl("user grant-role root root").await;

    let ended = installation.preflight(&[], &[]).await;
    assert!(ended.stdout.contains("(users: 1, roles: 1, tenants: 0)"), "{ended:#?}");

    etcdctl("auth enable").await;
    etcdctl(&format!("--user=root:{SECRET} snapshot save enabled.db")).await;
    let text = installation.preflight(&["--snapshot=enabled.db"], &[]).await.stdout;
    assert!(
        text.contains("enabled.db has authentication enabled (users: 1, roles: 1, tenants: 0)"),
        "{text}"
    );

    // The certificate names no user of etcd.
    let ended = installation.preflight(&["--allow-warnings"], &[]).await;
    ended.assert_failure("the move is not safe");
    assert!(ended.stdout.contains("can't read the stored values"), "{ended:#?}");

    // A tenant may move its API server, but can't tell what a move of the storage would break.
    etcdctl(&format!("--user=root:{SECRET} auth disable")).await;
    etcdctl("role add tenant").await;
    etcdctl("role grant-permission tenant --prefix readwrite /registry/").await;
    for (verb, line) in [("add", "--no-password"), ("grant-role", "tenant")] {
        let mut command = etcdctl_command();
        command.args(["user", verb, COMMON_NAME]);
        installation.ctl(command, line).await;
    }
    etcdctl("auth enable").await;

    let text = installation.preflight(&["--allow-warnings"], &[]).await.assert_success();
    assert!(text.contains("that of the storage was not checked"), "{text}");

    let etcd_pod = "{kind: Pod, spec: {containers: [{command: [etcd, --data-dir=/data]}]}}";
    installation.files.write("etcd.yaml", etcd_pod);
    let ended = installation.preflight(&["etcd.yaml", "--allow-warnings", "--output=json"], &[]).await;
    assert_messages(&super::report(&ended), "error", &["can't count the keys", "needs closed peer URLs"]);
}
