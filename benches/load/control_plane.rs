//! Processes of API servers and their storage, in a temporary directory. Both implementations get the same
//! flags, and keep their defaults for flow control.

use crate::client::Client;
use crate::failure::Failure;
use pintle_benches::{Member, Process};
use pintle_soak::Call;
use pintle_storage::suite::free_ports;
use pintle_transport::{ApiEndpoint, EndpointError, EndpointFlags};
use rcgen::{CertificateParams, KeyPair, PKCS_RSA_SHA256};
use rustix::process::{Resource, Signal, getrlimit, setrlimit};
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::fs::{self, Permissions};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

const START_TIMEOUT: Duration = Duration::from_secs(300);
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
const KUBECONFIG: &str = "\
apiVersion: v1
kind: Config
current-context: admin
contexts: [{name: admin, context: {cluster: bench, user: admin}}]
clusters: [{name: bench, cluster: {server: '$url', certificate-authority: server.crt}}]
users: [{name: admin, user: {token: '$token'}}]
";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

// Paths are relative to the temporary directory.
const APISERVER_FLAGS: &[&str] = &[
    "--advertise-address=127.0.0.1",
    "--bind-address=127.0.0.1",
    "--endpoint-reconciler-type=none",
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
    "--trusted-ca-file=server.crt",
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

/// Numbers of processes in a control plane as production has it, with mutual TLS between them. None is 0.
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
    directory: TempDir,
    /// One for each API server.
    urls: Vec<String>,
    admin_token: String,
    pub(crate) certificate: Certificate,
}

/// Self-signed certificate for an IP address with its key, as PEM. It has kubeadm's key type, RSA with 2048 bits.
#[derive(Clone)]
pub(crate) struct Certificate {
    pub(crate) pem: String,
    pub(crate) key_pem: String,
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

        let ports = free_ports(deployment.shape.map_or(1, |shape| shape.apiservers))?;
        let private = Permissions::from_mode(0o700);
        let mut plane = ControlPlane {
            apiservers: Vec::new(),
            members: Vec::new(),
            directory: tempfile::Builder::new().prefix("pintle-bench-").permissions(private).tempdir()?,
            urls: ports.iter().map(|port| format!("https://127.0.0.1:{port}")).collect(),
            admin_token: format!("{:032x}", rand::random::<u128>()),
            certificate: Certificate::generate(Ipv4Addr::LOCALHOST.into()).map_err(io::Error::other)?,
        };
        plane.write_files()?;

        let shape_flags = plane.start_storage(deployment, storage_flags)?;

