//! The pods of the chart form a working cluster. Each test repeats a fault that other deployments of etcd
//! had.

use super::cli::{self, find, template};
use super::pods::{Node, Pod};
use super::{certificates, probe};
use pintle_meta::Value;
use pintle_storage::suite::free_ports;
use pintle_tests::member::Member;
use pintle_tests::program::{self, Ended};
use pintle_tests::{Connection, Protocol, Reply, request};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time limit for each condition that a test waits for.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The administrator's token, in a file of the chart's ConfigMap.
const TOKENS: &str = "apiserver.configFiles.tokens\\.csv=a-token\\,admin\\,1\\,system:masters";

/// A release of the chart, whose pods are processes.
struct Cluster {
    node: Node,
    objects: Vec<Value>,
    port: u16,
    /// Running pods by name.
    running: BTreeMap<String, Member>,
}

impl Cluster {
    async fn new() -> Cluster {
        let node = Node::new();
        certificates::create(&node).await;
        let port = free_ports(1).unwrap()[0];
        node.publish("apiserver", port);
        let mut cluster = Cluster { node, objects: Vec::new(), port, running: BTreeMap::new() };
        cluster.render(&[]).await;
        cluster
    }

    /// Renders the chart again, with these flags besides the usual ones.
    async fn render(&mut self, flags: &[&str]) {
        let port = format!("apiserver.port={}", self.port);
        let values = [
            "certificates.source=secrets",
            "storage.extraArgs.disk-reserve-bytes=0",
            "apiserver.extraArgs.bind-address=127.0.0.1",
            "apiserver.extraArgs.token-auth-file=/etc/pintle/config/tokens.csv",
            TOKENS,
            &port,
        ];
        let values = values.iter().flat_map(|value| ["--set", value]).collect::<Vec<_>>();
        self.objects = template(&[&values, flags].concat()).await;
    }

    fn pod(&self, name: &str) -> Pod<'_> {
        let owner = match name {
            "apiserver" => ("Deployment", "pintle-apiserver"),
            "health" => ("Job", "pintle-storage-health"),
            _ => ("StatefulSet", "pintle-storage"),
        };
        Pod::of(&self.objects, owner, name)
    }

    fn start(&mut self, names: &[&str]) {
        for name in names {
            let pod = self.pod(name);
            let started = Member::spawn(self.node.command(&pod), self.node.log(&pod));
            self.running.insert((*name).to_owned(), started);
        }
    }

    async fn stop(&mut self, names: &[&str]) {
        for name in names {
            self.running.remove(*name).unwrap().stop().await;
        }
    }

    async fn passes(&self, name: &str, probe: &str) -> bool {
        self.node.passes(&self.pod(name), probe).await
    }

    /// Waits until each of these pods passes its probes, in a kubelet's order.
    async fn ready(&self, names: &[&str]) {
        let deadline = Instant::now() + TIMEOUT;
        for name in names {
            for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
                while !self.passes(name, probe).await {
                    assert!(Instant::now() < deadline, "the {probe} of {name} fails");
                    sleep(Duration::from_millis(50)).await;
                }
            }
        }
    }

    /// Runs the check of the chart's hook.
    async fn check(&self) -> Ended {
        let command = self.node.command(&self.pod("health"));
        program::run(command.into(), "", TIMEOUT).await
    }

    /// Runs `pintle ctl` in the first member, as `kubectl exec` would.
    async fn ctl(&self, words: &[&str]) -> Ended {
        let words = [&["pintle", "ctl"], words].concat();
        program::run(self.node.command_with(&self.pod(MEMBERS[0]), &words).into(), "", TIMEOUT).await
    }

    /// Sends a request to the API server as the administrator.
    async fn send(&self, method: &str, path: &str, body: &str) -> Reply {
        let address = self.node.address("apiserver", self.port);
        let trusted = self.node.secret_file("pintle-ca", "ca.crt");
        let mut connection = Connection::to(address, &trusted, Protocol::H2).await.unwrap();
        let headers = [("authorization", "Bearer a-token"), ("content-type", "application/json")];
        connection.send(request(method, path, &headers, body.to_owned())).await.unwrap()
    }
}

const MEMBERS: [&str; 3] = ["pintle-storage-0", "pintle-storage-1", "pintle-storage-2"];
const NAMESPACE: &str = r#"{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kept"}}"#;

