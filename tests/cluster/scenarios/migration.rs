//! "Move a running cluster" and "The way back" of docs/install/kubeadm.md.

use crate::cluster::{Cluster, TIERS, container_id};
use crate::progress::step;
use crate::workload::Workload;
use pintle_tests::manual;

const PAGE: &str = "install/kubeadm.md";

const WRITE_OBJECTS: &str = r#"for number in $(seq 1000); do
    echo "{\"apiVersion\": \"v1\", \"kind\": \"ConfigMap\", \"metadata\": {\"name\": \"object-$number\"}}"
done | kubectl create --validate=false --filename - >/dev/null"#;
/// Appends the name and the time of each successful write to the file `written`.
const WRITE_UNTIL_STOPPED: &str = "number=0; until [ -e stop ]; do number=$((number + 1))
    timeout 2 kubectl create configmap write-$number && echo write-$number $(date +%s.%N) >>written; sleep 0.2
done";
/// Prints its length and its beginning.
const LONGEST_GAP: &str = r#"awk 'NR > 1 && $2 - last > gap { gap = $2 - last; since = last } { last = $2 }
    END { printf "%.3f %.3f", gap, since }' written"#;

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
        } else if command.ends_with("migrate.sh storage pintle") {
            move_storage(cluster, &script).await;
        } else {
            cluster.on_control_planes(&script).await;
        }
    }
}

/// Prints the longest time between two successful writes. No acknowledged write may be lost.
async fn move_storage(cluster: &Cluster, script: &str) {
    let gateway = &cluster.gateway;
    gateway.run(WRITE_OBJECTS).await;
    gateway
        .run(&format!("rm -f stop; setsid --fork bash -c '{WRITE_UNTIL_STOPPED}' &>/var/log/writes.log"))
        .await;

    cluster.on_control_planes(script).await;
    gateway.run("kubectl create job moved --image stand-in.test/busybox:1 -- true").await;
    gateway.until("kubectl get pods --selector job-name=moved --output jsonpath={.items[0].spec.nodeName} | grep node").await;
    let scheduled = gateway.run("date +%s.%N; sleep 2; touch stop; sleep 3").await;

    let gap = gateway.run(LONGEST_GAP).await;
    let [gap, since] = Vec::from_iter(gap.split(' ').map(|number| number.parse::<f64>().unwrap()))[..] else {
        panic!("{gap}")
    };
    let scheduled = scheduled.parse::<f64>().unwrap() - since;
    step(&format!(
        "Writes have failed for {gap:.1} s, and a new Pod was scheduled {scheduled:.1} s after they stopped"
    ));

    let stored = "kubectl get configmaps --output name | cut -d / -f 2 | sort";
    assert_eq!(gateway.run(&format!("comm -23 <(cut -d ' ' -f 1 written | sort) <({stored})")).await, "");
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
