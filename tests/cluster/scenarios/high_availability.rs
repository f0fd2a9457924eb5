//! Three control plane nodes: one is replaced, the leader is cut off, and all crash at once.

use crate::cluster::{CTL_VARIABLES, Cluster, kubectl_at};
use crate::host::Host;
use crate::old_deletion::OldDeletion;
use crate::progress::step;
use crate::workload::Workload;

pub(super) async fn run(cluster: &Cluster) {
    let ctl = format!("{CTL_VARIABLES}\npintle ctl");
    let deletion = OldDeletion::cause(&cluster.nodes[0], "/etc/kubernetes/admin.conf", &ctl).await;
    replace_last_node(cluster).await;
    let workload = Workload::deploy(cluster).await;

    majority_serves_without_leader(cluster).await;
    all_servers_have_message(cluster, "majority").await;
    workload.assert_survived("partition").await;

    cluster.kill_both_tiers().await;
    all_servers_have_message(cluster, "partition").await;
    workload.assert_survived("crash").await;
    deletion.undo().await;
}

/// kubeadm itself removes the member, and adds it again as a learner.
async fn replace_last_node(cluster: &Cluster) {
    let last = &cluster.nodes[2];
    assert_eq!(voters(cluster).await, ["node-1", "node-2", "node-3"]);

    step("kubeadm reset on node-3");
    cluster.gateway.run("kubectl drain node-3 --ignore-daemonsets").await;
    last.run("kubeadm reset --force").await;
    cluster.gateway.until("kubectl delete node node-3 --ignore-not-found").await;
    assert_eq!(voters(cluster).await, ["node-1", "node-2"]);

    cluster.join(last).await;
    assert_eq!(voters(cluster).await, ["node-1", "node-2", "node-3"]);
}

async fn majority_serves_without_leader(cluster: &Cluster) {
    let gateway = &cluster.gateway;
    let leader = leader(cluster).await;
    let other = cluster.nodes.iter().find(|node| node.name != leader.name).unwrap();

    step(&format!("Cutting off {}, which leads the storage", leader.name));
    gateway.run(&format!("ip link set {} nomaster", leader.name)).await;
    let patch = format!("{} patch configmap web --patch 'data: {{message: majority}}'", kubectl_at(other));
    gateway.until(&patch).await;

    // Its own API server must not respond with the old object.
    let read = format!("{} --kubeconfig /etc/kubernetes/admin.conf get --raw", kubectl_at(leader));
    leader.run(&format!("{read} /version")).await;
    let stale = leader.try_run(&format!("timeout 15 {read} /api/v1/namespaces/default/configmaps/web")).await;
    assert_ne!(stale.code, Some(0), "{stale:?}");

    gateway.run(&format!("ip link set {} master bridge0", leader.name)).await;
    cluster.wait_for_apiservers().await;
}

pub(super) async fn all_servers_have_message(cluster: &Cluster, message: &str) {
    for node in cluster.control_planes() {
        let get = format!("{} get configmap web --output jsonpath={{.data.message}}", kubectl_at(node));
        assert_eq!(cluster.gateway.until(&get).await, message, "on {}", node.name);
    }
}

/// Sorted names of the storage members that are no learners.
async fn voters(cluster: &Cluster) -> Vec<String> {
    let members = cluster.nodes[0].until(&format!("{CTL_VARIABLES}\npintle ctl member list")).await;

    // ID, status, name, peer URLs, client URLs, whether it is a learner
    let voters = members.lines().filter(|line| line.ends_with(", false"));
    let mut names: Vec<_> = voters.map(|line| line.split(", ").nth(2).unwrap().to_owned()).collect();
    names.sort();
    names
}

async fn leader(cluster: &Cluster) -> &Host {
    // Without learners, only the column IS LEADER can be true.
    let script = format!("{CTL_VARIABLES}\npintle ctl endpoint status --cluster | grep ', true, '");
    let status = cluster.nodes[0].until(&script).await;

    let index = (1..=3).position(|number| status.starts_with(&format!("https://10.0.0.{number}:")));
    &cluster.nodes[index.expect(&status)]
}
