//! `pintle dev`: a development server. It generates certificates, a service account key and kubeconfig files in one
//! directory, and then runs `pintle apiserver` with the resulting flags.

mod apiserver_flags;
mod archive;
mod audit;
mod cluster;
mod copy;
mod copy_check;
mod credentials;
mod data_dir;
mod greeting;
pub(crate) mod in_process;
mod kubeconfig;
mod user_flags;
mod users;
mod web_page;

pub(crate) use cluster::without_start_flags;

use crate::apiserver;
use crate::faults;
use crate::flags::FlagValues;
use crate::logging;
use crate::options::{self, LogOptions, Options};
use crate::restart;
use crate::server;
use crate::shutdown::ShutdownListener;
use crate::umask;
use copy::{ClusterCopy, CopyArgs};
use credentials::Credentials;
use data_dir::DataDir;
use pintle_apiserver::ShutdownSignals;
use pintle_command::clock;
use pintle_command::errln;
use pintle_command::failure::Failure;
use pintle_command::pki::{self, Renewal};
use pintle_command::runtime;
use pintle_faults::Rules;
use pintle_meta::KubernetesVersion;
use pintle_storage::Storage;
use pintle_tools::apiservers::Apiserver;
use pintle_tools::load::{self, Existing};
use pintle_tools::manifests::{self, Manifest};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::timeout;
use user_flags::UserFlags;
use users::USERS;

/// After the help text.
pub(crate) const EXAMPLES: &str = "\
Examples:
  pintle dev
  export KUBECONFIG=$PWD/.pintle/kubeconfig
  kubectl get namespaces

  pintle dev --reset --load config/crd --load config/samples
  helm template ./chart | pintle dev --in-memory --load -
  pintle dev --in-memory --kubernetes-version 1.34
  pintle dev --audit -- --enable-admission-plugins=AlwaysPullImages
  pintle dev --from etcd-snapshot.db --data-dir last-night
  pintle dev --in-memory --faults mixed

  pintle dev --nodes 3 --apiservers 2
  pintle dev kill leader        # in another terminal: the others continue

Objects, certificates and kubeconfig stay in --data-dir. --reset starts over.";

/// Cluster IP of the `kubernetes` Service with the default range.
const KUBERNETES_SERVICE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));

/// Time for which the start waits for the roles of the users and the web page.
const GRANT_TIMEOUT: Duration = Duration::from_secs(20);

const DEFAULT_DATA_DIR: &str = ".pintle";

const LOAD_HELP: &str = "correct the manifests, or start without --load";

/// Context of the single server in the kubeconfig.
const CONTEXT: &str = "pintle";

/// Flags of `pintle dev`.
#[derive(Clone, Debug, clap::Args)]
#[command(
    disable_help_subcommand = true,
    override_usage = "pintle dev [OPTIONS] [-- <FLAG>...]\n       pintle dev <COMMAND> [--data-dir <DIR>]"
)]
pub(crate) struct DevArgs {
    /// Path to the directory for objects, certificates and kubeconfig; a start creates it
    #[arg(long, global = true, value_name = "DIR", default_value = DEFAULT_DATA_DIR)]
    data_dir: PathBuf,
    /// Kubernetes version to serve, such as 1.35 [default: that of the stored objects, or 1.36]
    #[arg(
        long,
        value_name = "VERSION",
        env = version_variable(),
        value_parser = KubernetesVersion::parse_served_release
    )]
    kubernetes_version: Option<KubernetesVersion>,
    /// Store objects in memory; they are lost when the server stops, and stored objects are not changed
    #[arg(long)]
    in_memory: bool,
    /// Delete all stored objects and their archive before the start; certificates stay
    #[arg(long, conflicts_with = "in_memory")]
    reset: bool,
    /// Apply manifests at the start: a file, directory, kustomization, pattern or URL, or - for standard input;
    /// can be repeated
    #[arg(long, value_name = "PATH", num_args = 1..)]
    load: Vec<PathBuf>,
    /// Write the administrator's kubeconfig to this file, too; a file that `pintle dev` did not write is never replaced
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// Don't delete namespaces, collect garbage or count quotas; only create default ServiceAccounts and fill
    /// ClusterRoles
    #[arg(long)]
    no_controllers: bool,
    /// Don't keep an archive of all changes in --data-dir, which covers up to a day and 128 MiB; an existing one is
    /// deleted
    #[arg(long, hide_short_help = true)]
    no_archive: bool,
    /// Record requests in audit.log in --data-dir, with the bodies of writes, except those that may have
    /// credentials
    #[arg(long)]
    audit: bool,
    /// Take the user from X-Remote-* headers of clients with the certificate pki/front-proxy/client.crt, and
    /// show that certificate to extension API servers
    #[arg(
        long,
        value_name = "BOOL",
        action = clap::ArgAction::Set,
        num_args = 0..=1,
        require_equals = true,
        default_value_t = true,
        default_missing_value = "true",
        hide_short_help = true
    )]
    front_proxy: bool,
    /// Run a cluster of processes with this number of storage members [default with --apiservers: 3]
    #[arg(long, value_name = "COUNT", value_parser = ["1", "3", "5"], conflicts_with = "in_memory")]
    nodes: Option<String>,
    /// Run a cluster of processes with this number of API servers [default with --nodes: 1]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..=5), conflicts_with = "in_memory")]
    apiservers: Option<u8>,
    /// Run a cluster of processes that keeps Events and Leases in a second storage cluster, with as many members as
    /// the first
    #[arg(long, conflicts_with = "in_memory", hide_short_help = true)]
    second_storage: bool,
    /// Port to listen on; additional API servers use the following ports; 0 for any free port
    #[arg(long, default_value_t = 6443)]
    port: u16,
    /// IP address to listen on
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1", hide_short_help = true)]
    bind_address: IpAddr,
    /// Log level verbosity: up to 2 for operators, 3 to 5 for debugging, 6 and more for traces
    #[arg(short, value_name = "LEVEL", default_value_t = 0, hide_short_help = true)]
    v: u8,
    /// Inject API faults, to test controllers: mixed, mixed:SEED, a file with rules, or none until /debug/faults gets
    /// some [env: PINTLE_FAULTS]
    #[arg(long, value_name = "RULES", value_parser = Rules::of_setting)]
    faults: Option<Rules>,
    #[command(flatten)]
    copy: CopyArgs,
    /// Flags of `pintle apiserver` for each API server; they replace those that `pintle dev` sets
    #[arg(last = true, value_name = "FLAG")]
    apiserver_flags: Vec<String>,
    #[command(subcommand)]
    control: Option<cluster::Control>,
}

