//! API server from start to stop: reads files, loads the watch cache, listens, and shuts down in order.

mod authentication;
mod authorization;
mod cache_budget;
mod cached_resources;
mod connection_source;
mod guard;
mod left_behind;
mod list_metrics;
mod measured_storage;
mod restart;
mod rule_metrics;
mod scrape;
mod server_tls;
mod service_accounts;
mod shutdown_sequence;
mod stale_series;
#[cfg(test)]
mod tests;

pub use authentication::OidcError;
pub use connection_source::ServeConnections;
pub use guard::VersionError;

use crate::background;
use authorization::ConfiguredAuthorizers;
use connection_source::{BoundSource, ConnectionSource};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, LocalBoxFuture};
use guard::{CheckedStorage, Guard};
use list_metrics::ListMetrics;
use measured_storage::MeasuredStorage;
use pintle_admission::{Admission, AdmissionConfigError};
use pintle_audit::{Audit, AuditError};
use pintle_auth::{
    AuthenticationFileError, AuthorizationFileError, AuthorizerError, KeyFileError, LastModes,
    PolicyFileError, Rbac, TokenFileError,
};
use pintle_config::{Config, FeatureGates, default_gates};
use pintle_encryption::{ConfigError, Encryption};
use pintle_flowcontrol::memory::MemoryMonitor;
use pintle_handlers::loopback::Loopback;
use pintle_handlers::{
    AccessControl, Allocations, Apis, DataCheck, DataChecks, Flows, Lifecycle, Monitoring, Network,
    RequestHandler, Server, ServerStorage, ShutdownSignals,
};
use pintle_meta::{EffectiveVersion, KubernetesVersion, UngatedChange};
use pintle_resources::{Aggregation, ClusterServices};
use pintle_sources::Sources;
use pintle_storage::StorageClusters;
use pintle_telemetry::{ConfigReloads, Exporter, describe_metrics, revise_watch_metrics};
use pintle_tls::TlsError;
use pintle_transport::{KubeconfigError, Kubelets, ServeOptions, ShutdownPhases, UpgradedConnections};
use pintle_watchcache::{Config as CacheConfig, SeparatePrefix, WatchCache};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

const READY_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Page size, in keys, when storage runs in this process.
const PAGE_SIZE_IN_PROCESS: u64 = 1_000_000;

