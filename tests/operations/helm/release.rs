//! A release of the chart whose pods run as processes.

use super::cli::template;
use super::pods::{Node, Pod};
use crate::support::run;
use pintle_launcher::free_ports;
use pintle_meta::Value;
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Connection, Directory, Protocol, Reply, request};
use std::collections::BTreeMap;
use std::time::Duration;

/// Time limit for one command.
const TIMEOUT: Duration = Duration::from_secs(300);
/// Each poll is a TLS handshake, which slows the servers of a busy machine.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Flags of `pintle ctl`, whose defaults are too short for a busy machine.
const CTL_TIMEOUTS: [&str; 2] = ["--dial-timeout=30s", "--command-timeout=30s"];
/// The administrator's token, in a file of the chart's ConfigMap.
const TOKENS: &str = "apiserver.configFiles.tokens\\.csv=a-token\\,admin\\,1\\,system:masters";
/// Lets the members found their cluster.
const CONSENT: &str = "--set=storage.newClusterUntil=2999-01-01T00:00:00Z";
/// Pods of the storage.
pub(crate) const MEMBERS: [&str; 3] = ["pintle-storage-0", "pintle-storage-1", "pintle-storage-2"];

/// A release of the chart, whose pods are processes.
pub(crate) struct Cluster {
    /// Running pods by name. First, so that they end before the directory of the node is deleted.
    pub(crate) running: BTreeMap<String, Process>,
    pub(crate) node: Node,
    pub(crate) objects: Vec<Value>,
    port: u16,
}

impl Cluster {
    pub(crate) async fn new() -> Cluster {
        let node = Node::new();
        create_secrets(&node).await;
        let port = free_ports(1).unwrap()[0];
        node.publish("apiserver", port);

        let mut cluster = Cluster { node, objects: Vec::new(), port, running: BTreeMap::new() };
        cluster.render(&[]).await;
        cluster
    }

    /// Renders the chart again, with these flags besides the usual ones. Only an installation may found a cluster.
    pub(crate) async fn render(&mut self, flags: &[&str]) {
        let port = format!("apiserver.port={}", self.port);
        let values = [
            "certificates.source=secrets",
            "certificates.secrets.frontProxyClient=pintle-front-proxy-client",
            "apiserver.encryption.allowPlainSecrets=true",
            "storage.extraArgs.disk-reserve-bytes=0",
            "apiserver.extraArgs.bind-address=127.0.0.1",
            "apiserver.extraArgs.token-auth-file=/etc/pintle/config/tokens.csv",
            TOKENS,
            &port,
        ];

        let values = values.iter().flat_map(|value| ["--set", value]).collect::<Vec<_>>();
        let consent = if flags.contains(&"--is-upgrade") { &[][..] } else { &[CONSENT] };
        self.objects = template(&[&values, consent, flags].concat()).await;
    }

    /// Pod of a StatefulSet by its name, or of another workload by the end of that one's name.
    pub(crate) fn pod(&self, name: &str) -> Pod<'_> {
        if name.starts_with("pintle-") {
            let (owner, _ordinal) = name.rsplit_once('-').unwrap();
            return Pod::of(&self.objects, ("StatefulSet", owner), name);
        }

