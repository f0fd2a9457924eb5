//! Users of `pintle dev`, their roles, and data directories of earlier versions.

use super::cluster::until_good;
use pintle_tests::{Kubectl, Server};
use std::os::unix::fs::PermissionsExt;

/// kubectl as this user.
fn user<'a>(server: &'a Server, name: &str) -> Kubectl<'a> {
    let path = server.kubeconfig().with_file_name(format!("{name}.kubeconfig"));
    assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    Kubectl::with_config(&path)
}

const TRUST: &str = "--namespace=kube-system get configmap extension-apiserver-authentication --output=json";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn developer_edits_and_viewer_reads() {
    if !Kubectl::is_installed().await {
        return;
    }

    let server = Server::start();
    let developer = user(&server, "developer");
    let viewer = user(&server, "viewer");

    // The rules of both roles are collected after the start.
    until_good(&developer, "create configmap menu --from-literal=soup=leek").await;
    until_good(&viewer, "get configmap menu").await;

    let forbidden = |user: &str, action: &str| format!("User \"{user}\" cannot {action}");
    viewer
        .run("delete configmap menu")
        .await
        .assert_failure(&forbidden("viewer", "delete resource \"configmaps\""));
    viewer.run("get secrets").await.assert_failure(&forbidden("viewer", "list resource \"secrets\""));
    let created = developer.run("create clusterrole all --verb=* --resource=*").await;
    created.assert_failure(&forbidden("developer", "create resource \"clusterroles\""));
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_data_directories_get_what_is_missing() {
    if !Kubectl::is_installed().await {
        return;
    }

    let server = Server::start();
    let admin = Kubectl::of(&server);
    admin.run(TRUST).await.prints(&["requestheader-client-ca-file", r#"[\"X-Remote-User\"]"#]);

    // As earlier versions left them.
    let patch = r#"{"data":{"requestheader-client-ca-file":null,"requestheader-username-headers":null}}"#;
    let object = ["--namespace=kube-system", "patch", "configmap", "extension-apiserver-authentication"];
    admin.words(&[&object[..], &["--patch", patch]].concat(), "").await.assert_success();
    admin.run("delete clusterrolebinding pintle-dev:viewer").await.assert_success();

    let front_proxy = server.pki("front-proxy");
    let viewer = server.pki("viewer.crt");
    let directory = server.kill();
    std::fs::remove_dir_all(&front_proxy).unwrap();
    std::fs::remove_file(viewer).unwrap();

    let server = Server::start_in(directory);
    let admin = Kubectl::of(&server);
    admin.run(TRUST).await.prints(&["requestheader-client-ca-file", r#"[\"X-Remote-User\"]"#]);
    admin.run("get clusterrolebinding pintle-dev:viewer").await.assert_success();
    until_good(&user(&server, "viewer"), "get configmaps").await;
    server.stop().await;
}
