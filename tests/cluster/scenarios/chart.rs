//! The commands of docs/install/helm.md. The chart's Pods are the control plane of an inner cluster, whose
//! clients connect to a node port.

use crate::cluster::Cluster;
use crate::host::Host;
use crate::old_deletion::OldDeletion;
use crate::progress::step;
use pintle_tests::manual;

pub(super) const PAGE: &str = "install/helm.md";

/// The chart of this work tree, on the gateway.
const CHART: &str = "helm/pintle";

/// The values that the manual's text names for own certificates and for a node port.
const VALUES: &str = "\
    --set certificates.source=secrets,certificates.secrets.frontProxyClient=pintle-front-proxy-client \
    --set apiserver.service.type=NodePort,apiserver.advertiseAddress=10.0.0.1 \
    --set apiserver.port=30443,apiserver.service.nodePort=30443";

const INNER_KUBECTL: &str =
    "kubectl --kubeconfig cluster/admin.conf --server https://10.0.0.1:30443 --request-timeout 30s";

pub(super) async fn run(cluster: &Cluster) {
    let release = Release::install(cluster, CHART).await;
    release.write("saved").await;

    // The deletion of a namespace needs controllers. The upgrade must keep the history on.
    release.run("upgrade --set apiserver.extraArgs.controllers=true").await;
    release.wait_until_ready().await;
    release.run("sed 's,server: .*,server: https://10.0.0.1:30443,' cluster/admin.conf >inner.conf").await;
    let ctl = "kubectl exec --namespace pintle pintle-storage-0 -- pintle ctl";
    let deletion = OldDeletion::cause(&cluster.gateway, "inner.conf", ctl).await;

    step("Emptying the volume of a member");
    cluster.nodes[2].run("pkill --signal STOP --full '^pintle storage'; rm -r /var/volume/data").await;
    cluster.nodes[2].run("pkill --signal KILL --full '^pintle storage'").await;
    cluster.nodes[2].until("test -e /var/volume/data/history/packs").await;
    release.wait_until_ready().await;

    step("Restarting all Pods of the release");
    release.run("k rollout restart statefulset/pintle-storage deployment/pintle-apiserver").await;
    release.wait_until_ready().await;
    assert_eq!(release.read().await, "saved");

    let backup = release.back_up().await;
    deletion.undo().await;
    release.write("lost").await;
    release.restore(&backup).await;
    assert_eq!(release.read().await, "saved");

    release.write("restored").await;
    assert_eq!(release.read().await, "restored");
    release.run("helm test pintle --namespace pintle").await;

    step("Cancelling the restore");
    let [cancel] = manual::code_blocks(PAGE, "Cancel a restore");
    release.run(&cancel).await;
    release.wait_until_ready().await;
    assert_eq!(release.read().await, "lost");
}

async fn create_volumes(cluster: &Cluster) {
    let gateway = &cluster.gateway;
    gateway.run("install --directory --owner 65532 /shared/backups").await;
    gateway.run("kubectl apply --filename /opt/manifests/chart.yaml").await;

    for node in &cluster.nodes {
        // As on a new disk.
        node.run("mkdir --parents /var/volume/lost+found").await;
        let volume = format!("sed s/NODE/{}/ /opt/manifests/local-volume.yaml", node.name);
        gateway.run(&format!("{volume} | kubectl apply --filename -")).await;
    }
}

/// The installed chart.
pub(super) struct Release<'a> {
    gateway: &'a Host,
    /// The manual's shell functions `upgrade` and `k`.
    functions: String,
}

impl<'a> Release<'a> {
    /// `chart` is a directory on the gateway.
    pub(super) async fn install(cluster: &'a Cluster, chart: &str) -> Release<'a> {
        step("Installing the chart");
        create_volumes(cluster).await;

        let [install, encryption, functions] = manual::code_blocks(PAGE, "Install");
        let [certificates] = manual::code_blocks(PAGE, "Your own certificates");
        let release = Release { gateway: &cluster.gateway, functions };

        release.run(&manual::replace(&certificates, "192.0.2.7", "10.0.0.1")).await;
        let install = manual::replace(&install, "registry.example.com/pintle", "pintle");
        let install = manual::replace(&install, CHART, chart);
        release.run(&format!("{install} {VALUES}")).await;
        release.run(&encryption).await;

        release.wait_until_ready().await;
        release
    }

    /// Returns the name of the file.
    async fn back_up(&self) -> String {
        step("Saving a backup");
        let [back_up] = manual::code_blocks(PAGE, "Backups");
        let log = self.run(&back_up).await;

        let is_backup = |word: &&str| word.starts_with("backup-") && word.ends_with(".db");
        log.split_whitespace().rfind(is_backup).expect(&log).to_owned()
    }

    async fn restore(&self, backup: &str) {
        step("Restoring the backup");
        let [restore, start] = manual::code_blocks(PAGE, "Restore");

        self.run(&manual::replace(&restore, "backup-20260102T030405Z-81520.db", backup)).await;
        self.run(&start).await;
        self.wait_until_ready().await;
    }

    pub(super) async fn wait_until_ready(&self) {
        self.run("k rollout status statefulset/pintle-storage --timeout 5m").await;
        self.run("k rollout status deployment/pintle-apiserver --timeout 5m").await;
    }

    /// Stores a text in the inner cluster.
    pub(super) async fn write(&self, message: &str) {
        let label = format!("{INNER_KUBECTL} label --overwrite namespace default message={message}");
        self.gateway.until(&label).await;
    }

    pub(super) async fn read(&self) -> String {
        let get = "get namespace default --output jsonpath={.metadata.labels.message}";
        self.gateway.until(&format!("{INNER_KUBECTL} {get}")).await
    }

    pub(super) async fn run(&self, script: &str) -> String {
        self.gateway.run(&format!("{}\n{script}", self.functions)).await
    }

    pub(super) async fn until(&self, script: &str) -> String {
        self.gateway.until(&format!("{}\n{script}", self.functions)).await
    }
}
