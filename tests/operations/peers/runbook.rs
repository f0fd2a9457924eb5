//! Runs the commands of docs/install/kubeadm.md on a control plane of kubeadm, with kube-apiserver and etcd.

use super::{config_map, exists, kube_apiserver};
use crate::support::CONFIG_MAPS;
use futures_util::future::join_all;
use pintle_meta::{Object, Value};
use pintle_tests::manual;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Cluster, Connection, ControlPlane, Directory, Etcd, KubeadmNode, Kubectl, Protocol};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::sleep;

const RUNBOOK: &str = "install/kubeadm.md";
const MIGRATE: &str = "deploy/kubeadm/migrate.sh";

/// Time limit for a command. It is above that of the script's waits, whose errors tell more.
const TIMEOUT: Duration = Duration::from_secs(660);
/// Interval at which the stand-in for the kubelet reads the manifests.
const SYNC_INTERVAL: Duration = Duration::from_millis(50);

const EVENT: &str = r#"{"metadata": {"name": "started"}, "involvedObject": {"namespace": "default"}}"#;

/// Objects by collection, namespace and name.
type Objects = BTreeMap<String, Value>;

#[tokio::test]
async fn objects_are_equal_after_the_move_and_after_the_way_back() {
    if !(ControlPlane::is_installed()
        && Etcd::is_installed()
        && Etcd::can_be_restored()
        && Kubectl::is_installed().await)
    {
        return;
    }

    // Each start of kube-apiserver takes seconds.
    let count = if pintle_tests::is_long_run() { 3 } else { 1 };
    let mut nodes = Nodes { nodes: KubeadmNode::cluster(count).await, home: Directory::new() };
    let original = nodes.containers();

    nodes.run_on_all(&format!("{MIGRATE} start-apiserver")).await;
    create_objects(&mut nodes.connect(0).await).await;
    let original_members = members_have_their_urls(&mut nodes).await;

    nodes.follow("1. Check").await;
    wrong_runtime_stops_nothing(&mut nodes).await;
    other_version_stops_nothing(&mut nodes).await;
    nodes.follow("2. API servers").await;
    if count > 1 {
        move_of_one_member_is_undone(&mut nodes).await;
    }
    nodes.follow("3. Storage").await;
    assert!(nodes.containers().iter().all(|(image, _)| image.starts_with("pintle:")));
    members_have_their_urls(&mut nodes).await;

    nodes.follow("Storage back to etcd").await;
    // With their old IDs, members would accept a peer that has other data.
    assert_ne!(members_have_their_urls(&mut nodes).await, original_members);
    nodes.follow("API servers back to kube-apiserver").await;
    assert_eq!(nodes.containers(), original);
    assert!(nodes.nodes[0].path("patches").read_dir().unwrap().next().is_none());

    steps_that_would_lose_writes_fail(&mut nodes).await;
}

async fn create_objects(api: &mut Cluster<()>) {
    api.until("/api/v1/namespaces/default", exists).await;
    api.ok("POST", kube_apiserver::CRDS, kube_apiserver::CRD).await;
    api.until(kube_apiserver::WIDGETS, exists).await;

    for (collection, object) in kube_apiserver::OBJECTS {
        api.ok("POST", collection, object).await;
    }
    // Its key has a lease.
    api.ok("POST", kube_apiserver::EVENTS, EVENT).await;
}

/// Without the image, the component would not start. Without its container, it would seem to have stopped.
async fn wrong_runtime_stops_nothing(nodes: &mut Nodes) {
    let cases = [
        ("idle", "apiserver pintle", "crictl lists no container of kube-apiserver"),
        ("other", "apiserver pintle", "is not on this node"),
        ("other", "stop-apiserver", "crictl lists no container of etcd"),
    ];
    for (runtime, step, error) in cases {
        nodes
            .run(0, &format!("CONTAINER_RUNTIME_ENDPOINT={runtime} {MIGRATE} {step}"))
            .await
            .assert_failure(error);
        assert!(nodes.nodes[0].path("manifests/kube-apiserver.yaml").exists());
    }
}

/// The manifests have the tag of 1.36.
async fn other_version_stops_nothing(nodes: &mut Nodes) {
    let copy = "cp -r deploy/kubeadm /root/older && sed -i s/:v1.36/:v1.35/ /root/older/patches/*";
    nodes.run(0, copy).await.assert_success();

    let ended = nodes.run(0, "/root/older/migrate.sh apiserver pintle").await;
    ended.assert_failure("the API server is Kubernetes 1.36, but pintle:v1.35");
    assert!(nodes.nodes[0].path("manifests/kube-apiserver.yaml").exists());
}

