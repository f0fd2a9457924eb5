//! Writes: create, update, patch, apply, delete, and actions on pods. Each stage takes what the one before it
//! made, so that none can be left out; [`attempt`] has their order.
//!
//! ```text
//! handlers   create update patch apply delete/ actions/ reviews/
//! attempt    repeats the stages after a conflict
//! stages     decode metadata field_manager mutating_admission escalation allocator/ prepare validate
//!            validating_admission commit
//! ```

mod actions;
pub(crate) mod allocator;
mod apply;
mod attempt;
mod changed_crd;
mod commit;
pub(crate) mod controller;
mod create;
mod decode;
mod delete;
mod escalation;
mod field_manager;
mod live;
pub(crate) mod loopback;
pub(crate) mod managed_loopback;
mod metadata;
mod mutating_admission;
mod options;
mod patch;
mod prepare;
mod quota;
mod reviews;
mod scale;
#[cfg(test)]
mod tests;
mod trace;
mod update;
mod validate;
mod validating_admission;
mod workload;

pub(crate) use actions::{Action, act};
pub(crate) use reviews::{Review, review};

use super::receive;
use super::respond::{self, Negotiated, ResponseEncoder};
use crate::server::Server;
use bytes::Bytes;
use live::LiveObject;
use pintle_admission::{AdmissionRequest, Attributes, Operation};
use pintle_auth::Authorized;
use pintle_config::User;
use pintle_flowcontrol::cpu::yield_to_cohort;
use pintle_meta::{GroupResource, Object, Status, Str, Value, names};
use pintle_resources::{
    AuditAnnotations, AuditContext, ConversionTable, Query, RequestInfo, ResourceEndpoint, Stages, Tracer,
    Warnings,
};
use pintle_schema::resource::{NameRule, Storage, Verb};
use pintle_schema::validation::object_meta::NameCheck;
use pintle_schema::validation::{UserInfo, ValidationContext};
use pintle_transport::{Incoming, Response};
use pintle_watchcache::ResourceView;
use std::sync::Arc;
use tokio::time::Instant;

/// Context of one write, for all stages.
#[derive(Clone)]
struct WriteContext {
    server: Arc<Server>,
    endpoint: ResourceEndpoint,
    /// `None` if the resource is not stored.
    view: Option<ResourceView>,
    query: Query,
    head: Arc<http::request::Parts>,
    deadline: Option<Instant>,
    namespace: Str,
    /// The name in the URL; for a create that in its body, once it is decoded.
    name: Str,
    /// Storage key of an object from a list. kube-apiserver accepts a few names that are not UTF-8.
    listed_key: Option<Bytes>,
    user: Arc<User>,
    origin: Origin,
    /// Further conditions of the transaction. If one fails, the write ends with 409.
    conditions: Vec<pintle_storage::Compare>,
    info: RequestInfo,
    negotiated: Negotiated,
    warnings: Arc<Warnings>,
    annotations: Arc<AuditAnnotations>,
    /// `None` if the request is not audited.
    audit: Option<Arc<AuditContext>>,
    /// Times of the stages.
    stages: Arc<Stages>,
    /// What the conversion webhook has returned for the field manager.
    conversions: Arc<ConversionTable>,
}

/// Origin of a write. It does not follow from the user name, because a client may have any name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    Client,
    /// A write of this server that policies and webhooks don't see: see [`loopback::without_webhooks`].
    Loopback,
    /// Any other write of this server. Policies and webhooks see it, like one of a controller manager.
    Controller,
}

/// Handles a create, update, patch or delete.
///
/// # Errors
/// Those of the stages, with kube-apiserver's messages.
pub(crate) async fn write(
    server: Arc<Server>,
    request: Authorized,
    endpoint: ResourceEndpoint,
    verb: Verb,
    warnings: Arc<Warnings>,
) -> Result<Response, Status> {
    let (ctx, body) = begin(server, request, endpoint, warnings)?;

    // Boxed, so that other requests don't reserve memory for these large futures.
    match verb {
        Verb::Create => Box::pin(create::create(ctx, body)).await,
        Verb::Update => Box::pin(update::update(ctx, body)).await,
        Verb::Patch => Box::pin(patch::patch(ctx, body)).await,
        Verb::Delete => Box::pin(delete::delete(ctx, body)).await,
        _ => Box::pin(delete::delete_collection(ctx, body)).await,
    }
}

