//! Settings of the API server: plain values, validated by the code that parses the command line; and the
//! decoder of configuration files.

mod audit;
mod authentication;
mod authorization;
mod document;
mod egress;
mod membership;
mod resource_names;
mod serving;

pub use audit::{
    AuditConfig, AuditDelivery, AuditLogConfig, AuditMode, AuditThrottle, AuditTruncate, AuditWebhookConfig,
};
pub use authentication::{
    AuthenticationConfig, FrontProxyConfig, OidcConfig, ServiceAccountConfig, TokenWebhookConfig,
};
pub use authorization::{AuthorizationConfig, AuthorizationMode, AuthorizationWebhookConfig, FailurePolicy};
pub use document::{ConfigurationKind, check_single_document};
pub use egress::read_egress_selector;
pub use membership::{EndpointReconciler, LeaseTimes, MembershipConfig};
pub use pintle_schema::form::StoredAs;
pub use pintle_tls::NamedCertificate;
pub use pintle_transport::{
    AllowedHost, Connecting, Connections, Egress, EgressSelector, KubeletClient, Network, TcpProxy,
};
pub use resource_names::{UnknownResource, check_resource_name};
pub use serving::ServingConfig;

use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::num::NonZero;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Settings of one API server.
#[derive(Clone, Debug)]
pub struct Config {
    /// Whether privileged containers are allowed.
    pub allow_privileged: bool,
    /// The Kubernetes version, and `--feature-gates` applied to its defaults.
    pub feature_gates: pintle_schema::FeatureGates,
    /// Listening address. Port 0 selects a free port.
    pub bind_address: SocketAddr,
    /// Address at which members of the cluster reach this API server.
    pub advertise_address: IpAddr,
    /// What the server publishes of itself in the cluster.
    pub membership: MembershipConfig,
    /// `--tls-*` and `--client-ca-file`.
    pub tls: TlsFiles,
    /// Accepted credentials.
    pub authentication: AuthenticationConfig,
    /// `--authorization-*`.
    pub authorization: AuthorizationConfig,
    /// `--audit-*`.
    pub audit: AuditConfig,
    /// Enabled admission plugins and their settings.
    pub admission: AdmissionConfig,
    /// API versions and resources that are turned on or off.
    pub runtime_config: crate::RuntimeConfig,
    /// Whether this server fills the rules of aggregated ClusterRoles, as a controller manager does.
    pub aggregated_cluster_roles: bool,
    /// Whether this server creates the ServiceAccount `default` in every namespace, as a controller manager
    /// does.
    pub default_service_accounts: bool,
    /// Whether connections to Services go to one of their endpoints instead of their ClusterIP.
    pub route_to_endpoints: bool,
    /// Connections to extension API servers.
    pub aggregation: AggregationConfig,
    /// Controllers for clusters without a controller manager; `None` if they are off.
    pub controllers: Option<ControllersConfig>,
    /// CIDRs of ClusterIPs, primary first.
    pub service_cidrs: Vec<Cidr>,
    /// Range of node ports, both ends included.
    pub service_node_ports: (u16, u16),
    /// Timeout of requests that are not long-running.
    pub request_timeout: Duration,
    /// Minimum duration of a watch without `timeoutSeconds`. The maximum is twice as long.
    pub min_request_timeout: Duration,
    /// Limits of client connections.
    pub connections: Connections,
    /// Settings of the HTTPS port.
    pub serving: ServingConfig,
    /// Proxies for outgoing connections.
    pub egress: EgressSelector,
    /// Garbage collection, and the parallelism of `deletecollection`.
    pub deletion: DeletionConfig,
    /// `--kubelet-*`.
    pub kubelets: KubeletClient,
    /// Size in bytes of the watch cache's history: replaced and deleted values, for watches that start at an
    /// old revision. With `None`, it follows the memory budget.
    pub watch_history_bytes: Option<usize>,
    /// Memory limit of the process, in bytes; `None` for that of its cgroup, or else the machine's memory.
    pub memory_limit: Option<NonZero<usize>>,
    /// Prefix of all keys in storage, with slashes at both ends: `/registry/`.
    pub storage_prefix: String,
    /// Key prefixes of the custom resources that `--watch-cache-sizes` leaves out of the watch cache, each once:
    /// `example.com/widgets`.
    pub uncached_prefixes: Vec<String>,
    /// Encoding of stored objects. Existing objects are read in either encoding.
    pub stored_as: StoredAs,
    /// `--encryption-provider-config*`.
    pub encryption: EncryptionConfig,
    /// The archive that requests for history read.
    pub archive: Option<ArchiveConfig>,
    /// Set if the objects are a copy of another cluster.
    pub copy: Option<CopyConfig>,
    /// Set if this is a test server that injects faults.
    pub faults: Option<Arc<pintle_faults::Faults>>,
    /// Time to live of objects that expire.
    pub expiry: ExpiryConfig,
    /// Whether storage runs in this process. Each value then has its own buffer, which can be kept without a
    /// copy.
    pub storage_in_process: bool,
    /// Interval of storage compaction; zero disables it. The API servers of a cluster share the work, so all
    /// should have the same value.
    pub compaction_interval: Duration,
    /// Interval at which the size of storage is read for metrics; zero disables it.
    pub storage_size_interval: Duration,
    /// Interval at which objects are counted that the watch cache does not contain; zero disables it.
    pub object_count_interval: Duration,
    /// Timeout of the storage health check for `/healthz`. Above zero.
    pub storage_health_timeout: Duration,
    /// Timeout of the storage health check for `/readyz`. Above zero.
    pub storage_ready_timeout: Duration,
    /// Whether new requests get 429 while open ones finish on shutdown. Otherwise the port is closed then.
    pub shutdown_send_retry_after: bool,
    /// Time over which watches end on shutdown; zero if all end at once.
    pub shutdown_watch_grace_period: Duration,
    /// Time after the start in which `/livez` does not fail because of start hooks.
    pub livez_grace_period: Duration,
    /// Returns whether the log's output has been blocked for two minutes. For the health check `log`.
    pub log_is_blocked: fn() -> bool,
    /// Sets the verbosity of the log (klog's `-v`) while the server runs. `None` if clients may not.
    pub set_log_verbosity: Option<fn(i32)>,
    /// Origin of this build.
    pub build: Build,
}

