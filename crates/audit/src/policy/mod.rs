//! Audit policy: which requests are audited, and how much of them is recorded.
//!
//! ```text
//! read (YAML or JSON, by the types in schema) > validation > rules
//! ```

mod read;
mod rule;
mod schema;
mod validation;

pub use read::PolicyError;

use pintle_context::RequestInfo;
use pintle_identity::User;
use rule::Rule;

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