/// Name of the variable that selects the version, unless it is empty. That counts as unset, but clap would parse it.
fn version_variable() -> Option<&'static str> {
    let is_empty = std::env::var_os(KubernetesVersion::VARIABLE).is_some_and(|value| value.is_empty());
    (!is_empty).then_some(KubernetesVersion::VARIABLE)
}

impl DevArgs {
    fn has_archive(&self) -> bool {
        !self.in_memory && !self.no_archive
    }

    /// Number of storage members and API servers, if a cluster of processes is requested.
    fn cluster(&self) -> Option<(usize, usize)> {
        if self.nodes.is_none() && self.apiservers.is_none() && !self.second_storage {
            return None;
        }

        let members = self.nodes.as_deref().unwrap_or("3").parse().ok()?;
        Some((members, usize::from(self.apiservers.unwrap_or(1))))
    }
}

/// Generates missing files, and serves until shutdown.
///
/// # Errors
/// The error that prevented the start, with a hint.
pub(crate) fn run(args: &DevArgs) -> Result<(), Failure> {
    if let Some(command) = &args.control {
        return cluster::send(command, &args.data_dir, &args.data_dir.join(data_dir::CLUSTER_DIRECTORY));
    }

    umask::restrict();
    let prepared = Prepared::new(args)?;
    // For a cluster, too, because the flags are checked before anything is deleted.
    let (options, warnings) = prepared.options(&[])?;
    if args.reset && !restart::is_restarted() {
        prepared.directory.reset(args.cluster().is_some())?;
    }

    let Some(size) = args.cluster() else {
        return apiserver::with_telemetry(options, &warnings, |options| run_single(&prepared, options));
    };

    logging::start(&LogOptions { level: args.v, ..LogOptions::default() }, None);
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    cluster::run(&prepared, size)
}

/// Runs the API server and its storage in this process.
fn run_single(prepared: &Prepared<'_>, options: Options) -> Result<(), Failure> {
    let directory = &prepared.directory;
    if directory.cluster().exists() {
        errln!(
            "note: {} contains the objects of a cluster of processes; use --nodes to start it",
            directory.cluster().display()
        );
    }

    let storage = if prepared.user_flags.has("etcd-servers") {
        Some(PathBuf::from("--etcd-servers"))
    } else {
        (!prepared.args.in_memory).then(|| directory.storage())
    };
    let details = prepared.greeting_details(&directory.audit_log());
    let shown_options = options.clone();
    let greet = async |address, kubeconfig: &Path| {
        greeting::print(&match &prepared.copy {
            Some(copy) => {
                let contents = pintle_tools::ctl::copy::describe(kubeconfig).await;
                let contents =
                    contents.unwrap_or_else(|error| format!("The copy can't be described: {error}\n"));
                copy.greeting(&shown_options, address, kubeconfig, &(contents + &details))
            }
            None => {
                let version = served_version(kubeconfig).await?;
                greeting::greeting(version, address, kubeconfig, &details, storage.as_deref())
            }
        });
        Ok(())
    };

    runtime::serve_api(async {
        let _certificates = crate::telemetry::watch_certificates();
        let shutdown = ShutdownListener::listen(options.shutdown_delay)?;
        serve(prepared, options, shutdown.signals(), greet).await
    })
}

