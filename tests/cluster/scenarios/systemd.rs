//! docs/install/first-cluster.md, on empty hosts: Pintle runs under systemd, and kubeadm adds the rest.

use crate::cluster::{Cluster, IGNORED_CHECKS, has_version};
use crate::host::Host;
use crate::old_deletion::OldDeletion;
use crate::progress::step;
use crate::workload::Workload;
use pintle_meta::KubernetesVersion;
use pintle_tests::manual;

const PAGE: &str = "install/first-cluster.md";

/// The reader keeps one shell, but each script here has its own.
const KUBECONFIG: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf";

const CTL: &str = "pintle ctl --endpoints https://127.0.0.1:2379 --cacert /etc/pintle/pki/etcd/ca.crt \
    --cert /etc/pintle/pki/apiserver-etcd-client.crt --key /etc/pintle/pki/apiserver-etcd-client.key";

/// Adds the settings without which a kubelet or kube-proxy would fail here, or change the machine.
const ADD_NODE_SETTINGS: &str =
    "{ echo ---; sed -n '/^apiVersion: kubelet/,$p' /opt/manifests/kubeadm.yaml; } >>kubeadm.yaml";

pub(super) async fn run(cluster: &Cluster) {
    let first = &cluster.nodes[0];
    let second = &cluster.nodes[1];

    prepare_node(first, "10.244.0.0/24").await;
    first.start_systemd().await;
    start_pintle(first, cluster.version_of_components().await).await;
    start_kubernetes(first).await;
    run_pod(first).await;

    prepare_node(second, "10.244.1.0/24").await;
    add_node(first, second).await;
    pods_reach_each_other(cluster).await;

    let deletion = OldDeletion::cause(first, "/etc/kubernetes/admin.conf", CTL).await;
    first.run("systemctl restart pintle-storage pintle-apiserver").await;
    deletion.undo().await;
}

async fn prepare_node(node: &Host, subnet: &str) {
    // The page replaces the network that start-node has set up.
    node.run("rm /etc/cni/net.d/pods.conflist; ip route flush root 10.244.0.0/16").await;

    let [bridge] = manual::code_blocks(PAGE, "1. Prepare the node");
    node.run(&manual::replace(&bridge, "10.244.0.0/24", subnet)).await;
}

async fn start_pintle(node: &Host, version: KubernetesVersion) {
    step("Starting Pintle");
    let [start] = manual::code_blocks(PAGE, "2. Start Pintle");
    let start = manual::replace(&start, "1.36", &version.to_string());

    node.run(&start).await;
    assert_eq!(run_as_admin(node, "kubectl get --raw /readyz").await, "ok");
    assert_eq!(node.run("find /etc/pintle -name '*ca.key' -o -name admin.key").await, "");
    run_as_admin(node, &has_version("kubectl", version)).await;
    assert_eq!(node.run("ps -C pintle -o user=").await, "pintle\npintle");
}

async fn start_kubernetes(node: &Host) {
    step("kubeadm init on node-1");
    let [configure, init] = manual::code_blocks(PAGE, "3. Start the controllers and the kubelet");

    let version = node.run("kubeadm version --output short").await;
    node.run(&manual::replace(&configure, "v1.36.2", &version)).await;
    node.run(ADD_NODE_SETTINGS).await;

    let init = manual::replace(&init, "kubeadm init", &format!("kubeadm init {IGNORED_CHECKS}"));
    run_as_admin(node, &init).await;
    assert_eq!(
        node.run("ls /etc/kubernetes/manifests").await,
        "kube-controller-manager.yaml\nkube-scheduler.yaml"
    );
}

async fn run_pod(node: &Host) {
    step("Running a Pod");
    let [hello] = manual::code_blocks(PAGE, "4. Run a Pod");

    let hello = manual::replace(&hello, "busybox:1.37", "stand-in.test/busybox:1");
    let output = run_as_admin(node, &hello).await;
    assert_eq!(output.lines().last(), Some("Hello from a Pod"), "{output}");
}

async fn add_node(first: &Host, second: &Host) {
    step("kubeadm join on node-2");
    let [print_join, route_to_second, route_to_first] = manual::code_blocks(PAGE, "Add a node");

    let join = run_as_admin(first, &print_join).await;
    second.run(&format!("{join} {IGNORED_CHECKS}")).await;
    first.run(&route_to_second).await;
    second.run(&route_to_first).await;
}

/// A Pod on each node calls a Service by its name, and each Pod of that Service by its address.
async fn pods_reach_each_other(cluster: &Cluster) {
    let gateway = &cluster.gateway;
    cluster.copy_kubeconfig().await;
    // Its taint must be gone, so that the Pods are spread over both nodes.
    gateway.until("kubectl wait node/node-2 --for condition=Ready").await;
    gateway.until("taints=$(kubectl get node/node-2 -o jsonpath={.spec.taints}); [[ -z $taints ]]").await;

    let workload = Workload::deploy(cluster).await;
    let addresses = gateway.run("kubectl get pods -l app=web -o jsonpath={.items[*].status.podIP}").await;
    assert!(addresses.contains("10.244.0.") && addresses.contains("10.244.1."), "{addresses}");

    step("Checking DNS, a Service and the routes");
    for pod in &workload.pods {
        for host in addresses.split(' ').chain(["web"]) {
            let get = format!("timeout 20 kubectl exec {pod} -- wget -qO- http://{host}/message");
            assert_eq!(gateway.until(&get).await, "hello");
        }
    }
}

async fn run_as_admin(node: &Host, script: &str) -> String {
    node.run(&format!("{KUBECONFIG}\n{script}")).await
}
