//! `pintle storage`: a member of a storage cluster, configured with etcd's flags.

mod args;
mod auto_compaction;
pub(crate) mod config;
mod crash_at;
pub(crate) mod etcd_data_dir;
pub(crate) mod health;
pub(crate) mod history;
pub(crate) mod metrics;
mod open_urls;
mod profiles;
pub(crate) mod superseded;
mod threads;
pub(crate) mod tls;
mod tracing_args;

pub(crate) use args::StorageArgs;

use crate::child;
use crate::logging;
use crate::restart;
use crate::shutdown::ShutdownListener;
use crate::span_export::SpanExport;
use crate::systemd;
use crate::telemetry;
use crate::umask;
use futures_util::future::join_all;
use open_urls::PeerUrls;
use pintle_command::failure::{Failure, failed};
use pintle_flowcontrol::memory::{MemoryBudget, MemoryMonitor};
use pintle_raftstore::etcd_api;
use pintle_raftstore::node::{FatalError, MEMBER_FILE, Node, Options, StartError, parse_peer_url};
use pintle_raftstore::peers;
use pintle_raftstore::raft::Transport;
use pintle_raftstore::serve::{HostWhitelist, Listener, ServerTls, serve};
use pintle_storage::dial::EndpointTarget;
use pintle_telemetry::ScrapeHook;
use std::num::NonZero;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;

/// After the help text.
pub(crate) const EXAMPLES: &str = "\
Examples:
  pintle storage --data-dir /var/lib/pintle
  pintle storage --name a --data-dir a \\
      --listen-client-urls http://127.0.0.1:2379 \\
      --advertise-client-urls http://127.0.0.1:2379 \\
      --listen-peer-urls http://127.0.0.1:2380 \\
      --initial-advertise-peer-urls http://127.0.0.1:2380 --initial-cluster \\
      a=http://127.0.0.1:2380,b=http://127.0.0.1:12380,c=http://127.0.0.1:22380
  etcdctl --endpoints http://127.0.0.1:2379 member list";

/// Runs the member until shutdown or until it fails.
///
/// # Errors
/// If the flags are invalid, or the member fails to start or stops with an error.
pub(crate) fn run(args: &StorageArgs) -> Result<(), Failure> {
    umask::restrict();
    let spans = args.tracing.options()?.as_ref().map(SpanExport::start).transpose()?;
    logging::start_at(args.log_format == "json", args.level(), spans.as_ref());
    args.log_lines.iter().for_each(config::LogLine::log);

    if args.enable_pprof {
        telemetry::start_heap_sampling();
    }
    crash_at::arm()?;

    let served = threads::block_on(async {
        let _certificates = telemetry::watch_certificates();
        let shutdown = ShutdownListener::listen(Duration::ZERO)?;
        let stop = shutdown.signals().begun;
        match Member::start(args, &stop).await? {
            Some(member) => member.until(stop).await,
            None => Ok(()),
        }
    });

    if let Some(spans) = spans {
        spans.stop();
    }
    served
}

/// Validates the flags and reads the TLS files, as the start of a member does. Opens no port, and does not
/// change the data directory. Returns what would stop the start only if the data has authentication enabled.
///
/// # Errors
/// The first that would stop the start.
pub(crate) fn check(args: &StorageArgs) -> Result<Option<String>, Failure> {
    args.tracing.options()?;
    let options = args.options()?;
    args.retention()?;
    args.peers(None)?;
    for url in args.listen_metrics_urls.iter().filter(|url| !args.is_secure_metrics_url(url)) {
        metrics::address(url)?;
    }

    let protocol = args.tls_protocol()?;
    args.peer_tls(&protocol, args.client_tls(&protocol)?.as_ref())?;
    Ok(args.refusal_with_users(args.check_open_urls(&options)?))
}

/// Time for other members to finish their requests at a shutdown: a few round trips.
const PEER_DRAIN_MAX: Duration = Duration::from_secs(1);

/// Pauses between the attempts of a start that needs other members. Each attempt reads all data.
const START_PAUSE_MIN: Duration = Duration::from_millis(250);
const START_PAUSE_MAX: Duration = Duration::from_secs(4);

