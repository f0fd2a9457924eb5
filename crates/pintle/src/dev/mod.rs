//! `pintle dev`: a development server. It generates certificates, a service account key and kubeconfig files in one
//! directory, and then runs `pintle apiserver` with the resulting flags.

mod cluster;
mod credentials;
mod data_dir;
mod greeting;
pub(crate) mod in_process;
mod kubeconfig;
pub(crate) mod load;
mod users;
mod web_page;

use crate::clock;
use crate::failure::Failure;
use crate::flags::FlagValues;
use crate::logging;
use crate::options::Options;
use crate::options::{self, LogOptions};
use crate::pki::{self, Renewal};
use crate::server;
use crate::shutdown::ShutdownListener;
use crate::umask;
use credentials::{Credentials, FRONT_PROXY};
use data_dir::DataDir;
use load::manifests::Manifest;
use pintle_config::ShutdownSignals;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use tokio::sync::oneshot;
use users::USERS;

/// After the help text.
pub(crate) const EXAMPLES: &str = "\
Examples:
  pintle dev
  export KUBECONFIG=$PWD/.pintle/kubeconfig
  kubectl get namespaces

  pintle dev --reset --load config/crd --load config/samples

  pintle dev --nodes 3 --apiservers 2
  kill -9 PID        # any process in the printed table: the others continue

Objects, certificates and kubeconfig are kept in --data-dir. --reset starts over.";

/// Cluster IP of the `kubernetes` Service with the default range.
const KUBERNETES_SERVICE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));

/// Context of the single server in the kubeconfig.
const CONTEXT: &str = "pintle";

/// Flags of `pintle dev`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct DevArgs {
    /// Path to the directory for objects, certificates and kubeconfig; created if missing
    #[arg(long, value_name = "DIR", default_value = ".pintle")]
    data_dir: PathBuf,
    /// Store objects in memory; they are lost when the server stops, and stored objects are not changed
    #[arg(long)]
    in_memory: bool,
    /// Delete all stored objects before the start; certificates stay
    #[arg(long, conflicts_with = "in_memory")]
    reset: bool,
    /// Apply the manifests in this file or directory at the start; can be repeated
    #[arg(long, value_name = "PATH")]
    load: Vec<PathBuf>,
    /// Write the administrator's kubeconfig to this file, too; a file that `pintle dev` did not write is never replaced
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// Don't delete namespaces, collect garbage or count quotas; only create default ServiceAccounts and fill ClusterRoles
    #[arg(long)]
    no_controllers: bool,
    /// Run a cluster of processes with this number of storage nodes [default with --apiservers: 3]
    #[arg(long, value_name = "COUNT", value_parser = ["1", "3", "5"], conflicts_with = "in_memory")]
    nodes: Option<String>,
    /// Run a cluster of processes with this number of API servers [default with --nodes: 1]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..=5), conflicts_with = "in_memory")]
    apiservers: Option<u8>,
    /// Run a cluster of processes that keeps Events and Leases in a second storage cluster, also of --nodes
    /// nodes
    #[arg(long, conflicts_with = "in_memory")]
    second_storage: bool,
    /// Port to listen on; additional API servers use the following ports; 0 for any free port
    #[arg(long, default_value_t = 6443)]
    port: u16,
    /// IP address to listen on
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1")]
    bind_address: IpAddr,
    /// Log level verbosity: up to 2 for operators, 3 to 5 for debugging, 6 and more for traces
    #[arg(short, value_name = "LEVEL", default_value_t = 0)]
    v: u8,
}

impl DevArgs {
    /// Number of storage nodes and API servers, if a cluster of processes is requested.
    fn cluster(&self) -> Option<(usize, usize)> {
        if self.nodes.is_none() && self.apiservers.is_none() && !self.second_storage {
            return None;
        }
        let nodes = self.nodes.as_deref().map_or(Some(3), |nodes| nodes.parse().ok())?;
        Some((nodes, usize::from(self.apiservers.unwrap_or(1))))
    }
}

