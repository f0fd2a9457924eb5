//! The setting for the cluster's Kubernetes version, and changes of that version.

use super::{Installation, MANIFEST, assert_messages, report};
use pintle_tests::{Cluster, Etcd, TOKEN};
use serde_json::json;

const POLICIES: &str = "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies";
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";

#[tokio::test]
async fn move_needs_the_setting_for_the_version_of_the_cluster() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    let patch = |tag: &str| {
        let container = json!({"name": "kube-apiserver", "image": format!("pintle:{tag}")});
        installation.files.write("patch.json", &json!({"spec": {"containers": [container]}}).to_string());
    };
    let stock = json!({"image": "kube-apiserver:v1.34.1"});
    installation.write_manifest(&[], &stock);

    let ended = installation.run(&[MANIFEST, "--allow-warnings"]).await;
    ended.assert_failure("the move is not safe");
    for part in ["is 1.34, but Pintle would be 1.36", "--emulated-version=1.34", "v1.34.3_pintle."] {
        assert!(ended.stdout.contains(part), "{ended:#?}");
    }

    let with_patch = [MANIFEST, "--patch=patch.json"];
    patch("v1.35.0_pintle.0.2.0");
    installation.run(&with_patch).await.assert_failure("the move is not safe");
    patch("0.2.0");
    installation.run(&with_patch).await.assert_failure("no image whose tag selects a version");
    patch("v1.34.3_pintle.0.2.0");
    installation.run(&with_patch).await.assert_success();

    installation.write_manifest(&["--emulated-version=1.34"], &stock);
    let text = installation.run(&[MANIFEST]).await.assert_success();
    assert!(text.contains("Checked as Kubernetes 1.34."), "{text}");

    installation.write_manifest(&["--emulated-version=1.33"], &stock);
    installation.run(&with_patch).await.assert_failure("the move is not safe");
}

#[tokio::test]
async fn server_without_a_setting_has_the_recorded_version() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    let flags = installation.etcd_flags();
    let flags = Vec::from_iter(flags.iter().map(String::as_str).chain(["--emulated-version=1.35"]));
    let _cluster = Cluster::start_with(&flags).await;

    installation.write_manifest(&[], &json!({"image": "kube-apiserver:v1.35.1"}));
    let text = installation.run(&[MANIFEST, "--allow-warnings"]).await.assert_success();
    assert!(text.contains("Checked as Kubernetes 1.35."), "{text}");

    installation.write_manifest(&[], &json!({"image": "kube-apiserver:v1.36.1"}));
    let ended = installation.run(&[MANIFEST, "--allow-warnings"]).await;
    ended.assert_failure("the move is not safe");
    assert!(ended.stdout.contains("is 1.36, but Pintle would be 1.35"), "{ended:#?}");
}

#[tokio::test]
async fn way_back_lists_the_objects_flags_and_requests_that_the_older_version_lacks() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    let flags = installation.etcd_flags();
    let mut cluster = Cluster::start_with(&flags.iter().map(String::as_str).collect::<Vec<_>>()).await;
    let rule =
        json!({"apiGroups": ["a"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["b"]});
    let policy = json!({"metadata": {"name": "a"}, "spec": {
        "matchConstraints": {"resourceRules": [rule]},
        "reinvocationPolicy": "Never",
        "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": "Object{}"}}],
    }});
    cluster.ok("POST", POLICIES, &policy).await;

    // Two servers that the command does not ask.
    let labels = json!({"apiserver.kubernetes.io/identity": "kube-apiserver"});
    let spec = json!({"renewTime": "2999-01-01T00:00:00.000000Z", "leaseDurationSeconds": 3600});
    for name in ["a", "b"] {
        cluster
            .ok("POST", LEASES, &json!({"metadata": {"name": name, "labels": labels}, "spec": spec}))
            .await;
    }

    let url = format!("https://{}", cluster.server.address());
    let write_kubeconfig = |token: &str| {
        let server = json!({"server": url, "certificate-authority": cluster.server.certificate()});
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "a",
            "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
            "clusters": [{"name": "a", "cluster": server}],
            "users": [{"name": "a", "user": {"token": token}}],
        });
        installation.files.write("admin.conf", &kubeconfig.to_string());
    };
    write_kubeconfig(TOKEN.trim_start_matches("Bearer "));

    let gate = "--feature-gates=InPlacePodVerticalScalingInitContainers=true";
    let image = json!({"image": "pintle:v1.36.2_pintle.0.2.0"});
    installation.write_manifest(&[gate], &image);
    let apiservers = format!("--apiservers={url}");
    let check = async |arguments: &[&str]| {
        let common = [MANIFEST, "--output=json", "--kubeconfig=admin.conf", apiservers.as_str()];
        report(&installation.run(&[&common[..], arguments].concat()).await)
    };

    let unknown_gate = "InPlacePodVerticalScalingInitContainers; Kubernetes 1.35 has no such gate";
    assert_messages(&check(&["--to-version=1.35"]).await, "error", &[unknown_gate, "were not checked"]);

    installation.write_manifest(&[], &image);
    let back = check(&["--to-version=1.35"]).await;
    let warnings = [
        "mutatingadmissionpolicies.admissionregistration.k8s.io (1): Kubernetes 1.35 would not serve them",
        "admissionregistration.k8s.io/v1/mutatingadmissionpolicies was requested",
        "may have run for less than a day",
        "2 API servers renew their Leases, but the command has asked 1",
    ];
    assert_messages(&back, "warning", &warnings);
    assert_messages(&back, "error", &[]);

    assert_messages(&check(&["--to-version=1.34"]).await, "error", &["is 1.36, and would become 1.34"]);
    let contradicted = check(&["--kubernetes-version=1.35"]).await;
    assert_messages(&contradicted, "error", &["the API servers are 1.35 and 1.36", "Pintle would be 1.36"]);

    write_kubeconfig("unknown");
    assert_messages(&check(&["--to-version=1.35"]).await, "error", &["can't ask"]);
    let unasked = installation.run(&[MANIFEST, "--to-version=1.35", "--allow-warnings"]).await;
    unasked.assert_failure("the change is not safe");
}
