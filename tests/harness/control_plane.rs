//! Runs a control plane with the certificates and flags of kubeadm, on free loopback ports. Each component is
//! either Pintle or the stock program. Kubernetes' programs come from `$KUBERNETES_SERVER_BIN` or `$PATH`.

use crate::apiserver::TOKEN;
use crate::binary::pintle;
use crate::cluster::Cluster;
use crate::directory::Directory;
use crate::http::{Connection, Protocol};
use crate::tls::dial;
use crate::{program, skip};
use pintle_launcher::cluster::{Pki, Program, Server, Storage};
use pintle_launcher::{etcd, free_address};
use pintle_testkit::process::Process;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// Time limit for a run of kubeadm.
const TIMEOUT: Duration = Duration::from_secs(300);

/// kubeadm rejects a loopback address for the node. This one, reserved for documentation, is never dialed.
const PLACEHOLDER_ADDRESS: &str = "192.0.2.1";

// The flags of kubeadm that `launcher` does not set. Paths are relative to the directory of the control plane.
const STORAGE_FLAGS: &[&str] = &[
    "--experimental-initial-corrupt-check=true",
    "--experimental-watch-progress-notify-interval=5s",
    "--snapshot-count=10000",
];
const APISERVER_FLAGS: &[&str] = &[
    "--allow-privileged=true",
    "--authorization-mode=Node,RBAC",
    "--client-ca-file=pki/ca.crt",
    "--enable-admission-plugins=NodeRestriction",
    "--enable-bootstrap-token-auth=true",
    "--proxy-client-cert-file=pki/front-proxy-client.crt",
    "--proxy-client-key-file=pki/front-proxy-client.key",
    "--requestheader-allowed-names=front-proxy-client",
    "--requestheader-client-ca-file=pki/front-proxy-ca.crt",
    "--requestheader-extra-headers-prefix=X-Remote-Extra-",
    "--requestheader-group-headers=X-Remote-Group",
    "--requestheader-username-headers=X-Remote-User",
    "--service-cluster-ip-range=10.96.0.0/12",
];
const CONTROLLER_MANAGER_FLAGS: &[&str] = &[
    "--client-ca-file=pki/ca.crt",
    "--cluster-signing-cert-file=pki/ca.crt",
    "--cluster-signing-key-file=pki/ca.key",
    "--controllers=*,bootstrapsigner,tokencleaner",
    "--requestheader-client-ca-file=pki/front-proxy-ca.crt",
    "--root-ca-file=pki/ca.crt",
    "--service-account-private-key-file=pki/sa.key",
    "--use-service-account-credentials=true",
];

/// Program that runs as a component.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Implementation {
    /// `pintle storage` or `pintle apiserver`.
    Pintle,
    /// etcd or kube-apiserver.
    Stock,
}

/// Files and addresses of a control plane. Each process that it starts is killed on drop, and prints its log
/// if the test has failed.
#[derive(Debug)]
pub struct ControlPlane {
    /// Absolute path of a `pintle` to run instead of the one of this work tree.
    pub pintle: Option<PathBuf>,
    /// Absolute path of a kube-apiserver to run instead of the installed one.
    pub kube_apiserver: Option<PathBuf>,
    /// Further flags of kube-controller-manager and kube-scheduler.
    pub component_flags: &'static [&'static str],
    /// Environment variables of the API servers.
    pub apiserver_variables: &'static [(&'static str, &'static str)],
    directory: Directory,
    pki: Pki,
    storage: Storage,
}

/// Running API server of a control plane; killed on drop.
#[derive(Debug)]
pub struct ControlPlaneServer {
    /// Listen address.
    pub address: SocketAddr,
    _process: Process,
}

impl ControlPlane {
    /// Whether Kubernetes' programs are installed; skips the test when they are not.
    pub fn is_installed() -> bool {
        let names = ["kubeadm", "kube-apiserver", "kube-controller-manager", "kube-scheduler"];
        let missing = names.into_iter().find(|name| find_program(name).is_none());
        if let Some(name) = missing {
            skip(format!(
                "install {name} (conda-forge: kubernetes-server=1.34), or set KUBERNETES_SERVER_BIN"
            ));
        }
        missing.is_none()
    }

