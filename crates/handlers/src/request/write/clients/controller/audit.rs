//! Audit events of a controller's write, as if kube-controller-manager had sent it from this host.

use crate::request::respond;
use crate::request::write::context::WriteContext;
use http::Method;
use pintle_audit::{AuditRecord, AuditedRequest};
use pintle_context::{AuditAnnotations, RequestInfo};
use pintle_meta::{Status, Value};
use std::net::Ipv4Addr;
use std::sync::Arc;

/// Write between its first and its last audit event.
pub(super) struct AuditedWrite {
    /// `None` if the write is not audited.
    record: Option<Box<AuditRecord>>,
    /// Status code of a success.
    code: u16,
}

impl AuditedWrite {
    /// Emits the first event, and lets the stages of `ctx` record data. `name` is "" for a create.
    ///
    /// # Errors
    /// 500 if a backend in the mode `blocking-strict` does not store the event, or the deadline passes.
    pub(super) async fn begin(
        ctx: &mut WriteContext,
        method: &Method,
        name: &str,
    ) -> Result<AuditedWrite, Status> {
        let code = if method == Method::POST { 201 } else { 200 };
        let Some(mut record) = open(ctx, method, name)? else {
            return Ok(AuditedWrite { record: None, code });
        };

        ctx.audit = Some(record.context());
        record.request_received().await.map_err(|error| Status::internal(error.to_string()))?;
        Ok(AuditedWrite { record: Some(record), code })
    }

    /// Emits the last event, and returns `outcome`.
    pub(super) async fn end(
        self,
        ctx: &WriteContext,
        outcome: Result<Value, Status>,
    ) -> Result<Value, Status> {
        if let Some(record) = self.record {
            let response = outcome.clone().and_then(|object| ctx.respond(self.code, object));
            let response = response.unwrap_or_else(|status| respond::status(&ctx.head, status));
            record.responded(response).await;
        }
        outcome
    }
}

fn open(ctx: &mut WriteContext, method: &Method, name: &str) -> Result<Option<Box<AuditRecord>>, Status> {
    if !ctx.server.access.audit.is_enabled() {
        return Ok(None);
    }
    ctx.annotations = Arc::new(AuditAnnotations::enabled());

    let path = path(ctx, name);
    let request = AuditedRequest {
        audit_id: &ctx.server.sources.uuid(),
        info: &RequestInfo::of(method, &path, &ctx.query).map_err(Status::internal)?,
        target: path.as_str().into(),
        headers: &ctx.head.headers,
        peer: Ipv4Addr::LOCALHOST.into(),
        arrived: ctx.server.sources.since_epoch(),
        deadline: ctx.deadline,
        annotations: &ctx.annotations,
    };
    Ok(ctx.server.access.audit.open_request(&request, Some(&ctx.user)))
}

fn path(ctx: &WriteContext, name: &str) -> String {
    let resource = &ctx.endpoint.resource;
    let prefix = if resource.group.is_empty() { "api" } else { "apis" };
    let namespaces = if ctx.namespace.is_empty() { "" } else { "namespaces" };
    let segments: [&str; 8] = [
        prefix,
        &resource.group,
        &ctx.endpoint.version().name,
        namespaces,
        &ctx.namespace,
        &resource.names.plural,
        name,
        ctx.subresource(),
    ];

    let mut path = String::new();
    for segment in segments.into_iter().filter(|segment| !segment.is_empty()) {
        path.push('/');
        path.push_str(segment);
    }
    path
}