/// A move in single steps, and its way back. The other nodes still have the data of the old etcd cluster.
async fn move_of_one_member_is_undone(nodes: &mut Nodes) {
    let before = objects(&mut nodes.connect(0).await).await;
    nodes.run_on_all(&format!("{MIGRATE} stop-apiserver")).await;
    nodes.run(0, &format!("{MIGRATE} save /root/undone")).await.assert_success();
    nodes.run_on_all(&format!("{MIGRATE} stop-storage /root/undone")).await;
    nodes.run(0, &format!("{MIGRATE} restore pintle /root/undone")).await.assert_success();

    for step in
        ["stop-storage /root/undone", "restore stock /root/undone", "start-storage", "start-apiserver"]
    {
        nodes.run_on_all(&format!("{MIGRATE} {step}")).await;
    }
    nodes.serve(&before, "the undone move").await;
}

/// Returns the member list.
async fn members_have_their_urls(nodes: &mut Nodes) -> String {
    let pki = "/etc/kubernetes/pki/etcd";
    let tls = format!("--cacert={pki}/ca.crt --cert={pki}/peer.crt --key={pki}/peer.key");
    let timeouts = "--dial-timeout=60s --command-timeout=60s";
    let line = format!("pintle ctl --endpoints={} {tls} {timeouts} member list", nodes.nodes[0].client_url());
    let members = nodes.run(0, &line).await.assert_success();

    assert_eq!(members.lines().count(), nodes.nodes.len(), "{members}");
    for node in &nodes.nodes {
        assert!(members.contains(&format!(", {}, {}, ", node.peer_url(), node.client_url())), "{members}");
    }
    members
}

/// The snapshot of the way back is still there, and lacks the writes since then.
async fn steps_that_would_lose_writes_fail(nodes: &mut Nodes) {
    let stop_storage = format!("{MIGRATE} stop-storage /root/to-etcd");
    nodes.run(0, &stop_storage).await.assert_failure("kube-apiserver still runs on this node");
    let save = format!("{MIGRATE} save /root/early");
    nodes.run(0, &save).await.assert_failure("kube-apiserver still runs on this node");

    nodes.run(0, &format!("{MIGRATE} stop-apiserver")).await.assert_success();
    nodes.run(0, &stop_storage).await.assert_failure("the snapshot ends at revision");
    let restore = format!("{MIGRATE} restore pintle /root/to-etcd");
    nodes.run(0, &restore).await.assert_failure("etcd still runs on this node");
}

struct Nodes {
    nodes: Vec<KubeadmNode>,
    /// Stands in for /root. All nodes share it, so that no snapshot has to be copied.
    home: Directory,
}

impl Nodes {
    /// Writes an object, and runs the commands below a heading of the runbook. Then each API server must serve
    /// all objects as the first one did before.
    async fn follow(&mut self, heading: &str) {
        let mut api = self.connect(0).await;
        let marker = heading.to_lowercase().replace(". ", "-").replace(' ', "-");
        api.ok("POST", CONFIG_MAPS, &config_map(&marker, "runbook")).await;
        let before = objects(&mut api).await;
        assert!(before.contains_key("/apis/example.com/v1/widgets default/w"), "{:?}", before.keys());

        for line in &manual::commands(RUNBOOK, heading) {
            if line.starts_with(&format!("{MIGRATE} save ")) {
                self.run(0, line).await.assert_success();
            } else if line.ends_with(" storage pintle") {
                self.run_at_once(line).await;
            } else {
                self.run_on_all(line).await;
            }
        }
        self.serve(&before, heading).await;
    }

    /// Asserts that each API server serves these objects.
    async fn serve(&self, expected: &Objects, section: &str) {
        for index in 0..self.nodes.len() {
            let mut api = self.connect(index).await;
            api.until(kube_apiserver::WIDGETS, exists).await;
            let after = objects(&mut api).await;
            for (path, object) in expected {
                assert_eq!(after.get(path), Some(object), "{path} on node {index} after {section:?}");
            }
        }
    }