/// Running member with its listeners.
struct Member {
    node: Node,
    /// Exports the member's metrics.
    _exported: ScrapeHook,
    /// The archiver. It writes its last segment when `archived` is cancelled.
    history: JoinSet<()>,
    archived: CancellationToken,
    /// Listeners for clients. They end when `leaving` is cancelled, and requests under way are finished.
    clients: JoinSet<Result<(), Failure>>,
    leaving: CancellationToken,
    /// Listeners for members. They end when `stopped` is cancelled.
    peers: JoinSet<Result<(), Failure>>,
    stopped: CancellationToken,
    /// Listeners for metrics, and other tasks. They end last.
    serving: JoinSet<Result<(), Failure>>,
}

impl Member {
    /// Returns `None` if `stop` is cancelled while the member waits for others.
    async fn start(args: &StorageArgs, stop: &CancellationToken) -> Result<Option<Member>, Failure> {
        etcd_data_dir::reject(&args.data_dir)?;
        let options = args.options()?;
        let retention = args.retention()?;
        let protocol = args.tls_protocol()?;
        let client_tls = args.client_tls(&protocol)?;
        let peer_tls = args.peer_tls(&protocol, client_tls.as_ref())?;
        let peer_transport = args.peers(peer_tls.clone())?;
        let peer_urls = args.check_open_urls(&options)?;
        let auth_refusal = args.refusal_with_users(peer_urls).map(Arc::<str>::from);

        let clients = bind_for_clients(args, &args.listen_client_urls, client_tls.as_ref()).await?;
        let http_clients = bind_for_clients(args, &args.listen_client_http_urls, client_tls.as_ref()).await?;
        let mut peer_listeners = Vec::new();
        for url in args.listen_peer_urls.iter().filter(|_| peer_urls == PeerUrls::Served) {
            peer_listeners.push(
                bind(url, &args.listen_peer_urls, peer_tls.as_ref(), "--peer-cert-file and --peer-key-file")
                    .await?,
            );
        }
        args.warn_of_open_urls();

        // Before the member, so that its handles of metrics record.
        telemetry::exporter();
        let mut metrics_listeners = Vec::new();
        let mut secure_metrics_listeners = Vec::new();
        for url in &args.listen_metrics_urls {
            if args.is_secure_metrics_url(url) {
                secure_metrics_listeners
                    .push(Listener::bind_among(url, &args.listen_metrics_urls).await.map_err(failed)?);
            } else {
                metrics_listeners.push(metrics::bind(url, &args.listen_metrics_urls).await?);
            }
        }

        if let Some(restored) = &args.cancel_restore {
            superseded::cancel_restore(&args.data_dir, restored)?;
        }
        superseded::reject(&args.data_dir)?;

        let Some(started) = start_node(&options, &peer_transport, stop).await else { return Ok(None) };
        let node = started.map_err(|error| start_failure(args, error))?;
        // The marks come after the directory has proved usable, and before any port lets a write in.
        let checked = check_stored(args, &node, peer_urls, auth_refusal.as_deref()).await;
        if let Err(refusal) =
            checked.and_then(|()| superseded::mark(&args.superseded_data_dirs, &args.data_dir))
        {
            node.stop().await;
            return Err(refusal);
        }

        node.set_strict_reconfig_check(args.strict_reconfig_check).await;
        let mut member = Member {
            _exported: metrics::export(&node),
            node,
            history: JoinSet::new(),
            archived: CancellationToken::new(),
            clients: JoinSet::new(),
            leaving: CancellationToken::new(),
            peers: JoinSet::new(),
            stopped: CancellationToken::new(),
            serving: JoinSet::new(),
        };

        let setting = history::HistorySetting::new(args.history_retention, args.history_max_bytes);
        member.history.spawn(history::run(member.node.clone(), setting, member.archived.clone()));

        let open_peer_urls = args.open_peer_urls(client_tls.as_ref(), peer_tls.as_ref());
        let open_peer_urls = open_peer_urls.filter(|_| peer_urls == PeerUrls::Served);
        if let Some(reason) = open_peer_urls
            && member.node.rights().is_enabled()
        {
            tracing::warn!(reason, "a user can get around its permissions by acting as a member");
        }

        let service_options = etcd_api::Options {
            open_peer_urls,
            auth_refusal: auth_refusal.clone(),
            ..args.service_options()
        };
        let api = member.with_pages(etcd_api::routes(member.node.clone(), service_options), args);
        let pages = member.with_pages(Routes::default(), args);

        let budget = Arc::<MemoryBudget>::default();
        let monitor = MemoryMonitor::new(budget.clone(), NonZero::new(args.memory_limit_bytes));
        member.serving.spawn(async move {
            monitor.run().await;
            Ok(())
        });

        for (listeners, routes) in [(clients, api), (http_clients, pages)] {
            for listener in listeners {
                tracing::info!(url = listener.url, "serving clients");
                let listener = listener.with_memory_budget(budget.clone(), member.node.clone());
                let stop = member.leaving.clone();
                member.clients.spawn(serve_url(listener, client_tls.clone(), routes.clone(), stop));
            }
        }

        let peer_routes = peers::routes(member.node.clone());
        for listener in peer_listeners {
            tracing::info!(url = listener.url, "serving members");
            member.peers.spawn(serve_url(
                listener,
                peer_tls.clone(),
                peer_routes.clone(),
                member.stopped.clone(),
            ));
        }
        for listener in secure_metrics_listeners {
            let pages = metrics::secure_pages(member.node.clone());
            member.serving.spawn(serve_url(listener, client_tls.clone(), pages, member.stopped.clone()));
        }
        for listener in metrics_listeners {
            member.serving.spawn(metrics::serve(listener, member.node.clone()));
        }

        let node = member.node.clone();
        member.serving.spawn(async move {
            auto_compaction::run(&node, retention).await;
            Ok(())
        });

        let node = member.node.clone();
        let name = args.name.clone();
        let urls = args.advertise_client_urls.clone();
        member.serving.spawn(async move {
            announce(&node, &name, urls).await;
            wait_for_quorum(&node).await;
            // A new or outdated member knows the users only now.
            check_users(&node, auth_refusal.as_deref())?;
            child::report_ready();
            std::future::pending().await
        });

        // Not after the first election: the first member of a new cluster would wait for the others, and a script that
        // starts one machine after the other would never reach them.
        systemd::ready();
        Ok(Some(member))
    }

