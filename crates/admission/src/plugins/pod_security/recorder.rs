//! Metrics of the admission plugin PodSecurity.
//!
//! Upstream: k8s.io/pod-security-admission/metrics

use metrics::{Counter, Label, counter};
use pintle_catalog::pod_security::{Level, Mode, Standard, Version};

/// Counters for one request.
#[derive(Clone, Copy, Debug)]
pub(super) struct PodSecurityRecorder<'a> {
    /// Whether the request is a create; otherwise it is an update.
    pub(super) is_create: bool,
    /// Whether the object is a pod, and not a workload.
    pub(super) is_pod: bool,
    /// Subresource of the request, or empty.
    pub(super) subresource: &'a str,
    /// Newest version that gets a label of its own. Users choose versions, so later ones share a label.
    pub(super) newest: Version,
}

impl PodSecurityRecorder<'_> {
    /// Counter of evaluations with this mode, standard and decision.
    pub(super) fn evaluation(&self, mode: Mode, standard: Standard, is_allowed: bool) -> Counter {
        let version = match standard.version {
            _ if standard.level == Level::Privileged => Label::new("policy_version", "latest"),
            Version::Latest => Label::new("policy_version", "latest"),
            version if version > self.newest => Label::new("policy_version", "future"),
            version => Label::new("policy_version", version.to_string()),
        };

        let own = [
            Label::new("decision", if is_allowed { "allow" } else { "deny" }),
            Label::new("mode", mode.as_str()),
            Label::new("policy_level", standard.level.as_str()),
            version,
        ];
        counter!("pod_security_evaluations_total", self.labels(own))
    }

    /// Counter of requests that are exempt from the checks.
    pub(super) fn exemption(&self) -> Counter {
        counter!("pod_security_exemptions_total", self.labels([]))
    }

    /// Counter of evaluations in namespaces with invalid labels.
    pub(super) fn error(&self) -> Counter {
        counter!("pod_security_errors_total", self.labels([Label::new("fatal", "false")]))
    }

    fn labels(&self, own: impl IntoIterator<Item = Label>) -> Vec<Label> {
        let common = [
            Label::new("request_operation", if self.is_create { "create" } else { "update" }),
            Label::new("resource", if self.is_pod { "pod" } else { "controller" }),
            Label::new("subresource", self.subresource.to_owned()),
        ];
        own.into_iter().chain(common).collect()
    }
}
