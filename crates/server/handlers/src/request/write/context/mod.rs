//! Context of one write, which its verb and all stages share: the request, its options and its trace.

pub(super) mod options;
pub(super) mod trace;

use super::stages::live::LiveObject;
use super::stages::namespace::TargetNamespace;
use crate::request::respond::{self, Negotiated, ResponseEncoder};
use crate::request::{flow_control, receive};
use crate::server::Server;
use bytes::Bytes;
use pintle_admission::{AdmissionRequest, Attributes, Operation};
use pintle_auth::Authorized;
use pintle_context::{
    AuditAnnotations, AuditContext, Evaluator, Query, RequestInfo, Stages, Tracer, Warnings,
};
use pintle_identity::User;
use pintle_meta::evaluation::Budget;
use pintle_meta::{GroupResource, Object, Status, Str, Value, names};
use pintle_resources::{ConversionTable, ResourceEndpoint};
use pintle_schema::resource::{NameRule, Storage};
use pintle_schema::validation::object_meta::NameCheck;
use pintle_schema::validation::{UserInfo, ValidationContext};
use pintle_storage::Urgency;
use pintle_transport::{Incoming, Response};
use pintle_watchcache::ResourceView;
use std::sync::{Arc, OnceLock};
use tokio::time::Instant;

/// Context of one write, for all stages.
#[derive(Clone)]
pub(crate) struct WriteContext {
    pub(super) server: Arc<Server>,
    pub(super) endpoint: ResourceEndpoint,
    /// `None` if the resource is not stored.
    pub(super) view: Option<ResourceView>,
    pub(super) query: Query,
    pub(super) head: Arc<http::request::Parts>,
    pub(super) deadline: Option<Instant>,
    /// Runs the schema and the rules of a CRD, and the expressions of admission.
    pub(super) evaluator: Evaluator,
    pub(super) namespace: Str,
    /// What a request that may create an object has found under that name. It holds for all attempts.
    pub(super) target_namespace: OnceLock<TargetNamespace>,
    /// The name in the URL; for a create that in its body, once it is decoded.
    pub(super) name: Str,
    /// Storage key of an object from a list. kube-apiserver accepts a few names that are not UTF-8.
    pub(super) listed_key: Option<Bytes>,
    /// The user for admission, and for checks that only qualify this write, such as `escalate`. As in kube-apiserver,
    /// a constraint of impersonation does not apply to them.
    pub(super) user: Arc<User>,
    /// The user with that constraint, for the checks that let the request do more than its verb says.
    pub(super) caller: Arc<User>,
    /// Empty for a write of the server.
    pub(super) audit_id: String,
    pub(super) origin: Origin,
    /// How long the write may wait for others in storage.
    pub(super) urgency: Urgency,
    /// Further conditions of the transaction. If one fails, the write ends with 409.
    pub(super) conditions: Vec<pintle_storage::Compare>,
    pub(super) info: RequestInfo,
    pub(super) negotiated: Negotiated,
    pub(super) warnings: Arc<Warnings>,
    pub(super) annotations: Arc<AuditAnnotations>,
    /// `None` if the request is not audited.
    pub(super) audit: Option<Arc<AuditContext>>,
    /// Times of the stages.
    pub(super) stages: Arc<Stages>,
    /// What the conversion webhook has returned for the field manager.
    pub(super) conversions: Arc<ConversionTable>,
}

/// Origin of a write. It does not follow from the user name, because a client may have any name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Client,
    /// A write of this server that policies and webhooks don't see: see `loopback::without_webhooks`.
    Loopback,
    /// Any other write of this server. Policies and webhooks see it, like one of a controller manager.
    Controller,
}

/// Creates the context of a write. Returns it with the unread body.
pub(super) fn begin(
    server: Arc<Server>,
    request: Authorized,
    endpoint: ResourceEndpoint,
    warnings: Arc<Warnings>,
) -> Result<(WriteContext, Incoming), Status> {
    let received = request.received;
    let negotiated = respond::negotiate(&received.head, false, endpoint.encodings())?;

    let ctx = WriteContext {
        evaluator: flow_control::evaluator(&server, &received),
        view: endpoint.storage_prefix().map(|prefix| server.storage.cache.resource(prefix)),
        namespace: if endpoint.is_namespaced() { received.info.namespace.clone() } else { Str::new() },
        target_namespace: OnceLock::new(),
        name: received.info.name.clone(),
        user: request.user.unconstrained(),
        caller: request.user,
        audit_id: received.audit_id,
        origin: Origin::Client,
        urgency: if received.usage.held.get().is_some() { Urgency::Patient } else { Urgency::Normal },
        listed_key: None,
        conditions: Vec::new(),
        info: received.info,
        server,
        endpoint,
        query: received.query,
        head: received.head,
        deadline: received.deadline,
        negotiated,
        warnings,
        audit: received.audit,
        annotations: received.annotations,
        stages: received.stages,
        conversions: Arc::default(),
    };
    trace::begin(&ctx);
    Ok((ctx, received.body))
}

impl WriteContext {
    pub(super) async fn read_body(&self, body: Incoming) -> Result<Bytes, Status> {
        self.stages.run("read body", receive::read_body(body, self.deadline)).await
    }

