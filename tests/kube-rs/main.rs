//! kube-rs, the Rust client: typed objects, typed errors, watches that resume, and an operator.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]
#![allow(clippy::disallowed_methods, reason = "`json!` calls `serde_json::to_value`")]
#![allow(clippy::disallowed_types, reason = "tests read and write documents of any shape")]

mod objects;
mod operator;
mod watches;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{ObjectMeta, PostParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::core::Status;
use kube::{Api, Client, Config};
use pintle_tests::Server;

/// Client with the administrator's kubeconfig.
async fn client(server: &Server) -> Client {
    let kubeconfig = Kubeconfig::read_from(server.kubeconfig()).unwrap();
    let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await.unwrap();
    Client::try_from(config).unwrap()
}

async fn config_maps(server: &Server) -> Api<ConfigMap> {
    Api::namespaced(client(server).await, "default")
}

fn config_map(name: &str, data: &[(&str, &str)]) -> ConfigMap {
    let data = data.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    ConfigMap {
        metadata: ObjectMeta { name: Some(name.to_owned()), ..ObjectMeta::default() },
        data: Some(data.collect()),
        ..ConfigMap::default()
    }
}

/// Creates an empty ConfigMap.
async fn create(api: &Api<ConfigMap>, name: &str) -> kube::Result<ConfigMap> {
    api.create(&PostParams::default(), &config_map(name, &[])).await
}

/// `Status` of a failed request.
fn rejected<T: std::fmt::Debug>(response: kube::Result<T>) -> Status {
    match response {
        Err(kube::Error::Api(status)) => *status,
        other => panic!("not a Status: {other:?}"),
    }
}