impl Config {
    /// Whether this is a copy without controllers. No loop of the server changes the objects that it has copied.
    pub fn is_frozen_copy(&self) -> bool {
        self.copy.is_some() && self.controllers.is_none()
    }
}

/// What a server knows of the cluster that it has copied. The names of these fields are stored in the data directory.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CopyConfig {
    /// The last revision of the original. All later ones are changes of the copy.
    pub revision: u64,
    /// Where the changes up to that revision are.
    pub history: Option<CopiedHistory>,
}

/// The archive from which a copy was made.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CopiedHistory {
    /// The archive, which is only read.
    pub archive: ArchiveConfig,
    /// The timeline of the copied revision.
    pub timeline: u32,
    /// Tells the archive from a later one at the same URL.
    pub archive_id: String,
}

/// The continuous archive of the main storage cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ArchiveConfig {
    /// A directory, or `s3://BUCKET/PREFIX`.
    pub url: String,
    /// File with its keys.
    pub key_file: PathBuf,
}

/// TLS files, all PEM, and options.
#[derive(Clone, Debug)]
pub struct TlsFiles {
    /// Server certificate, followed by intermediate certificates.
    pub certificate: PathBuf,
    /// Private key of the server certificate.
    pub key: PathBuf,
    /// Certificates for single names of the server.
    pub named: Vec<NamedCertificate>,
    /// CA bundle that verifies client certificates. Without it, client certificates are ignored.
    pub client_ca: Option<PathBuf>,
    /// Revocation lists for the certificates of clients and of the front proxy; may also be DER.
    pub client_crl: Option<PathBuf>,
    /// Clients that only have older versions are rejected.
    pub min_version: TlsVersion,
    /// Cipher suites for TLS 1.2 by IANA name; empty for all secure ones. Those of TLS 1.3 are not
    /// configurable, as in Go.
    pub cipher_suites: Vec<String>,
}

/// Settings of admission plugins. Their names are those in `admission::PLUGINS`.
#[derive(Clone, Debug)]
pub struct AdmissionConfig {
    /// Plugins to enable.
    pub enabled: Vec<String>,
    /// Plugins to disable, of those that are enabled by default. A plugin in both lists is enabled.
    pub disabled: Vec<String>,
    /// AdmissionConfiguration file, with the settings of single plugins.
    pub file: Option<PathBuf>,
    /// Whether requests stop waiting for a webhook that keeps failing.
    pub circuit_breaker: bool,
    /// Default toleration of the taint `not-ready:NoExecute`, in seconds.
    pub not_ready_toleration_seconds: i64,
    /// Default toleration of the taint `unreachable:NoExecute`, in seconds.
    pub unreachable_toleration_seconds: i64,
}