    pub(super) fn tracer(&self) -> Tracer<'_> {
        self.stages.tracer()
    }

    /// Records data for the audit events of the request.
    pub(super) fn record(&self, record: impl FnOnce(&AuditContext)) {
        if let Some(audit) = &self.audit {
            record(audit);
        }
    }

    /// Fails if the last audit event of the request is written already. That event may lack the object, so nothing may be stored.
    pub(super) fn check_audited(&self) -> Result<(), Status> {
        if self.audit.as_deref().is_some_and(|audit| audit.content().is_abandoned) {
            return Err(Status::timeout("request did not complete within requested timeout", 0));
        }
        Ok(())
    }

    pub(super) fn group_resource(&self) -> GroupResource {
        self.endpoint.group_resource()
    }

    /// How objects of this resource are stored.
    pub(super) fn storage(&self) -> Result<&Storage, Status> {
        self.endpoint.resource.storage.as_ref().ok_or_else(Status::method_not_allowed)
    }

    /// Entries of this resource in the watch cache.
    pub(super) fn view(&self) -> &ResourceView {
        self.view.as_ref().expect("only reviews have resources that are not stored")
    }

    /// The namespace of the request; `None` if it has none.
    pub(super) fn namespace(&self) -> Option<&str> {
        if self.namespace.is_empty() { None } else { Some(&self.namespace) }
    }

    /// Name of the subresource; "" for the resource itself.
    pub(super) fn subresource(&self) -> &str {
        self.endpoint.subresource().map_or("", |subresource| subresource.name.as_str())
    }

    /// Fields that a write of the whole object does not change. The status of a custom object is one only in
    /// versions with the subresource.
    pub(super) fn reset_fields(&self) -> &[Str] {
        let resource = &self.endpoint.resource;
        if resource.is_custom() && self.endpoint.version().subresource("status").is_none() {
            return &[];
        }
        if !resource.strategy.resets_field("", "status") {
            return &[];
        }
        &resource.flags.resets
    }

    /// The storage key of an object of this resource.
    pub(super) fn key(&self, name: &str) -> Bytes {
        match &self.listed_key {
            Some(key) => key.clone(),
            None => Bytes::from(self.view().key(self.namespace(), name)),
        }
    }

    /// Encoder for the negotiated format.
    pub(super) fn encoder(&self) -> Result<ResponseEncoder, Status> {
        ResponseEncoder::new(&self.server, &self.endpoint, self.negotiated.clone(), &self.query)
    }

    /// Response with the object in the negotiated format.
    pub(super) fn respond(&self, code: u16, object: Value) -> Result<Response, Status> {
        self.encoder()?.object(code, self.visible_document(object))
    }

    /// Like [`respond`](Self::respond), without a second encoding where the stored one will do.
    pub(super) fn respond_with_live(&self, code: u16, live: LiveObject) -> Result<Response, Status> {
        let encoder = self.encoder()?;
        if live.is_served_as_stored
            && let Some(response) = encoder.written(code, &live.stored, live.revision)
        {
            return Ok(response);
        }
        encoder.object(code, self.visible_document(live.object))
    }

    /// Document of an object without its hidden fields. kube-apiserver's subresources do not hide them.
    pub(super) fn visible_document(&self, mut object: Value) -> Value {
        if self.subresource().is_empty() {
            self.endpoint.resource.strategy.hide_fields(&mut object);
        }
        self.endpoint.document_of(object)
    }

    pub(super) fn not_found(&self) -> Status {
        Status::not_found(&self.group_resource(), &self.name)
    }

    /// The current time in the format of metadata.
    pub(super) fn now(&self) -> String {
        self.server.sources.timestamp()
    }

    /// This write as admission sees it.
    pub(super) fn admission_request<'a>(
        &'a self,
        operation: Operation<'a>,
        is_dry_run: bool,
    ) -> AdmissionRequest<'a> {
        let attributes = Attributes {
            operation,
            gates: self.server.config.feature_gates,
            version: &self.endpoint.version().name,
            resource: self.group_resource(),
            subresource: self.subresource(),
            schema: self.endpoint.document_schema(),
            namespace: &self.namespace,
            name: match operation {
                Operation::Update { old } | Operation::Delete { old } => old.name(),
                Operation::Create | Operation::Connect => &self.name,
            },
            user: &self.user,
            is_dry_run,
            is_loopback: self.is_loopback(),
        };

        AdmissionRequest {
            attributes,
            endpoint: &self.endpoint,
            options: self,
            deadline: self.deadline,
            evaluator: &self.evaluator,
            warnings: &self.warnings,
            annotations: &self.annotations,
            trace: self.tracer(),
            audits_objects: self.audit.as_deref().is_some_and(AuditContext::records_objects),
            served: self.server.served(),
            conversions: &self.server.apis.conversions,
            aggregation: &self.server.apis.aggregation,
        }
    }

    /// Context of this write for strategies and validation. Whoever validates a CRD or a custom object replaces its budget.
    pub(super) fn validation_context(&self) -> ValidationContext<'_> {
        ValidationContext {
            subresource: self.subresource(),
            now_unix_seconds: self.server.sources.unix_seconds(),
            user: UserInfo {
                name: &self.user.name,
                uid: &self.user.uid,
                groups: &self.user.groups,
                extra: &self.user.extra,
            },
            allow_privileged: self.server.config.allow_privileged,
            gates: self.server.config.feature_gates,
            namespaced: self.endpoint.is_namespaced(),
            name_check: self.name_check(),
            budget: Budget::UNLIMITED,
        }
    }

    fn name_check(&self) -> NameCheck {
        match self.endpoint.resource.flags.name {
            NameRule::Subdomain => names::name_is_dns_subdomain,
            NameRule::Label => names::name_is_dns_label,
            NameRule::Label1035 => names::name_is_dns1035_label,
            NameRule::PathSegment | NameRule::Custom => names::name_is_path_segment,
        }
    }
}