    /// Adds the HTTP pages of the client URLs to gRPC services.
    fn with_pages(&self, mut services: Routes, args: &StorageArgs) -> Routes {
        if args.enable_pprof {
            services = profiles::beside(services, self.leaving.clone());
        }
        metrics::beside(services, self.node.clone())
    }

    async fn until(mut self, stop: CancellationToken) -> Result<(), Failure> {
        let outcome = tokio::select! {
            () = stop.cancelled() => Ok(()),
            reason = self.node.failure() => Err(failure(&reason)),
            Some(ended) = self.clients.join_next() => ended.map_err(failed).and_then(|ended| ended),
            Some(ended) = self.peers.join_next() => ended.map_err(failed).and_then(|ended| ended),
            Some(ended) = self.serving.join_next() => ended.map_err(failed).and_then(|ended| ended),
        };

        // The archiver is first, because its watch ends with the streams of the clients.
        self.archived.cancel();
        if let Some(Err(error)) = self.history.join_next().await {
            tracing::error!(%error, "the archiver of the history has panicked");
        }

        // A leader transfers its leadership, which avoids an election. Not needed if all members stop.
        if !child::is_parent_gone() {
            self.node.resign().await;
        }

        // Then the clients leave. Their last requests need the member, and the new leader must be able to reach it.
        self.leaving.cancel();
        self.node.end_streams();
        while self.clients.join_next().await.is_some() {}
        self.node.stop().await;

        // A slow follower may still forward writes. If its connection broke, it could not send them to the new leader.
        self.stopped.cancel();
        if timeout(PEER_DRAIN_MAX, self.peers.join_all()).await.is_err() {
            tracing::debug!("closing the connections of members that don't respond");
        }

        self.serving.shutdown().await;
        outcome
    }
}

/// Checks the peer URLs against what only the data tells, before any port is served.
async fn check_stored(
    args: &StorageArgs,
    node: &Node,
    peer_urls: PeerUrls,
    auth_refusal: Option<&str>,
) -> Result<(), Failure> {
    if peer_urls == PeerUrls::Closed {
        // The first member of a cluster that has grown may still name only itself.
        if node.members(false).await.map_err(failed)?.len() > 1 {
            args.check_peer_urls()?;
        }
        node.forbid_new_members(open_urls::NO_PEERS);
        tracing::warn!("{}", open_urls::NO_PEERS);
    }
    check_users(node, auth_refusal)
}

