//! `pintle undelete --from` with the snapshot of a real etcd, into a real kube-apiserver and into another cluster.

use super::copy::{ENCRYPTION, save_snapshot};
use super::{Api, DEPLOYMENT, exists, is_not_found};
use crate::support::{has_etcdctl, program_in};
use pintle_meta::Object;
use pintle_tests::Implementation::Stock;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Cluster, ControlPlane, Directory, Etcd, Server, TOKEN, pintle};
use serde_json::json;
use std::fs;
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;

const TIMEOUT: Duration = Duration::from_secs(180);
const SHOP: &str = "/api/v1/namespaces/shop";
const SECRET: &str = "/api/v1/namespaces/shop/secrets/db";
const ROLE: &str = "/apis/rbac.authorization.k8s.io/v1/clusterroles/shop";

#[tokio::test]
async fn namespace_comes_back_from_a_snapshot_and_helm_goes_on() {
    if !ControlPlane::is_installed() || !Etcd::is_installed() || !has_etcdctl().await {
        return;
    }
    let files = Directory::new();
    let keys = files.write_flag("--encryption-provider-config", "encryption.yaml", ENCRYPTION);
    let plane = ControlPlane::new().await;
    let _etcd = plane.start_storage(Stock).await;
    let mut api = plane.start_apiserver(Stock, &[&keys]).await;
    let _controllers = plane.start_controller_manager(api.server.address).await;
    let kubeconfig = files.write("kubeconfig", &kubeconfig_of(&plane, &api));

    write_chart(&files);
    helm(&files, &["install", "--create-namespace"]).await;
    api.until(&format!("{SHOP}/pods"), |pods| pods.items_at(&["items"]).len() == 2).await;
    let secret = api.ok("GET", SECRET, "").await;
    let snapshot = save_snapshot(&plane, &files).await;
    let saved = fs::read(&snapshot).unwrap();

    api.ok("DELETE", ROLE, "").await;
    api.ok("DELETE", SHOP, "").await;
    api.until(SHOP, is_not_found).await;

    let cut = files.path().join("cut.db.gz");
    fs::write(&cut, &saved[..saved.len() / 2]).unwrap();
    for (from, name, flags, expected) in [
        (snapshot.as_str(), "shop", &[][..], "correct --encryption-provider-config"),
        (snapshot.as_str(), "shpo", &[&*keys][..], "has no namespaces/shpo"),
        (cut.to_str().unwrap(), "shop", &[&*keys][..], "cut or damaged"),
        (kubeconfig.to_str().unwrap(), "shop", &[&*keys][..], "is not a backup"),
    ] {
        undelete(&kubeconfig, from, name, flags).await.assert_failure(expected);
        assert!(is_not_found(&api.send("GET", SHOP, "").await.json()));
    }

    undelete(&kubeconfig, &snapshot, "shop", &[&keys]).await.assert_success();
    assert_eq!(api.ok("GET", SECRET, "").await["data"], secret["data"]);
    api.until(ROLE, exists).await;
    helm(&files, &["upgrade"]).await;
    assert_eq!(fs::read(&snapshot).unwrap(), saved);

    // In another cluster, no namespace has a UID of the snapshot.
    let (server, client) = Server::start().with_admin().await;
    let mut other = Cluster { server, client };
    other.ok("POST", "/api/v1/namespaces", &json!({"metadata": {"name": "shop"}})).await;
    let refused = undelete(&other.server.kubeconfig(), &snapshot, "shop", &[&keys]).await;
    refused.assert_failure("--into-recreated-namespace");
    assert_eq!(other.status("GET", ROLE, "").await, 404);

    // No controller creates the Pods there, or publishes the CA.
    let skipped = ["--skip=Deployment shop/web", "--skip=ConfigMap shop/kube-root-ca.crt"];
    let flags = [&[&*keys, "--into-recreated-namespace", "--overwrite"][..], &skipped].concat();
    undelete(&other.server.kubeconfig(), &snapshot, "shop", &flags).await.assert_success();
    let copied = other.ok("GET", SECRET, "").await;
    assert!(copied["data"] == secret["data"] && copied.uid() != secret.uid());
}

fn kubeconfig_of(plane: &ControlPlane, api: &Api) -> String {
    let cluster = json!({"server": format!("https://{}", api.server.address), "certificate-authority": plane.path("pki/ca.crt")});
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "a",
        "clusters": [{"name": "a", "cluster": cluster}],
        "users": [{"name": "a", "user": {"token": TOKEN.trim_start_matches("Bearer ")}}],
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
    });
    kubeconfig.to_string()
}

fn write_chart(files: &Directory) {
    fs::create_dir_all(files.path().join("chart/templates")).unwrap();
    files.write("chart/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}");
    for (name, template) in [
        ("web", &*DEPLOYMENT.replacen('{', r#"{"apiVersion": "apps/v1", "kind": "Deployment", "#, 1)),
        ("db", "apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData: {key: hunter2}"),
        ("role", "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: shop}"),
    ] {
        files.write(&format!("chart/templates/{name}.yaml"), template);
    }
}

async fn helm(files: &Directory, words: &[&str]) {
    let mut helm = Command::new(program_in("HELM", "helm"));
    helm.args(words).args(["--namespace=shop", "web"]).arg(files.path().join("chart"));
    helm.env("HOME", files.path()).env("KUBECONFIG", files.path().join("kubeconfig"));
    program::run(helm, "", TIMEOUT).await.assert_success();
}

async fn undelete(kubeconfig: &Path, from: &str, namespace: &str, flags: &[&str]) -> ProgramOutput {
    let mut command = Command::new(pintle());
    command.args(["undelete", "namespace", namespace, "--apply", "--from", from]).args(flags);
    command.arg("--kubeconfig").arg(kubeconfig);
    program::run(command, "", TIMEOUT).await
}
