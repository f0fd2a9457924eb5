//! Configuration for `kubeadm init`: the settings that users get, added to those that the nodes need.

use pintle_meta::Value;
use pintle_meta::value::to_pretty_json;
use pintle_schema::yaml;
use pintle_tests::manual;

const OF_USERS: &str = include_str!("../../deploy/kubeadm/config.yaml");
const OF_NODES: &str = include_str!("manifests/kubeadm.yaml");

/// The file for a version of Kubernetes, such as `v1.34.3`, and this number of storage members.
pub(crate) fn kubeadm_config(version: &str, members: usize) -> String {
    let of_users = documents(&manual::replace(OF_USERS, &client_urls(3), &client_urls(members)));

    let mut merged = Vec::new();
    for mut document in documents(OF_NODES) {
        let kind = document.text_at(&["kind"]).to_owned();
        if let Some(settings) = of_users.iter().find(|settings| settings.text_at(&["kind"]) == kind) {
            for (field, value) in settings.as_map().unwrap().iter() {
                *document.entry_at(&[field]).unwrap() = value.clone();
            }
        }
        if kind == "ClusterConfiguration" {
            *document.entry_at(&["kubernetesVersion"]).unwrap() = version.into();
        }
        merged.push(String::from_utf8(to_pretty_json(&document)).unwrap());
    }
    merged.join("\n---\n")
}

fn documents(text: &str) -> Vec<Value> {
    text.split("---\n").map(|document| yaml::parse(document.as_bytes()).unwrap().value).collect()
}

fn client_urls(members: usize) -> String {
    let urls: Vec<_> = (1..=members).map(|number| format!("https://10.0.0.{number}:2379")).collect();
    urls.join(",")
}