fn check_users(node: &Node, auth_refusal: Option<&str>) -> Result<(), Failure> {
    auth_refusal.filter(|_| node.rights().is_enabled()).map_or(Ok(()), |refusal| Err(permanent(refusal)))
}

/// Starts the member. While it waits for other members or for its directory, it serves no port, and tries again. Returns
/// `None` if `stop` is cancelled meanwhile.
pub(crate) async fn start_node(
    options: &Options,
    transport: &dyn Transport,
    stop: &CancellationToken,
) -> Option<Result<Node, StartError>> {
    if options.existing && !options.directory.join(MEMBER_FILE).exists() {
        stop.run_until_cancelled(resolve_members(options)).await?;
    }

    let mut pause = START_PAUSE_MIN;
    loop {
        match Node::start(options.clone(), transport).await {
            Err(StartError::Waiting(advice)) => tracing::warn!("can't start yet: {advice}"),
            started => return Some(started),
        }

        // systemd would otherwise give up, and so would a script that starts one member after the other.
        systemd::ready();
        stop.run_until_cancelled(tokio::time::sleep(pause)).await?;
        pause = START_PAUSE_MAX.min(2 * pause);
    }
}

/// A joining member exits if no other one responds at once. So it first waits for slow name servers, whose answers are reused.
async fn resolve_members(options: &Options) {
    let resolve = async |url: &String| {
        if let Ok(EndpointTarget::Tcp { host, port, .. }) =
            parse_peer_url(url).map(|endpoint| endpoint.target)
            && let Err(error) = pintle_socket::lookup_host(&host, port).await
        {
            tracing::warn!(%error, "a name in --initial-cluster can't be resolved");
        }
    };
    join_all(options.members.values().flatten().map(resolve)).await;
}

/// Serves a client or peer URL until `stop` is cancelled.
async fn serve_url(
    listener: Listener,
    tls: Option<ServerTls>,
    routes: Routes,
    stop: CancellationToken,
) -> Result<(), Failure> {
    let url = listener.url.clone();
    serve(listener, tls, routes, stop).await.map_err(|error| Failure::Other(format!("{url}: {error}")))
}

/// Publishes the client URLs of this member to the cluster, as soon as there is a leader.
async fn announce(node: &Node, name: &str, urls: Vec<String>) {
    loop {
        match node.announce(name, urls.clone()).await {
            Ok(()) => return,
            Err(error) => {
                tracing::info!(%error, "publishing the client URLs of this member failed; it will be retried")
            }
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// Waits for the first linearizable read, which needs a quorum.
async fn wait_for_quorum(node: &Node) {
    while let Err(error) = node.linearize().await {
        tracing::debug!(%error, "no quorum yet");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

async fn bind_for_clients(
    args: &StorageArgs,
    urls: &[String],
    tls: Option<&ServerTls>,
) -> Result<Vec<Listener>, Failure> {
    let hosts = HostWhitelist::new(args.host_whitelist.clone());
    let mut listeners = Vec::new();
    for url in urls {
        let listener = bind(url, urls, tls, "--cert-file and --key-file").await?;
        listeners.push(listener.with_host_whitelist(hosts.clone()));
    }
    Ok(listeners)
}

async fn bind(url: &str, all: &[String], tls: Option<&ServerTls>, flags: &str) -> Result<Listener, Failure> {
    let listener = Listener::bind_among(url, all).await.map_err(failed)?;
    if listener.uses_tls() && tls.is_none() {
        return Err(Failure::Other(format!("{url} requires a TLS certificate\nhelp: set {flags}")));
    }
    Ok(listener)
}

fn failure(reason: &FatalError) -> Failure {
    if reason.is_repaired_by_restart() {
        restart::request();
    }
    if reason.is_permanent() { permanent(reason) } else { failed(reason) }
}

fn start_failure(args: &StorageArgs, error: StartError) -> Failure {
    match error {
        StartError::NoResponse(_) if args.is_too_late_to_found() => Failure::with_help(
            format!("the data directory is empty, and {error}"),
            "if the cluster has had data, mount its volumes or restore a backup. To found a new, empty cluster, set \
             --new-cluster-until to a time in the near future; with the Helm chart, set the value newClusterUntil in \
             `helm upgrade --no-hooks`",
        ),
        error if error.is_permanent() => permanent(error),
        error => failed(error),
    }
}

fn permanent(error: impl std::fmt::Display) -> Failure {
    Failure::Permanent(error.to_string())
}
