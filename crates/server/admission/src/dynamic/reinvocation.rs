//! State of a request across the two rounds of mutating admission.
//!
//! Upstream: mutating.webhookReinvokeContext, mutating.policyReinvokeContext

use crate::{AdmissionRequest, Attributes};
use pintle_meta::field::go_quote;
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
    /// Whether this request has set a time in the managed fields of a built-in object.
    has_new_time: bool,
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
    pub(crate) fn new(attributes: &Attributes<'_>, object: &Value) -> Reinvocation {
        let entries = object.meta_list("managedFields");
        let old_entries = attributes.old().map(|old| old.meta_list("managedFields")).unwrap_or_default();
        let is_new = |entry: &Value| entry.get("time").is_some() && !old_entries.contains(entry);

        Reinvocation {
            policies: Invocations::default(),
            webhooks: Invocations::default(),
            managed_fields: object.metadata().and_then(|metadata| metadata.get("managedFields")).cloned(),
            has_new_time: !attributes.schema.is_open() && entries.iter().any(is_new),
        }
    }

    /// Whether the next patch counts as a change, whatever it does. kube-apiserver has a new time of the
    /// managed fields in nanoseconds, until the first patch takes the object through JSON.
    pub(super) fn patch_truncates_time(&self) -> bool {
        self.has_new_time && !self.policies.has_changed && !self.webhooks.has_changed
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
            || matches!(ManagedFields::requested_by(object), RequestedFields::Entries(_))
        {
            return;
        }

        let mut entries = object.meta_list("managedFields").iter().enumerate();
        let why = entries.find_map(|(at, entry)| entry_error(at, entry));
        let why = why.as_deref().unwrap_or("error decoding versioned set");
        request.warnings.add(format!(
            ".metadata.managedFields was in an invalid state after admission; this could be caused by an \
             outdated mutating admission controller; please fix your requests: {why}"
        ));

        if let Some(before) = &self.managed_fields {
            object_meta::set_meta(request.attributes.schema, object, "managedFields", before.clone());
        } else {
            object.remove_meta("managedFields");
        }
    }
}

/// What is wrong with an entry of the managed fields, apart from its set of fields.
///
/// Upstream: internal.DecodeManagedFields
fn entry_error(at: usize, entry: &Value) -> Option<String> {
    if !matches!(entry.text_at(&["operation"]), "Apply" | "Update") {
        return Some("operation must be `Apply` or `Update`".to_owned());
    }
    if entry.text_at(&["apiVersion"]).is_empty() {
        return Some("apiVersion must not be empty".to_owned());
    }
    match entry.text_at(&["fieldsType"]) {
        "FieldsV1" => None,
        "" => Some(format!("missing fieldsType in managed fields entry {at}")),
        other => Some(format!("invalid fieldsType {} in managed fields entry {at}", go_quote(other))),
    }
}

impl<K: PartialEq> Invocations<K> {
    /// Number of the round, from 0.
    pub(super) fn round(&self) -> usize {
        if self.is_second_round { 1 } else { 0 }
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
