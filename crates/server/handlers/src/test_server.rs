//! A server without a listener, for the tests of this crate and of the loops above it.

use crate::request::write::clients::loopback::Loopback;
use crate::server::{
    AccessControl, Apis, DataCheck, DataChecks, Flows, Lifecycle, Monitoring, Network, Server, ServerStorage,
};
use pintle_admission::Admission;
use pintle_auth::{Authentication, Authorization, Rbac};
use pintle_config::{
    AdmissionConfig, AuthorizationConfig, AuthorizationMode, Build, Cidr, Config, Connections, StoredAs,
    TlsFiles, TlsVersion,
};
use pintle_encryption::Encryption;
use pintle_resources::{Aggregation, ClusterServices};
use pintle_sources::Sources;
use pintle_storage::StorageClusters;
use pintle_telemetry::Exporter;
use pintle_transport::Kubelets;
use pintle_watchcache::WatchCache;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Server with default settings and RBAC on `storage`. Its watch cache runs on `tasks` until `halt`; no loop
/// is started.
pub fn test_server(
    storage: impl Into<StorageClusters>,
    tasks: &TaskTracker,
    halt: CancellationToken,
) -> Arc<Server> {
    let storage = storage.into();
    let config = test_config();
    let cache_config =
        pintle_watchcache::Config { values_own_their_buffers: true, ..pintle_watchcache::Config::default() };
    let cache = WatchCache::start(storage.clone(), cache_config, tasks, halt);

    let authorization = Arc::new(Authorization::default());
    let services = ClusterServices::new(&cache, false, &config.egress, config.feature_gates);
    let admission =
        Admission::new(&config.admission, config.feature_gates, &cache, &authorization, &services);
    let aggregation = Aggregation::new(&config.aggregation, &services);
    let kubelets = Kubelets::load(&Default::default(), &config.egress);
    let encryption = Arc::new(Encryption::without_keys(&config.storage_prefix));
    let data_checks = Arc::new(DataChecks::new(&storage, &DataCheck::Passed));

    Arc::new(Server {
        sources: Sources,
        access: AccessControl {
            authentication: Authentication::default(),
            authorization,
            impersonation_modes: Default::default(),
            rbac: Rbac::new(&cache),
            admission: admission.expect("default settings are valid"),
            audit: Default::default(),
        },
        flows: Flows::new(config.serving.concurrency),
        apis: Apis::new(&config, &cache, &services, aggregation.expect("default settings are valid"))
            .expect("default settings are valid"),
        storage: ServerStorage::new(storage, cache, encryption, data_checks, config.expiry),
        network: Network {
            address: config.bind_address,
            kubelets: kubelets.expect("default settings are valid"),
            upgraded_connections: Default::default(),
            movable_connections: Default::default(),
            loopback: &Loopback,
        },
        allocations: Default::default(),
        lifecycle: Lifecycle::new(Default::default(), config.shutdown_watch_grace_period),
        monitoring: Monitoring::new(Exporter::new([])),
        config,
    })
}

/// The settings of [`test_server`]. Their files don't exist.
pub fn test_config() -> Config {
    let minute = Duration::from_secs(60);

    Config {
        bind_address: ([127, 0, 0, 1], 6443).into(),
        advertise_address: [127, 0, 0, 1].into(),
        membership: Default::default(),
        expiry: Default::default(),
        tls: TlsFiles {
            certificate: "server.crt".into(),
            key: "server.key".into(),
            named: Vec::new(),
            client_ca: None,
            client_crl: None,
            min_version: TlsVersion::Tls12,
            cipher_suites: Vec::new(),
        },
        authentication: Default::default(),
        authorization: AuthorizationConfig { modes: vec![AuthorizationMode::Rbac], ..Default::default() },
        audit: Default::default(),
        admission: AdmissionConfig::default(),
        runtime_config: Default::default(),
        aggregated_cluster_roles: false,
        route_to_endpoints: false,
        aggregation: Default::default(),
        controllers: None,
        default_service_accounts: false,
        service_cidrs: vec![Cidr { network: [10, 0, 0, 0].into(), prefix_len: 24 }],
        service_node_ports: (30_000, 32_767),
        allow_privileged: true,
        feature_gates: pintle_config::FeatureGates::default(),
        kubelets: Default::default(),
        request_timeout: minute,
        min_request_timeout: minute,
        connections: Connections::default(),
        serving: Default::default(),
        egress: Default::default(),
        deletion: Default::default(),
        watch_history_bytes: Some(1 << 20),
        memory_limit: None,
        storage_prefix: "/registry/".to_owned(),
        uncached_prefixes: Vec::new(),
        stored_as: StoredAs::Json,
        storage_in_process: true,
        encryption: Default::default(),
        archive: None,
        copy: None,
        faults: None,
        compaction_interval: Duration::ZERO,
        storage_size_interval: Duration::ZERO,
        object_count_interval: Duration::ZERO,
        storage_health_timeout: minute,
        storage_ready_timeout: minute,
        shutdown_send_retry_after: false,
        shutdown_watch_grace_period: Duration::ZERO,
        livez_grace_period: Duration::ZERO,
        log_is_blocked: || false,
        set_log_verbosity: None,
        build: Build::default(),
    }
}