/// Why the server does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The address can't be bound.
    #[error("{0}")]
    Listen(#[from] std::io::Error),
    /// Certificates or keys are missing or invalid.
    #[error("{0}")]
    Tls(#[from] TlsError),
    /// Certificates of ordinary clients would be trusted as those of the front proxy.
    #[error(
        "--requestheader-client-ca-file and --client-ca-file contain overlapping certificates; \
         --requestheader-allowed-names must be specified to ensure regular client certificates cannot set \
         authenticating proxy headers for arbitrary users"
    )]
    SharedFrontProxyCa,
    /// The file of `--authentication-config` is missing or invalid.
    #[error("{0}")]
    AuthenticationFile(#[from] AuthenticationFileError),
    /// The file and the flag contradict each other.
    #[error(
        "anonymous: Forbidden: --anonymous-auth flag cannot be set when anonymous field is configured in \
         authentication configuration file"
    )]
    AnonymousFlag,
    /// An OpenID Connect issuer can't be used.
    #[error("{0}")]
    Oidc(#[from] OidcError),
    /// The kubeconfig file of the token webhook is missing or invalid.
    #[error("--authentication-token-webhook-config-file: {0}")]
    TokenWebhook(KubeconfigError),
    /// The token file is missing or invalid.
    #[error("{0}")]
    Tokens(#[from] TokenFileError),
    /// The file of `--authorization-config` is missing or invalid.
    #[error("{0}")]
    AuthorizationFile(#[from] AuthorizationFileError),
    /// The policy file of the mode ABAC is missing or invalid.
    #[error("{0}")]
    Policies(#[from] PolicyFileError),
    /// An authorizer can't be created.
    #[error("{0}")]
    Authorizer(#[from] AuthorizerError),
    /// The settings of an admission plugin are invalid.
    #[error("{0}")]
    Admission(#[from] AdmissionConfigError),
    /// The settings of the proxy to other API servers are unusable.
    #[error("--peer-ca-file: {0}")]
    Peers(#[from] pintle_resources::PeerSettingsError),
    /// The audit policy or a backend is invalid.
    #[error("{0}")]
    Audit(#[from] AuditError),
    /// The file of `--encryption-provider-config` is missing or invalid.
    #[error("{0}")]
    Encryption(#[from] ConfigError),
    /// A key file of service accounts is missing or invalid.
    #[error("{0}")]
    ServiceAccountKeys(#[from] KeyFileError),
    /// The server has no setting for its Kubernetes version, and needs one.
    #[error("{0}")]
    Version(#[from] VersionError),
}

/// The feature gates that the flags give in another Kubernetes version, or all errors that they have there. A server without
/// a setting needs them if storage records that version.
pub type GatesOfVersion<'a> = dyn Fn(KubernetesVersion) -> Result<FeatureGates, String> + 'a;

/// Serves the API on `storage` until `stopping.begun` is cancelled. Calls `listening` when clients can
/// connect, and `ready` with the listening address when all requests can be served: the watch cache is loaded
/// and the start hooks have passed. `exporter` is the recorder of metrics, and the source of those at
/// `/metrics`. The server starts again when storage is restored or replaced.
///
/// The future is boxed and nothing is generic, so that the request path is compiled in this crate and not in
/// each caller.
///
/// # Errors
/// [`StartError`], before any request is served or at such a restart.
pub fn run<'a>(
    config: Config,
    storage: StorageClusters,
    exporter: Exporter,
    gates_of: &'a GatesOfVersion<'a>,
    listening: fn(),
    ready: Box<dyn FnOnce(SocketAddr) + 'a>,
    stopping: ShutdownSignals,
) -> LocalBoxFuture<'a, Result<(), StartError>> {
    let source = ConnectionSource::Port { listening };
    Box::pin(restart::serve_with_restarts(config, storage, exporter, source, gates_of, ready, stopping))
}

/// Like [`run`], but no port is opened: `serve` accepts the connections. Another version gets its default gates.
///
/// # Errors
/// [`StartError`].
pub fn run_without_port<'a>(
    config: Config,
    storage: impl Into<StorageClusters>,
    exporter: Exporter,
    serve: &'a ServeConnections<'a>,
    ready: Box<dyn FnOnce(SocketAddr) + 'a>,
    stopping: ShutdownSignals,
) -> LocalBoxFuture<'a, Result<(), StartError>> {
    run_on_custom_source(config, storage.into(), exporter, serve, ready, stopping)
}

/// Not generic, so that it is compiled once.
fn run_on_custom_source<'a>(
    config: Config,
    storage: StorageClusters,
    exporter: Exporter,
    serve: &'a ServeConnections<'a>,
    ready: Box<dyn FnOnce(SocketAddr) + 'a>,
    stopping: ShutdownSignals,
) -> LocalBoxFuture<'a, Result<(), StartError>> {
    let source = ConnectionSource::Custom(serve);
    let gates_of = &|version| Ok(default_gates(EffectiveVersion::of(version)));
    Box::pin(restart::serve_with_restarts(config, storage, exporter, source, gates_of, ready, stopping))
}

/// Runs one server from its start to its shutdown. Returns the address on which it has listened.
async fn start_and_serve(
    mut config: Config,
    clients: StorageClusters,
    exporter: Exporter,
    source: ConnectionSource<'_>,
    ready: Box<dyn FnOnce(SocketAddr) + '_>,
    stopping: ShutdownSignals,
    replacements: &restart::Replacements,
) -> Result<SocketAddr, StartError> {
    let encryption = Encryption::start(&config).await?;
    let data_checks = Arc::new(DataChecks::new(&clients, &DataCheck::Pending));
    // Innermost, because some readers go around the layer of encryption.
    let storage = CheckedStorage::wrap(clients.clone(), &data_checks)
        .map(|cluster| encryption.wrap(MeasuredStorage::wrap(cluster, &config.storage_prefix)));

    describe_metrics();
    if UngatedChange::WatchMetricsAreRevised.applies(config.feature_gates) {
        revise_watch_metrics(&exporter);
    }

    let tls = server_tls::server_tls(
        &config.tls,
        &config.serving,
        config.authentication.front_proxy.client_ca.as_deref(),
    )?;
    let kubelets = Kubelets::load(&config.kubelets, &config.egress)?;
    let configured = ConfiguredAuthorizers::read(&mut config.authorization, config.feature_gates)?;
    let audit = Audit::start(&config.audit, &config.egress, Sources, config.feature_gates.version())?;

    let source = source.bind(&config)?;
    let address = source.address();
    tracing::debug!(%address, "listening");

    let tasks = TaskTracker::new();
    // The watch cache stops after the listener: requests in flight read from it.
    let halt = CancellationToken::new();
    let _halted_after_an_error = halt.clone().drop_guard();
    let cache = WatchCache::start(storage.clone(), cache_config(&config), &tasks, halt.clone());
    let phases = ShutdownPhases { announced: stopping.announced.clone(), ..ShutdownPhases::default() };

    let rbac = Rbac::new(&cache);
    let authorizers = configured.create(&rbac, &cache, &config.egress)?;
    let service_accounts = service_accounts::service_accounts(&config, &cache, address.port())?;
    let authenticators = authentication::authentication(
        &config.authentication,
        &config.egress,
        tls.clone(),
        service_accounts,
        cache.caches(),
    )?;
    let authorization = Arc::new(authorizers.authorization);

    let services =
        ClusterServices::new(&cache, config.route_to_endpoints, &config.egress, config.feature_gates);
    services.set_loopback(address, authenticators.loopback_token);
    let admission =
        Admission::new(&config.admission, config.feature_gates, &cache, &authorization, &services)?;
    let aggregation = Aggregation::new(&config.aggregation, &services)?;

    let draining = ShutdownSignals { announced: stopping.announced, begun: phases.drain.clone() };
    let server = Arc::new(Server {
        sources: Sources,
        access: AccessControl {
            authentication: authenticators.authentication,
            authorization,
            impersonation_modes: LastModes::default(),
            rbac,
            admission,
            audit,
        },
        flows: Flows::new(config.serving.concurrency),
        apis: Apis::new(&config, &cache, &services, aggregation)?,
        storage: ServerStorage::new(storage, cache, encryption, data_checks, config.expiry),
        network: Network {
            address,
            kubelets,
            upgraded_connections: UpgradedConnections::new(&tasks, &phases.close),
            movable_connections: Default::default(),
            loopback: &Loopback,
        },
        allocations: Allocations::default(),
        lifecycle: Lifecycle::new(draining, config.shutdown_watch_grace_period),
        monitoring: Monitoring::new(exporter),
        config,
    });

    let spawn = |work: BoxFuture<'static, ()>| {
        tasks.spawn(halt.clone().run_until_cancelled_owned(work));
    };
    let guard = Arc::new(Guard {
        server: Arc::clone(&server),
        clusters: clients,
        seen: Arc::clone(&replacements.seen),
    });
    spawn(Arc::clone(&guard).report_ending(replacements.ending.clone()).boxed());

    let stale_series = Arc::new(stale_series::StaleSeries::new(&server.storage.cache));
    let _observed = scrape::observe(&server, Arc::clone(&stale_series));
    spawn(stale_series.run(Arc::clone(&server)).boxed());
    background::start(&server, &tasks, &halt);
    spawn(replacements.clone().reload_clusters(Arc::clone(&server.storage.cache)).boxed());
    spawn(left_behind::warn(Arc::clone(&server)).boxed());

    spawn(tls.clone().watch_files().boxed());
    if tls.has_crl() {
        spawn(background::revocations::run(Arc::clone(&server), tls.clone()).boxed());
    }
    if let Some(file) = authorizers.file {
        spawn(background::authorization_config::run(Arc::clone(&server), file, authorizers.factory).boxed());
    }
    if let Some(file) = authenticators.file {
        let reloads = ConfigReloads::new("authentication", &server.config.membership.server_id());
        spawn(background::authentication_config::run(file, authenticators.issuers, reloads).boxed());
    }

    // A server on a simulated network must not depend on the memory of the real machine.
    if matches!(source, BoundSource::Port { .. }) {
        let monitor = MemoryMonitor::new(Arc::clone(&server.flows.memory), server.config.memory_limit);
        spawn(monitor.run().boxed());
        spawn(cache_budget::run(Arc::clone(&server)).boxed());
    }

    // Last: no error can follow.
    let options = ServeOptions {
        cpu: server.flows.cpu.clone(),
        memory: Arc::clone(&server.flows.memory),
        connections: server.config.connections,
        sources: server.sources,
        phases: phases.clone(),
    };
    let serving = async {
        // Before the wait for storage, whose other members may only be installed after this service has started.
        source.report_listening();
        if tls.has_crl() {
            let loaded =
                stopping.begun.run_until_cancelled(background::revocations::load(&server, &tls)).await;
            if loaded.is_none() {
                return;
            }
        }
        source.serve(tls, options, RequestHandler(Arc::clone(&server))).await;
    };
    let reporting_ready = async {
        tokio::select! {
            () = wait_started(&server) => ready(address),
            () = stopping.begun.cancelled() => {}
        }
    };
    let running = async {
        tokio::join!(serving, reporting_ready, shutdown_sequence::run(&server, &stopping.begun, &phases));
    };
    tokio::select! {
        biased;
        () = running => {}
        () = replacements.cut_drain_short(&phases) => {}
    }

    guard.finish().await;
    finish(&server, &tasks, &halt).await;
    Ok(address)
}

/// Ends what has outlived the connections.
async fn finish(server: &Server, tasks: &TaskTracker, halt: &CancellationToken) {
    // First, because the release of a ClusterIP reads from the watch cache.
    let releases = &server.allocations.releases;
    releases.close();
    releases.wait().await;

    halt.cancel();
    tasks.close();
    tasks.wait().await;
    server.flows.threads.stop().await;
    // A write goes on as such a task if its loop or request is cancelled.
    releases.wait().await;

    // Last, because all requests have ended now.
    background::history::finish(server).await;
    server.access.audit.shutdown().await;
}

async fn wait_started(server: &Server) {
    let storage = &server.storage;
    let is_ready = |cluster| {
        let is_loaded = storage.cache.cluster(cluster).is_ready();
        let is_healthy = storage.health(cluster).readiness.is_ok();
        !storage.clusters.has_built_in_resources(cluster) || (is_loaded && is_healthy)
    };

    while !(server.lifecycle.start_hooks.have_all_passed()
        && storage.key_checks.readiness().is_ok()
        && storage.clusters.indexes().all(is_ready))
    {
        tokio::time::sleep(READY_POLL_INTERVAL).await;
    }
}

fn cache_config(config: &Config) -> CacheConfig {
    let mut defaults = CacheConfig::default();
    for prefix in &config.uncached_prefixes {
        defaults.separate_prefixes.push(SeparatePrefix { prefix: prefix.clone(), cached: false });
    }
    let measures_lists = UngatedChange::StorageListsAreMeasured.applies(config.feature_gates);
    defaults.observer = Some(Arc::new(ListMetrics::new(config.storage_prefix.clone(), measures_lists)));

    CacheConfig {
        // Storage in this process reads each disk block once per page, and returns values without copying
        // them.
        page_size: if config.storage_in_process { PAGE_SIZE_IN_PROCESS } else { defaults.page_size },
        storage_prefix: config.storage_prefix.clone(),
        resources: cached_resources::built_in(),
        values_own_their_buffers: config.storage_in_process,
        ring_bytes: config.watch_history_bytes.unwrap_or(defaults.ring_bytes),
        ..defaults
    }
}
