//! Authorization: runs after authentication, before the request reads any object.
//!
//! The first authorizer in the list that allows or denies a request decides. If none has an opinion, the
//! request is denied. Members of `system:masters` are allowed before the authorizers run.
//!
//! Authorizers that use objects of the cluster read the watch cache, which may be behind. They may allow a
//! request by that state, as in kube-apiserver, but a request is only rejected by current state: the
//! authorizers first catch up with storage, and decide again.

mod abac;
mod attributes;
mod authorizer;
mod configuration;
mod counted;
mod factory;
pub(crate) mod impersonation;
mod node;
pub(crate) mod rbac;
mod webhook;

#[cfg(test)]
mod tests;

pub use abac::{Abac, PolicyFileError};
pub use attributes::Attributes;
pub(crate) use authorizer::AlwaysAllow;
pub use authorizer::{AlwaysDeny, Authorizer, Decision, Evaluation, UserRules};
pub use configuration::{AuthorizationFile, AuthorizationFileError, ConfiguredAuthorizer};
pub use factory::{AuthorizerError, AuthorizerFactory};
pub use node::NodeAuthorizer;
pub use rbac::{PolicyRule, Rbac};
pub(crate) use webhook::Webhook;

use crate::metrics::{AuthorizationResult, record_authorization};
use crate::validity::Generation;
use crate::watches::{Grant, Watches};
use arc_swap::ArcSwap;
use impersonation::Acting;
use pintle_context::{Received, Sensitivity, Tracer, Verdict};
use pintle_identity::{ANONYMOUS, MASTERS, User};
use pintle_meta::Status;
use std::fmt;
use std::sync::Arc;

/// Audit annotation with the decision: `allow` or `forbid`.
const DECISION: &str = "authorization.k8s.io/decision";
/// Audit annotation with the reason of the decision.
const REASON: &str = "authorization.k8s.io/reason";

/// Authorizers, in order, and the open watches that they have allowed. They can be replaced while requests run.
///
/// Upstream: union.unionAuthzHandler
#[derive(Debug, Default)]
pub struct Authorization {
    authorizers: ArcSwap<Vec<Arc<dyn Authorizer>>>,
    generation: Generation,
    pub(crate) watches: Watches,
}

impl Authorization {
    /// The first of `authorizers` that has an opinion decides.
    pub fn new(authorizers: Vec<Arc<dyn Authorizer>>) -> Authorization {
        Authorization { authorizers: ArcSwap::from_pointee(authorizers), ..Authorization::default() }
    }

    /// Replaces all authorizers. Running checks end with the old ones.
    pub fn replace(&self, authorizers: Vec<Arc<dyn Authorizer>>) {
        self.authorizers.store(Arc::new(authorizers));
        self.generation.advance();
    }

    /// Decision of all authorizers. Under constrained impersonation, the action also needs the right of the client
    /// to do it as that user. Otherwise a request that it may send could reveal or do what it may not.
    pub async fn evaluate(&self, attributes: &Attributes<'_>) -> Evaluation {
        if let Some((client, verb)) = constraint(attributes) {
            let of_client = Attributes { user: client, verb: &verb, ..attributes.clone() };
            // Boxed, so that other requests don't reserve memory for it.
            let evaluation = Box::pin(self.evaluate_for_user(&of_client)).await;
            if evaluation.decision != Decision::Allow
                && !impersonation::has_legacy_right(self, attributes).await
            {
                return Evaluation { reason: of_client.forbidden(&evaluation.reason).message, ..evaluation };
            }
        }
        self.evaluate_for_user(attributes).await
    }

    pub(crate) async fn evaluate_for_user(&self, attributes: &Attributes<'_>) -> Evaluation {
        if attributes.user.is_in(MASTERS) {
            return Evaluation::allow("");
        }

        attributes.limit_validity(|validity| validity.require_generation(&self.generation));
        let authorizers = self.authorizers.load();
        let first = ask(&authorizers, attributes).await;
        // Anonymous users must not cause reads of storage.
        if first.decision != Decision::NoOpinion || attributes.user.name == ANONYMOUS {
            return first;
        }

        // Boxed, so that allowed requests don't reserve memory for it.
        Box::pin(ask_after_catching_up(&authorizers, attributes)).await.unwrap_or(first)
    }

    /// Whether an action is allowed by what the authorizers know now. Unlike [`evaluate`](Self::evaluate), a
    /// denial causes no read of storage, so a right that was just granted may be missed.
    pub async fn allows_now(&self, attributes: &Attributes<'_>) -> bool {
        if let Some((client, verb)) = constraint(attributes)
            && !self.allows_user_now(&Attributes { user: client, verb: &verb, ..attributes.clone() }).await
        {
            return false;
        }
        self.allows_user_now(attributes).await
    }