/// The version that a started server has. Without a setting, storage has chosen it.
async fn served_version(kubeconfig: &Path) -> Result<KubernetesVersion, Failure> {
    Apiserver::of_kubeconfig(kubeconfig)?.version().await
}

/// All that exists before a server starts.
struct Prepared<'a> {
    args: &'a DevArgs,
    user_flags: UserFlags,
    directory: DataDir,
    credentials: Credentials,
    manifests: Vec<Manifest>,
    copy: Option<ClusterCopy>,
    faults: Option<Rules>,
}

impl Prepared<'_> {
    /// Checks the input, and then generates the missing files.
    fn new(args: &DevArgs) -> Result<Prepared<'_>, Failure> {
        let user_flags = UserFlags::parse(&args.apiserver_flags)?;
        let has_own_storage = !args.no_archive || args.in_memory || args.reset || args.cluster().is_some();
        if user_flags.has("etcd-servers") && has_own_storage && args.copy.source.from.is_none() {
            let message = "--etcd-servers can't follow `--` while `pintle dev` has its own storage\n\
                           help: set --no-archive, and none of --in-memory, --reset and --nodes; or run `pintle apiserver`";
            return Err(Failure::Usage(message.to_owned()));
        }
        let manifests = manifests::read(&args.load).map_err(|error| Failure::with_help(error, LOAD_HELP))?;
        if let Some(path) = &args.kubeconfig {
            kubeconfig::check_replaceable(path)?;
        }
        let faults = match &args.faults {
            Some(rules) => Some(rules.clone()),
            None => faults::rules_of_environment()?,
        };
        if faults.is_some() && args.cluster().is_some() {
            let message = "only a single server injects API faults\n\
                           help: leave out --nodes, --apiservers and --second-storage, or --faults and PINTLE_FAULTS";
            return Err(Failure::Usage(message.to_owned()));
        }

        copy::check_destination(args)?;
        let directory = DataDir::lock(&args.data_dir)?;
        let copy = ClusterCopy::open(args, &user_flags, &directory)?;
        let addresses = vec![
            Ipv4Addr::LOCALHOST.into(),
            Ipv6Addr::LOCALHOST.into(),
            KUBERNETES_SERVICE,
            args.bind_address,
        ];
        let credentials =
            Credentials::load_or_create(&directory.pki(), addresses, Renewal::IfNeeded, clock::now())?;
        if args.audit {
            audit::write_policy(&directory)?;
        }

        Ok(Prepared { args, user_flags, directory, credentials, manifests, copy, faults })
    }

    /// Options of the single server, and the warnings about its flags. `appended` flags extend its lists.
    fn options(&self, appended: &[String]) -> Result<(Options, Vec<String>), Failure> {
        let storage = if self.user_flags.has("etcd-servers") {
            None
        } else if self.copy.is_some() {
            Some(file_flag("embedded-storage", &ClusterCopy::storage(&self.directory))?)
        } else if self.args.in_memory {
            Some("--embedded-storage=memory".to_owned())
        } else {
            Some(file_flag("embedded-storage", &self.directory.storage())?)
        };
        let flags = self.apiserver_flags(self.args.port, &self.directory.audit_log())?;

        let words: Vec<&str> = flags.iter().chain(&storage).chain(appended).map(String::as_str).collect();
        let (mut options, warnings) = options::read(&FlagValues::from_words(&words)?)?;
        if let Some(copy) = &self.copy {
            copy.isolate(&self.args.copy, &mut options);
        }
        if self.faults.is_some() {
            faults::enable(&mut options)?;
        }
        Ok((options, warnings))
    }

    /// Lines of the greeting about the users, the web page and the audit log.
    fn greeting_details(&self, audit_log: &Path) -> String {
        let mut details = String::new();
        if self.copy.is_none() {
            details += greeting::OWN_COMMANDS;
            details += &greeting::users(&self.directory);
        }
        if self.args.has_archive() {
            details += greeting::HISTORY_NOTICE;
        }
        if self.faults.is_some() {
            details += "\nThis server injects API faults. `kubectl get --raw /debug/faults` lists them.\n";
        }
        // The token of the page is in the generated token file.
        if !self.user_flags.has("token-auth-file") {
            details += &greeting::web_page(&self.directory);
        }
        if self.args.audit && !self.user_flags.has("audit-log-path") {
            details += &format!("\nRequests are recorded in {}.\n", audit_log.display());
        }
        details
    }

    /// Writes the kubeconfig files, now that the ports are known, binds the users to their roles, and applies
    /// the manifests. Returns the administrator's kubeconfig.
    async fn complete(&self, servers: &[(String, SocketAddr)]) -> Result<PathBuf, Failure> {
        kubeconfig::write(&self.directory, servers, &self.credentials)?;
        let own = self.directory.kubeconfig(&USERS[0]);
        if let Some((_, first)) = servers.first() {
            web_page::write_link(&self.directory, &self.credentials.tokens, *first)?;
        }

        grant_roles(&own).await?;
        if !restart::is_restarted()
            && let Err(error) = load::apply(&own, &self.manifests, Existing::Update).await
        {
            let help = format!("{LOAD_HELP}; --reset deletes the objects of earlier starts");
            return Err(Failure::with_help(error, &help));
        }

        match &self.args.kubeconfig {
            Some(path) => kubeconfig::copy(&own, path),
            None => Ok(own),
        }
    }
}

