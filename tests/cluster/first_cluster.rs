//! The cluster of docs/install/first-cluster.md, with the default durations of all leader leases. All hosts see the
//! operator's directory, so no bundle has to be copied.

use crate::cluster::{Cluster, IGNORED_CHECKS};
use crate::host::Host;
use crate::progress::step;
use futures_util::future::join_all;
use pintle_tests::manual;

const PAGE: &str = "install/first-cluster.md";
pub(crate) const CHORES: &str = "install/chores.md";

/// Adds the settings without which a kubelet or kube-proxy would fail here, or change the machine.
const ADD_NODE_SETTINGS: &str = "{ echo ---; sed -n '/^apiVersion: kubelet/,$p' /opt/manifests/kubeadm.yaml; } >>cluster/kubeadm.yaml; pintle init";

/// Takes empty hosts. The first three become the control plane, and the fourth a worker.
pub(crate) async fn create(cluster: &Cluster) {
    let gateway = &cluster.gateway;
    cluster.prepare_nodes().await;
    join_all(cluster.nodes.iter().zip(1..).map(|(node, number)| prepare_node(node, number))).await;

    step("pintle init");
    let [init] = manual::code_blocks(PAGE, "2. Write the bundles");
    let version = cluster.version_of_components().await.to_string();
    run(gateway, &manual::replace(&init, "1.36", &version)).await;
    run(gateway, ADD_NODE_SETTINGS).await;

    let [first, _] = manual::code_blocks(PAGE, "3. Set up the machines");
    set_up(&cluster.nodes[0], &first).await;
    for (node, number) in cluster.control_planes()[1..].iter().zip(2..) {
        join(node, number).await;
    }

    step("kubeadm join on the worker");
    let [print_join, _] = manual::code_blocks(PAGE, "4. Run a Pod");
    let join = run(gateway, &print_join).await;
    cluster.nodes[3].run(&format!("{join} {IGNORED_CHECKS}")).await;
    gateway.run("install -D --mode=0600 /shared/cluster/admin.conf .kube/config").await;
    pod_runs(cluster, "hello").await;
}

async fn prepare_node(node: &Host, number: u8) {
    // The page replaces the network that start-node has set up.
    node.run("rm /etc/cni/net.d/pods.conflist").await;
    let [bridge] = manual::code_blocks(PAGE, "1. Prepare the machines");
    node.run(&manual::replace(&bridge, "10.244.1.", &format!("10.244.{number}."))).await;
    node.start_systemd().await;
}

/// Makes a prepared node a further machine of the control plane, with the bundle for 10.0.0.`number`.
pub(crate) async fn join(node: &Host, number: u8) {
    let [_, other] = manual::code_blocks(PAGE, "3. Set up the machines");
    set_up(node, &manual::replace(&other, "10.0.0.2", &format!("10.0.0.{number}"))).await;
}

async fn set_up(node: &Host, commands: &str) {
    step(&format!("Setting up {}", node.name));
    let [install, kubeadm] = Vec::from_iter(commands.lines())[..] else {
        panic!("not two commands: {commands}")
    };

    let advice = node.run(&format!("cd /shared/cluster/bundles; {install}")).await;
    assert!(advice.ends_with(kubeadm), "{advice}");
    node.run(&format!("{kubeadm} {IGNORED_CHECKS}")).await;
}

/// Creates the Deployment of the page under this name, and waits for the log of its Pod on the worker.
pub(crate) async fn pod_runs(cluster: &Cluster, name: &str) {
    let [_, commands] = manual::code_blocks(PAGE, "4. Run a Pod");
    let commands =
        manual::replace(&commands, "busybox:1.37", "stand-in.test/busybox:1").replace("hello", name);
    let [create, wait, logs] = Vec::from_iter(commands.lines())[..] else {
        panic!("not three commands: {commands}")
    };

    // The load balancer may send a request to a dead server, and the response to a successful one may get lost.
    let gateway = &cluster.gateway;
    let create = create.replacen("kubectl", "kubectl --request-timeout 10s", 1);
    gateway.until(&format!("{create} || kubectl --request-timeout 10s get deployment {name}")).await;
    gateway.until(&format!("timeout 15 {wait}")).await;
    assert_eq!(gateway.until(&format!("timeout 15 {logs}")).await, "Hello from a Pod");
    let node =
        format!("kubectl get pods --selector app={name} --output jsonpath={{.items[*].spec.nodeName}}");
    assert_eq!(gateway.until(&node).await, "node-4");
}

/// Runs commands where the operator's directory is.
pub(crate) async fn run(host: &Host, script: &str) -> String {
    host.run(&format!("cd /shared; export KUBECONFIG=cluster/admin.conf\n{script}")).await
}

/// The script that installs the newest bundle on one of the first nodes.
pub(crate) fn install(node: &Host) -> String {
    let [install] = manual::code_blocks(CHORES, "Roll out a change");
    format!(
        "cd /shared/cluster/bundles; {}",
        manual::replace(&install, "10.0.0.1", &node.name.replace("node-", "10.0.0."))
    )
}
