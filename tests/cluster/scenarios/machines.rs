//! The cluster of docs/install/first-cluster.md loses each machine in turn, and then gets a new one. CI runs this.

use crate::cluster::{CONTROLLERS, Cluster, container_id};
use crate::first_cluster::{self, CHORES, install, pod_runs};
use crate::host::Host;
use crate::progress::step;
use pintle_tests::manual;
use std::time::Duration;
use tokio::time::Instant;

/// What the page promises.
const RECOVERY_MAX: Duration = Duration::from_secs(120);

pub(super) async fn run(cluster: &Cluster) {
    let gateway = &cluster.gateway;
    has_safe_defaults(cluster).await;
    revoke_and_change_the_policy(cluster).await;

    for node in cluster.control_planes() {
        step(&format!("Cutting off {}", node.name));
        gateway.run(&format!("ip link set {} nomaster", node.name)).await;
        let begun = Instant::now();
        pod_runs(cluster, &format!("without-{}", node.name)).await;

        let elapsed = begun.elapsed();
        step(&format!("A new Pod has run after {elapsed:.0?}"));
        assert!(elapsed <= RECOVERY_MAX, "without {}, a new Pod has run only after {elapsed:?}", node.name);

        // The last one is lost for good.
        if node.name != "node-3" {
            gateway.run(&format!("ip link set {} master bridge0", node.name)).await;
            wait_until_whole(cluster, node).await;
        }
    }

    let new = replace_third_machine(cluster).await;
    for (node, number) in [&cluster.nodes[0], &cluster.nodes[1], new].into_iter().zip(1..) {
        let server = format!("--server https://10.0.0.{number}:6443 get configmaps");
        gateway.until(&format!("kubectl {server}")).await;
        gateway
            .try_run(&format!("kubectl --kubeconfig /shared/alice.conf {server}"))
            .await
            .assert_failure("You must be logged in");

        node.until(r#"grep '"level":"Request"' /var/log/pintle/audit.log | grep --count /namespaces/default/configmaps"#).await;
    }
}

async fn has_safe_defaults(cluster: &Cluster) {
    step("Checking the defaults");
    let node = &cluster.nodes[1];
    cluster.gateway.run("kubectl create secret generic key --from-literal value=plain").await;
    node.run("source /etc/pintle/ctl.env; pintle ctl get /registry/secrets/default/key | grep --text --count k8s:enc:secretbox").await;
    cluster.gateway.until("pintle history secret/key | grep kubernetes-admin").await;
    node.until("pintle ctl archive verify /var/lib/pintle/archive --archive-key-file /etc/pintle/pki/archive.key | grep intact").await;

    for (component, key) in
        [("kube-apiserver", "ca.key"), ("kube-apiserver", "etcd/ca.key"), ("etcd", "etcd/ca.key")]
    {
        let id = node.run(&container_id(component)).await;
        let pid = node
            .run(&format!("cat /run/containerd/io.containerd.runtime.v2.task/k8s.io/{id}/init.pid"))
            .await;
        assert_eq!(node.run(&format!("cat /proc/{pid}/root/etc/kubernetes/pki/{key}")).await, "");
    }
}

async fn revoke_and_change_the_policy(cluster: &Cluster) {
    step("Revoking a kubeconfig, and changing the audit policy");
    let gateway = &cluster.gateway;
    let [issue, revoke] = manual::code_blocks(CHORES, "Give a person access");
    first_cluster::run(gateway, &issue).await;
    gateway.until("kubectl --kubeconfig /shared/alice.conf get configmaps").await;

    first_cluster::run(gateway, "cp cluster/bundles/10.0.0.3.bundle outdated.bundle").await;
    let rule = "  - {level: Request, resources: [{resources: [configmaps]}]}";
    first_cluster::run(
        gateway,
        &format!("sed --in-place 's/^rules:/&\\n{rule}/' cluster/audit-policy.yaml\n{revoke}"),
    )
    .await;
    for node in cluster.control_planes() {
        node.run(&install(node)).await;
    }
}

/// Waits until the machine could stand in for the next one.
async fn wait_until_whole(cluster: &Cluster, node: &Host) {
    cluster.wait_for_apiservers().await;
    for component in CONTROLLERS {
        node.until(&format!("{} | grep .", container_id(component))).await;
    }
}

/// The new machine gets the address of the lost one.
async fn replace_third_machine(cluster: &Cluster) -> &Host {
    let new = &cluster.nodes[4];
    new.run(
        "ip address flush dev eth0; ip address add 10.0.0.3/24 dev eth0; ip route add default via 10.0.0.254",
    )
    .await;
    new.run("sed 's/^10.0.0.5 /10.0.0.3 /' /etc/hosts >hosts; cat hosts >/etc/hosts").await;
    for host in cluster.nodes[..2].iter().chain([&cluster.gateway]) {
        host.run("ip neighbour flush all").await;
    }

    new.try_run("pintle install /shared/outdated.bundle")
        .await
        .assert_failure("--client-crl-file on 10.0.0.1");
    new.run("test ! -e /etc/pintle").await;

    let [delete, _] = manual::code_blocks(CHORES, "Replace a machine");
    first_cluster::run(&cluster.gateway, &manual::replace(&delete, "NAME", "node-3")).await;
    first_cluster::join(new, 3).await;
    new
}
