//! The variable `authorizer` of expressions. Expressions can't wait, so a check that has no decision yet gets
//! a preliminary one; then the authorizers decide, and the evaluation is repeated.

use super::context::AdmissionContext;
use parking_lot::Mutex;
use pintle_auth::{Attributes, Decision};
use pintle_cel::{self as cel, Authorizer, ResourceAttributes};
use pintle_identity::{User, service_account};
use pintle_meta::evaluation::Budget;
use pintle_meta::{FieldSelector, LabelSelector, Status};
use std::sync::{Arc, OnceLock};

/// Checks of one request. Each is decided once.
#[derive(Debug, Default)]
pub(super) struct AuthorizerChecks(OnceLock<Arc<Mutex<Checks>>>);

#[derive(Debug, Default)]
struct Checks {
    decided: Vec<(Check, cel::Decision)>,
    /// The first check without a decision. Later ones may only have been reached because of its preliminary
    /// decision.
    pending: Option<Check>,
}

#[derive(Clone, Debug, PartialEq)]
struct Check {
    /// Namespace and name, if the check is not about the user of the request.
    service_account: Option<(String, String)>,
    verb: String,
    target: CheckTarget,
}

#[derive(Clone, Debug, PartialEq)]
enum CheckTarget {
    Resource(ResourceAttributes),
    Path(String),
}

impl AuthorizerChecks {
    pub(super) fn authorizer(&self) -> Authorizer {
        let checks = Arc::clone(self.0.get_or_init(Arc::default));
        let authorize = move |authorizer: &Authorizer, attributes: &cel::Attributes<'_>| {
            let (target, verb) = match *attributes {
                cel::Attributes::Resource(resource, verb) => (CheckTarget::Resource(resource.clone()), verb),
                cel::Attributes::Path(path, verb) => (CheckTarget::Path(path.to_owned()), verb),
            };
            let check =
                Check { service_account: authorizer.service_account.clone(), verb: verb.to_owned(), target };

            let mut checks = checks.lock();
            if let Some((_, decision)) = checks.decided.iter().find(|(decided, _)| *decided == check) {
                return decision.clone();
            }
            checks.pending.get_or_insert(check);
            cel::Decision::default()
        };
        Authorizer { service_account: None, authorize: Arc::new(authorize) }
    }
}

impl AdmissionContext<'_> {
    /// Repeats `evaluate` until it has used no preliminary decision. The cost limits bound the number of
    /// checks.
    ///
    /// # Errors
    /// 429 if the server has no capacity for the evaluation. No failure policy applies to that.
    pub(super) async fn with_decisions<T>(&self, evaluate: impl Fn(Budget<'_>) -> T) -> Result<T, Status> {
        loop {
            let outcome = self.request.evaluator.run(&evaluate).await?;
            let Some(checks) = self.checks.0.get() else { return Ok(outcome) };
            let Some(check) = checks.lock().pending.take() else { return Ok(outcome) };

            let decision = Box::pin(self.decide(&check)).await;
            checks.lock().decided.push((check, decision));
        }
    }

    async fn decide(&self, check: &Check) -> cel::Decision {
        let account = check.service_account.as_ref().map(|(namespace, name)| User {
            name: service_account::user_name(namespace, name),
            groups: service_account::groups(namespace),
            ..User::default()
        });
        let user = account.as_ref().unwrap_or(self.request.attributes.user);

        let attributes = match &check.target {
            CheckTarget::Path(path) => Attributes {
                is_resource: false,
                path,
                version: "",
                ..Attributes::of_resource(user, &check.verb, "", "")
            },
            CheckTarget::Resource(resource) => Attributes {
                version: "*",
                subresource: &resource.subresource,
                namespace: &resource.namespace,
                name: &resource.name,
                // Without an invalid selector the check is about more objects, so it can't allow too much.
                field_selector: FieldSelector::parse(&resource.field_selector)
                    .map_or(Vec::new(), |all| all.requirements().to_vec()),
                label_selector: LabelSelector::parse(&resource.label_selector)
                    .map_or(Vec::new(), |all| all.requirements().to_vec()),
                ..Attributes::of_resource(user, &check.verb, &resource.group, &resource.resource)
            },
        };

        let evaluation = self.cluster.authorization.evaluate(&attributes).await;
        cel::Decision {
            allowed: evaluation.decision == Decision::Allow,
            reason: evaluation.reason,
            error: evaluation.error,
        }
    }
}