        let kind = match name {
            "apiserver" | "controller-manager" | "scheduler" => "Deployment",
            "backup" => "CronJob",
            _ => "Job",
        };
        Pod::of(&self.objects, (kind, &format!("pintle-{name}")), name)
    }

    pub(crate) fn start(&mut self, names: &[&str]) {
        for name in names {
            let pod = self.pod(name);
            let started = Process::spawn(self.node.command(&pod), self.node.log(&pod));
            self.running.insert((*name).to_owned(), started);
        }
    }

    /// Starts these pods, and waits until they are ready.
    pub(crate) async fn start_ready(&mut self, names: &[&str]) {
        self.start(names);
        self.ready(names).await;
    }

    pub(crate) async fn stop(&mut self, names: &[&str]) {
        for name in names {
            self.running.remove(*name).unwrap().stop().await;
        }
    }

    pub(crate) async fn passes(&self, name: &str, probe: &str) -> bool {
        self.node.passes(&self.pod(name), probe).await
    }

    /// Waits until each of these pods passes its probes, in a kubelet's order.
    pub(crate) async fn ready(&self, names: &[&str]) {
        for name in names {
            for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
                eventually!(
                    every = POLL_INTERVAL,
                    self.passes(name, probe).await,
                    "the {probe} of {name} fails"
                )
                .await;
            }
        }
    }

    /// Runs the pod of a Job to its end.
    pub(crate) async fn run(&self, name: &str) -> ProgramOutput {
        let command = self.node.command(&self.pod(name));
        program::run(command.into(), "", TIMEOUT).await
    }

    /// Runs `pintle ctl` in the first member, as `kubectl exec` would.
    pub(crate) async fn ctl(&self, words: &[&str]) -> ProgramOutput {
        let words = [&["pintle", "ctl"], words, &CTL_TIMEOUTS].concat();
        program::run(self.node.command_with(&self.pod(MEMBERS[0]), &words).into(), "", TIMEOUT).await
    }

    /// Sends a request to the API server as the administrator.
    pub(crate) async fn send(&self, method: &str, path: &str, body: &str) -> Reply {
        let address = self.node.address("apiserver", self.port);
        let trusted = self.node.secret_file("pintle-ca", "ca.crt");
        let mut connection = Connection::to(address, &trusted, Protocol::H2).await.unwrap();
        let headers = [("authorization", "Bearer a-token"), ("content-type", "application/json")];
        connection.send(request(method, path, &headers, body.to_owned())).await.unwrap()
    }

    /// Waits until the response to a GET contains this text.
    pub(crate) async fn until(&self, path: &str, part: &str) {
        eventually!(every = POLL_INTERVAL, {
            let reply = self.send("GET", path, "").await;
            let has_part = reply.status == 200 && reply.text().contains(part);
            if has_part { Ok(()) } else { Err(format!("no {part} in {path}: {}", reply.text())) }
        })
        .await;
    }
}

/// Host names of the storage members.
const HOSTS: [&str; 4] = [
    "pintle-storage.default.svc.cluster.local",
    "*.pintle-storage.default.svc.cluster.local",
    "pintle-events.default.svc.cluster.local",
    "*.pintle-events.default.svc.cluster.local",
];

/// Secrets, and the files of their keys.
const SECRETS: [(&str, &[(&str, &str)]); 10] = [
    ("pintle-ca", &[("ca.crt", "ca.crt"), ("tls.crt", "ca.crt"), ("tls.key", "ca.key")]),
    ("pintle-apiserver", &[("tls.crt", "apiserver.crt"), ("tls.key", "apiserver.key")]),
    ("pintle-service-account", &[("tls.key", "sa.key")]),
    (
        "pintle-kubelet-client",
        &[("tls.crt", "apiserver-kubelet-client.crt"), ("tls.key", "apiserver-kubelet-client.key")],
    ),
    (
        "pintle-front-proxy-client",
        &[
            ("tls.crt", "front-proxy-client.crt"),
            ("tls.key", "front-proxy-client.key"),
            ("ca.crt", "front-proxy-ca.crt"),
        ],
    ),
    (
        "pintle-controller-manager",
        &[("tls.crt", "controller-manager.crt"), ("tls.key", "controller-manager.key")],
    ),
    ("pintle-scheduler", &[("tls.crt", "scheduler.crt"), ("tls.key", "scheduler.key")]),
    (
        "pintle-storage",
        &[("tls.crt", "etcd/server.crt"), ("tls.key", "etcd/server.key"), ("ca.crt", "etcd/ca.crt")],
    ),
    (
        "pintle-events",
        &[("tls.crt", "etcd/server.crt"), ("tls.key", "etcd/server.key"), ("ca.crt", "etcd/ca.crt")],
    ),
    (
        "pintle-storage-client",
        &[
            ("tls.crt", "apiserver-etcd-client.crt"),
            ("tls.key", "apiserver-etcd-client.key"),
            ("ca.crt", "etcd/ca.crt"),
        ],
    ),
];

/// Secrets for the pods of the chart, created from `pintle init --certificates-for` as docs/install/helm.md says.
///
/// Creates all Secrets on the node.
async fn create_secrets(node: &Node) {
    let directory = Directory::new();
    let arguments =
        ["init", "--directory", directory.path().to_str().unwrap(), "--certificates-for", "127.0.0.1"];
    run(pintle_tests::pintle(), &[&arguments[..], &HOSTS].concat()).await.assert_success();

    for (name, files) in SECRETS {
        for (key, file) in files {
            let text = std::fs::read_to_string(directory.path().join("pki").join(file)).unwrap();
            node.secret(name, key, &text);
        }
    }
}