    async fn allows_user_now(&self, attributes: &Attributes<'_>) -> bool {
        if attributes.user.is_in(MASTERS) {
            return true;
        }

        let authorizers = self.authorizers.load();
        ask(&authorizers, attributes).await.decision == Decision::Allow
    }

    /// Rules of all authorizers that apply to a user in a namespace.
    pub async fn rules(&self, user: &User, namespace: &str) -> UserRules {
        let mut all = UserRules::default();
        let authorizers = self.authorizers.load();

        for authorizer in authorizers.iter() {
            let UserRules { rules, is_incomplete, errors } = authorizer.rules(user, namespace).await;
            all.rules.extend(rules);
            if is_incomplete {
                all.is_incomplete = true;
            }
            all.errors.extend(errors);
        }
        all
    }

    /// Checks that an action is allowed which the request needs besides its own.
    ///
    /// # Errors
    /// 403 with kube-apiserver's message; 500 if an authorizer failed and none allows the action.
    pub async fn check(&self, attributes: &Attributes<'_>) -> Result<(), Status> {
        self.check_traced(attributes, Tracer::default()).await
    }

    /// Like [`check`](Self::check), as a stage of a trace.
    ///
    /// # Errors
    /// As for `check`.
    pub async fn check_traced(&self, attributes: &Attributes<'_>, tracer: Tracer<'_>) -> Result<(), Status> {
        let evaluation = self.evaluate(attributes).await;
        self.trace(tracer, "second authorization", attributes, &evaluation);

        match evaluation.loaded()? {
            Evaluation { decision: Decision::Allow, .. } => Ok(()),
            Evaluation { error: Some(error), .. } => Err(Status::internal(error)),
            Evaluation { reason, .. } => Err(attributes.forbidden(&reason)),
        }
    }

    /// The 403 for an action that is not allowed. Unlike in [`check`](Self::check), the failure of an
    /// authorizer is a part of its message.
    ///
    /// Upstream: impersonation.checkAuthorization, resource.checkAuthorization
    ///
    /// # Errors
    /// 429 while an authorizer is loading.
    pub async fn denial(&self, attributes: &Attributes<'_>) -> Result<Option<Status>, Status> {
        let reason = match self.evaluate(attributes).await.loaded()? {
            Evaluation { decision: Decision::Allow, .. } => return Ok(None),
            Evaluation { error: Some(error), reason, .. } if reason.is_empty() => error,
            Evaluation { error: Some(error), reason, .. } => format!("{error}: {reason}"),
            Evaluation { reason, .. } => reason,
        };
        Ok(Some(attributes.forbidden(&reason)))
    }
}

/// The client that impersonates the user under a constraint, and the verb that it needs for this action.
fn constraint<'a>(attributes: &Attributes<'a>) -> Option<(&'a User, String)> {
    let impersonator = attributes.user.impersonator.as_ref()?;
    Some((
        &impersonator.user,
        format!("{}{}", impersonator.constraint.as_ref()?.verb_prefix, attributes.verb),
    ))
}

/// The first opinion of the authorizers that have caught up with storage.
async fn ask_after_catching_up(
    authorizers: &[Arc<dyn Authorizer>],
    attributes: &Attributes<'_>,
) -> Option<Evaluation> {
    let mut updated = Vec::with_capacity(authorizers.len());
    for authorizer in authorizers {
        let may_differ = authorizer.catch_up(attributes).await;
        if may_differ {
            updated.push(Arc::clone(authorizer));
        }
    }

    let evaluation = ask(&updated, attributes).await;
    if evaluation.decision == Decision::NoOpinion { None } else { Some(evaluation) }
}

/// The first opinion of an authorizer, or else the reasons and errors of all.
async fn ask(authorizers: &[Arc<dyn Authorizer>], attributes: &Attributes<'_>) -> Evaluation {
    let mut reasons = Vec::new();
    let mut errors = Vec::new();
    let mut is_loading = false;

    for authorizer in authorizers {
        let evaluation = authorizer.authorize(attributes).await;
        if !attributes.is_recheck() {
            authorizer.record(evaluation.decision);
        }
        if let (Some(inputs), Some(_)) = (attributes.inputs, &evaluation.error) {
            inputs.fail();
        }
        if evaluation.decision != Decision::NoOpinion {
            return evaluation;
        }

        if !evaluation.reason.is_empty() {
            reasons.push(evaluation.reason);
        }
        if let Some(error) = evaluation.error {
            errors.push(error);
        }
        if evaluation.is_loading {
            is_loading = true;
        }
    }

    let error = if errors.is_empty() { None } else { Some(pintle_meta::field::aggregate(errors)) };
    Evaluation { error, is_loading, ..Evaluation::no_opinion(reasons.join("\n")) }
}

