//! Audit policy: which requests are audited, and how much of them is recorded.
//!
//! ```text
//! read (YAML or JSON, by the types in schema) > validation > rules > unmatched
//! ```

mod read;
mod schema;
mod unmatched;
mod validation;

pub use read::PolicyError;

use pintle_context::{RequestInfo, path_matches};
use pintle_identity::User;
use pintle_meta::Str;

/// Audit policy.
///
/// Upstream: policy.policyRuleEvaluator
#[derive(Debug)]
pub(crate) struct Policy {
    rules: Vec<Rule>,
}

/// What the events of a request contain, and which of them are recorded.
///
/// Upstream: audit.RequestAuditConfig
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AuditDetail {
    /// Never [`Level::None`] for a request that is audited.
    pub level: Level,
    /// Stages without an event.
    pub omitted: Stages,
    /// Whether objects are recorded without their managed fields.
    pub(crate) omits_managed_fields: bool,
}

/// Audit level. Each level includes what the ones before it record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Level {
    /// Nothing is recorded.
    None,
    /// User, verb, resource and status.
    Metadata,
    /// Also the object or patch of the request.
    Request,
    /// Also the object of the response.
    RequestResponse,
}

/// Stage of a request at which an event is recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The user is known, and nothing else has been done.
    RequestReceived,
    /// The headers of the response are ready. Only long-running requests have this stage.
    ResponseStarted,
    /// The response is complete.
    ResponseComplete,
    /// The request panicked.
    Panic,
}

/// Set of stages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stages(u8);

impl Policy {
    /// How a request is audited by the first rule that matches it; `None` if it is not. `user` is the
    /// authenticated user, before any impersonation, and `None` if authentication failed.
    ///
    /// Upstream: policy.EvaluatePolicyRule
    pub(crate) fn evaluate(&self, user: Option<&User>, info: &RequestInfo) -> Option<AuditDetail> {
        let rule = self.rules.iter().find(|rule| rule.matches(user, info))?;
        if rule.detail.level == Level::None { None } else { Some(rule.detail) }
    }
}

impl Level {
    const ALL: [Level; 4] = [Level::None, Level::Metadata, Level::Request, Level::RequestResponse];

    /// Name in policies and events.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Level::None => "None",
            Level::Metadata => "Metadata",
            Level::Request => "Request",
            Level::RequestResponse => "RequestResponse",
        }
    }
}

impl Stage {
    const ALL: [Stage; 4] =
        [Stage::RequestReceived, Stage::ResponseStarted, Stage::ResponseComplete, Stage::Panic];

    /// Name in policies and events.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Stage::RequestReceived => "RequestReceived",
            Stage::ResponseStarted => "ResponseStarted",
            Stage::ResponseComplete => "ResponseComplete",
            Stage::Panic => "Panic",
        }
    }
}

impl Stages {
    /// Whether `stage` is in the set.
    pub(crate) fn has(self, stage: Stage) -> bool {
        self.0 & Stages::bit(stage) != 0
    }

    /// Stages of either set.
    #[must_use]
    pub(crate) fn union(self, other: Stages) -> Stages {
        Stages(self.0 | other.0)
    }

    fn bit(stage: Stage) -> u8 {
        1 << stage as u8
    }
}

impl FromIterator<Stage> for Stages {
    fn from_iter<I: IntoIterator<Item = Stage>>(stages: I) -> Stages {
        let mut bits = 0;
        for stage in stages {
            bits |= Stages::bit(stage);
        }
        Stages(bits)
    }
}

/// Rule: which requests it matches, and how they are audited. An empty list matches everything.
///
/// Upstream: audit.PolicyRule
#[derive(Debug)]
struct Rule {
    detail: AuditDetail,
    users: Vec<Str>,
    groups: Vec<Str>,
    verbs: Vec<Str>,
    resources: Vec<GroupResources>,
    /// "" is the namespace of cluster-scoped resources.
    namespaces: Vec<Str>,
    non_resource_urls: Vec<Str>,
}

/// Resources of an API group.
///
/// Upstream: audit.GroupResources
#[derive(Debug)]
struct GroupResources {
    /// API group; "" is core, and `*` matches all.
    group: Str,
    /// `pods`, `pods/log`, `pods/*`, `*/scale` or `*`.
    resources: Vec<Str>,
    /// Names of objects; empty for all.
    names: Vec<Str>,
}

impl Rule {
    /// Whether the rule matches a request. A rule with users or groups matches no failed login.
    ///
    /// Upstream: policy.ruleMatches
    fn matches(&self, user: Option<&User>, info: &RequestInfo) -> bool {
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
