//! "Change the version" of docs/install/kubernetes-versions.md, after a move from kube-apiserver: up to the newest
//! version and back by one. Only the API servers change, one at a time, and no request may fail.

use super::high_availability::all_servers_have_message;
use super::migration::move_to_pintle;
use crate::cluster::{APISERVER_PATCH, Cluster, has_version, kubectl_at, set_tag};
use crate::host::Host;
use crate::progress::step;
use crate::workload::Workload;
use pintle_meta::KubernetesVersion;
use pintle_tests::manual;

/// Directory of `generate-load` on the gateway. It is kept with the logs.
const LOAD: &str = "/var/log/load";

pub(super) async fn run(cluster: &Cluster) {
    let gateway = &cluster.gateway;
    let workload = Workload::deploy(cluster).await;
    move_to_pintle(cluster, &workload).await;

    gateway.run(&format!("mkdir {LOAD}; setsid --fork generate-load {LOAD} &>{LOAD}/errors")).await;
    gateway.until(&format!("test -s {LOAD}/requests")).await;

    let first = cluster.version_of_components().await;
    let later = KubernetesVersion::served().filter(|version| *version > first);
    for (number, version) in later.chain([KubernetesVersion::NEWEST.previous()]).enumerate() {
        preflight(cluster, version).await;
        for node in cluster.control_planes() {
            restart_as(gateway, node, version).await;
        }

        let event = format!("change-{number}");
        workload.assert_survived(&event).await;
        all_servers_have_message(cluster, &event).await;
    }

    gateway.run(&format!("touch {LOAD}/stop")).await;
    gateway.until(&format!("test -e {LOAD}/stopped")).await;
    step(&format!("{} requests have succeeded", successful_requests(gateway).await));
}

async fn preflight(cluster: &Cluster, version: KubernetesVersion) {
    step(&format!("pintle preflight --to-version {version}"));
    let [preflight] = manual::code_blocks("install/checks.md", "Before a change of version");
    let preflight = manual::replace(&preflight, "1.36", &version.to_string());

    // It warns that the servers have run for less than a day.
    cluster.nodes[0].run(&format!("{preflight} --allow-warnings")).await;
}

/// Edits the manifest as `kubeadm upgrade` would, which needs a kubeadm of that version.
async fn restart_as(gateway: &Host, node: &Host, version: KubernetesVersion) {
    step(&format!("Restarting the API server of {} as {version}", node.name));
    let before = successful_requests(gateway).await;

    node.run(&set_tag(&format!("/etc/kubernetes/patches/{APISERVER_PATCH}"), version)).await;
    node.run(&set_tag("/etc/kubernetes/manifests/kube-apiserver.yaml", version)).await;

    let kubectl = kubectl_at(node);
    gateway.until(&has_version(&kubectl, version)).await;
    gateway.until(&format!("{kubectl} get --raw /readyz")).await;

    assert!(successful_requests(gateway).await > before, "the load has stopped");
}

/// Number of the load's requests so far. Panics if one has failed.
async fn successful_requests(gateway: &Host) -> usize {
    let failed = gateway.run(&format!("awk '!/^20[01] /' {LOAD}/requests")).await;
    assert!(failed.is_empty(), "these requests have failed:\n{failed}");

    gateway.run(&format!("wc --lines <{LOAD}/requests")).await.parse().unwrap()
}
