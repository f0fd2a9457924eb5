//! Processes of API servers and their storage, in a temporary directory. Both implementations get the same
//! flags, and keep their defaults for flow control.

use crate::client::Client;
use crate::failure::Failure;
use pintle_launcher::apiserver::{self, User};
use pintle_launcher::pki::{Authority, Credentials, Subject};
use pintle_launcher::{Log, Member, Process, Signal, free_address};
use pintle_soak::{Call, Metrics};
use pintle_transport::{ApiEndpoint, EndpointError, EndpointFlags};
use rustix::process::{Resource, getrlimit, setrlimit};
use std::fs::{self, Permissions};
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

const START_TIMEOUT: Duration = Duration::from_secs(300);
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

// Paths are relative to the temporary directory.
const APISERVER_FLAGS: &[&str] = &[
    "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
    "--service-account-key-file=server.key",
    "--service-account-signing-key-file=server.key",
    "--service-cluster-ip-range=10.96.0.0/16",
    "--tls-cert-file=server.crt",
    "--tls-private-key-file=server.key",
    "--token-auth-file=tokens.csv",
];

// Mutual TLS of replicated storage. The self-signed certificate is its own CA.
const MEMBER_TLS_FLAGS: &[&str] = &[
    "--cert-file=server.crt",
    "--client-cert-auth",
    "--key-file=server.key",
    "--peer-cert-file=server.crt",
    "--peer-client-cert-auth",
    "--peer-key-file=server.key",
    "--peer-trusted-ca-file=server.crt",
    "--trusted-ca-file=clients.crt",
];
/// Further flags of the API servers of a [`Shape`], as kubeadm sets them.
const PRODUCTION_FLAGS: &[&str] = &[
    "--authorization-mode=Node,RBAC",
    "--enable-admission-plugins=NodeRestriction",
    "--etcd-cafile=server.crt",
    "--etcd-certfile=server.crt",
    "--etcd-keyfile=server.key",
];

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

/// Path of an API server or a storage.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Program {
    Pintle(PathBuf),
    /// kube-apiserver or etcd.
    Upstream(PathBuf),
}

/// Running control plane. Dropping it kills the processes, and then deletes their files.
pub(crate) struct ControlPlane {
    apiservers: Vec<Process>,
    members: Vec<Process>,
    /// The name and the flags of each of `members`.
    member_flags: Vec<(String, Vec<String>)>,
    directory: TempDir,
    /// One for each API server.
    addresses: Vec<SocketAddr>,
    /// The flags of the API servers that depend on the storage and the shape.
    shape_flags: Vec<String>,
    /// Members trust it, beside the self-signed certificate.
    client_authority: Authority,
    admin_token: String,
    /// Self-signed, with kubeadm's key type.
    pub(crate) credentials: Credentials,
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
        let mut plane = ControlPlane {
            apiservers: Vec::new(),
            members: Vec::new(),
            member_flags: Vec::new(),
            directory: tempfile::Builder::new().prefix("pintle-bench-").permissions(private).tempdir()?,
            addresses: Vec::new(),
            shape_flags: Vec::new(),
            client_authority: Authority::generate(),
            admin_token: format!("{:032x}", rand::random::<u128>()),
            credentials: Subject::hosts(&["127.0.0.1"]).self_signed_rsa(),
        };
        plane.write_files()?;