/// kube-apiserver's defaults.
impl Default for AdmissionConfig {
    fn default() -> AdmissionConfig {
        AdmissionConfig {
            enabled: Vec::new(),
            disabled: Vec::new(),
            file: None,
            circuit_breaker: true,
            not_ready_toleration_seconds: 300,
            unreachable_toleration_seconds: 300,
        }
    }
}

/// TLS version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TlsVersion {
    /// TLS 1.2 (RFC 5246).
    #[default]
    Tls12,
    /// TLS 1.3 (RFC 8446).
    Tls13,
}

/// CIDR: a range of IP addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cidr {
    /// First address of the range.
    pub network: IpAddr,
    /// Prefix length in bits.
    pub prefix_len: u8,
}

/// Connections to extension API servers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AggregationConfig {
    /// Client certificate and key, by which they know that the user in the headers is authenticated.
    pub identity: Option<(PathBuf, PathBuf)>,
    /// Whether their redirects reach clients, which would send their credentials to the new location
    /// (CVE-2022-3172).
    pub forwards_redirects: bool,
}

/// Settings of the controllers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ControllersConfig {
    /// CA bundle that pods get to verify the API server; `None` for the serving certificate.
    pub root_ca: Option<PathBuf>,
}

/// Origin of this build, for `/version`. Fields are empty if they are unknown.
#[derive(Clone, Debug, Default)]
pub struct Build {
    /// Git commit.
    pub commit: &'static str,
    /// `clean`, or `dirty` if the sources differ from the commit.
    pub tree_state: &'static str,
    /// Time of the commit or release, in RFC 3339.
    pub date: String,
}

impl Cidr {
    /// Address number `n` of the range. Number 0 is the network address.
    pub fn address(&self, n: u32) -> IpAddr {
        match self.network {
            IpAddr::V4(network) => IpAddr::V4(Ipv4Addr::from_bits(network.to_bits().wrapping_add(n))),
            IpAddr::V6(network) => IpAddr::V6(Ipv6Addr::from_bits(network.to_bits().wrapping_add(n.into()))),
        }
    }
}

impl std::fmt::Display for Cidr {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.network, self.prefix_len)
    }
}

/// Limits of concurrent requests. The defaults are those of kube-apiserver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConcurrencyConfig {
    /// Whether priority levels share the sum of the two limits. Otherwise each applies by itself.
    pub priority_and_fairness: bool,
    /// Limit of read-only requests; 0 for none.
    pub reads: u32,
    /// Limit of mutating requests; 0 for none.
    pub writes: u32,
    /// Whether the heartbeats of nodes wait for each other. kube-apiserver has no such setting.
    pub batch_node_heartbeats: bool,
}

impl Default for ConcurrencyConfig {
    fn default() -> ConcurrencyConfig {
        ConcurrencyConfig {
            priority_and_fairness: true,
            reads: 400,
            writes: 200,
            batch_node_heartbeats: true,
        }
    }
}

/// How objects are deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeletionConfig {
    /// Whether the cluster has a garbage collector. Without one, a delete adds no finalizers for it.
    pub garbage_collection: bool,
    /// Number of objects of a collection that are deleted at the same time; at least 1.
    pub collection_workers: usize,
}

/// kube-apiserver's defaults.
impl Default for DeletionConfig {
    fn default() -> DeletionConfig {
        DeletionConfig { garbage_collection: true, collection_workers: 1 }
    }
}

/// `--encryption-provider-config` and its options.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EncryptionConfig {
    /// EncryptionConfiguration file; without one, nothing is encrypted.
    pub file: Option<PathBuf>,
    /// Whether the file is read again when it changes. Only with a file.
    pub automatic_reload: bool,
}

/// Time to live of objects, and how they share storage leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpiryConfig {
    /// Time after the last write at which an object is deleted, in whole seconds. Zero keeps objects for
    /// ever.
    pub ttl: Duration,
    /// How long new objects get the same storage lease. At most 5 % of the time to live is used.
    pub lease_reuse: Duration,
}

/// kube-apiserver's defaults.
impl Default for ExpiryConfig {
    fn default() -> ExpiryConfig {
        ExpiryConfig { ttl: Duration::from_secs(3600), lease_reuse: Duration::from_secs(60) }
    }
}
