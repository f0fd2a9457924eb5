//! What admission plugins can look up besides the request, and how they report what is not a rejection.
//!
//! Plugins are synchronous, so an authorization check without a result interrupts them: it is evaluated, and the
//! plugins run again.

use super::{Rejection, WatchedResource};
use futures_util::future::BoxFuture;
use metrics::Counter;
use pintle_auth::{Attributes, Authorization, Decision, Evaluation};
use pintle_identity::User;
use pintle_meta::{GroupVersionKind, Status, Str, Value};
use pintle_resources::ResourceEndpoint;
use pintle_transport::WebhookError;
use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;

/// Call of another server.
pub type Call = BoxFuture<'static, CallResult>;

/// Response to a [`Call`], or why there is none.
pub type CallResult = Result<Value, WebhookError>;

/// Result of a plugin besides its decision. Plugins may run several times; only the findings of the last run
/// count.
#[derive(Debug)]
pub enum Finding {
    /// Warning for the client.
    Warning(String),
    /// Key and value of an audit annotation.
    Annotation(Cow<'static, str>, Cow<'static, str>),
    /// Metric to increment.
    Count(Counter),
}

/// Lister of objects that admission plugins depend on, in their storage version with defaults. For namespaced
/// resources it has only the request's namespace, or the Namespace that the request is about.
pub trait Lister {
    /// Object with this name.
    ///
    /// # Errors
    /// Watch cache and decoding errors.
    fn get(&self, kind: WatchedResource, name: &str) -> Result<Option<Arc<Value>>, Rejection>;

    /// All objects, sorted by name.
    ///
    /// # Errors
    /// Watch cache and decoding errors.
    fn all(&self, kind: WatchedResource) -> Result<Vec<Arc<Value>>, Rejection> {
        let (objects, _) = self.first(kind, usize::MAX)?;
        Ok(objects)
    }

    /// The first `limit` objects by name, and the number of all.
    ///
    /// # Errors
    /// Watch cache and decoding errors.
    fn first(&self, kind: WatchedResource, limit: usize) -> Result<(Vec<Arc<Value>>, usize), Rejection>;

    /// Resource whose objects have this kind.
    fn resource_of(&self, kind: &GroupVersionKind) -> Option<ResourceEndpoint>;

    /// Decision of the authorizers about another action of the user.
    ///
    /// # Errors
    /// A rejection that the plugin must return. The action is then evaluated, and the plugins run again.
    fn evaluate(&self, check: &AccessCheck) -> Result<Evaluation, Rejection>;

    /// Result of the call that `start` makes, which happens once for equal `request`s.
    ///
    /// # Errors
    /// A rejection that the plugin must return. The call is then awaited, and the plugins run again.
    fn call(&self, request: &Value, start: &dyn Fn() -> Call) -> Result<CallResult, Rejection>;

    /// Adds a warning, an audit annotation or a count. It takes effect if this run of the plugins is the
    /// last.
    fn report(&self, finding: Finding);
}

/// Action that the user of the request must be authorized for, besides the request itself.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AccessCheck {
    /// As in the rules of roles: `approve`, `delete`, ...
    pub verb: &'static str,
    /// API group, "" for core.
    pub group: Str,
    /// API version; `*` if none is meant.
    pub version: Str,
    /// Resource, which may exist in rules only.
    pub resource: String,
    /// Subresource, or "".
    pub subresource: Str,
    /// Namespace, or "".
    pub namespace: String,
    /// Object name, or "".
    pub name: String,
}

/// Checks for one request.
#[derive(Debug)]
pub(super) struct AccessChecks<'a> {
    authorization: &'a Authorization,
    user: &'a User,
    evaluated: HashMap<AccessCheck, Evaluation>,
    /// The checks that interrupted the plugins, in order.
    pending: RefCell<Vec<AccessCheck>>,
}

impl<'a> AccessChecks<'a> {
    pub(super) fn new(authorization: &'a Authorization, user: &'a User) -> AccessChecks<'a> {
        AccessChecks { authorization, user, evaluated: HashMap::new(), pending: RefCell::default() }
    }

    /// Result of a check. The error interrupts the plugins.
    pub(super) fn get(&self, check: &AccessCheck) -> Result<Evaluation, Rejection> {
        if let Some(evaluation) = self.evaluated.get(check) {
            return Ok(evaluation.clone());
        }

        self.pending.borrow_mut().push(check.clone());
        Err(Status::internal("an authorization check has no result yet").into())
    }

    /// Evaluates the checks that interrupted the plugins, until one is not allowed. Returns whether there
    /// were any.
    pub(super) async fn evaluate_pending(&mut self) -> bool {
        let pending = std::mem::take(self.pending.get_mut());
        if pending.is_empty() {
            return false;
        }

        for check in pending {
            let attributes = Attributes {
                version: &check.version,
                subresource: &check.subresource,
                namespace: &check.namespace,
                name: &check.name,
                ..Attributes::of_resource(self.user, check.verb, &check.group, &check.resource)
            };
            let evaluation = self.authorization.evaluate(&attributes).await;
            let is_allowed = evaluation.decision == Decision::Allow;

            self.evaluated.insert(check, evaluation);
            if !is_allowed {
                break;
            }
        }
        true
    }
}