/// Generates missing files, and serves until shutdown.
///
/// # Errors
/// The error that prevented the start, with a hint.
pub(crate) fn run(args: &DevArgs) -> Result<(), Failure> {
    umask::restrict();
    logging::start(&LogOptions { level: args.v, ..LogOptions::default() }, None);
    let prepared = Prepared::new(args)?;
    if let Some(size) = args.cluster() {
        return cluster::run(&prepared, size);
    }
    let directory = &prepared.directory;
    if directory.cluster().exists() {
        eprintln!(
            "note: {} contains the objects of a cluster of processes; use --nodes to start it",
            directory.cluster().display()
        );
    }
    let options = prepared.options(&[])?;
    server::block_on(async {
        let shutdown = ShutdownListener::listen(options.shutdown_delay)?;
        let storage = (!args.in_memory).then(|| directory.storage());
        let greet = |address, path: &Path| {
            print!("{}", greeting::greeting(address, path, &greeting::users(directory), storage.as_deref()))
        };
        serve(&prepared, options, shutdown.signals(), greet).await
    })
}

/// All that exists before a server starts.
struct Prepared<'a> {
    args: &'a DevArgs,
    directory: DataDir,
    credentials: Credentials,
    manifests: Vec<Manifest>,
}

impl Prepared<'_> {
    /// Checks the input before `--reset` deletes anything.
    fn new(args: &DevArgs) -> Result<Prepared<'_>, Failure> {
        let manifests = load::manifests::read(&args.load).map_err(Failure::Load)?;
        args.kubeconfig.as_deref().map(kubeconfig::check_replaceable).transpose()?;
        let directory = DataDir::lock(&args.data_dir)?;
        if args.reset {
            directory.reset(args.cluster().is_some())?;
        }
        let addresses = vec![
            Ipv4Addr::LOCALHOST.into(),
            Ipv6Addr::LOCALHOST.into(),
            KUBERNETES_SERVICE,
            args.bind_address,
        ];
        let credentials =
            Credentials::load_or_create(&directory.pki(), addresses, Renewal::IfNeeded, clock::now())?;
        Ok(Prepared { args, directory, credentials, manifests })
    }

    /// Options of the single server, with further flags of `pintle apiserver`.
    fn options(&self, more: &[String]) -> Result<Options, Failure> {
        let storage = match self.args.in_memory {
            true => "--embedded-storage=memory".to_owned(),
            false => file_flag("embedded-storage", &self.directory.storage())?,
        };
        let own = apiserver_flags(self.args, self.args.port, &self.credentials)?;
        let words: Vec<&str> = own.iter().chain([&storage]).chain(more).map(String::as_str).collect();
        // The warnings are about flags that were not set by the user.
        let (options, _) = options::read(&FlagValues::from_words(&words)?).map_err(Failure::Options)?;
        Ok(options)
    }

    /// Writes the kubeconfig files, now that the ports are known, binds the users to their roles, and applies the manifests.
    /// Returns the administrator's kubeconfig.
    async fn complete(&self, servers: &[(String, SocketAddr)]) -> Result<PathBuf, Failure> {
        kubeconfig::write(&self.directory, servers, &self.credentials)?;
        let own = self.directory.kubeconfig(&USERS[0]);
        users::bind(&own).await;
        if let Some((_, first)) = servers.first() {
            web_page::write_link(&self.directory, &self.credentials.tokens, *first)?;
        }
        let roles =
            load::manifests::of_text("roles of the web page", web_page::ROLES).map_err(Failure::Load)?;
        // A stored webhook that is down may reject them, and the server is needed to delete it.
        if let Err(failure) = load::apply(&own, &roles).await {
            tracing::warn!(%failure, "roles of the web page can't be created");
        }
        load::apply(&own, &self.manifests).await?;
        self.args.kubeconfig.as_deref().map_or(Ok(own.clone()), |path| kubeconfig::copy(&own, path))
    }
}

