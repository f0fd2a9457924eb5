//! Settings of authorization.

use pintle_cel::Program;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Authorizers.
#[derive(Clone, Debug, Default)]
pub struct AuthorizationConfig {
    /// Authorization modes, in order. If `config_file` is set, the server takes them from the file when it
    /// starts.
    pub modes: Vec<AuthorizationMode>,
    /// File with the policies of the mode ABAC.
    pub policy_file: Option<PathBuf>,
    /// Webhook of the mode Webhook.
    pub webhook: Option<AuthorizationWebhookConfig>,
    /// File with an AuthorizationConfiguration, which replaces `modes` and `webhook`.
    pub config_file: Option<PathBuf>,
}

/// One entry of `--authorization-mode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthorizationMode {
    /// Allows all requests.
    AlwaysAllow,
    /// Denies all requests.
    AlwaysDeny,
    /// Role-based access control.
    Rbac,
    /// Allows kubelets access to the objects of their node.
    Node,
    /// Attribute-based access control with a policy file.
    Abac,
    /// Remote authorization webhook.
    Webhook,
}

impl AuthorizationMode {
    /// All modes, in the order of their names.
    pub const ALL: [AuthorizationMode; 6] = [
        AuthorizationMode::Abac,
        AuthorizationMode::AlwaysAllow,
        AuthorizationMode::AlwaysDeny,
        AuthorizationMode::Node,
        AuthorizationMode::Rbac,
        AuthorizationMode::Webhook,
    ];

    /// Name in flags and files.
    pub fn name(self) -> &'static str {
        match self {
            AuthorizationMode::AlwaysAllow => "AlwaysAllow",
            AuthorizationMode::AlwaysDeny => "AlwaysDeny",
            AuthorizationMode::Rbac => "RBAC",
            AuthorizationMode::Node => "Node",
            AuthorizationMode::Abac => "ABAC",
            AuthorizationMode::Webhook => "Webhook",
        }
    }
}

/// Webhook that authorizes requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthorizationWebhookConfig {
    /// Name for the log.
    pub name: String,
    /// Kubeconfig file with the server.
    pub config_file: PathBuf,
    /// Version of the SubjectAccessReview: `v1` or `v1beta1`.
    pub version: String,
    /// How long allowed requests are cached; zero for not at all.
    pub authorized_ttl: Duration,
    /// How long other requests are cached; zero for not at all.
    pub unauthorized_ttl: Duration,
    /// Timeout of one request to the webhook.
    pub timeout: Duration,
    /// Decision when the webhook fails.
    pub failure_policy: FailurePolicy,
    /// The webhook only gets requests for which all of these expressions are true.
    pub match_conditions: Vec<Arc<Program>>,
}

/// Decision when a webhook fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailurePolicy {
    /// The next authorizer decides.
    NoOpinion,
    /// The request is denied.
    Deny,
}
