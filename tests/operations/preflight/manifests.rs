//! What the Pods say besides their flags: versions, probes, hooks and variables.

use super::{Installation, MANIFEST, SECRET, assert_messages, report};
use pintle_tests::Etcd;
use serde_json::json;

#[tokio::test]
async fn unknown_version_is_an_error() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    installation.write_manifest(&[], &json!({"image": "kube-apiserver@sha256:00"}));
    let command = installation.command(&[]);
    let command_line: Vec<&str> = ["--"].into_iter().chain(command.iter().map(String::as_str)).collect();

    for input in [&[MANIFEST][..], &command_line] {
        let run = async |flag: &str| installation.run(&[&["--output=json", flag], input].concat()).await;
        let unknown = report(&run("--allow-warnings").await);
        assert_messages(&unknown, "error", &["version of kube-apiserver is not known"]);
        assert_messages(&report(&run("--kubernetes-version=v1.34.3").await), "error", &["is 1.34"]);
        run("--kubernetes-version=1.36").await.assert_success();
    }
}

#[tokio::test]
async fn pods_must_run_with_the_new_image() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    let exec = |program: &str| json!({"exec": {"command": [program, SECRET]}});
    let fields = json!({
        "startupProbe": {"httpGet": {"path": "/livez"}},
        "livenessProbe": exec("kubectl"),
        "readinessProbe": exec("curl"),
        "lifecycle": {"postStart": exec("sh"), "preStop": exec("sleep")},
    });
    installation.write_manifest(&[], &fields);

    let etcd = json!({"kind": "Pod", "spec": {
        "initContainers": [
            {"name": "same", "image": "etcd", "command": ["chown"]},
            {"name": "other", "image": "busybox", "command": ["chown"]},
        ],
        "containers": [{
            "image": "etcd",
            "command": ["etcd", "--data-dir=/data"],
            "env": [{"name": "ETCD_WAL_DIR", "valueFrom": {"configMapKeyRef": {"name": "etcd", "key": "wal"}}}],
            "envFrom": [{"configMapRef": {"name": "etcd"}}],
            "startupProbe": exec("/usr/local/bin/etcdctl"),
            "livenessProbe": exec("etcdctl"),
        }],
    }});
    installation.files.write("etcd.json", &etcd.to_string());

    let report = report(&installation.run(&[MANIFEST, "etcd.json", "--output=json"]).await);
    let errors = [
        "livenessProbe of kube-apiserver starts kubectl",
        "readinessProbe of kube-apiserver starts curl",
        "postStart of kube-apiserver starts sh",
        "startupProbe of etcd starts /usr/local/bin/etcdctl",
        "etcd: settings from ETCD_WAL_DIR, envFrom were not checked",
    ];
    assert_messages(&report, "error", &errors);
    assert_messages(&report, "warning", &["preStop of kube-apiserver starts sleep", "the container same"]);

    installation.files.write("invalid.yaml", &format!("kind: Pod\n\ntoken: {SECRET}: b\n"));
    installation.run(&["invalid.yaml"]).await.assert_failure("line 3");
}