    /// Lets kubeadm write the certificates. No component runs yet.
    pub async fn new() -> ControlPlane {
        let directory = Directory::new();
        let root = directory.path().display();

        // With an explicit version and socket, kubeadm looks for no release and no container runtime.
        let config = format!(
            "apiVersion: kubeadm.k8s.io/v1beta4\n\
             kind: InitConfiguration\n\
             localAPIEndpoint: {{advertiseAddress: {PLACEHOLDER_ADDRESS}, bindPort: 6443}}\n\
             nodeRegistration: {{name: control-plane, criSocket: 'unix://{root}/cri.sock'}}\n\
             ---\n\
             apiVersion: kubeadm.k8s.io/v1beta4\n\
             kind: ClusterConfiguration\n\
             kubernetesVersion: v1.34.0\n\
             certificatesDir: '{root}/pki'\n\
             apiServer: {{certSANs: [127.0.0.1]}}\n"
        );
        directory.write("kubeadm.yaml", &config);

        let pki_directory = directory.path().join("pki");
        std::fs::create_dir(&pki_directory).unwrap();
        let pki = Pki::of_kubeadm(&pki_directory, TOKEN.trim_start_matches("Bearer ")).unwrap();

        let plane = ControlPlane {
            pintle: None,
            kube_apiserver: None,
            component_flags: &[],
            apiserver_variables: &[],
            directory,
            storage: Storage::on_loopback(["control-plane".to_owned()], Some(pki.storage.clone())).unwrap(),
            pki,
        };
        plane.kubeadm_phase(&["certs", "all"]).await;
        plane
    }

    /// Path of a file in kubeadm's layout, such as `pki/ca.crt`.
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Starts the only storage member, on the data of an earlier start if there was one. Waits until it is
    /// healthy.
    pub async fn start_storage(&self, implementation: Implementation) -> Process {
        let program = self.program(implementation, etcd::program);
        let server = Server::member(&program, &self.storage, &self.storage.members[0], Path::new("data"))
            .with([self.storage.initial_cluster_flag()])
            .with(STORAGE_FLAGS);

        let mut member = self.spawn(server.command().unwrap(), "storage");
        member.until_ready(&server).await;
        member
    }

    /// Starts an API server with these flags besides kubeadm's, and waits until it is ready.
    pub async fn start_apiserver(
        &self,
        implementation: Implementation,
        flags: &[&str],
    ) -> Cluster<ControlPlaneServer> {
        let address = free_address().unwrap();
        let program = self.program(implementation, || self.kube_apiserver());
        let name = format!("apiserver-{implementation:?}-{}", address.port());
        let server = Server::apiserver(&program, &name, address, &self.pki)
            .with(self.storage.apiserver_flags())
            .with(APISERVER_FLAGS)
            .with(flags);

        let mut command = server.command().unwrap();
        command.envs(self.apiserver_variables.iter().copied());
        let mut process = self.spawn(command, &name);
        process.until_ready(&server).await;

        let client = self.connect_to_apiserver(address, None).await.unwrap();
        Cluster { server: ControlPlaneServer { address, _process: process }, client }
    }

    /// Major and minor version of kube-apiserver, such as `1.34`.
    pub async fn kube_apiserver_version(&self) -> String {
        let mut command = Command::new(self.kube_apiserver());
        command.arg("--version");
        let output = program::run(command.into(), "", TIMEOUT).await.assert_success();
        let numbers: Vec<&str> = output.trim_start_matches("Kubernetes v").split('.').take(2).collect();
        numbers.join(".")
    }

    /// Starts kube-controller-manager. It may not be the leader yet.
    pub async fn start_controller_manager(&self, apiserver: SocketAddr) -> Process {
        let mut command = self.apiserver_client("controller-manager", apiserver).await;
        command.args(CONTROLLER_MANAGER_FLAGS);
        // The default directory is in /usr, and would be created.
        command.arg("--flex-volume-plugin-dir=volume-plugins");
        // No kubelet sends heartbeats.
        command.arg("--node-monitor-grace-period=1h");
        // Otherwise each change of an autoscaler would take effect after 15 seconds.
        command.arg("--horizontal-pod-autoscaler-sync-period=2s");
        self.spawn(command, "controller-manager")
    }

    /// Starts kube-scheduler. It may not be the leader yet.
    pub async fn start_scheduler(&self, apiserver: SocketAddr) -> Process {
        self.spawn(self.apiserver_client("scheduler", apiserver).await, "scheduler")
    }

