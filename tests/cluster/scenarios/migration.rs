//! "Move a running cluster" and "The way back" of docs/install/kubeadm.md.

use crate::cluster::{Cluster, TIERS, container_id};
use crate::progress::step;
use crate::workload::Workload;
use pintle_tests::manual;

const PAGE: &str = "install/kubeadm.md";

/// Heading in the manual, name for the workload, and the programs of [`TIERS`] afterwards.
type Section = (&'static str, &'static str, [&'static str; 2]);

const MOVE: [Section; 2] = [
    ("2. API servers", "pintle-on-etcd", ["pintle", "etcd"]),
    ("3. Storage", "only-pintle", ["pintle", "pintle"]),
];
const WAY_BACK: [Section; 2] = [
    ("Storage back to etcd", "back-on-etcd", ["pintle", "etcd"]),
    ("API servers back to kube-apiserver", "only-stock", ["kube-apiserver", "etcd"]),
];

pub(super) async fn run(cluster: &Cluster) {
    let workload = Workload::deploy(cluster).await;

    move_to_pintle(cluster, &workload).await;
    follow_sections(cluster, &workload, WAY_BACK).await;
}

/// Replaces kube-apiserver and etcd. The Kubernetes version stays.
pub(super) async fn move_to_pintle(cluster: &Cluster, workload: &Workload<'_>) {
    assert_programs(cluster, ["kube-apiserver", "etcd"]).await;

    step("pintle preflight");
    let [preflight] = manual::code_blocks(PAGE, "1. Check");
    cluster.on_control_planes(&preflight).await;

    follow_sections(cluster, workload, MOVE).await;
    cluster.wait_for_version(cluster.version_of_components().await).await;
}

async fn follow_sections(cluster: &Cluster, workload: &Workload<'_>, sections: [Section; 2]) {
    for (heading, event, programs) in sections {
        let get = "kubectl get configmap/web service/web --output yaml --show-managed-fields";
        let before = cluster.gateway.run(get).await;

        follow(cluster, heading).await;
        cluster.wait_for_apiservers().await;

        assert_programs(cluster, programs).await;
        assert_eq!(cluster.gateway.run(get).await, before);
        workload.assert_survived(event).await;
    }
}

/// Runs the commands below a heading, on the nodes that its text names.
async fn follow(cluster: &Cluster, heading: &str) {
    for command in manual::commands(PAGE, heading) {
        step(&command);
        // etcd 3.4 has no etcdutl yet.
        let script = format!("ETCDUTL=etcdctl {command}");

        if let Some((_, directory)) = command.split_once("migrate.sh save ") {
            cluster.nodes[0].run(&script).await;
            copy_from_first_node(cluster, directory).await;
        } else if command.contains("migrate.sh apiserver ") {
            for node in cluster.control_planes() {
                node.run(&script).await;
            }
        } else {
            cluster.on_control_planes(&script).await;
        }
    }
}

async fn copy_from_first_node(cluster: &Cluster, directory: &str) {
    cluster.nodes[0].run(&format!("cp --recursive --parents {directory} /shared")).await;
    for node in &cluster.control_planes()[1..] {
        node.run(&format!("cp --recursive /shared{directory} {directory}")).await;
    }
}

/// Asserts which programs the containers of both tiers run, on all nodes.
async fn assert_programs(cluster: &Cluster, expected: [&str; 2]) {
    for node in cluster.control_planes() {
        for (tier, program) in TIERS.into_iter().zip(expected) {
            let id = node.run(&container_id(tier)).await;
            let pid =
                node.run(&format!("ctr --namespace k8s.io tasks list | awk '/{id}/ {{ print $2 }}'")).await;
            let path = node.run(&format!("readlink /proc/{pid}/exe")).await;
            assert!(path.ends_with(program), "{tier} on {} runs {path}, not {program}", node.name);
        }
    }
}
