//! Control plane node whose certificates and static Pod manifests kubeadm has written. A directory stands in for
//! /etc/kubernetes, and this module for the kubelet: it runs the commands of the manifests as processes.

use crate::apiserver::TOKEN;
use crate::binary::pintle;
use crate::control_plane::stock_command;
use crate::directory::Directory;
use crate::program;
use pintle_launcher::free_ports;
use pintle_meta::KubernetesVersion;
use pintle_schema::yaml;
use pintle_testkit::process::Process;
use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// Time limit for a run of kubeadm.
const TIMEOUT: Duration = Duration::from_secs(120);

const COMPONENTS: [&str; 2] = ["etcd", "kube-apiserver"];

/// Files that `kubeadm join` copies from the first node.
const SHARED_FILES: [&str; 8] = [
    "ca.crt",
    "ca.key",
    "sa.key",
    "sa.pub",
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
    "etcd/ca.crt",
    "etcd/ca.key",
];

/// Flags that kubeadm writes, and that Debian's etcd 3.4 lacks.
const NEWER_ETCD_FLAGS: [&str; 2] = ["--feature-gates=", "--watch-progress-notify-interval="];

/// Has all images, and lists the running container whose name matches the last argument. The runtime `other`
/// has neither, and `idle` has only the images.
const CRICTL: &str = r#"#!/bin/sh
[ "$CONTAINER_RUNTIME_ENDPOINT" != other ] || exec test "$1" = ps
[ "$CONTAINER_RUNTIME_ENDPOINT" != idle ] || exit 0
[ "$1" = ps ] || exit 0
for name; do :; done
ls "$KUBERNETES_DIR/running" | grep "$name" || true
"#;

/// Container of an operator, with an image and a flag that are not those of the component. It is never started.
const SIDECAR: &str = "  - name: sidecar
    image: registry.example.com/sidecar:1
    command:
    - sidecar
    - --name=sidecar
";

/// Directory of the node that has the data of etcd.
const DATA: &str = "data";
/// Its path in the container, which differs as it does after many restores of a backup.
const MOUNTED_DATA: &str = "mounted";

/// Node of a cluster. Its processes are killed on drop.
#[derive(Debug)]
pub struct KubeadmNode {
    /// First, so that processes end before their directory is deleted.
    running: BTreeMap<&'static str, Process>,
    directory: Directory,
    /// From 1.
    number: u8,
    ports: Ports,
    /// All members, for the first start of etcd. As in a real cluster, the manifest lacks those that joined later.
    initial_cluster: Option<String>,
}

/// Free ports in place of the usual ones. All nodes use the same, each on its own loopback addresses.
#[derive(Clone, Copy, Debug)]
struct Ports {
    client: u16,
    peer: u16,
    metrics: u16,
    api: u16,
}

impl KubeadmNode {
    /// Lets kubeadm write the files of `count` nodes. No process runs yet.
    pub async fn cluster(count: u8) -> Vec<KubeadmNode> {
        let [client, peer, metrics, api] = free_ports(4).unwrap()[..] else { panic!("four ports") };

        let mut nodes = Vec::new();
        for number in 1..=count {
            let node = KubeadmNode {
                running: BTreeMap::new(),
                directory: Directory::new(),
                number,
                ports: Ports { client, peer, metrics, api },
                initial_cluster: Some(members(count, peer)),
            };
            node.write_files(nodes.first()).await;
            node.install_tools();
            nodes.push(node);
        }
        nodes
    }

    /// Path of a file that a real node has in /etc/kubernetes.
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Address of the API server, which accepts [`TOKEN`].
    pub fn apiserver(&self) -> SocketAddr {
        ([127, 0, 2, self.number], self.ports.api).into()
    }

    /// Client URL of the storage member.
    pub fn client_url(&self) -> String {
        format!("https://127.0.2.{}:{}", self.number, self.ports.client)
    }

    /// Peer URL of the storage member.
    pub fn peer_url(&self) -> String {
        format!("https://127.0.2.{}:{}", self.number, self.ports.peer)
    }

    /// Image in the manifest of a component.
    pub fn image(&self, component: &str) -> String {
        self.container(component).text_at(&["image"]).to_owned()
    }

    /// Command in the manifest of a component.
    pub fn command(&self, component: &str) -> Vec<String> {
        self.container(component).texts_at(&["command"]).map(str::to_owned).collect()
    }

