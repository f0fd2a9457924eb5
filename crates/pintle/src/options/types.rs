//! Options as plain values. Those that the API server takes unchanged are its own types.

use crate::span_export::SpanExportOptions;
use crate::storage::history::HistorySetting;
use pintle_command::etcd::EtcdServers;
use pintle_config::{
    AdmissionConfig, AggregationConfig, AuditConfig, AuthenticationConfig, AuthorizationConfig, Cidr,
    Connections, ControllersConfig, ExpiryConfig, KubeletClient, MembershipConfig, NamedCertificate,
    StoredAs, TlsVersion,
};
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

/// Options of one API server.
#[derive(Clone, Debug)]
pub(crate) struct Options {
    /// The flags of these options. A server reads them again if storage records another Kubernetes version.
    pub(crate) flags: crate::flags::FlagValues,
    /// Address and port to listen on; port 0 is any free port.
    pub(crate) bind_address: SocketAddr,
    /// IP address on which the server is advertised to members of the cluster.
    pub(crate) advertise_address: IpAddr,
    /// What the server publishes of itself in the cluster.
    pub(crate) membership: MembershipConfig,
    /// Time to live of Events.
    pub(crate) expiry: ExpiryConfig,
    /// Certificate and TLS settings.
    pub(crate) tls: Tls,
    /// Accepted credentials.
    pub(crate) authentication: AuthenticationConfig,
    /// Authorizers.
    pub(crate) authorization: AuthorizationConfig,
    /// Audit logging.
    pub(crate) audit: AuditConfig,
    /// Enabled admission plugins, and their options.
    pub(crate) admission: AdmissionConfig,
    /// API versions and resources that are turned on or off.
    pub(crate) runtime_config: pintle_config::RuntimeConfig,
    /// Whether the server fills the rules of aggregated ClusterRoles.
    pub(crate) aggregated_cluster_roles: bool,
    /// Whether the server creates the ServiceAccount `default` of each namespace.
    pub(crate) default_service_accounts: bool,
    /// Whether connections to Services go to one of their endpoints.
    pub(crate) route_to_endpoints: bool,
    /// Connections to extension API servers.
    pub(crate) aggregation: AggregationConfig,
    /// Controllers for clusters without a controller manager; `None` if they are off.
    pub(crate) controllers: Option<ControllersConfig>,
    /// CIDR ranges of cluster IPs: one, or two of different IP families, the primary first.
    pub(crate) service_cidrs: Vec<Cidr>,
    /// Range of node ports, both ends included.
    pub(crate) service_node_ports: (u16, u16),
    /// Whether privileged containers are allowed.
    pub(crate) allow_privileged: bool,
    /// Kubernetes version and feature gates.
    pub(crate) feature_gates: pintle_config::FeatureGates,
    /// Timeout of requests that are not long-running.
    pub(crate) request_timeout: Duration,
    /// Minimum timeout of watches whose clients set none.
    pub(crate) min_request_timeout: Duration,
    /// Limits of client connections.
    pub(crate) connections: Connections,
    /// Options of the HTTPS port.
    pub(crate) serving: pintle_config::ServingConfig,
    /// Proxies for outgoing connections.
    pub(crate) egress: pintle_config::EgressSelector,
    /// Options of deletes.
    pub(crate) deletion: pintle_config::DeletionConfig,
    /// Metrics and label values that are exported.
    pub(crate) metrics: pintle_telemetry::MetricSelection,
    /// Options of kubelet connections.
    pub(crate) kubelets: KubeletClient,
    /// Memory for past events in the watch cache, in bytes; `None` if it follows the memory budget.
    pub(crate) watch_history_bytes: Option<usize>,
    /// Memory limit of the process, in bytes; 0 for that of its cgroup.
    pub(crate) memory_limit_bytes: usize,
    /// Time after the start in which `/livez` does not fail because of start hooks.
    pub(crate) livez_grace_period: Duration,
    /// Time between a shutdown signal and the end of serving.
    pub(crate) shutdown_delay: Duration,
    /// Whether new requests get 429 while open ones finish on shutdown.
    pub(crate) shutdown_send_retry_after: bool,
    /// Time over which watches end on shutdown.
    pub(crate) shutdown_watch_grace_period: Duration,
    /// Storage backend and its options.
    pub(crate) storage: StorageOptions,
    /// Encryption at rest.
    pub(crate) encryption: pintle_config::EncryptionConfig,
    /// The archive that requests for history read.
    pub(crate) archive: Option<pintle_config::ArchiveConfig>,
    /// Only `pintle dev` sets it.
    pub(crate) copy: Option<pintle_config::CopyConfig>,
    /// No flag sets it: see [`crate::faults`].
    pub(crate) faults: Option<std::sync::Arc<pintle_faults::Faults>>,
    /// Format, verbosity and streams of the log.
    pub(crate) log: LogOptions,
    /// Export of spans; `None` if tracing is off.
    pub(crate) tracing: Option<SpanExportOptions>,
}

