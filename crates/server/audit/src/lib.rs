//! Audit logging: events about requests, which backends store.
//!
//! ```text
//! Audit::open (policy) > AuditRecord (stages) > event (JSON) > backend: log file, webhook
//! ```
//! The stages of a request add what only they know to its
//! [`AuditContext`](pintle_context::AuditContext) and
//! [`AuditAnnotations`](pintle_context::AuditAnnotations).

mod backend;
mod event;
mod policy;
mod record;
mod recorded_body;
#[cfg(test)]
mod tests;

pub use backend::{BackendError, LogFileError, NotStored};
pub use policy::PolicyError;
pub use record::{AuditRecord, AuditedRequest};

use backend::Backends;
use pintle_config::{AuditConfig, EgressSelector};
use pintle_context::{AuditAnnotations, Received, RequestInfo};
use pintle_identity::User;
use pintle_meta::KubernetesVersion;
use pintle_sources::Sources;
use policy::{Level, Policy};
use std::sync::Arc;

/// Audit logging of a server.
#[derive(Debug, Default)]
pub struct Audit(Option<Auditor>);

#[derive(Debug)]
struct Auditor {
    policy: Policy,
    backends: Arc<Backends>,
    sources: Sources,
    version: KubernetesVersion,
}

/// Numbers of events since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AuditCounts {
    /// Events of all requests.
    pub events: u64,
    /// Events that the log file does not contain, because it could not be written in time.
    pub lost_by_log: u64,
    /// Events that the webhook did not accept in time.
    pub lost_by_webhook: u64,
}

/// Audit settings that can't be used.
#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    /// The policy file is missing or invalid.
    #[error(transparent)]
    Policy(#[from] PolicyError),
    /// A backend can't start.
    #[error(transparent)]
    Backend(#[from] BackendError),
}

impl Audit {
    /// Starts the backends. Without a policy or a backend, no request is audited.
    ///
    /// # Errors
    /// [`AuditError`]
    pub fn start(
        config: &AuditConfig,
        egress: &EgressSelector,
        sources: Sources,
        version: KubernetesVersion,
    ) -> Result<Audit, AuditError> {
        let Some(file) = &config.policy_file else { return Ok(Audit(None)) };
        let policy = Policy::load(file)?;
        if config.log.is_none() && config.webhook.is_none() {
            return Ok(Audit(None));
        }

        let backends = Arc::new(Backends::start(config, egress, sources)?);
        Ok(Audit(Some(Auditor { policy, backends, sources, version })))
    }

    /// Whether any request may be audited.
    pub fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    /// Opens the record of a request; `None` if the policy excludes it. `user` is the authenticated user,
    /// before any impersonation, and `None` if authentication failed.
    pub fn open(&self, request: &mut Received, user: Option<&User>) -> Option<Box<AuditRecord>> {
        if !self.is_enabled() {
            return None;
        }

        let record = self.open_request(&AuditedRequest::from(&*request), user)?;
        request.audit = Some(record.context());
        Some(record)
    }

    /// Like [`open`](Self::open), also for a request that the server makes itself.
    pub fn open_request(
        &self,
        request: &AuditedRequest<'_>,
        user: Option<&User>,
    ) -> Option<Box<AuditRecord>> {
        let auditor = self.0.as_ref()?;
        let detail = auditor.policy.evaluate(user, request.info);
        record::count_level(detail.as_ref().map_or(Level::None, |detail| detail.level));

        let Some(detail) = detail else {
            request.annotations.disable();
            return None;
        };

        let backends = Arc::clone(&auditor.backends);
        Some(Box::new(AuditRecord::new(backends, auditor.sources, auditor.version, detail, request, user)))
    }

    /// Opens the record of a get or list that `request` has made through another URL, so that the rules for the resource
    /// apply to it. Its events have the audit ID and the URL of `request`. `user` is the one as whom that acts.
    pub fn open_read(
        &self,
        request: &Received,
        user: &User,
        read: &RequestInfo,
        is_allowed: bool,
    ) -> Option<Box<AuditRecord>> {
        let annotations = Arc::new(AuditAnnotations::enabled());
        annotations.add("authorization.k8s.io/decision", || if is_allowed { "allow" } else { "forbid" });
        let audited = AuditedRequest {
            info: read,
            annotations: &annotations,
            latency: None,
            ..AuditedRequest::from(request)
        };

        let Some(client) = &user.impersonator else { return self.open_request(&audited, Some(user)) };
        let record = self.open_request(&audited, Some(&client.user))?;
        // The right `impersonate-on:user-info:VERB` belongs to the constraint `impersonate:user-info`.
        let prefix = client.constraint.as_ref().map_or("", |constraint| constraint.verb_prefix);
        record.context().record_impersonation(user, &prefix.trim_end_matches(':').replacen("-on:", ":", 1));
        Some(record)
    }

    /// Level that the policy gives a request; `None` if audit logging is disabled.
    pub fn level(&self, request: &Received, user: Option<&User>) -> Option<&'static str> {
        let detail = self.0.as_ref()?.policy.evaluate(user, &request.info);
        let level = detail.map_or(Level::None, |detail| detail.level);
        Some(level.as_str())
    }

    /// All zero if audit logging is disabled.
    pub fn counts(&self) -> AuditCounts {
        self.0.as_ref().map(|auditor| auditor.backends.counts()).unwrap_or_default()
    }

    /// Waits until all events are stored, for some seconds at most. Later events are lost.
    pub async fn shutdown(&self) {
        if let Some(auditor) = &self.0 {
            auditor.backends.shutdown().await;
        }
    }
}
