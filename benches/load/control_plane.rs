//! Processes of API servers and their storage, in a temporary directory. Both implementations get the same
//! flags, and keep their defaults for flow control.

use crate::client::Client;
use crate::failure::Failure;
pub(crate) use pintle_launcher::cluster::Program;
use pintle_launcher::cluster::{Cluster, Pki, Server, Storage};
use pintle_launcher::pki::{Authority, KeyType, Subject};
use pintle_launcher::{Process, Signal, free_address};
use pintle_soak::Call;
use pintle_telemetry::Scrape;
use pintle_transport::{ApiEndpoint, EndpointError, EndpointFlags};
use rustix::process::{Resource, getrlimit, setrlimit};
use std::fs::{self, Permissions};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

const STOP_TIMEOUT: Duration = Duration::from_secs(10);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

const SERVICE_RANGE_FLAG: &str = "--service-cluster-ip-range=10.96.0.0/16";
/// Further flags of the API servers of a [`Shape`], as kubeadm sets them.
const PRODUCTION_FLAGS: [&str; 2] =
    ["--authorization-mode=Node,RBAC", "--enable-admission-plugins=NodeRestriction"];

/// With `--audit-policy-file=audit-policy.yaml`, all requests are logged.
const AUDIT_POLICY: &str = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]\n";

/// What to start.
#[derive(Clone, Debug)]
pub(crate) struct Deployment {
    pub(crate) apiserver: Program,
    /// `None` for Pintle's embedded storage, or with a shape for members of the API server's program.
    pub(crate) storage: Option<Program>,
    /// `None` for one API server, and at most one member without TLS.
    pub(crate) shape: Option<Shape>,
    /// Command that executes the API server in its own process, such as `taskset -c 0`; or empty.
    pub(crate) wrapper: String,
    /// Additional flags of the API servers. `$name` stands for the name of each one.
    pub(crate) flags: Vec<String>,
}

/// Numbers of processes in a control plane as production has it, with mutual TLS between them.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Shape {
    pub(crate) apiservers: usize,
    /// In each storage cluster.
    pub(crate) members: usize,
    /// 1, or 2 with Secrets in the second one.
    pub(crate) storage_clusters: usize,
}

/// Running control plane. Dropping it kills the processes, and then deletes their files.
pub(crate) struct ControlPlane {
    cluster: Cluster,
    /// The description of each member of `cluster`.
    members: Vec<Server>,
    /// None with embedded storage.
    storages: Vec<Storage>,
    directory: TempDir,
    /// One for each API server.
    addresses: Vec<SocketAddr>,
    /// The flags of the API servers that depend on the storage and the shape.
    shape_flags: Vec<String>,
    authority: Authority,
    pki: Pki,
}

impl ControlPlane {
    /// Starts the processes, and waits until the API servers are ready.
    pub(crate) async fn start(deployment: &Deployment) -> Result<ControlPlane, Failure> {
        ControlPlane::start_with(deployment, &[]).await
    }

    /// The same with additional flags of a storage that is not embedded.
    pub(crate) async fn start_with(
        deployment: &Deployment,
        storage_flags: &[&str],
    ) -> Result<ControlPlane, Failure> {
        raise_open_files_limit()?;

        let apiservers = deployment.shape.map_or(1, |shape| shape.apiservers);
        let private = Permissions::from_mode(0o700);
        let directory = tempfile::Builder::new().prefix("pintle-bench-").permissions(private).tempdir()?;
        fs::write(directory.path().join("audit-policy.yaml"), AUDIT_POLICY)?;

        let authority = Authority::generate();
        let token = format!("{:032x}", rand::random::<u128>());
        let mut plane = ControlPlane {
            cluster: Cluster::new(directory.path()),
            members: Vec::new(),
            storages: Vec::new(),
            pki: Pki::create(
                directory.path(),
                &authority,
                &[Ipv4Addr::LOCALHOST.into()],
                KeyType::Rsa,
                &token,
            )?,
            directory,
            addresses: Vec::new(),
            shape_flags: Vec::new(),
            authority,
        };
        plane.shape_flags = plane.start_storage(deployment, storage_flags).await?;

        // One after the other, so that only the first one creates the default objects.
        for number in 0..apiservers {
            plane.add_apiserver(&format!("apiserver-{number}"), deployment).await?;
        }
        Ok(plane)
    }

