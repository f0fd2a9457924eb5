//! A request in admission control, with all that policies and webhooks need besides its attributes.

use super::Attributes;
use pintle_context::{AuditAnnotations, ObjectRef, Tracer, Warnings};
use pintle_meta::{GroupResource, Value, names};
use pintle_resources::{Aggregation, Conversions, ResourceEndpoint, ServedResources};
use std::sync::Arc;
use tokio::time::Instant;

/// What admission control gets of a write or a connection, besides the object.
pub struct AdmissionRequest<'a> {
    /// What plugins see.
    pub attributes: Attributes<'a>,
    /// Endpoint that the client sent the request to.
    pub endpoint: &'a ResourceEndpoint,
    /// `options` of AdmissionReviews, and `request.options` in expressions.
    pub options: &'a dyn OperationOptions,
    /// End of the time that the request may take.
    pub deadline: Option<Instant>,
    /// Warnings of the response.
    pub warnings: &'a Warnings,
    /// Annotations of the audit events.
    pub annotations: &'a AuditAnnotations,
    /// Each plugin, policy and webhook adds its step to it.
    pub trace: Tracer<'a>,
    /// Whether the audit level allows annotations with parts of the object.
    pub audits_objects: bool,
    /// For other versions of the resource, and for the kinds of parameters and owners.
    pub served: Arc<ServedResources>,
    /// Converts objects to the version of a policy's or webhook's rule.
    pub conversions: &'a Conversions,
    /// Extension servers, whose objects may be the parameters of policies.
    pub aggregation: &'a Aggregation,
}

/// Options of an operation, which are only turned into a document if a policy or webhook reads them.
pub trait OperationOptions: Sync {
    /// CreateOptions, UpdateOptions or DeleteOptions, as fits `attributes`.
    fn document(&self, attributes: &Attributes<'_>) -> Value;
}

/// For connections, which have no options besides their object.
impl OperationOptions for () {
    fn document(&self, _: &Attributes<'_>) -> Value {
        Value::Null
    }
}

impl AdmissionRequest<'_> {
    /// Records in the trace that a message may quote objects of this resource: the namespace of the request,
    /// the objects in it, or all of a cluster-scoped resource.
    pub(super) fn may_quote(&self, group: &str, plural: &str) {
        self.trace.quotes(|| {
            let resource = GroupResource::new(group, plural);
            let namespace = self.attributes.namespace;
            if plural == "namespaces" {
                return ObjectRef { resource, namespace: namespace.into(), name: namespace.into() };
            }

            let is_namespaced =
                self.served.preferred(group, plural).is_some_and(|found| found.is_namespaced());
            let namespace = if is_namespaced { namespace } else { "" };
            ObjectRef { resource, namespace: namespace.into(), name: "".into() }
        });
    }

    /// Adds an audit annotation whose key comes from a webhook or policy, unless the key is invalid.
    pub(super) fn annotate(&self, key: &str, value: impl FnOnce() -> String) {
        if key.contains('/') && names::qualified_name(key).is_empty() {
            self.annotations.add(key, value);
        } else {
            tracing::debug!(key, "audit annotation dropped: its key is not a qualified name");
        }
    }
}

impl std::fmt::Debug for AdmissionRequest<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AdmissionRequest")
            .field("resource", &self.attributes.resource)
            .finish_non_exhaustive()
    }
}