    async fn run_on_all(&mut self, line: &str) {
        for index in 0..self.nodes.len() {
            let output = self.run(index, line).await.assert_success();
            assert_eq!(
                output.contains("deleted Secrets stay"),
                line.contains(" restore pintle "),
                "{output}"
            );
        }
    }

    async fn run_at_once(&mut self, line: &str) {
        let running = join_all((0..self.nodes.len()).map(|index| self.start(index, line)));
        for ended in self.with_kubelets(running).await {
            assert!(ended.assert_success().contains("deleted Secrets stay"));
        }
    }

    async fn run(&mut self, index: usize, line: &str) -> ProgramOutput {
        self.with_kubelets(self.start(index, line)).await
    }

    fn start(&self, index: usize, line: &str) -> impl Future<Output = ProgramOutput> + use<> {
        let line = line.replace("/root/", &format!("{}/", self.home.path().display()));
        let mut shell = self.nodes[index].shell(&line);
        shell.current_dir(pintle_skip::repository());
        program::run(shell, "", TIMEOUT)
    }

    /// Waits for commands, while the kubelets of all nodes work.
    async fn with_kubelets<T>(&mut self, running: impl Future<Output = T>) -> T {
        let mut running = std::pin::pin!(running);
        loop {
            // Before the command begins, too: the previous one may have changed a manifest.
            self.nodes.iter_mut().for_each(KubeadmNode::sync_pods);
            tokio::select! {
                ended = &mut running => return ended,
                () = sleep(SYNC_INTERVAL) => {}
            }
        }
    }

    async fn connect(&self, index: usize) -> Cluster<()> {
        let node = &self.nodes[index];
        let client = Connection::to(node.apiserver(), &node.path("pki/ca.crt"), Protocol::H2).await.unwrap();
        Cluster { server: (), client }
    }

    /// Images and commands in the manifests of all nodes.
    fn containers(&self) -> Vec<(String, Vec<String>)> {
        let of_node = |node: &KubeadmNode| {
            ["etcd", "kube-apiserver"].map(|component| (node.image(component), node.command(component)))
        };
        self.nodes.iter().flat_map(of_node).collect()
    }
}

/// All objects of all stored resources in discovery, except those that API servers write.
async fn objects(api: &mut Cluster<()>) -> Objects {
    let groups = api.until("/apis", |groups| has_group(groups, "example.com")).await;
    let preferred = |group: &Value| format!("/apis/{}", group.text_at(&["preferredVersion", "groupVersion"]));
    let mut versions = vec!["/api/v1".to_owned()];
    versions.extend(groups.items_at(&["groups"]).iter().map(preferred));

    let mut objects = Objects::new();
    for version in versions {
        let discovery = api.until(&version, exists).await;
        let is_stored = |resource: &&Value| resource.texts_at(&["verbs"]).any(|verb| verb == "watch");
        for resource in discovery.items_at(&["resources"]).iter().filter(is_stored) {
            let collection = format!("{version}/{}", resource.text_at(&["name"]));
            // kube-apiserver responds with 429 until its watch cache is loaded.
            let list = api.until(&collection, exists).await;

            for object in list.items_at(&["items"]) {
                let path = format!("{collection} {}/{}", object.namespace(), object.name());
                if !is_written_by_servers(&path, object) {
                    objects.insert(path, object.clone());
                }
            }
        }
    }
    objects
}

fn has_group(groups: &Value, wanted: &str) -> bool {
    groups.items_at(&["groups"]).iter().any(|group| group.text_at(&["name"]) == wanted)
}

fn is_written_by_servers(path: &str, object: &Value) -> bool {
    const PATHS: [&str; 4] = [
        "/api/v1/endpoints default/kubernetes",
        "/apis/discovery.k8s.io/v1/endpointslices default/kubernetes",
        "/apis/networking.k8s.io/v1/servicecidrs /kubernetes",
        "/api/v1/configmaps kube-system/extension-apiserver-authentication",
    ];
    const MARKS: [[&str; 3]; 4] = [
        ["metadata", "labels", "apiserver.kubernetes.io/identity"],
        ["metadata", "labels", "kubernetes.io/bootstrapping"],
        ["metadata", "labels", "kube-aggregator.kubernetes.io/automanaged"],
        ["metadata", "annotations", "apf.kubernetes.io/autoupdate-spec"],
    ];
    PATHS.contains(&path) || MARKS.iter().any(|mark| object.at(mark).is_some())
}