    /// Starts another API server, and waits until it is ready.
    pub(crate) async fn add_apiserver(&mut self, name: &str, deployment: &Deployment) -> Result<(), Failure> {
        let address = free_address()?;
        if self.addresses.is_empty() {
            fs::write(self.kubeconfig(), self.pki.kubeconfig(address))?;
        }

        let mut server = Server::apiserver(&deployment.apiserver, name, address, &self.pki)
            .with([SERVICE_RANGE_FLAG])
            .with(&self.shape_flags)
            .with(deployment.flags.iter().map(|flag| flag.replace("$name", name)));
        server.wrapper = deployment.wrapper.split_whitespace().map(str::to_owned).collect();

        self.addresses.push(address);
        Ok(self.cluster.start_apiserver(&server).await?)
    }

    /// Writes `USER.crt` and `USER.key` for a client of the members.
    pub(crate) fn issue_certificate(&self, user: &str) {
        self.authority.issue(Subject::default().common_name(user)).write(self.directory.path(), user);
    }

    /// Runs `pintle ctl` on the first storage cluster, with the certificate that was issued for `root`.
    pub(crate) async fn ctl(&self, pintle: &Program, words: &str) -> Result<(), Failure> {
        self.ctl_at(pintle, &self.member_urls().join(","), words).await
    }

    /// The client URLs of the first storage cluster.
    pub(crate) fn member_urls(&self) -> Vec<&str> {
        self.storages.first().map(Storage::client_urls).unwrap_or_default()
    }

    /// Like [`ctl`](Self::ctl), for these members only.
    pub(crate) async fn ctl_at(&self, pintle: &Program, urls: &str, words: &str) -> Result<(), Failure> {
        let mut command = pintle.command(&[])?;
        command.args(["ctl", "--cacert=ca.crt", "--cert=root.crt", "--key=root.key"]);
        command.arg("--endpoints").arg(urls).args(words.split(' ')).current_dir(self.directory.path());

        let output = tokio::process::Command::from(command).kill_on_drop(true).output().await?;
        if output.status.success() {
            return Ok(());
        }
        Err(Failure::Server(format!("ctl {words}: {}", String::from_utf8_lossy(&output.stderr).trim_end())))
    }

    /// Returns the flags of the API servers that depend on the storage and the shape.
    async fn start_storage(&mut self, deployment: &Deployment, flags: &[&str]) -> io::Result<Vec<String>> {
        let program = deployment.storage.as_ref().unwrap_or(&deployment.apiserver);
        let Some(shape) = deployment.shape else {
            let mut apiserver_flags = vec!["--authorization-mode=RBAC".to_owned()];
            if deployment.storage.is_none() {
                apiserver_flags.push("--embedded-storage=data".to_owned());
            } else {
                let storage = Storage::on_loopback(["storage".to_owned()], None)?;
                apiserver_flags.extend(storage.apiserver_flags());
                self.start_members(program, storage, flags).await?;
            }
            return Ok(apiserver_flags);
        };

        let mut apiserver_flags = PRODUCTION_FLAGS.map(String::from).to_vec();
        for cluster in 0..shape.storage_clusters {
            let names = (0..shape.members).map(|number| format!("member-{cluster}-{number}"));
            let storage = Storage::on_loopback(names, Some(self.pki.storage.clone()))?;
            match cluster {
                0 => apiserver_flags.extend(storage.apiserver_flags()),
                _ => apiserver_flags.push(storage.overrides_flag(&["/secrets"])),
            }
            self.start_members(program, storage, flags).await?;
        }
        Ok(apiserver_flags)
    }

    async fn start_members(&mut self, program: &Program, storage: Storage, flags: &[&str]) -> io::Result<()> {
        let members: Vec<Server> =
            storage.servers(program).into_iter().map(|member| member.with(flags)).collect();
        self.cluster.start_members(&members).await?;

        self.members.extend(members);
        self.storages.push(storage);
        Ok(())
    }

