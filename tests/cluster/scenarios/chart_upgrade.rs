//! The upgrade of docs/install/helm.md, from the chart and the program of an earlier release. No value names the
//! new image, so only the version of the chart can replace the Pods.

use super::chart::{PAGE, Release};
use crate::cluster::Cluster;
use crate::files;
use crate::progress::step;
use pintle_skip::releases::{PREVIOUS_RELEASE, PREVIOUS_VERSION};
use pintle_tests::{Directory, manual};

/// The default numbers of replicas.
const MEMBERS: usize = 3;
const APISERVERS: usize = 2;

pub(super) async fn run(cluster: &Cluster) {
    let gateway = &cluster.gateway;
    import_earlier_release(cluster).await;
    let old = gateway.run("/shared/earlier/pintle version").await;
    let new = gateway.run("/opt/pintle/pintle version").await;
    assert_ne!(old, new, "--binary is the earlier release");

    let release = Release::install(cluster, "/shared/earlier/helm/pintle").await;
    release.write("before").await;
    assert_eq!(versions(&release, "storage", MEMBERS).await, [old.as_str(); MEMBERS]);
    assert_eq!(versions(&release, "apiserver", APISERVERS).await, [old.as_str(); APISERVERS]);

    step("Upgrading the storage");
    let commands = manual::commands(PAGE, "Upgrade");
    let (upgrade_apiservers, upgrade_storage) = commands.split_last().unwrap();
    release.run(&manual::replace(&upgrade_storage.join("\n"), "OLD", PREVIOUS_VERSION)).await;
    assert_eq!(versions(&release, "storage", MEMBERS).await, [new.as_str(); MEMBERS]);
    assert_eq!(versions(&release, "apiserver", APISERVERS).await, [old.as_str(); APISERVERS]);
    assert_eq!(release.read().await, "before");
    release.write("between").await;

    step("Upgrading the API servers");
    release.run(upgrade_apiservers).await;
    release.wait_until_ready().await;
    assert_eq!(versions(&release, "apiserver", APISERVERS).await, [new.as_str(); APISERVERS]);
    assert_eq!(release.read().await, "between");

    release.write("after").await;
    assert_eq!(release.read().await, "after");
    release.run("helm test pintle --namespace pintle").await;
}

/// Puts its program and chart into `/shared/earlier`, and its image on all nodes.
async fn import_earlier_release(cluster: &Cluster) {
    let commit = PREVIOUS_RELEASE;
    let version = PREVIOUS_VERSION;
    step(&format!("Importing the release {commit}"));
    let directory = Directory::on_disk();
    let binary = pintle_tests::released(commit, &directory)
        .unwrap_or_else(|| panic!("set PINTLE_RELEASES, or run `cargo xtask build-release {commit}`"));

    let output = files::shared().join("earlier");
    files::build_image(&binary, "earlier", &output).await.unwrap_or_else(|error| panic!("{error}"));
    files::export_chart(commit, &output).await.unwrap_or_else(|error| panic!("{error}"));

    // Whatever its program, an image gets the tag of this work tree.
    let built = concat!("docker.io/library/earlier:", env!("CARGO_PKG_VERSION"));
    let images = "ctr --namespace k8s.io images";
    for node in &cluster.nodes {
        node.run(&format!("tar --create --directory /shared/earlier/image . | {images} import -")).await;
        node.run(&format!("{images} tag {built} docker.io/library/pintle:{version}")).await;
    }
}

/// What `pintle version` prints in each Pod of a component, once it has no more than `replicas`.
async fn versions(release: &Release<'_>, component: &str, replicas: usize) -> Vec<String> {
    let pods = format!("k get pods --selector app.kubernetes.io/component={component} --output name");
    // Replaced Pods take a while to stop.
    let pods = release.until(&format!("{pods} | awk '{{ print }} END {{ exit NR != {replicas} }}'")).await;

    let mut versions = Vec::new();
    for pod in pods.lines() {
        versions.push(release.run(&format!("k exec {pod} -- pintle version")).await);
    }
    versions
}
