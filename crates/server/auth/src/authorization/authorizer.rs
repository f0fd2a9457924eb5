//! Interface of authorizers, and the two that ignore the request.

use super::{Attributes, PolicyRule};
use futures_util::future::BoxFuture;
use pintle_context::Step;
use pintle_identity::User;
use pintle_meta::Status;

/// Decision of an authorizer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Decision {
    /// Allows the request. No other authorizer runs.
    Allow,
    /// Denies the request. No other authorizer runs.
    Deny,
    /// Leaves the decision to the next authorizer.
    #[default]
    NoOpinion,
}

/// Decision with its reason.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Evaluation {
    /// A request that no authorizer allows is rejected.
    pub decision: Decision,
    /// Reason for the client and the audit event, or "".
    pub reason: String,
    /// Failure of the authorizer.
    pub error: Option<String>,
    /// Whether the authorizer is still loading, so that the client should repeat the request.
    pub is_loading: bool,
    /// Whether RBAC allows the request, so that a trace can name the binding.
    pub is_allowed_by_rbac: bool,
}

impl Evaluation {
    /// Allows the request. `reason` is for the audit event.
    pub fn allow(reason: impl Into<String>) -> Evaluation {
        Evaluation { decision: Decision::Allow, reason: reason.into(), ..Evaluation::default() }
    }

    /// Leaves the decision to the next authorizer. If none allows the request, the client gets `reason`.
    pub fn no_opinion(reason: impl Into<String>) -> Evaluation {
        Evaluation { reason: reason.into(), ..Evaluation::default() }
    }

    /// Has no opinion because the authorizer failed.
    pub fn failed(error: impl Into<String>) -> Evaluation {
        Evaluation { error: Some(error.into()), ..Evaluation::default() }
    }

    /// Has no opinion yet, because the authorizer is still loading.
    pub fn loading(what: impl Into<String>) -> Evaluation {
        Evaluation { is_loading: true, ..Evaluation::failed(what) }
    }

    /// The evaluation, if no authorizer is still loading.
    ///
    /// # Errors
    /// 429, so that the client repeats the request.
    pub fn loaded(self) -> Result<Evaluation, Status> {
        match self {
            Evaluation { error: Some(error), is_loading: true, .. } => {
                Err(Status::too_many_requests(error, 1))
            }
            evaluation => Ok(evaluation),
        }
    }
}

/// Rules that apply to a user in a namespace.
///
/// Upstream: authorizer.RuleResolver
#[derive(Clone, Debug, Default)]
pub struct UserRules {
    /// In the order of the authorizers; they may overlap.
    pub rules: Vec<PolicyRule>,
    /// Whether there may be others, which the authorizer can't list.
    pub is_incomplete: bool,
    /// Why the rules are incomplete.
    pub errors: Vec<String>,
}

impl UserRules {
    /// No rules, because the authorizer can't list them.
    pub fn incomplete(why: impl Into<String>) -> UserRules {
        UserRules { rules: Vec::new(), is_incomplete: true, errors: vec![why.into()] }
    }
}

/// One entry of `--authorization-mode` or `--authorization-config`.
///
/// Upstream: authorizer.Authorizer
pub trait Authorizer: std::fmt::Debug + Send + Sync {
    /// Decision for one request.
    fn authorize<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation>;

    /// Records a result of [`authorize`](Self::authorize) in the metrics. It is a call of its own, because a future
    /// around the other one would cost each request an allocation.
    fn record(&self, _: Decision) {}

    /// Rules that apply to a user in a namespace.
    fn rules<'a>(&'a self, user: &'a User, namespace: &'a str) -> BoxFuture<'a, UserRules>;

    /// Catches up with storage, if the authorizer uses objects of the cluster for this request. Returns
    /// whether its decision may change.
    fn catch_up<'a>(&'a self, _: &'a Attributes<'a>) -> BoxFuture<'a, bool> {
        Box::pin(std::future::ready(false))
    }

    /// Adds to a trace what the authorizer knows about the final `evaluation` of a request. Returns whether
    /// that replaces its reason.
    fn explain(&self, _: &Attributes<'_>, _evaluation: &Evaluation, _: &mut Step<'_>) -> bool {
        false
    }
}

/// `--authorization-mode=AlwaysAllow`.
#[derive(Debug)]
pub(crate) struct AlwaysAllow;

/// `--authorization-mode=AlwaysDeny`.
#[derive(Debug)]
pub struct AlwaysDeny;

impl Authorizer for AlwaysAllow {
    fn authorize<'a>(&'a self, _: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation> {
        Box::pin(std::future::ready(Evaluation::allow("")))
    }

    fn rules<'a>(&'a self, _: &'a User, _: &'a str) -> BoxFuture<'a, UserRules> {
        let all = || vec!["*".into()];
        let resources =
            PolicyRule { verbs: all(), api_groups: all(), resources: all(), ..PolicyRule::default() };
        let paths = PolicyRule { verbs: all(), non_resource_urls: all(), ..PolicyRule::default() };

        Box::pin(std::future::ready(UserRules { rules: vec![resources, paths], ..UserRules::default() }))
    }
}

/// Has no opinion, as in kube-apiserver, so that a later authorizer can still allow the request.
impl Authorizer for AlwaysDeny {
    fn authorize<'a>(&'a self, _: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation> {
        Box::pin(std::future::ready(Evaluation::no_opinion("Everything is forbidden.")))
    }

    fn rules<'a>(&'a self, _: &'a User, _: &'a str) -> BoxFuture<'a, UserRules> {
        Box::pin(std::future::ready(UserRules::default()))
    }
}