        // One after the other, so that only the first one creates the default objects.
        for (number, port) in ports.iter().enumerate() {
            let name = format!("apiserver-{number}");
            let mut command = deployment.apiserver.command(&["apiserver"], &deployment.wrapper)?;
            command.args(APISERVER_FLAGS).args(&shape_flags);
            command.args(deployment.flags.iter().map(|flag| flag.replace("$name", &name)));
            command.arg(format!("--secure-port={port}"));

            let process = plane.spawn(&name, command)?;
            plane.apiservers.push(process);
            plane.wait_until_ready(number).await?;
        }
        Ok(plane)
    }

    /// Returns the flags of the API servers that depend on the storage and the shape.
    fn start_storage(&mut self, deployment: &Deployment, flags: &[&str]) -> io::Result<Vec<String>> {
        let Some(shape) = deployment.shape else {
            let storage_flag = match &deployment.storage {
                None => "--embedded-storage=data".to_owned(),
                Some(program) => {
                    let member = Member::new("storage".to_owned(), "http")?;
                    self.start_members(program, &[&member], flags)?;
                    format!("--etcd-servers={}", member.client_url)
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
            let members: Vec<&Member> = members.iter().collect();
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
    fn start_members(&mut self, program: &Program, cluster: &[&Member], flags: &[&str]) -> io::Result<()> {
        for member in cluster {
            let mut command = program.command(&["storage", "--disk-reserve-bytes=0"], "")?;
            command.args(flags);
            member.add_flags(&mut command, Path::new(&member.name), cluster);

            let process = self.spawn(&member.name, command)?;
            self.members.push(process);
        }
        Ok(())
    }

    /// The first API server.
    pub(crate) fn apiserver_pid(&self) -> u32 {
        self.apiservers[0].pid()
    }

    pub(crate) fn apiserver_count(&self) -> usize {
        self.apiservers.len()
    }

    /// The API servers, and then the members that are processes of their own.
    pub(crate) fn pids(&self) -> Vec<u32> {
        self.apiservers.iter().chain(&self.members).map(Process::pid).collect()
    }

    /// Kills the first API server. The second one, which must exist, becomes the first.
    pub(crate) fn kill_apiserver(&mut self) {
        drop(self.apiservers.remove(0));
        self.urls.remove(0);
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
            server: self.urls[0].clone(),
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
        self.urls.iter().map(|url| endpoint.with_server(url)).collect()
    }

    /// Fails if a process has ended, such as for lack of memory.
    pub(crate) fn check_running(&mut self) -> io::Result<()> {
        self.members.iter_mut().chain(&mut self.apiservers).try_for_each(Process::check_running)
    }

    /// Stops the API servers, and then the storage. A process that takes too long is killed.
    pub(crate) async fn stop(mut self) -> io::Result<()> {
        for processes in [&mut self.apiservers, &mut self.members] {
            // All at once: the last member would wait for a quorum.
            for process in processes.iter_mut() {
                process.signal(Signal::TERM)?;
            }
            while let Some(process) = processes.pop() {
                process.wait(STOP_TIMEOUT).await?;
            }
        }
        Ok(())
    }

    fn write_files(&self) -> io::Result<()> {
        let kubeconfig = KUBECONFIG.replace("$url", &self.urls[0]).replace("$token", &self.admin_token);

        fs::write(self.kubeconfig(), kubeconfig)?;
        fs::write(self.path("tokens.csv"), format!("{},admin,1,system:masters\n", self.admin_token))?;
        fs::write(self.path("audit-policy.yaml"), AUDIT_POLICY)?;
        fs::write(self.path("server.crt"), &self.certificate.pem)?;
        fs::write(self.path("server.key"), &self.certificate.key_pem)
    }

    fn spawn(&self, name: &str, mut command: Command) -> io::Result<Process> {
        command.current_dir(self.directory.path());
        Process::spawn(name, command, self.directory.path())
    }

    async fn wait_until_ready(&mut self, apiserver: usize) -> Result<(), Failure> {
        let endpoint = self.admin_endpoint()?.with_server(&self.urls[apiserver])?;
        let readyz = Call::get("/readyz");
        let probe = async || Client::connect(&endpoint).await?.must(&readyz).await;

        let deadline = Instant::now() + START_TIMEOUT;
        while let Err(error) = probe().await {
            self.check_running()?;
            if Instant::now() > deadline {
                return Err(error);
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// A file in the working directory of the processes.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }
}

impl Certificate {
    pub(crate) fn generate(address: IpAddr) -> Result<Certificate, rcgen::Error> {
        let key = KeyPair::generate_for(&PKCS_RSA_SHA256)?;
        let certificate = CertificateParams::new([address.to_string()])?.self_signed(&key)?;
        Ok(Certificate { pem: certificate.pem(), key_pem: key.serialize_pem() })
    }

    /// TLS of a server with this certificate.
    pub(crate) fn server_config(&self, provider: CryptoProvider) -> io::Result<ServerConfig> {
        let certificate = CertificateDer::from_pem_slice(self.pem.as_bytes()).map_err(io::Error::other)?;
        let key = PrivateKeyDer::from_pem_slice(self.key_pem.as_bytes()).map_err(io::Error::other)?;

        let builder = ServerConfig::builder_with_provider(Arc::new(provider));
        let builder = builder.with_safe_default_protocol_versions().map_err(io::Error::other)?;
        builder.with_no_client_auth().with_single_cert(vec![certificate], key).map_err(io::Error::other)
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
