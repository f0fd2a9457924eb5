//! Rules of an audit policy.

use super::AuditDetail;
use pintle_context::{RequestInfo, path_matches};
use pintle_identity::User;
use pintle_meta::Str;

/// Rule: which requests it matches, and how they are audited. An empty list matches everything.
///
/// Upstream: audit.PolicyRule
#[derive(Debug)]
pub(super) struct Rule {
    pub(super) detail: AuditDetail,
    pub(super) users: Vec<Str>,
    pub(super) groups: Vec<Str>,
    pub(super) verbs: Vec<Str>,
    pub(super) resources: Vec<GroupResources>,
    /// "" is the namespace of cluster-scoped resources.
    pub(super) namespaces: Vec<Str>,
    pub(super) non_resource_urls: Vec<Str>,
}

/// Resources of an API group.
///
/// Upstream: audit.GroupResources
#[derive(Debug)]
pub(super) struct GroupResources {
    /// API group; "" is core, and `*` matches all.
    pub(super) group: Str,
    /// `pods`, `pods/log`, `pods/*`, `*/scale` or `*`.
    pub(super) resources: Vec<Str>,
    /// Names of objects; empty for all.
    pub(super) names: Vec<Str>,
}

impl Rule {
    /// Whether the rule matches a request. A rule with users or groups matches no failed login.
    ///
    /// Upstream: policy.ruleMatches
    pub(super) fn matches(&self, user: Option<&User>, info: &RequestInfo) -> bool {
        if !self.matches_user(user) {
            return false;
        }
        if !self.verbs.is_empty() && !has(&self.verbs, &info.verb) {
            return false;
        }

        if !self.namespaces.is_empty() || !self.resources.is_empty() {
            return info.is_resource && self.matches_resource(info);
        }
        if !self.non_resource_urls.is_empty() {
            return !info.is_resource
                && self.non_resource_urls.iter().any(|url| path_matches(url, &info.path));
        }
        true
    }

    fn matches_user(&self, user: Option<&User>) -> bool {
        let Some(user) = user else { return self.users.is_empty() && self.groups.is_empty() };

        if !self.users.is_empty() && !has(&self.users, &user.name) {
            return false;
        }
        self.groups.is_empty() || user.groups.iter().any(|group| has(&self.groups, group))
    }

    /// Upstream: policy.ruleMatchesResource
    fn matches_resource(&self, info: &RequestInfo) -> bool {
        if !self.namespaces.is_empty() && !has(&self.namespaces, &info.namespace) {
            return false;
        }
        self.resources.is_empty() || self.resources.iter().any(|resources| resources.matches(info))
    }
}

impl GroupResources {
    fn matches(&self, info: &RequestInfo) -> bool {
        if self.group != "*" && self.group != info.group {
            return false;
        }
        if self.resources.is_empty() {
            return true;
        }

        let matches_name = self.names.is_empty() || has(&self.names, &info.name);
        matches_name && self.resources.iter().any(|pattern| resource_matches(pattern, info))
    }
}

/// Whether `pattern` names the resource or subresource of a request. Unlike in the rules of a role, `pods/*`
/// matches the resource `pods` itself, too.
fn resource_matches(pattern: &str, info: &RequestInfo) -> bool {
    if pattern == "*" {
        return true;
    }

    let resource = info.resource.as_str();
    let subresource = info.subresource.as_str();
    match pattern.split_once('/') {
        None => subresource.is_empty() && pattern == resource,
        Some((named, "*")) if named == resource => true,
        Some((named, below)) => {
            !subresource.is_empty() && below == subresource && (named == "*" || named == resource)
        }
    }
}

fn has(list: &[Str], text: &str) -> bool {
    list.iter().any(|item| item == text)
}