/// TLS options of the server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Tls {
    /// Serving certificate.
    pub(crate) certificate: Certificate,
    /// Certificates for single names of the server.
    pub(crate) named: Vec<NamedCertificate>,
    /// CA bundle that verifies client certificates; without it client certificates are ignored.
    pub(crate) client_ca: Option<PathBuf>,
    /// Revocation lists for the certificates of clients and of the front proxy.
    pub(crate) client_crl: Option<PathBuf>,
    /// Minimum TLS version.
    pub(crate) min_version: TlsVersion,
    /// Cipher suites of TLS 1.2, by IANA name; all supported ones if empty.
    pub(crate) cipher_suites: Vec<String>,
}

/// Source of the serving certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Certificate {
    /// PEM files.
    Files {
        /// Certificate, followed by intermediate certificates.
        certificate: PathBuf,
        /// Private key.
        key: PathBuf,
    },
    /// Generated, and stored in this directory.
    SelfSigned(PathBuf),
}

/// Storage backend, and how it is used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StorageOptions {
    /// The backend.
    pub(crate) backend: StorageBackend,
    /// Further clusters, for single resources.
    pub(crate) overrides: Vec<OverrideCluster>,
    /// Key prefixes of the custom resources whose objects are not cached.
    pub(crate) uncached_prefixes: Vec<String>,
    /// Prefix of all keys, with slashes at both ends: `/registry/`.
    pub(crate) prefix: String,
    /// Encoding of stored objects.
    pub(crate) stored_as: StoredAs,
    /// Interval of compactions; zero disables them.
    pub(crate) compaction_interval: Duration,
    /// Interval at which the size of storage is read for metrics; zero disables it.
    pub(crate) size_interval: Duration,
    /// Interval at which objects are counted for metrics; zero disables it.
    pub(crate) count_interval: Duration,
    /// Timeout of health checks; above zero.
    pub(crate) health_timeout: Duration,
    /// Timeout of readiness checks; above zero.
    pub(crate) ready_timeout: Duration,
}

/// Storage backend of an API server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum StorageBackend {
    /// Memory of this process.
    #[default]
    Memory,
    /// Storage member in this process, with a data directory.
    Directory(EmbeddedStorage),
    /// Servers of the etcd API.
    Etcd(EtcdServers),
}

/// Storage cluster that `--etcd-servers-overrides` names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OverrideCluster {
    /// Its members.
    pub(crate) servers: EtcdServers,
    /// Key prefixes of its resources, below the prefix of all keys; none if no entry for it has an effect.
    pub(crate) prefixes: Vec<String>,
}

/// Storage member in this process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct EmbeddedStorage {
    /// Data directory; created if missing.
    pub(crate) directory: PathBuf,
    /// URLs of the etcd API, in addition to the socket in the data directory: `http://` with loopback
    /// addresses only, or `https://`.
    pub(crate) client_urls: Vec<String>,
    /// Size of the disk cache, in bytes.
    pub(crate) cache_bytes: u64,
    /// Limit of the cluster version.
    pub(crate) max_cluster_version: Option<NonZeroU32>,
    /// Whether it keeps a history, and the bounds of that.
    pub(crate) history: HistorySetting,
    /// TLS files of the `https://` URLs; set if there are any.
    pub(crate) tls: Option<ClientUrlTls>,
}

/// TLS files of the embedded storage's etcd API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClientUrlTls {
    /// Certificate, followed by intermediate certificates.
    pub(crate) certificate: PathBuf,
    /// Private key.
    pub(crate) key: PathBuf,
    /// CA bundle that verifies client certificates.
    pub(crate) trusted_ca: PathBuf,
    /// Revocation lists for client certificates.
    pub(crate) crl: Option<PathBuf>,
}

/// Format, verbosity and streams of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LogOptions {
    /// JSON lines instead of text.
    pub(crate) json: bool,
    /// klog verbosity.
    pub(crate) level: u8,
    /// klog verbosity of single modules, by a pattern of their names.
    pub(crate) modules: Vec<(String, u8)>,
    /// Writes all lines except errors to standard output; `None` writes them to standard error, too.
    pub(crate) info_stream: Option<InfoStream>,
}

/// Log lines on standard output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct InfoStream {
    /// Size of the buffer in bytes; 0 for none.
    pub(crate) buffer_bytes: usize,
    /// Interval at which the buffer is written.
    pub(crate) flush_interval: Duration,
}