/// Grants the users and the web page their roles. A failure is only logged: a stored webhook that is down may
/// reject them, and the server is needed to delete it.
async fn grant_roles(kubeconfig: &Path) -> Result<(), Failure> {
    let bindings = users::bindings();
    let page_roles = manifests::of_text("roles of the web page", web_page::ROLES);
    let page_roles = page_roles.map_err(|error| Failure::with_help(error, LOAD_HELP))?;

    let granting = async {
        for (manifests, existing) in [(&bindings, Existing::Keep), (&page_roles, Existing::Update)] {
            if let Err(error) = load::apply(kubeconfig, manifests, existing).await {
                tracing::warn!(%error, "roles can't be granted; those of an earlier start stay");
            }
        }
    };
    if timeout(GRANT_TIMEOUT, granting).await.is_err() {
        tracing::warn!("granting roles timed out; those of an earlier start stay");
    }
    Ok(())
}

/// Runs the single server until it is stopped. Calls `ready` with its address and the administrator's kubeconfig.
async fn serve(
    prepared: &Prepared<'_>,
    options: Options,
    stopping: ShutdownSignals,
    ready: impl AsyncFnOnce(SocketAddr, &Path) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let archive = prepared.archive(&prepared.directory.archive(false))?;
    let (storage_sender, storage_receiver) = oneshot::channel();
    let archiving = move |storage: Arc<dyn Storage>, stop| {
        // The receiver is dropped if the server does not start.
        let _ = storage_sender.send(Arc::clone(&storage));
        archive::run(archive, storage, stop)
    };
    let config_of_copy = match prepared.copy {
        Some(_) => Some(server::config(options.clone())?),
        None => None,
    };

    let stopped = stopping.begun.clone();
    let (sender, receiver) = oneshot::channel();
    let on_listening = |address: SocketAddr| {
        // The receiver is only dropped after the server has stopped.
        let _ = sender.send(SocketAddr::new(reachable(address.ip()), address.port()));
    };

    let faults = options.faults.clone().zip(prepared.faults.clone());
    let completing = async {
        // The sender is dropped if the server does not start.
        let Ok(address) = receiver.await else { return Ok(()) };
        let servers = [(CONTEXT.to_owned(), address)];
        let completed = stopped.run_until_cancelled(prepared.complete(&servers)).await;
        // The server must not go on if its start can't be completed.
        let kubeconfig = completed.transpose().inspect_err(|_| stopped.cancel())?;
        // Only now, so that the roles and the manifests meet no fault.
        if let Some((faults, rules)) = faults {
            faults.set(rules);
        }
        if let Some(kubeconfig) = kubeconfig {
            ready(address, &kubeconfig).await.inspect_err(|_| stopped.cancel())?;
        }
        if let Some(config) = config_of_copy
            && let Ok(storage) = storage_receiver.await
            && let Some(result) = copy_check::run(config, storage, stopped.clone()).await
        {
            greeting::print(&result);
        }
        Ok(())
    };

    let (served, completed) =
        tokio::join!(server::serve(options, "--port", on_listening, stopping, archiving), completing);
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
    let pem = std::fs::read(directory.pki().join("server.crt")).unwrap_or_default();
    let chain = pki::certificates(&pem).unwrap_or_default();
    let addresses = chain.into_iter().next().map(|certificate| certificate.addresses).unwrap_or_default();

    Credentials::load_or_create(&directory.pki(), addresses, Renewal::All, now)?;
    cluster::renew_certificates(&directory.pki(), now)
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