/// Runs the single server until it is stopped. Calls `ready` with its address and the administrator's kubeconfig.
async fn serve(
    prepared: &Prepared<'_>,
    options: Options,
    stopping: ShutdownSignals,
    ready: impl FnOnce(SocketAddr, &Path),
) -> Result<(), Failure> {
    let stopped = stopping.begun.clone();
    let (sender, receiver) = oneshot::channel();
    let listens = |address: SocketAddr| {
        // The receiver is only dropped after the server has stopped.
        let _ = sender.send(SocketAddr::new(reachable(address.ip()), address.port()));
    };
    let completing = async {
        // The sender is dropped if the server does not start.
        let Ok(address) = receiver.await else { return Ok(()) };
        let completed =
            stopped.run_until_cancelled(prepared.complete(&[(CONTEXT.to_owned(), address)])).await;
        let kubeconfig = completed.transpose().inspect_err(|_| stopped.cancel())?;
        if let Some(kubeconfig) = kubeconfig {
            ready(address, &kubeconfig);
        }
        Ok(())
    };
    let (served, completed) = tokio::join!(server::serve(options, "--port", listens, stopping), completing);
    served.and(completed)
}

/// Renews all certificates of a data directory that no server uses. Their CAs stay, unless they are about to
/// expire.
///
/// # Errors
/// If the directory is in use, or a file can't be written.
pub(crate) fn renew_certificates(path: &Path) -> Result<(), Failure> {
    let directory = DataDir::lock(path)?;
    let now = clock::now();
    // An invalid certificate has no addresses; the next start adds those that are missing.
    let served = std::fs::read(directory.pki().join("server.crt")).map_err(|error| error.to_string());
    let addresses = served.and_then(|pem| pki::certificates(&pem)).unwrap_or_default();
    let addresses = addresses.into_iter().next().map(|certificate| certificate.addresses).unwrap_or_default();
    Credentials::load_or_create(&directory.pki(), addresses, Renewal::All, now)?;
    cluster::renew_certificates(&directory.pki(), now)
}

/// Flags that all API servers have, independent of their storage.
fn apiserver_flags(args: &DevArgs, port: u16, credentials: &Credentials) -> Result<Vec<String>, Failure> {
    let address = args.bind_address;
    // Pods can't reach a loopback address.
    let reconciler = if reachable(address).is_loopback() { "none" } else { "lease" };
    Ok(vec![
        format!("--bind-address={address}"),
        format!("--endpoint-reconciler-type={reconciler}"),
        format!("--advertise-address={}", reachable(address)),
        format!("--secure-port={port}"),
        "--authorization-mode=Node,RBAC".to_owned(),
        "--allow-privileged=true".to_owned(),
        format!("--controllers={}", !args.no_controllers),
        // The controllers include these two. Without them, the roles admin, edit and view are empty, and pods are rejected.
        format!("--aggregated-cluster-roles={}", args.no_controllers),
        format!("--default-service-accounts={}", args.no_controllers),
        file_flag("token-auth-file", &credentials.tokens)?,
        file_flag("root-ca-file", &credentials.authority)?,
        file_flag("proxy-client-cert-file", &credentials.front_proxy.certificate)?,
        file_flag("proxy-client-key-file", &credentials.front_proxy.key)?,
        file_flag("client-ca-file", &credentials.authority)?,
        file_flag("tls-cert-file", &credentials.server.certificate)?,
        file_flag("tls-private-key-file", &credentials.server.key)?,
        file_flag("service-account-key-file", &credentials.service_account.0)?,
        file_flag("service-account-signing-key-file", &credentials.service_account.1)?,
        "--service-account-issuer=https://kubernetes.default.svc.cluster.local".to_owned(),
        file_flag("requestheader-client-ca-file", &credentials.front_proxy_authority)?,
        format!("--requestheader-allowed-names={FRONT_PROXY}"),
        "--requestheader-username-headers=X-Remote-User".to_owned(),
        "--requestheader-uid-headers=X-Remote-Uid".to_owned(),
        "--requestheader-group-headers=X-Remote-Group".to_owned(),
        "--requestheader-extra-headers-prefix=X-Remote-Extra-".to_owned(),
    ])
}

/// Formats a flag whose value is a path.
///
/// # Errors
/// If the path is not valid UTF-8.
fn file_flag(flag: &str, path: &Path) -> Result<String, Failure> {
    match path.to_str() {
        Some(path) => Ok(format!("--{flag}={path}")),
        None => Err(Failure::NotText(path.as_os_str().to_owned())),
    }
}

/// Address at which a server that listens on `address` is reached from this machine.
fn reachable(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(any) if any.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(any) if any.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        own => own,
    }
}