/// Authorized request. Only [`authorize`] creates it.
#[derive(Debug)]
pub struct Authorized {
    /// Head of the request; its body is not read yet.
    pub received: Box<Received>,
    /// User as whom the request acts, after any impersonation.
    pub user: Arc<User>,
    /// `None` unless the request is a watch.
    pub(crate) watch: Option<Arc<Grant>>,
    _proof: (),
}

impl Authorized {
    /// See [`Received::again`].
    #[must_use]
    pub fn again(&self) -> Authorized {
        Authorized {
            received: Box::new(self.received.again()),
            user: Arc::clone(&self.user),
            watch: self.watch.clone(),
            _proof: (),
        }
    }
}

/// Why a request is not authorized.
#[derive(Debug)]
pub enum Unauthorized {
    /// 403; 429 while an authorizer is loading.
    Status(Status),
    /// An authorizer failed, and none allows the request: 500.
    Error(String),
}

/// Asks the authorizers about a request. Records their decision in its metrics, trace and audit event.
///
/// # Errors
/// [`Unauthorized`].
pub async fn authorize(authorization: &Authorization, request: Acting) -> Result<Authorized, Unauthorized> {
    let Acting { received, user, watch, .. } = request;
    let inputs = watch.as_ref().map(|watch| &watch.inputs);
    let attributes = Attributes { inputs, ..Attributes::of_request(&user, &received.info) };

    // Impersonation has checked the constraint for the request itself.
    let evaluation =
        pintle_calls::measure(authorization.evaluate_for_user(&attributes), |evaluation, duration| {
            record_authorization(evaluation.map_or(AuthorizationResult::Error, metric_result), duration);
        })
        .await;
    authorization.trace(received.stages.tracer(), "authorization", &attributes, &evaluation);

    match evaluation {
        Evaluation { decision: Decision::Allow, reason, .. } => {
            received.annotations.add(DECISION, || "allow");
            received.annotations.add(REASON, || reason);
            drop(attributes);
            Ok(Authorized { received, user, watch: watch.map(Arc::from), _proof: () })
        }
        Evaluation { error: Some(error), is_loading: true, .. } => {
            Err(Unauthorized::Status(Status::too_many_requests(error, 1)))
        }
        Evaluation { error: Some(error), .. } => {
            received.annotations.add(REASON, || "internal error");
            Err(Unauthorized::Error(error))
        }
        Evaluation { reason, .. } => {
            let status = attributes.forbidden(&reason);
            received.annotations.add(DECISION, || "forbid");
            received.annotations.add(REASON, || reason);
            Err(Unauthorized::Status(status))
        }
    }
}

fn metric_result(evaluation: &Evaluation) -> AuthorizationResult {
    match evaluation {
        Evaluation { decision: Decision::Allow, .. } => AuthorizationResult::Allowed,
        Evaluation { error: Some(_), .. } => AuthorizationResult::Error,
        Evaluation { decision: Decision::Deny, .. } => AuthorizationResult::Denied,
        Evaluation { decision: Decision::NoOpinion, .. } => AuthorizationResult::NoOpinion,
    }
}

/// What a user wants to do: `list pods in namespace a`. It is shown in the steps of authorization in the trace of a
/// request.
struct Action<'a>(&'a Attributes<'a>);

impl Authorization {
    /// Records a decision with its reason.
    fn trace(
        &self,
        tracer: Tracer<'_>,
        stage: &'static str,
        attributes: &Attributes<'_>,
        evaluation: &Evaluation,
    ) {
        if !tracer.is_on() {
            return;
        }

        let is_allowed = evaluation.decision == Decision::Allow;
        let mut step = tracer.report(stage, Action(attributes));
        step.verdict(if is_allowed { Verdict::Allowed } else { Verdict::Rejected });
        if attributes.user.is_in(MASTERS) {
            step.note(Sensitivity::None, format_args!("the group {MASTERS} needs no binding"));
            return;
        }

        let authorizers = self.authorizers.load();
        let is_explained =
            authorizers.iter().any(|authorizer| authorizer.explain(attributes, evaluation, &mut step));
        if is_explained {
            return;
        }

        if !evaluation.reason.is_empty() {
            step.note(Sensitivity::None, &evaluation.reason);
        } else if is_allowed {
            step.note(Sensitivity::None, "by an authorizer other than RBAC, which gives no reason");
        }
        if let Some(error) = &evaluation.error {
            step.note(Sensitivity::None, format_args!("an authorizer failed: {error}"));
        }
    }
}

impl fmt::Display for Action<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Action(attributes) = self;
        if !attributes.is_resource {
            return write!(f, "{} {}", attributes.verb, attributes.path);
        }

        write!(f, "{} {}", attributes.verb, attributes.qualified_resource())?;
        if !attributes.name.is_empty() {
            write!(f, " {}", attributes.name)?;
        }
        if !attributes.namespace.is_empty() {
            write!(f, " in namespace {}", attributes.namespace)?;
        }
        Ok(())
    }
}
