//! State of a request across the two rounds of mutating admission.
//!
//! Upstream: mutating.webhookReinvokeContext, mutating.policyReinvokeContext

use crate::AdmissionRequest;
use pintle_meta::{Object, ObjectMut, Str, Value};
use pintle_schema::managed_fields::{ManagedFields, RequestedFields};
use pintle_schema::object_meta;

/// The rounds of mutating admission. There is a second one if a policy or webhook has changed the object in
/// the first.
#[derive(Debug)]
pub(crate) struct Reinvocation {
    /// Names of a policy, its binding, and the namespace and name of its parameters.
    pub(super) policies: Invocations<[Str; 4]>,
    /// Positions of webhooks.
    pub(super) webhooks: Invocations<usize>,
    /// The managed fields before the first round.
    managed_fields: Option<Value>,
}

/// Which policies, or which webhooks, run again: those with the reinvocation policy IfNeeded after which the
/// object changed.
#[derive(Debug, Default)]
pub(super) struct Invocations<K> {
    is_second_round: bool,
    has_changed: bool,
    /// Those that have seen the current object.
    current: Vec<K>,
    outdated: Vec<K>,
    /// The object after the last of them.
    output: Value,
}

impl Reinvocation {
    pub(crate) fn new(object: &Value) -> Reinvocation {
        let managed_fields = object.metadata().and_then(|metadata| metadata.get("managedFields")).cloned();
        Reinvocation { policies: Invocations::default(), webhooks: Invocations::default(), managed_fields }
    }

    /// Returns whether there is a second round.
    pub(crate) fn begin_second_round(&mut self) -> bool {
        self.policies.is_second_round = true;
        self.webhooks.is_second_round = true;
        self.policies.has_changed || self.webhooks.has_changed
    }

    /// Puts the managed fields back if a webhook has broken them, as those do that were built with older
    /// types.
    ///
    /// Upstream: fieldmanager.managedFieldsValidatingAdmissionController
    pub(crate) fn restore_invalid_managed_fields(&self, request: &AdmissionRequest<'_>, object: &mut Value) {
        if object.meta_list("managedFields").is_empty()
            || matches!(ManagedFields::requested_by(object), RequestedFields::These(_))
        {
            return;
        }

        match &self.managed_fields {
            Some(before) => {
                object_meta::set_meta(request.attributes.schema, object, "managedFields", before.clone())
            }
            None => drop(object.remove_meta("managedFields")),
        }
        request.warnings.add(
            ".metadata.managedFields was in an invalid state after admission; this could be caused by an \
             outdated mutating admission controller; please fix your requests: an entry can't be decoded",
        );
    }
}

impl<K: PartialEq> Invocations<K> {
    /// Number of the round, from 0.
    pub(super) fn round(&self) -> usize {
        usize::from(self.is_second_round)
    }

    /// Notes the object with which they begin a round.
    pub(super) fn begin(&mut self, object: &Value) {
        if self.is_second_round && *object != self.output {
            self.changed();
        }
    }

    /// Notes the object with which they end a round.
    pub(super) fn end(&mut self, object: &Value) {
        self.output = object.clone();
    }

    pub(super) fn is_due(&self, key: &K) -> bool {
        !self.is_second_round || self.outdated.contains(key)
    }

    /// Notes that one with the reinvocation policy IfNeeded has seen the current object.
    pub(super) fn invoked(&mut self, key: K) {
        self.current.push(key);
    }

    pub(super) fn changed(&mut self) {
        self.has_changed = true;
        self.outdated.append(&mut self.current);
    }
}