    /// Connects to an API server. `client` is the path of a certificate and its key, without `.crt` or `.key`.
    ///
    /// # Errors
    /// When the connection or the TLS handshake fails.
    pub async fn connect_to_apiserver(
        &self,
        address: SocketAddr,
        client: Option<&str>,
    ) -> io::Result<Connection> {
        self.connect(address, "pki/ca.crt", client).await
    }

    /// Flags with which `pintle ctl` reaches the storage.
    pub fn storage_client_flags(&self) -> [String; 4] {
        let file = |flag: &str, name: &str| format!("--{flag}={}", self.path(name).display());
        [
            format!("--endpoints={}", self.storage.members[0].client_url),
            file("cacert", "pki/etcd/ca.crt"),
            file("cert", "pki/etcd/healthcheck-client.crt"),
            file("key", "pki/etcd/healthcheck-client.key"),
        ]
    }

    /// Like `connect_to_apiserver`, to the client port of the storage.
    ///
    /// # Errors
    /// When the connection or the TLS handshake fails.
    pub async fn connect_to_storage(&self, client: Option<&str>) -> io::Result<Connection> {
        let address = self.storage.members[0].client_url.trim_start_matches("https://").parse().unwrap();
        self.connect(address, "pki/etcd/ca.crt", client).await
    }

    async fn connect(&self, address: SocketAddr, ca: &str, client: Option<&str>) -> io::Result<Connection> {
        let files = client.map(|name| (self.path(&format!("{name}.crt")), self.path(&format!("{name}.key"))));
        let tls = dial(address, &self.path(ca), files, &[Protocol::H2.name()]).await?;
        Connection::over(tls, Protocol::H2).await.map_err(io::Error::other)
    }

    /// Command of `kube-COMPONENT`, with the kubeconfig that kubeadm writes for it.
    async fn apiserver_client(&self, component: &str, apiserver: SocketAddr) -> Command {
        self.kubeadm_phase(&["kubeconfig", component, "--kubeconfig-dir=."]).await;
        let name = format!("{component}.conf");
        let kubeconfig = std::fs::read_to_string(self.path(&name)).unwrap();
        let placeholder = format!("{PLACEHOLDER_ADDRESS}:6443");
        assert!(kubeconfig.contains(&placeholder), "{name} names another server");
        self.directory.write(&name, &kubeconfig.replace(&placeholder, &apiserver.to_string()));

        let mut command = stock_command(&format!("kube-{component}"));
        for flag in ["--kubeconfig", "--authentication-kubeconfig", "--authorization-kubeconfig"] {
            command.args([flag, &name]);
        }
        command
            .args(["--bind-address=127.0.0.1", &format!("--secure-port={}", free_address().unwrap().port())]);
        command.arg("--leader-elect=true").args(self.component_flags);
        // The program exits if a busy machine delays a renewal beyond the deadline.
        command.args(["--leader-elect-lease-duration=10m", "--leader-elect-renew-deadline=9m"]);
        command
    }

    async fn kubeadm_phase(&self, arguments: &[&str]) {
        let mut command = stock_command("kubeadm");
        command.args(["init", "phase"]).args(arguments).arg("--config=kubeadm.yaml");
        command.current_dir(self.directory.path());
        program::run(command.into(), "", TIMEOUT).await.assert_success();
    }

    fn kube_apiserver(&self) -> PathBuf {
        self.kube_apiserver.clone().or_else(|| find_program("kube-apiserver")).expect("it is installed")
    }

    fn program(&self, implementation: Implementation, stock: impl FnOnce() -> PathBuf) -> Program {
        match implementation {
            Implementation::Pintle => {
                Program::Pintle(self.pintle.clone().unwrap_or_else(|| pintle().to_owned()))
            }
            Implementation::Stock => Program::Upstream(stock()),
        }
    }

    fn spawn(&self, mut command: Command, name: &str) -> Process {
        command.current_dir(self.directory.path());
        Process::spawn(command, self.path(&format!("{name}.log")))
    }
}

pub(crate) fn stock_command(name: &str) -> Command {
    Command::new(find_program(name).expect("`is_here` returned true"))
}

/// Absolute path of one of Kubernetes' programs.
fn find_program(name: &str) -> Option<PathBuf> {
    let configured = std::env::var_os("KUBERNETES_SERVER_BIN").filter(|directory| !directory.is_empty());
    let directories = configured.or_else(|| std::env::var_os("PATH"))?;
    std::env::split_paths(&directories).find_map(|directory| directory.join(name).canonicalize().ok())
}