    /// Stops the last member of Pintle, and starts it without its data. It then joins as a new member.
    pub(crate) async fn replace_member(&mut self, pintle: &Program) -> io::Result<()> {
        let member = self.members.last().expect("the storage is not embedded");
        Process::stop_all(Vec::from_iter(self.cluster.members.pop()), Signal::TERM, STOP_TIMEOUT).await?;
        tokio::fs::remove_dir_all(self.path(&member.name)).await?;

        let mut command = pintle.command(&[])?;
        command.args(&member.arguments).arg("--replace-lost-member=true");
        self.cluster.members.push(self.spawn(&member.name, command)?);
        Ok(())
    }

    /// The first API server.
    pub(crate) fn apiserver_pid(&self) -> u32 {
        self.cluster.apiservers[0].id()
    }

    pub(crate) fn apiserver_count(&self) -> usize {
        self.cluster.apiservers.len()
    }

    /// The API servers, and then the members that are processes of their own.
    pub(crate) fn pids(&self) -> Vec<u32> {
        self.cluster.pids().collect()
    }

    /// Kills the first API server. The second one, which must exist, becomes the first.
    pub(crate) fn kill_apiserver(&mut self) {
        drop(self.cluster.apiservers.remove(0));
        self.addresses.remove(0);
    }

    /// Kubeconfig of the administrator, for looking at the server during a benchmark.
    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.path("kubeconfig")
    }

    /// The first API server with the token of the administrator.
    pub(crate) fn admin_endpoint(&self) -> Result<ApiEndpoint, Failure> {
        self.endpoint(Some(&self.pki.admin_token))
    }

    /// The first API server with a bearer token, or for anonymous requests.
    pub(crate) fn endpoint(&self, token: Option<&str>) -> Result<ApiEndpoint, Failure> {
        let mut flags = EndpointFlags {
            server: url(self.addresses[0]),
            // Verification would only take CPU time from the server.
            insecure_skip_tls_verify: true,
            ..EndpointFlags::default()
        };

        if let Some(token) = token {
            fs::write(self.path("token"), token)?;
            flags.token_file = Some(self.path("token"));
        }
        Ok(ApiEndpoint::of_flags(&flags, CONNECT_TIMEOUT)?)
    }

    /// Each API server, with the credentials of `endpoint`.
    pub(crate) fn all_endpoints(&self, endpoint: &ApiEndpoint) -> Result<Vec<ApiEndpoint>, EndpointError> {
        self.addresses.iter().map(|address| endpoint.with_server(&url(*address))).collect()
    }

    /// Number of node heartbeats that the API servers have held so far. kube-apiserver has no such metric.
    pub(crate) async fn held_heartbeats(&self) -> Result<f64, Failure> {
        let mut held = 0.0;
        for endpoint in &self.all_endpoints(&self.admin_endpoint()?)? {
            let page = Client::connect(endpoint).await?.must(&Call::get("/metrics")).await?;
            let metrics: Scrape = String::from_utf8_lossy(&page).parse().map_err(io::Error::other)?;
            held += metrics.sum("pintle_held_node_heartbeats_total", &[]);
        }
        Ok(held)
    }

    /// Fails if a process has ended, such as for lack of memory.
    pub(crate) fn check_running(&mut self) -> io::Result<()> {
        self.cluster.check_running()
    }

    /// Stops the API servers, and then the storage. A process that takes too long is killed.
    pub(crate) async fn stop(mut self) -> io::Result<()> {
        self.cluster.stop(Signal::TERM, STOP_TIMEOUT).await
    }

    /// Starts a program in the working directory of the servers.
    pub(crate) fn spawn(&self, name: &str, command: Command) -> io::Result<Process> {
        self.cluster.spawn(name, command)
    }

    /// A file in the working directory of the processes.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }
}

fn url(address: SocketAddr) -> String {
    format!("https://{address}")
}

/// Each of thousands of clients may have a connection. Servers inherit the limit.
pub(crate) fn raise_open_files_limit() -> io::Result<()> {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    Ok(setrlimit(Resource::Nofile, limit)?)
}
