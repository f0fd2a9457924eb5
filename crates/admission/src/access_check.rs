//! Authorization checks of admission plugins. Plugins are synchronous, so a check without a result interrupts
//! them: it is evaluated, and the plugins run again.

use super::Rejection;
use pintle_auth::{Attributes, Authorization, Decision, Evaluation};
use pintle_identity::User;
use pintle_meta::{Status, Str};
use std::cell::RefCell;
use std::collections::HashMap;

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