/// Creates the context of a write. Returns it with the unread body.
fn begin(
    server: Arc<Server>,
    request: Authorized,
    endpoint: ResourceEndpoint,
    warnings: Arc<Warnings>,
) -> Result<(WriteContext, Incoming), Status> {
    let received = request.received;
    let negotiated = respond::negotiate(&received.head, false, endpoint.encodings())?;

    let ctx = WriteContext {
        view: endpoint.storage_prefix().map(|prefix| server.cache.resource(prefix)),
        namespace: if endpoint.is_namespaced() { received.info.namespace.clone() } else { Str::new() },
        name: received.info.name.clone(),
        user: request.user,
        origin: Origin::Client,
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
    async fn read_body(&self, body: Incoming) -> Result<Bytes, Status> {
        let body = self.stages.run("read body", receive::read_body(body, self.deadline)).await?;
        workload::expect(body.len()).await;
        if matches!(self.info.verb.as_str(), "create" | "update" | "patch") {
            workload::expect_validation(&self.endpoint.resource, self.endpoint.version()).await;
        }

        yield_to_cohort().await;
        Ok(body)
    }

    fn tracer(&self) -> Tracer<'_> {
        self.stages.tracer()
    }

    /// Records data for the audit events of the request.
    fn record(&self, record: impl FnOnce(&AuditContext)) {
        if let Some(audit) = &self.audit {
            record(audit);
        }
    }

    fn group_resource(&self) -> GroupResource {
        self.endpoint.group_resource()
    }

    /// How objects of this resource are stored.
    fn storage(&self) -> Result<&Storage, Status> {
        self.endpoint.resource.storage.as_ref().ok_or_else(Status::method_not_allowed)
    }

    /// Entries of this resource in the watch cache.
    fn view(&self) -> &ResourceView {
        self.view.as_ref().expect("only reviews have resources that are not stored")
    }

    /// The namespace of the request; `None` if it has none.
    fn namespace(&self) -> Option<&str> {
        if self.namespace.is_empty() { None } else { Some(&self.namespace) }
    }

    /// Name of the subresource; "" for the resource itself.
    fn subresource(&self) -> &str {
        self.endpoint.subresource().map_or("", |subresource| subresource.name.as_str())
    }

    /// Fields that a write of the whole object does not change. The status of a custom object is one only in
    /// versions with the subresource.
    fn reset_fields(&self) -> &[Str] {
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
    fn key(&self, name: &str) -> Bytes {
        match &self.listed_key {
            Some(key) => key.clone(),
            None => Bytes::from(self.view().key(self.namespace(), name)),
        }
    }

    /// Encoder for the negotiated format.
    fn encoder(&self) -> Result<ResponseEncoder, Status> {
        ResponseEncoder::new(&self.server, &self.endpoint, self.negotiated.clone(), &self.query)
    }

    /// Response with the object in the negotiated format.
    fn respond(&self, code: u16, object: Value) -> Result<Response, Status> {
        self.encoder()?.object(code, self.visible_document(object))
    }

    /// Like [`respond`](Self::respond), without a second encoding where the stored one will do.
    fn respond_with_live(&self, code: u16, live: LiveObject) -> Result<Response, Status> {
        let encoder = self.encoder()?;
        if live.is_served_as_stored
            && let Some(response) = encoder.written(code, &live.stored, live.revision)
        {
            return Ok(response);
        }
        encoder.object(code, self.visible_document(live.object))
    }

    /// Document of an object without its hidden fields. kube-apiserver's subresources do not hide them.
    fn visible_document(&self, mut object: Value) -> Value {
        if self.subresource().is_empty() {
            self.endpoint.resource.strategy.hide_fields(&mut object);
        }
        self.endpoint.document_of(object)
    }

    fn not_found(&self) -> Status {
        Status::not_found(&self.group_resource(), &self.name)
    }

    /// The current time in the format of metadata.
    fn now(&self) -> String {
        self.server.sources.timestamp()
    }

    /// This write as admission sees it.
    fn admission_request<'a>(&'a self, operation: Operation<'a>, is_dry_run: bool) -> AdmissionRequest<'a> {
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
            warnings: &self.warnings,
            annotations: &self.annotations,
            trace: self.tracer(),
            audits_objects: self.audit.as_deref().is_some_and(AuditContext::records_objects),
            served: self.server.served(),
            conversions: &self.server.conversions,
            aggregation: &self.server.aggregation,
        }
    }

    /// Context of this write for strategies and validation.
    fn validation_context(&self) -> ValidationContext<'_> {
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
