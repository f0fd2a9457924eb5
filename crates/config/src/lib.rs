//! Settings, metrics and user identities of the API server, and the small parts that all its stages share.
//!
//! Nothing here knows of requests, connections or resources.

mod api_enablement;
mod identity;
mod metrics;
mod settings;
mod shared_leases;
mod shutdown;
mod sources;
mod start_hooks;
mod storage_errors;
mod ttl_cache;
mod watch_termination;

pub use api_enablement::{RuntimeConfig, RuntimeConfigKeyError};
pub use identity::{
    ANONYMOUS, AUTHENTICATED, ClientCertificate, LastToken, MASTERS, NODE_PREFIX, NODES, TokenHash,
    UNAUTHENTICATED, User, unescaped_extra_key, user_info,
};
pub use metrics::dynamic_admission::{
    ConditionMetrics, WebhookMetrics, mutating_policy_checked, validating_policy_checked, webhook_type,
};
pub use metrics::match_conditions::record_match_conditions;
pub use metrics::pod_security::PodSecurityRecorder;
pub use metrics::{
    ADMISSION_OPERATIONS, AdmissionDurations, AdmissionPhase, AuthenticationResult, AuthorizationResult,
    ChangeOrigin, CommitTimes, ConfigReloads, DryRun, EndpointLabels, EndpointMetrics, InFlightGuard,
    RequestMetrics, Scope, ServerMetrics, SystemClient, UnsentChanges, VerbLabel, WaitingItem, WorkQueue,
    client_certificate_expires, describe_metrics, histogram_buckets, metric_labels, observe_work_queues,
    record_authentication, record_authorization, record_health_check,
};
pub use pintle_catalog::feature_gates::{FeatureGates, Gate, GateFlag};
pub use settings::{
    AdmissionConfig, AggregationConfig, AuditConfig, AuditDelivery, AuditLogConfig, AuditMode, AuditThrottle,
    AuditTruncate, AuditWebhookConfig, AuthenticationConfig, AuthorizationConfig, AuthorizationMode,
    AuthorizationWebhookConfig, Build, Cidr, ConcurrencyConfig, Config, ConfigurationKind, Connections,
    ControllersConfig, DeletionConfig, Egress, EgressSelector, EncryptionConfig, EndpointReconciler,
    ExpiryConfig, FailurePolicy, FrontProxyConfig, KUBERNETES_VERSION, KubeletClient, MembershipConfig,
    NamedCertificate, Network, OidcConfig, ServiceAccountConfig, ServingConfig, StoredAs, TcpProxy, TlsFiles,
    TlsVersion, TokenWebhookConfig, after_json_object, check_single_document, unknown_fields, warn_ignored,
};
pub use shared_leases::SharedLeases;
pub use shutdown::ShutdownSignals;
pub use sources::{Sources, micro_time};
pub use start_hooks::{StartHook, StartHooks};
pub use storage_errors::{cache_status, storage_status, stored_status, undecodable_status};
pub use ttl_cache::TtlCache;
pub use watch_termination::{OpenWatch, WatchTermination};

/// User names and groups of service accounts.
pub mod service_account {
    pub use crate::identity::service_account::{controller, groups, split_user_name, user_name};
}
