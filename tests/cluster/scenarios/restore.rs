//! "Restore" of docs/operations/backup.md. The kubelets and controllers keep running, and must forget all that
//! was written after the backup.

use crate::cluster::{CTL_VARIABLES, Cluster, container_id};
use crate::progress::step;
use crate::workload::Workload;
use pintle_tests::manual;

pub(super) async fn run(cluster: &Cluster) {
    let gateway = &cluster.gateway;
    let workload = Workload::deploy(cluster).await;

    step("Saving a backup, and writing more");
    workload.publish("saved").await;
    cluster.nodes[0].run(&format!("{CTL_VARIABLES}\npintle ctl snapshot save /shared/backup.db")).await;
    workload.publish("lost").await;
    gateway.run("kubectl run lost --image stand-in.test/pause:1").await;
    gateway.run("kubectl wait pod/lost --for condition=Ready --timeout 4m").await;

    restore(cluster).await;

    step("Checking that the kubelets return to the backup");
    assert_eq!(gateway.run("kubectl get pod lost --ignore-not-found").await, "");
    workload.wait_for_message("saved").await;
    for node in &cluster.nodes {
        node.until("running=$(running-containers); [[ $running != *'default lost'* ]]").await;
    }
    workload.assert_survived("restore").await;
}

async fn restore(cluster: &Cluster) {
    let [restore, check] = manual::code_blocks("operations/backup.md", "Restore");

    step("Stopping the API servers and the storage members");
    stop(cluster, "kube-apiserver").await;
    stop(cluster, "etcd").await;
    cluster.on_control_planes("mv /var/lib/etcd /var/lib/etcd.old").await;

    step("Restoring the backup");
    for (node, number) in cluster.control_planes().iter().zip(1..) {
        node.run(&for_node(&restore, number)).await;
    }
    start(cluster, "etcd").await;
    cluster.nodes[0].until(&format!("{CTL_VARIABLES}\n{check}")).await;

    start(cluster, "kube-apiserver").await;
    cluster.wait_for_apiservers().await;
}

/// The command of the manual, with kubeadm's directory, names and URLs.
fn for_node(restore: &str, number: usize) -> String {
    let replacements = [
        ("backup.db", "/shared/backup.db"),
        ("/var/lib/pintle/storage", "/var/lib/etcd"),
        ("--name a", &format!("--name node-{number}")),
        ("peer-urls http://10.0.0.1", &format!("peer-urls https://10.0.0.{number}")),
        ("a=http:", "node-1=https:"),
        ("b=http:", "node-2=https:"),
        ("c=http:", "node-3=https:"),
    ];

    let mut command = restore.to_owned();
    for (example, actual) in replacements {
        command = manual::replace(&command, example, actual);
    }
    command
}

async fn stop(cluster: &Cluster, tier: &str) {
    cluster.on_control_planes(&format!("mv /etc/kubernetes/manifests/{tier}.yaml /root")).await;
    for node in cluster.control_planes() {
        node.until(&format!("id=$({}); [[ -z $id ]]", container_id(tier))).await;
    }
}

async fn start(cluster: &Cluster, tier: &str) {
    cluster.on_control_planes(&format!("mv /root/{tier}.yaml /etc/kubernetes/manifests")).await;
}
