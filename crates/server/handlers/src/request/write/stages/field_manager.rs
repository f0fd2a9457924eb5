//! Field managers: records in `metadata.managedFields` which client manages which fields. After defaulting,
//! so that defaults belong to the client; before mutating admission, whose additions have no manager.

use crate::request::write::context::{WriteContext, trace};
use pintle_meta::field::is_printable;
use pintle_meta::{KubernetesVersion, Status, Str, Value};
use pintle_resources::ConversionTable;
use pintle_schema::managed_fields::{self, FieldSet, ManagedFields, OneVersion, Versions};
use pintle_schema::resource::View;
use pintle_schema::validation::object_meta::FIELD_MANAGER_MAX;
use pintle_schema::{Resource, Struct};
use std::sync::Arc;

/// Runs a step that tracks fields. A conversion webhook may have to convert its documents to the versions of
/// other managers; the step is repeated after each of these calls.
///
/// # Errors
/// Those of `step`.
pub(crate) async fn with_conversions(
    ctx: &WriteContext,
    step: impl Fn() -> Result<Value, Status>,
) -> Result<Value, Status> {
    let document = ctx.conversions.complete(&ctx.server.apis.conversions, &ctx.endpoint.resource, step).await;
    document.inspect_err(|status| trace::invalid_document(ctx, status))
}

/// Makes the client the manager of all fields of a new object.
pub(crate) fn track_create(ctx: &WriteContext, object: &mut Value) {
    let zero = pintle_schema::decode::zero(&ctx.endpoint.version().schema);
    track_update(ctx, object, &zero);
}

/// Makes the client the manager of the fields in which `document` differs from `live`.
pub(crate) fn track_update(ctx: &WriteContext, document: &mut Value, live: &Value) {
    if let Some(mut annotated) = with_conversion_annotations(ctx, document) {
        managed_fields::update(&FieldManager::new(ctx).write(), live, &mut annotated);
        ManagedFields::of(&annotated).write_to(ctx.endpoint.document_schema(), document);
        return;
    }

    managed_fields::update(&FieldManager::new(ctx).write(), live, document);
}

/// Fields that this request can't change.
fn ignored_fields(ctx: &WriteContext) -> FieldSet {
    let resets: &[Str] = match ctx.endpoint.subresource() {
        Some(sub) => &sub.resets,
        None => ctx.reset_fields(),
    };
    FieldSet::of_names(resets.iter().map(Str::as_str))
}

/// The document with the annotations that a conversion derives from its fields, if it lacks some. They are
/// not stored, but kube-apiserver tracks a document after converting it, so the client manages them.
fn with_conversion_annotations(ctx: &WriteContext, document: &Value) -> Option<Value> {
    let strategy = &ctx.endpoint.resource.strategy;
    if strategy.conversion_annotations().is_empty() {
        return None;
    }

    let mut annotated = document.clone();
    strategy.default_on_read(&mut annotated);
    if annotated == *document { None } else { Some(annotated) }
}

/// `fieldManager`, else the client's own name: its user agent up to the first slash.
fn manager_name(ctx: &WriteContext) -> String {
    if let Some(given) = ctx.query.first("fieldManager").filter(|given| !given.is_empty()) {
        return given.to_owned();
    }

    let agent = ctx.head.headers.get(http::header::USER_AGENT).map(|value| value.as_bytes());
    let agent = String::from_utf8_lossy(agent.unwrap_or_default());
    let name = agent.split('/').next().unwrap_or_default();

    let mut manager = String::with_capacity(name.len().min(FIELD_MANAGER_MAX));
    for letter in name.chars().filter(|letter| is_printable(*letter)) {
        if manager.len() + letter.len_utf8() > FIELD_MANAGER_MAX {
            break;
        }
        manager.push(letter);
    }
    manager
}

/// Field manager of a request, with what [`managed_fields::Write`] borrows.
pub(crate) struct FieldManager<'a> {
    versions: DocumentVersions<'a>,
    schema: &'a Struct,
    api_version: Str,
    manager: String,
    subresource: &'a str,
    ignored: FieldSet,
    now: String,
    kubernetes: KubernetesVersion,
}

/// Versions that the documents of a request can be converted to.
enum DocumentVersions<'a> {
    Resource(&'a Resource),
    Webhook(WebhookVersions<'a>),
    /// A view, such as a Scale, has only one.
    View(OneVersion),
}

/// Versions of a resource with a conversion webhook.
struct WebhookVersions<'a> {
    resource: &'a Resource,
    table: &'a ConversionTable,
    /// Group and version of the request. All conversions go through it, as in kube-apiserver.
    hub: Str,
}

impl Versions for WebhookVersions<'_> {
    fn schema(&self, api_version: &str) -> Option<Arc<Struct>> {
        self.resource.schema(api_version)
    }

    fn ignores_reset_fields(&self, api_version: &str, subresource: &str) -> bool {
        self.resource.ignores_reset_fields(api_version, subresource)
    }

    /// Upstream: conversion.crConverter.ConvertToVersion
    fn convert(&self, document: Value, from: &str, to: &str) -> Result<Value, String> {
        let in_hub = self.table.get(document, from, &self.hub)?;
        self.table.get(in_hub, &self.hub, to)
    }
}

impl<'a> FieldManager<'a> {
    pub(crate) fn new(ctx: &'a WriteContext) -> FieldManager<'a> {
        let endpoint = &ctx.endpoint;
        let api_version = endpoint.document_kind().api_version();
        let schema = endpoint.document_schema();
        let resource = &*endpoint.resource;
        let versions = if *endpoint.view() != View::Whole {
            DocumentVersions::View(OneVersion { api_version: api_version.clone(), schema: schema.clone() })
        } else if resource.strategy.conversion_webhook().is_some() {
            DocumentVersions::Webhook(WebhookVersions {
                resource,
                table: &ctx.conversions,
                hub: api_version.clone(),
            })
        } else {
            DocumentVersions::Resource(resource)
        };

        FieldManager {
            versions,
            schema,
            api_version,
            manager: manager_name(ctx),
            subresource: ctx.subresource(),
            ignored: ignored_fields(ctx),
            now: ctx.now(),
            kubernetes: ctx.server.config.feature_gates.version(),
        }
    }

    pub(crate) fn write(&self) -> managed_fields::Write<'_> {
        managed_fields::Write {
            versions: match &self.versions {
                DocumentVersions::Resource(resource) => *resource,
                DocumentVersions::Webhook(versions) => versions,
                DocumentVersions::View(version) => version,
            },
            schema: self.schema,
            api_version: &self.api_version,
            manager: &self.manager,
            subresource: self.subresource,
            ignored: &self.ignored,
            now: &self.now,
            kubernetes: self.kubernetes,
        }
    }
}
