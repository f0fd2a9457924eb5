//! Access control of a server: who a client is, what it may do, and the record of what it did.

use pintle_admission::Admission;
use pintle_audit::Audit;
use pintle_auth::{Authentication, Authorization, LastModes, Rbac};
use std::sync::Arc;

/// Authentication, authorization, admission and audit.
pub struct AccessControl {
    /// Accepted credentials.
    pub authentication: Authentication,
    /// Authorizers, in order.
    pub authorization: Arc<Authorization>,
    /// Modes of impersonation that clients used last.
    pub impersonation_modes: LastModes,
    /// Roles and bindings, also if no authorizer uses them: writes of them are checked.
    pub rbac: Rbac,
    /// Enabled admission plugins, with policies and webhooks.
    pub admission: Admission,
    /// Audit policy, and the backends that get the events.
    pub audit: Audit,
}