#[tokio::test]
async fn data_survives_the_deletion_of_all_pods() {
    if !cli::is_here().await {
        return;
    }
    let mut cluster = Cluster::new().await;
    // A member that waits for the others must not be restarted.
    cluster.start(&MEMBERS[..1]);
    let deadline = Instant::now() + TIMEOUT;
    while !cluster.passes(MEMBERS[0], "startupProbe").await {
        assert!(Instant::now() < deadline, "a waiting member is not alive");
        sleep(Duration::from_millis(50)).await;
    }
    assert!(cluster.passes(MEMBERS[0], "livenessProbe").await);
    assert!(!cluster.passes(MEMBERS[0], "readinessProbe").await);

    cluster.start(&MEMBERS[1..]);
    cluster.start(&["apiserver"]);
    cluster.ready(&MEMBERS).await;
    cluster.ready(&["apiserver"]).await;
    assert_eq!(cluster.send("POST", "/api/v1/namespaces", NAMESPACE).await.status, 201);
    let metrics = cluster.node.address(MEMBERS[0], 2381);
    assert!(probe::http(metrics, "/metrics").await, "the ServiceMonitor reads this path");

    cluster.stop(&MEMBERS).await;
    assert!(cluster.passes("apiserver", "livenessProbe").await, "a restart would not repair the storage");
    cluster.render(&["--is-upgrade"]).await;
    cluster.start(&MEMBERS);
    cluster.ready(&MEMBERS).await;
    cluster.ready(&["apiserver"]).await;
    assert_eq!(cluster.send("GET", "/api/v1/namespaces/kept", "").await.status, 200);
}

#[tokio::test]
async fn hook_stops_upgrades_while_a_member_is_down() {
    if !cli::is_here().await {
        return;
    }
    let mut cluster = Cluster::new().await;
    cluster.start(&MEMBERS);
    cluster.ready(&MEMBERS).await;
    let checked = cluster.check().await;
    assert_eq!(checked.code, Some(0), "{checked:?}");
    cluster.stop(&MEMBERS[2..]).await;
    let checked = cluster.check().await;
    assert_eq!(checked.code, Some(1), "{checked:?}");
}

#[tokio::test]
async fn members_are_added_and_removed_one_by_one() {
    if !cli::is_here().await {
        return;
    }
    const ADDED: &str = "pintle-storage-3";
    let mut cluster = Cluster::new().await;
    cluster.start(&MEMBERS);
    cluster.ready(&MEMBERS).await;

    let url = "--peer-urls=https://pintle-storage-3.pintle-storage.default.svc.cluster.local:2380";
    let added = cluster.ctl(&["member", "add", ADDED, url, "--learner"]).await;
    assert_eq!(added.code, Some(0), "{added:?}");
    let id = added.stdout.split_whitespace().nth(1).unwrap();
    // The hook runs before the new pod exists.
    let checked = cluster.check().await;
    assert_eq!(checked.code, Some(0), "{checked:?}");
    cluster.render(&["--is-upgrade", "--set", "storage.replicas=4"]).await;
    let state = find(&cluster.objects, "ConfigMap", "pintle-storage")
        .text_at(&["data", "ETCD_INITIAL_CLUSTER_STATE"]);
    assert_eq!(state, "existing");
    cluster.start(&[ADDED]);
    let deadline = Instant::now() + TIMEOUT;
    while cluster.ctl(&["member", "promote", id]).await.code != Some(0) {
        assert!(Instant::now() < deadline, "the learner can't be promoted");
        sleep(Duration::from_millis(100)).await;
    }
    cluster.ready(&[ADDED]).await;

    let removed = cluster.ctl(&["member", "remove", id]).await;
    assert_eq!(removed.code, Some(0), "{removed:?}");
    cluster.render(&["--is-upgrade"]).await;
    let checked = cluster.check().await;
    assert_eq!(checked.code, Some(0), "{checked:?}");
}

#[tokio::test]
async fn emptied_members_do_not_bootstrap_a_new_cluster() {
    if !cli::is_here().await {
        return;
    }
    let mut cluster = Cluster::new().await;
    cluster.start(&MEMBERS);
    cluster.ready(&MEMBERS).await;
    cluster.stop(&MEMBERS).await;
    cluster.node.empty(&cluster.pod(MEMBERS[0]));
    cluster.node.empty(&cluster.pod(MEMBERS[1]));
    cluster.start(&MEMBERS);
    let deadline = Instant::now() + TIMEOUT;
    for name in &MEMBERS[..2] {
        while !cluster.running[*name].log().contains("has been in this cluster before") {
            assert!(Instant::now() < deadline, "{name} does not log why it can't start");
            sleep(Duration::from_millis(50)).await;
        }
    }
    // The member with the data waits for the decision of an operator.
    assert!(cluster.passes(MEMBERS[2], "livenessProbe").await);
    assert!(!cluster.passes(MEMBERS[2], "readinessProbe").await);
}
