//! `pintle-testing`, as the tests of an operator use it.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use k8s_openapi::api::core::v1::{Namespace, Pod};
use kube::runtime::wait::{await_condition, conditions};
use kube::{Api, Client, config::Kubeconfig};
use pintle_testing::Server;

const MANIFESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/manifests.yaml");

fn client(server: &Server) -> Client {
    Client::try_from(Kubeconfig::read_from(server.kubeconfig()).unwrap()).unwrap()
}

#[tokio::test]
async fn servers_of_one_process_are_independent_and_leave_nothing_behind() {
    let loaded = Server::builder().load(MANIFESTS).start().unwrap();
    let empty = Server::start().unwrap();
    let pods = async |server: &Server| {
        Api::<Pod>::all(client(server)).list(&Default::default()).await.unwrap().items.len()
    };
    assert_eq!([pods(&loaded).await, pods(&empty).await], [1, 0]);

    let namespaces = Api::<Namespace>::all(client(&loaded));
    let uid =
        namespaces.delete("shop", &Default::default()).await.unwrap().unwrap_left().metadata.uid.unwrap();
    await_condition(namespaces, "shop", conditions::is_deleted(&uid)).await.unwrap();
    assert_eq!(pods(&loaded).await, 0);

    let directory = loaded.kubeconfig().parent().unwrap().to_owned();
    drop(loaded);
    assert!(!directory.exists());
    assert_eq!(pods(&empty).await, 0);
}

#[test]
fn invalid_flag_is_an_error() {
    let error = Server::builder().flag("--enable-admission-plugins=Nothing").start().unwrap_err().to_string();
    assert!(error.contains("Nothing"), "{error}");
}

#[tokio::test]
async fn each_server_has_its_own_kubernetes_version() {
    let versions = pintle_testing::kubernetes_versions();
    let start = |version: &String| Server::builder().kubernetes_version(version).start().unwrap();
    let servers: Vec<Server> = versions.iter().map(start).collect();

    for (server, version) in servers.iter().zip(&versions) {
        let info = client(server).apiserver_version().await.unwrap();
        assert_eq!(format!("{}.{}", info.major, info.minor), *version);
    }

    let error = Server::builder().kubernetes_version("1.20").start().unwrap_err().to_string();
    assert!(error.contains("expected one of 1.34"), "{error}");
}

#[tokio::test]
async fn faults_can_be_changed_and_are_reported() {
    let server = pintle_testing::Server::builder().faults("rules: [{fault: serverError}]").start().unwrap();
    let kubeconfig = kube::config::Kubeconfig::read_from(server.kubeconfig()).unwrap();
    let pods = kube::Api::<k8s_openapi::api::core::v1::Pod>::all(kube::Client::try_from(kubeconfig).unwrap());

    assert!(server.set_faults("rules: [{fault: typo}]").is_err());
    assert!(pods.list(&Default::default()).await.is_err());
    server.set_faults("none").unwrap();
    assert!(pods.list(&Default::default()).await.is_ok());
    assert_eq!(server.fault_report().unwrap().injections[0].request.resource, "pods");
}
