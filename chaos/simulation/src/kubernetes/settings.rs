//! Settings of a seed, and settings and files of its API servers.

use crate::random::Random;
use pintle_config::{
    AdmissionConfig, AuthenticationConfig, AuthorizationConfig, AuthorizationMode, Cidr, Config, Connecting,
    Connections, ControllersConfig, Egress, EgressSelector, MembershipConfig, StoredAs, TlsFiles,
};
use pintle_guarantees::Scenario;
use rcgen::{CertificateParams, KeyPair};
use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

/// Token of a member of `system:masters`.
pub(super) const TOKEN: &str = "simulation";
pub(super) const STORAGE_PREFIX: &str = "/registry/";
pub(super) const CERTIFICATE_FILE: &str = "tls.crt";
const KEY_FILE: &str = "tls.key";
const TOKEN_FILE: &str = "tokens.csv";

/// Start of an Ed25519 key in PKCS #8. The 32 bytes of the key follow (RFC 8410).
const ED25519_PREFIX: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// A seed of the simulation with API servers.
#[derive(Clone, Copy, Debug)]
pub struct ApiSeed {
    /// The seed.
    pub seed: u64,
    /// Number of API servers.
    pub api_servers: usize,
    /// Duration of the faults, in simulated seconds.
    pub fault_seconds: u64,
    /// Whether to print all simulated events.
    pub prints_trace: bool,
    /// Whether to print the logs of servers and members.
    pub prints_logs: bool,
}

impl ApiSeed {
    /// One of its scenarios. They take turns, so that few seeds cover all guarantees.
    pub fn scenario(&self) -> Scenario {
        Scenario::ALL[(self.seed % Scenario::ALL.len() as u64) as usize]
    }
}

/// Writes the files that a server reads. No connection uses the certificate, but a controller publishes it, so
/// it must be the same in each run: Ed25519 signs without random numbers.
pub(super) fn write_files(directory: &Path) -> io::Result<()> {
    let key = KeyPair::try_from([&ED25519_PREFIX[..], &[1; 32]].concat()).map_err(io::Error::other)?;
    let certificate = CertificateParams::new(["kubernetes".to_owned()])
        .and_then(|parameters| parameters.self_signed(&key))
        .map_err(io::Error::other)?;

    fs::write(directory.join(CERTIFICATE_FILE), certificate.pem())?;
    fs::write(directory.join(KEY_FILE), key.serialize_pem())?;
    fs::write(directory.join(TOKEN_FILE), format!("{TOKEN},admin,1,system:masters\n"))
}

/// Host name of a server.
pub(super) fn hostname(index: usize) -> String {
    format!("api-{index}")
}

/// Settings of a server, which are those of all servers of the seed apart from its name and address.
pub(super) fn of_server(shared: &Config, index: usize) -> Config {
    let address = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1 + index as u8));
    Config {
        bind_address: SocketAddr::new(address, 6443),
        advertise_address: address,
        membership: MembershipConfig { hostname: hostname(index), ..MembershipConfig::default() },
        ..shared.clone()
    }
}

/// Settings of a seed. Some seeds have so little history that watches and pages expire.
pub(super) fn draw(directory: &Path, random: &mut Random) -> Config {
    Config {
        watch_history_bytes: Some(if random.one_in(4) { 16 << 10 } else { 64 << 20 }),
        compaction_interval: Duration::from_secs(if random.one_in(3) { 3 } else { 300 }),
        stored_as: if random.one_in(3) { StoredAs::Json } else { StoredAs::Protobuf },
        connections: Connections {
            goaway_chance: if random.one_in(4) { 0.02 } else { 0.0 },
            // Only GOAWAY gives a server more than one connection, so only those seeds have handovers.
            balance: true,
            ..Connections::default()
        },
        ..defaults(directory)
    }
}

/// Whether a server keeps as much history as by default.
pub(super) fn keeps_history(config: &Config) -> bool {
    let defaults = defaults(Path::new(""));

    config.watch_history_bytes >= defaults.watch_history_bytes
        && config.compaction_interval >= defaults.compaction_interval
}

/// The defaults of `pintle apiserver`, with RBAC and the controllers, and without a way to the real network.
pub(super) fn defaults(directory: &Path) -> Config {
    let unspecified = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
    Config {
        allow_privileged: false,
        feature_gates: pintle_config::FeatureGates::default(),
        bind_address: SocketAddr::new(unspecified, 0),
        advertise_address: unspecified,
        membership: MembershipConfig::default(),
        tls: TlsFiles {
            certificate: directory.join(CERTIFICATE_FILE),
            key: directory.join(KEY_FILE),
            named: Vec::new(),
            client_ca: None,
            client_crl: None,
            min_version: Default::default(),
            cipher_suites: Vec::new(),
        },
        authentication: AuthenticationConfig {
            token_file: Some(directory.join(TOKEN_FILE)),
            ..AuthenticationConfig::default()
        },
        authorization: AuthorizationConfig {
            modes: vec![AuthorizationMode::Rbac],
            ..AuthorizationConfig::default()
        },
        audit: Default::default(),
        admission: AdmissionConfig::default(),
        runtime_config: Default::default(),
        aggregated_cluster_roles: false,
        default_service_accounts: false,
        route_to_endpoints: false,
        aggregation: Default::default(),
        controllers: Some(ControllersConfig::default()),
        service_cidrs: vec![Cidr { network: IpAddr::V4(Ipv4Addr::new(10, 0, 0, 0)), prefix_len: 24 }],
        service_node_ports: (30000, 32767),
        request_timeout: Duration::from_secs(60),
        min_request_timeout: Duration::from_secs(1800),
        connections: Connections::default(),
        serving: Default::default(),
        egress: EgressSelector::all(Egress::InProcess(black_hole)),
        deletion: Default::default(),
        kubelets: Default::default(),
        watch_history_bytes: Some(64 << 20),
        memory_limit: None,
        storage_prefix: STORAGE_PREFIX.to_owned(),
        uncached_prefixes: Vec::new(),
        stored_as: StoredAs::Protobuf,
        expiry: Default::default(),
        encryption: Default::default(),
        archive: None,
        copy: None,
        faults: None,
        storage_in_process: false,
        compaction_interval: Duration::from_secs(300),
        storage_size_interval: Duration::from_secs(30),
        object_count_interval: Duration::from_secs(60),
        storage_health_timeout: Duration::from_secs(2),
        storage_ready_timeout: Duration::from_secs(2),
        shutdown_send_retry_after: false,
        shutdown_watch_grace_period: Duration::ZERO,
        livez_grace_period: Duration::ZERO,
        log_is_blocked: || false,
        set_log_verbosity: None,
        build: Default::default(),
    }
}

/// A connection to a webhook or kubelet that is never opened.
fn black_hole(_address: &str) -> Connecting {
    Box::pin(std::future::pending())
}