    /// Shell that runs a line on this node, with pintle, kubectl, crictl and `$ETCDUTL`.
    pub fn shell(&self, line: &str) -> tokio::process::Command {
        let path = format!("{}:{}", self.path("bin").display(), std::env::var("PATH").unwrap());
        let line = line.replace("/etc/kubernetes", self.directory.path().to_str().unwrap());

        let mut shell = tokio::process::Command::new("sh");
        shell.args(["-c", &line]).env("PATH", path).env("KUBERNETES_DIR", self.directory.path());
        shell.env("ETCDUTL", crate::etcd::restorer().unwrap()).env("ETCDCTL_API", "3");
        shell
    }

    /// Starts the components that have a manifest, and kills the others.
    pub fn sync_pods(&mut self) {
        self.restart_stock_apiserver();

        for component in COMPONENTS {
            let marker = self.path(&format!("running/{component}"));
            let is_wanted = self.manifest(component).exists();
            let is_running = self.running.contains_key(component);

            if is_wanted && !is_running {
                fs::write(marker, "").unwrap();
                let process = Process::spawn(self.process(component), self.path(&format!("{component}.log")));
                self.running.insert(component, process);
            } else if is_running && !is_wanted {
                self.running.remove(component);
                fs::remove_file(marker).unwrap();
            }
        }
    }

    /// kube-apiserver exits if its start takes too long, as it can on a busy machine.
    fn restart_stock_apiserver(&mut self) {
        const COMPONENT: &str = "kube-apiserver";
        let has_ended = self.running.get_mut(COMPONENT).is_some_and(Process::has_ended);
        if has_ended && self.manifest(COMPONENT).exists() && !self.runs_pintle(COMPONENT) {
            self.running.remove(COMPONENT);
        }
    }

    fn runs_pintle(&self, component: &str) -> bool {
        self.image(component).starts_with("pintle:")
    }

    fn process(&mut self, component: &str) -> Command {
        let on_node = |flag: &String| flag.replace(&self.path_text(MOUNTED_DATA), &self.path_text(DATA));
        let mut arguments: Vec<String> = self.command(component)[1..].iter().map(on_node).collect();

        let mut process = if self.runs_pintle(component) {
            let mut pintle = Command::new(self.path(&format!("image/{component}")));
            // An image with a tag such as v1.36.2_pintle.0.6.0 has this variable.
            if let Some(tag) = self.image(component).strip_prefix("pintle:v") {
                pintle.env(KubernetesVersion::VARIABLE, Vec::from_iter(tag.split('.').take(2)).join("."));
            }
            pintle
        } else if component == "etcd" {
            arguments.retain(|flag| !NEWER_ETCD_FLAGS.iter().any(|newer| flag.starts_with(newer)));
            if let Some(members) = self.initial_cluster.take() {
                arguments
                    .extend([format!("--initial-cluster={members}"), "--initial-cluster-state=new".into()]);
            }
            pintle_launcher::etcd::command()
        } else {
            stock_command(component)
        };

        process.args(arguments);
        process
    }

    fn path_text(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }

    fn manifest(&self, component: &str) -> PathBuf {
        self.path(&format!("manifests/{component}.yaml"))
    }

    fn container(&self, component: &str) -> pintle_meta::Value {
        let pod = yaml::parse(&fs::read(self.manifest(component)).unwrap()).unwrap().value;
        pod.items_at(&["spec", "containers"])[0].clone()
    }

    async fn write_files(&self, first: Option<&KubeadmNode>) {
        for name in ["pki/etcd", "manifests", "running", "bin", "image"] {
            fs::create_dir_all(self.path(name)).unwrap();
        }
        if let Some(first) = first {
            for name in SHARED_FILES {
                fs::copy(first.path("pki").join(name), self.path("pki").join(name)).unwrap();
            }
        }

        let token = TOKEN.trim_start_matches("Bearer ");
        self.directory.write("pki/tokens.csv", &format!("{token},admin,1,system:masters\n"));
        self.directory.write("kubeadm.yaml", &self.kubeadm_config());

        self.kubeadm_phase("certs all").await;
        // The user of admin.conf gets its role in a later phase.
        self.kubeadm_phase("kubeconfig super-admin --kubeconfig-dir=.").await;
        self.localize("super-admin.conf", &self.path("admin.conf"));

        // Only a dry run writes manifests to another directory than /etc/kubernetes.
        self.kubeadm_phase("control-plane apiserver --dry-run").await;
        self.kubeadm_phase("etcd local --dry-run").await;
        for component in COMPONENTS {
            self.localize(&format!("dry-run/{component}.yaml"), &self.manifest(component));
            self.edit(component, "  hostNetwork:", &format!("{SIDECAR}  hostNetwork:"));
        }
        let host_path = |name: &str| format!(" path: {}", self.path_text(name));
        self.edit("etcd", &host_path(MOUNTED_DATA), &host_path(DATA));

        // As `kubeadm join` writes it.
        if first.is_some() {
            let alone = format!("--initial-cluster=node-{}={}", self.number, self.peer_url());
            let earlier = members(self.number, self.ports.peer);
            let joining = format!("--initial-cluster={earlier}\n    - --initial-cluster-state=existing");
            self.edit("etcd", &alone, &joining);
        }
    }

