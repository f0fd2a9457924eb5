//! Settings of the API server, and the decoder of its configuration files.
//!
//! Nothing here runs in a server: no state, no metrics, no connections and no storage.

mod api_enablement;
mod settings;

pub use api_enablement::{OtherRelease, RuntimeConfig, RuntimeConfigKeyError};
pub use pintle_catalog::feature_gates::{FeatureGates, Gate, GateFlag, default_gates};
pub use settings::{
    AdmissionConfig, AggregationConfig, AllowedHost, ArchiveConfig, AuditConfig, AuditDelivery,
    AuditLogConfig, AuditMode, AuditThrottle, AuditTruncate, AuditWebhookConfig, AuthenticationConfig,
    AuthorizationConfig, AuthorizationMode, AuthorizationWebhookConfig, Build, Cidr, ConcurrencyConfig,
    Config, ConfigurationKind, Connecting, Connections, ControllersConfig, CopiedHistory, CopyConfig,
    DeletionConfig, Egress, EgressSelector, EncryptionConfig, EndpointReconciler, ExpiryConfig,
    FailurePolicy, FrontProxyConfig, KubeletClient, LeaseTimes, MembershipConfig, NamedCertificate, Network,
    OidcConfig, ServiceAccountConfig, ServingConfig, StoredAs, TcpProxy, TlsFiles, TlsVersion,
    TokenWebhookConfig, UnknownResource, check_resource_name, check_single_document, read_egress_selector,
};
