//! The further chores of docs/install/chores.md, in the cluster of docs/install/first-cluster.md.

use crate::cluster::{Cluster, IGNORED_CHECKS, has_version, kubectl_at};
use crate::first_cluster::{self, CHORES, install, pod_runs};
use crate::host::Host;
use crate::progress::step;
use futures_util::future::join_all;
use pintle_meta::KubernetesVersion;
use pintle_tests::manual;

pub(super) async fn run(cluster: &Cluster) {
    let gateway = &cluster.gateway;
    gateway.run("kubectl create secret generic kept --from-literal value=plain").await;

    rotate_key(gateway, &Vec::from_iter(cluster.control_planes())).await;
    restore_time(gateway, &Vec::from_iter(cluster.control_planes())).await;
    pod_runs(cluster, "restored").await;
    upgrade(cluster).await;
}

/// `operator` has the directory of `pintle init`.
pub(super) async fn rotate_key(operator: &Host, machines: &[&Host]) {
    step("Rotating the key for Secrets");
    let [rotate, rewrite] = manual::code_blocks(CHORES, "Rotate the key for Secrets");
    first_cluster::run(operator, &rotate).await;

    let alone = format!("{} --timeout 10s", install(machines[0]).trim_end());
    machines[0].try_run(&alone).await.assert_failure("have not loaded the new encryption.yaml");
    join_all(machines.iter().map(async |node| node.run(&install(node)).await)).await;

    let table = first_cluster::run(operator, &rewrite).await;
    assert!(table.contains(" key2 ") && !table.contains(" stale "), "{table}");
}

pub(super) async fn restore_time(operator: &Host, machines: &[&Host]) {
    step("Restoring a time of history");
    first_cluster::run(operator, "kubectl create secret generic before --from-literal value=plain; sleep 4")
        .await;
    let time = operator.run("date +%s; sleep 3").await;
    first_cluster::run(
        operator,
        "kubectl delete secret before; kubectl create secret generic after; sleep 4",
    )
    .await;

    // The first machine does not wait here, so that this test learns the command for the others.
    let [restore] = manual::code_blocks(CHORES, "Restore");
    let restore = manual::replace(restore.trim_end(), "'10m ago'", &time);
    machines[0].run(&format!("{restore} --dry-run")).await;
    let begun = machines[0].try_run(&format!("{restore} --timeout 30s")).await;
    let command = begun
        .stdout
        .lines()
        .find(|line| line.starts_with("  pintle restore "))
        .expect(&begun.stderr)
        .to_owned();
    begun.assert_failure("the member is restored, but not ready");

    machines[0].run("cp --recursive /var/lib/pintle/restore /shared").await;
    for node in &machines[1..] {
        node.run("cp --recursive /shared/restore /var/lib/pintle").await;
    }
    join_all(machines.iter().map(|node| node.run(&command))).await;

    for node in machines {
        let server = node.name.replace("node-", "10.0.0.");
        let kubectl = format!(
            "kubectl --kubeconfig /shared/cluster/admin.conf --server https://{server}:6443 --request-timeout 10s"
        );
        operator.until(&format!("{kubectl} get secret before")).await;
        assert_eq!(operator.until(&format!("{kubectl} get secret after --ignore-not-found")).await, "");
    }
}

/// There is one version of kubeadm, so it upgrades to that, and only the API servers get the next one.
async fn upgrade(cluster: &Cluster) {
    step("kubeadm upgrade");
    let present = cluster.version_of_components().await;
    let next = KubernetesVersion::new(present.minor() + 1);
    let release = cluster.gateway.run("kubeadm version --output short").await;

    let [init, first, others] = manual::code_blocks(CHORES, "Upgrade Kubernetes");
    first_cluster::run(&cluster.gateway, &manual::replace(&init, "1.37", &next.to_string())).await;
    for (node, commands) in cluster.control_planes().iter().zip([&first, &others, &others]) {
        let address = node.name.replace("node-", "10.0.0.");
        let commands = commands.replace("10.0.0.1", &address).replace("10.0.0.2", &address);
        let commands = commands.replace("v1.37.0", &format!("{release} --yes"));
        node.run(&format!("cd /shared/cluster/bundles\n{} {IGNORED_CHECKS}", commands.trim_end())).await;
        cluster.gateway.until(&has_version(&kubectl_at(node), next)).await;
    }

    cluster.gateway.until("kubectl get secret kept").await;
    pod_runs(cluster, "upgraded").await;
}
