//! A request in admission control: the attributes that plugins see, and all that policies and webhooks need besides.

use super::Rejection;
use pintle_config::FeatureGates;
use pintle_context::{AuditAnnotations, Evaluator, ObjectRef, Tracer, Warnings};
use pintle_identity::User;
use pintle_meta::{GroupResource, Object, Status, Value, names};
use pintle_resources::{Aggregation, Conversions, ResourceEndpoint, ServedResources};
use pintle_schema::Struct;
use std::sync::Arc;
use tokio::time::Instant;

/// Admission operation.
#[derive(Clone, Copy, Debug)]
pub enum Operation<'a> {
    /// Creates an object, or posts a document to a subresource.
    Create,
    /// Updates an object.
    Update {
        /// Object before the operation.
        old: &'a Value,
    },
    /// Deletes an object.
    Delete {
        /// Object before the operation.
        old: &'a Value,
    },
    /// Opens a connection (exec, attach, port-forward, proxy). The object holds its options.
    Connect,
}

impl Operation<'_> {
    /// Name in rules and reviews.
    pub(super) fn name(&self) -> &'static str {
        crate::metrics::ADMISSION_OPERATIONS[self.position()]
    }

    /// Position in the list CREATE, UPDATE, DELETE, CONNECT, for metrics.
    pub(super) fn position(&self) -> usize {
        match self {
            Operation::Create => 0,
            Operation::Update { .. } => 1,
            Operation::Delete { .. } => 2,
            Operation::Connect => 3,
        }
    }
}

/// Attributes of a request in admission control. Upstream: admission.Attributes
#[derive(Clone, Debug)]
pub struct Attributes<'a> {
    /// What the request does, with the old object if there is one.
    pub operation: Operation<'a>,
    /// Group and plural in the URL of the request.
    pub resource: GroupResource,
    /// API version of the request, without the group.
    pub version: &'a str,
    /// Subresource; "" for the object itself.
    pub subresource: &'a str,
    /// Schema of the object that plugins get: that of the request's version.
    pub schema: &'a Struct,
    /// Namespace; "" for cluster-scoped resources.
    pub namespace: &'a str,
    /// Name of the object as the client has sent it; "" for a name that is generated, and for the delete of a
    /// collection.
    pub name: &'a str,
    /// The user whom the request acts as, after impersonation.
    pub user: &'a User,
    /// Whether the request is a dry run: nothing is stored.
    pub is_dry_run: bool,
    /// Whether this is one of the few writes of the server itself that skip the policies and webhooks of the
    /// API.
    pub is_loopback: bool,
    /// Some plugins only act with a gate.
    pub gates: FeatureGates,
}

impl Attributes<'_> {
    /// Whether the request is for this resource, or for one of its subresources.
    pub fn is_about(&self, group: &str, plural: &str) -> bool {
        self.resource.resource == plural && self.resource.group == group
    }

    /// Also true for a POST to a subresource, such as an eviction.
    pub fn is_create(&self) -> bool {
        matches!(self.operation, Operation::Create)
    }

    /// Whether the request creates the object itself, and does not post to a subresource.
    pub(crate) fn creates_object(&self) -> bool {
        self.subresource.is_empty() && self.is_create()
    }

    /// Whether the request creates or updates the object itself, and not a subresource.
    pub fn writes_object(&self) -> bool {
        self.subresource.is_empty() && matches!(self.operation, Operation::Create | Operation::Update { .. })
    }

    /// Object before the operation; `None` for creates and connections.
    pub fn old(&self) -> Option<&Value> {
        match self.operation {
            Operation::Update { old } | Operation::Delete { old } => Some(old),
            Operation::Create | Operation::Connect => None,
        }
    }

    /// 403 for `object`, which may not have a name yet. `why` follows "is forbidden: ".
    pub fn forbid(&self, object: &Value, why: impl AsRef<str>) -> Rejection {
        let names = [self.name, object.name(), object.generate_name(), "Unknown"];
        let name = names.into_iter().find(|name| !name.is_empty()).unwrap_or_default();
        Status::forbidden(&self.resource, name, why.as_ref()).into()
    }
}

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
    /// Runs the expressions of policies and webhooks.
    pub evaluator: &'a Evaluator,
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