    /// Replaces a text that is in the manifest of a component.
    fn edit(&self, component: &str, old: &str, new: &str) {
        let text = fs::read_to_string(self.manifest(component)).unwrap();
        assert!(text.contains(old), "no {old:?} in {text}");
        fs::write(self.manifest(component), text.replace(old, new)).unwrap();
    }

    /// kubeadm rejects a loopback address for the node, so it gets one that is reserved for documentation. The
    /// version and the repository only name the stock images.
    fn kubeadm_config(&self) -> String {
        let number = self.number;
        let port = self.ports.api;
        let root = self.directory.path().display();
        format!(
            "apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {{advertiseAddress: 192.0.2.{number}, bindPort: {port}}}
nodeRegistration: {{name: node-{number}, criSocket: 'unix://{root}/cri.sock'}}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.36.2
encryptionAlgorithm: ECDSA-P256
certificatesDir: '{root}/pki'
imageRepository: registry.example.com/pintle
apiServer:
  certSANs: [127.0.2.{number}]
  extraArgs:
  - {{name: bind-address, value: 127.0.2.{number}}}
  - {{name: token-auth-file, value: '{root}/pki/tokens.csv'}}
etcd:
  local:
    dataDir: '{root}/{MOUNTED_DATA}'
    serverCertSANs: [127.0.1.{number}, 127.0.2.{number}]
    peerCertSANs: [127.0.2.{number}]
"
        )
    }

    async fn kubeadm_phase(&self, phase: &str) {
        let mut command = stock_command("kubeadm");
        command.args(["init", "phase"]).args(phase.split(' ')).arg("--config=kubeadm.yaml");
        command.current_dir(self.directory.path()).env("KUBEADM_INIT_DRYRUN_DIR", self.path("dry-run"));
        program::run(command.into(), "", TIMEOUT).await.assert_success();
    }

    /// Copies a file of kubeadm with the loopback addresses and the ports of this node. The advertised address
    /// stays, since an endpoint can't have a loopback address; it is never dialed.
    fn localize(&self, name: &str, target: &Path) {
        let Ports { client, peer, metrics, .. } = self.ports;
        let mut text = fs::read_to_string(self.path(name)).unwrap();
        text = text.replace("127.0.0.1", &format!("127.0.1.{}", self.number)).replace("192.0.2.", "127.0.2.");
        text = text.replace("--advertise-address=127.0.2.", "--advertise-address=192.0.2.");

        // With their end, because a free port may begin with the same digits.
        for (usual, free) in [(2379, client), (2380, peer), (2381, metrics)] {
            for end in [",", "\n"] {
                text = text.replace(&format!(":{usual}{end}"), &format!(":{free}{end}"));
            }
        }
        fs::write(target, text).unwrap();
    }

    fn install_tools(&self) {
        for name in ["bin/pintle", "image/etcd", "image/kube-apiserver"] {
            symlink(pintle(), self.path(name)).unwrap();
        }
        // Otherwise it is in `$PATH`.
        if let Ok(kubectl) = fs::canonicalize(crate::kubectl::program()) {
            symlink(kubectl, self.path("bin/kubectl")).unwrap();
        }

        let crictl = self.directory.write("bin/crictl", CRICTL);
        fs::set_permissions(crictl, fs::Permissions::from_mode(0o755)).unwrap();
    }
}

/// `--initial-cluster` for the first `count` nodes.
fn members(count: u8, peer_port: u16) -> String {
    let members = (1..=count).map(|number| format!("node-{number}=https://127.0.2.{number}:{peer_port}"));
    members.collect::<Vec<_>>().join(",")
}