        plane.shape_flags = plane.start_storage(deployment, storage_flags)?;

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
            let user = User::Token(&self.admin_token);
            fs::write(self.kubeconfig(), apiserver::kubeconfig(address, Path::new("server.crt"), user))?;
        }

        let mut command = deployment.apiserver.command(&["apiserver"], &deployment.wrapper)?;
        command.args(apiserver::address_flags(address)).args(APISERVER_FLAGS).args(&self.shape_flags);
        command.args(deployment.flags.iter().map(|flag| flag.replace("$name", name)));

        self.apiservers.push(self.spawn(name, command)?);
        self.addresses.push(address);
        self.wait_until_ready(address).await
    }

    /// Writes `USER.crt` and `USER.key` for a client of the members.
    pub(crate) fn issue_certificate(&self, user: &str) {
        self.client_authority.issue(Subject::default().common_name(user)).write(self.directory.path(), user);
    }

    /// Runs `pintle ctl` on the first storage cluster, with the certificate that was issued for `root`.
    pub(crate) async fn ctl(&self, pintle: &Program, words: &str) -> Result<(), Failure> {
        self.ctl_at(pintle, &self.member_urls().join(","), words).await
    }

    /// The client URLs of the first storage cluster.
    pub(crate) fn member_urls(&self) -> Vec<&str> {
        let lists = self.shape_flags.iter().filter_map(|flag| flag.strip_prefix("--etcd-servers="));
        lists.flat_map(|urls| urls.split(',')).collect()
    }

    /// Like [`ctl`](Self::ctl), for these members only.
    pub(crate) async fn ctl_at(&self, pintle: &Program, urls: &str, words: &str) -> Result<(), Failure> {
        let mut command =
            pintle.command(&["ctl", "--cacert=server.crt", "--cert=root.crt", "--key=root.key"], "")?;
        command.arg("--endpoints").arg(urls).args(words.split(' ')).current_dir(self.directory.path());

        let output = tokio::process::Command::from(command).kill_on_drop(true).output().await?;
        if output.status.success() {
            return Ok(());
        }
        Err(Failure::Server(format!("ctl {words}: {}", String::from_utf8_lossy(&output.stderr).trim_end())))
    }

    /// Returns the flags of the API servers that depend on the storage and the shape.
    fn start_storage(&mut self, deployment: &Deployment, flags: &[&str]) -> io::Result<Vec<String>> {
        let Some(shape) = deployment.shape else {
            let storage_flag = match &deployment.storage {
                None => "--embedded-storage=data".to_owned(),
                Some(program) => {
                    let members = [Member::new("storage", "http")?];
                    self.start_members(program, &members, flags)?;
                    format!("--etcd-servers={}", members[0].client_url)
                }
            };
            return Ok(vec!["--authorization-mode=RBAC".to_owned(), storage_flag]);
        };

        let program = deployment.storage.as_ref().unwrap_or(&deployment.apiserver);
        let member_flags = [MEMBER_TLS_FLAGS, flags].concat();
        let mut apiserver_flags: Vec<String> = PRODUCTION_FLAGS.iter().copied().map(str::to_owned).collect();

        for cluster in 0..shape.storage_clusters {
            let member = |number: usize| Member::new(format!("member-{cluster}-{number}"), "https");
            let members = (0..shape.members).map(member).collect::<io::Result<Vec<_>>>()?;
            self.start_members(program, &members, &member_flags)?;

            let urls: Vec<&str> = members.iter().map(|member| member.client_url.as_str()).collect();
            apiserver_flags.push(match cluster {
                0 => format!("--etcd-servers={}", urls.join(",")),
                _ => format!("--etcd-servers-overrides=/secrets#{}", urls.join(";")),
            });
        }
        Ok(apiserver_flags)
    }

    /// The data directory of a member has its name.
    fn start_members(&mut self, program: &Program, cluster: &[Member], flags: &[&str]) -> io::Result<()> {
        for member in cluster {
            let mut flags: Vec<String> = flags.iter().copied().map(str::to_owned).collect();
            flags.extend(member.flags(Path::new(&member.name), cluster));

            self.members.push(self.spawn_member(program, &member.name, &flags)?);
            self.member_flags.push((member.name.clone(), flags));
        }
        Ok(())
    }

    fn spawn_member(&self, program: &Program, name: &str, flags: &[String]) -> io::Result<Process> {
        let mut command = program.command(&["storage", "--disk-reserve-bytes=0"], "")?;
        command.args(flags);
        self.spawn(name, command)
    }

    /// Stops the last member of Pintle, and starts it without its data. It then joins as a new member.
    pub(crate) async fn replace_member(&mut self, pintle: &Program) -> io::Result<()> {
        let (name, flags) = self.member_flags.last().expect("the storage is not embedded");
        Process::stop_all(Vec::from_iter(self.members.pop()), Signal::TERM, STOP_TIMEOUT).await?;
        tokio::fs::remove_dir_all(self.path(name)).await?;

        let flags = [flags.as_slice(), &["--replace-lost-member=true".to_owned()]].concat();
        self.members.push(self.spawn_member(pintle, name, &flags)?);
        Ok(())
    }

    /// The first API server.
    pub(crate) fn apiserver_pid(&self) -> u32 {
        self.apiservers[0].id()
    }

    pub(crate) fn apiserver_count(&self) -> usize {
        self.apiservers.len()
    }

    /// The API servers, and then the members that are processes of their own.
    pub(crate) fn pids(&self) -> Vec<u32> {
        self.apiservers.iter().chain(&self.members).map(Process::id).collect()
    }

    /// Kills the first API server. The second one, which must exist, becomes the first.
    pub(crate) fn kill_apiserver(&mut self) {
        drop(self.apiservers.remove(0));
        self.addresses.remove(0);
    }

    /// Kubeconfig of the administrator, for looking at the server during a benchmark.
    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.path("kubeconfig")
    }

    /// The first API server with the token of the administrator.
    pub(crate) fn admin_endpoint(&self) -> Result<ApiEndpoint, Failure> {
        self.endpoint(Some(&self.admin_token))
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
            let metrics = Metrics(String::from_utf8_lossy(&page).into_owned());
            held += metrics.sum("pintle_held_node_heartbeats_total").unwrap_or(0.0);
        }
        Ok(held)
    }

    /// Fails if a process has ended, such as for lack of memory.
    pub(crate) fn check_running(&mut self) -> io::Result<()> {
        self.members.iter_mut().chain(&mut self.apiservers).try_for_each(Process::check_running)
    }

    /// Stops the API servers, and then the storage. A process that takes too long is killed.
    pub(crate) async fn stop(mut self) -> io::Result<()> {
        Process::stop_all(std::mem::take(&mut self.apiservers), Signal::TERM, STOP_TIMEOUT).await?;
        Process::stop_all(std::mem::take(&mut self.members), Signal::TERM, STOP_TIMEOUT).await
    }

    fn write_files(&self) -> io::Result<()> {
        fs::write(
            self.path("clients.crt"),
            self.credentials.certificate.clone() + &self.client_authority.pem(),
        )?;
        fs::write(self.path("tokens.csv"), apiserver::admin_token_file(&self.admin_token))?;
        fs::write(self.path("audit-policy.yaml"), AUDIT_POLICY)?;
        fs::write(self.path("server.crt"), &self.credentials.certificate)?;
        fs::write(self.path("server.key"), &self.credentials.key)
    }

    /// Starts a program in the working directory of the servers.
    pub(crate) fn spawn(&self, name: &str, mut command: Command) -> io::Result<Process> {
        command.current_dir(self.directory.path());
        Process::spawn(command, Log::named(name, self.directory.path()))
    }

    async fn wait_until_ready(&mut self, address: SocketAddr) -> Result<(), Failure> {
        let endpoint = self.admin_endpoint()?.with_server(&url(address))?;
        let readyz = Call::get("/readyz");
        let probe = async || Client::connect(&endpoint).await?.discard(&readyz).await;

        let mut processes: Vec<&mut Process> = self.members.iter_mut().chain(&mut self.apiservers).collect();
        Process::wait_until_ready(&mut processes, START_TIMEOUT, POLL_INTERVAL, probe).await
    }

    /// A file in the working directory of the processes.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }
}

impl Program {
    /// Only Pintle takes the `subcommand`.
    fn command(&self, subcommand: &[&str], wrapper: &str) -> io::Result<Command> {
        // `env` executes the first word after it, with or without a wrapper, and logs a missing program.
        let mut command = Command::new("env");
        command.args(wrapper.split_whitespace());

        match self {
            Program::Pintle(path) => command.arg(resolve(path)?).args(subcommand),
            Program::Upstream(path) => command.arg(resolve(path)?),
        };
        Ok(command)
    }
}

fn url(address: SocketAddr) -> String {
    format!("https://{address}")
}

/// Makes a relative path absolute, since processes start in another directory. A name is left for `$PATH`.
fn resolve(path: &Path) -> io::Result<PathBuf> {
    if path.components().count() == 1 { Ok(path.to_owned()) } else { std::path::absolute(path) }
}

/// Each of thousands of clients may have a connection. Servers inherit the limit.
pub(crate) fn raise_open_files_limit() -> io::Result<()> {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    Ok(setrlimit(Resource::Nofile, limit)?)
}
