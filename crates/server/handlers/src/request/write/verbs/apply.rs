//! Server-side apply: merges the configuration that a field manager applies into the object, or creates the
//! object.

use crate::request::write::attempt::UpdatedObjectInfo;
use crate::request::write::context::WriteContext;
use crate::request::write::context::options::{FieldValidation, WriteOptions};
use crate::request::write::scale;
use crate::request::write::stages::decode::{PathStart, defaulted, nested_schema_error};
use crate::request::write::stages::field_manager::FieldManager;
use crate::request::write::stages::live::LiveObject;
use crate::request::write::stages::metadata;
use pintle_context::Query;
use pintle_meta::status::{Cause, Details};
use pintle_meta::{GroupVersionKind, Object, Reason, Status, UngatedChange, Value};
use pintle_schema::managed_fields::{self, ApplyError, Conflicts};
use pintle_schema::{decode, object_meta, yaml};

/// Configuration that a field manager applies. Parsed once for all attempts.
pub(crate) struct ApplyConfiguration {
    document: Result<yaml::Parsed, InvalidBody>,
    /// Whether the body begins like a JSON object. Upstream does not convert such a body for its audit event.
    looks_like_json: bool,
    force: bool,
}

/// Why the body of an apply is no configuration, in the words of Go's decoders.
#[derive(Debug, thiserror::Error)]
enum InvalidBody {
    #[error("error converting YAML to JSON: {0}")]
    Syntax(String),
    #[error(
        "error unmarshaling JSON: while decoding JSON: json: cannot unmarshal {json_kind} into Go value of type \
         map[string]interface {{}}"
    )]
    NotAMapping { json_kind: &'static str },
}

impl ApplyConfiguration {
    pub(crate) fn read(body: &[u8], query: &Query) -> ApplyConfiguration {
        let looks_like_json = body.trim_ascii_start().starts_with(b"{");
        ApplyConfiguration { document: parse(body), looks_like_json, force: query.flag("force") }
    }

    fn document(&self, ctx: &WriteContext) -> Result<&yaml::Parsed, Status> {
        self.document.as_ref().map_err(|error| {
            Status::bad_request(match error {
                InvalidBody::Syntax(why) if fails_early(ctx) && !self.looks_like_json => {
                    format!("error encoding patch: {why}")
                }
                _ => format!("error decoding {}: {error}", body_name(ctx)),
            })
        })
    }
}

fn fails_early(ctx: &WriteContext) -> bool {
    UngatedChange::MalformedPatchFailsEarly.applies(ctx.server.config.feature_gates)
}

/// What errors call the body.
fn body_name(ctx: &WriteContext) -> &'static str {
    if fails_early(ctx) { "patch" } else { "YAML" }
}

/// Parses a body that has a YAML mapping, or nothing.
fn parse(body: &[u8]) -> Result<yaml::Parsed, InvalidBody> {
    let parsed = yaml::parse(body).map_err(|error| InvalidBody::Syntax(error.to_string()))?;
    if !matches!(parsed.value, Value::Map(_) | Value::Null) {
        return Err(InvalidBody::NotAMapping { json_kind: parsed.value.json_kind() });
    }
    Ok(parsed)
}

impl UpdatedObjectInfo for ApplyConfiguration {
    fn updated(
        &self,
        ctx: &WriteContext,
        live: &LiveObject,
        options: &WriteOptions,
    ) -> Result<Value, Status> {
        let before = scale::document_before_apply(ctx, live, &self.document(ctx)?.value);
        let mut document = applied(ctx, self, before, options)?;
        metadata::set_namespace(ctx, &mut document)?;
        metadata::check_name_in_url(ctx, &document)?;
        Ok(document)
    }

    fn created(&self, ctx: &WriteContext, options: &WriteOptions) -> Result<Value, Status> {
        let mut object = applied(ctx, self, decode::zero(ctx.endpoint.document_schema()), options)?;
        let uid = object.uid();
        if !uid.is_empty() {
            let why = format!(
                "uid mismatch: the provided object specified uid {uid}, and no existing object was found"
            );
            return Err(Status::conflict(&ctx.group_resource(), &ctx.name, &why));
        }

        object_meta::wipe_system(&mut object);
        metadata::set_namespace(ctx, &mut object)?;
        metadata::check_name_in_url(ctx, &object)?;
        Ok(object)
    }

    /// The next apply needs them.
    fn may_drop_managed_fields(&self) -> bool {
        false
    }
}

/// Merges the configuration into the document `before`, and updates its managed fields.
fn applied(
    ctx: &WriteContext,
    configuration: &ApplyConfiguration,
    before: Value,
    options: &WriteOptions,
) -> Result<Value, Status> {
    let parsed = configuration.document(ctx)?;
    let kind = parsed.value.group_version_kind().unwrap_or_else(|| GroupVersionKind::new("", "", ""));
    if kind != *ctx.endpoint.document_kind() {
        return Err(Status::bad_request(format!("invalid object type: {kind}")));
    }

    let applied =
        managed_fields::apply(&FieldManager::new(ctx).write(), &before, &parsed.value, configuration.force);
    let applied = applied.map_err(|error| apply_status(&error))?;
    report_duplicates(ctx, &parsed.duplicates, options)?;

    let Some(applied) = applied else { return Ok(before) };
    let mut document = match applied.document {
        Some(merged) => decode_merged(ctx, merged, &parsed.value)?,
        None => before,
    };
    applied.managers.write_to(ctx.endpoint.document_schema(), &mut document);
    Ok(document)
}

/// Decodes a merged document and sets its defaults.
fn decode_merged(ctx: &WriteContext, merged: Value, config: &Value) -> Result<Value, Status> {
    let decoded = match nested_schema_error(&ctx.endpoint, &merged, PathStart::NestedSchema) {
        Some(error) => Err(error),
        None => {
            decode::unstructured(merged, ctx.endpoint.document_schema()).map_err(|error| error.to_string())
        }
    };

    let decoded = decoded.map_err(|error| {
        let kind = ctx.endpoint.document_kind();
        Status::unclassified(format!(
            "failed to convert new object ({}/{}; {kind}) to proper version: unable to convert unstructured \
             object to {kind}: {error}",
            config.namespace(),
            config.name()
        ))
    })?;
    Ok(defaulted(ctx, decoded.value))
}

fn apply_status(error: &ApplyError) -> Status {
    match error {
        ApplyError::Conflict(conflicts) => conflict(conflicts),
        ApplyError::OwnManagedFields => Status::bad_request(error.to_string()),
        ApplyError::Config { .. } | ApplyError::ManagedFields(_) => Status::unclassified(error.to_string()),
    }
}

/// Reports duplicate keys: each as a warning, or all in one error. This comes after the merge, whose
/// conflicts are reported first.
fn report_duplicates(
    ctx: &WriteContext,
    duplicates: &[String],
    options: &WriteOptions,
) -> Result<(), Status> {
    if options.field_validation == FieldValidation::Strict && !duplicates.is_empty() {
        return Err(Status::bad_request(format!(
            "error strict decoding {}: error converting YAML to JSON: yaml: unmarshal errors:\n  {}",
            body_name(ctx),
            duplicates.join("\n  ")
        )));
    }
    if options.field_validation == FieldValidation::Warn {
        for duplicate in duplicates {
            ctx.warnings.add(duplicate);
        }
    }
    Ok(())
}

/// 409 that names every field in conflict and its manager.
fn conflict(conflicts: &Conflicts) -> Status {
    let causes = conflicts.each().into_iter().map(|conflict| Cause {
        reason: "FieldManagerConflict".into(),
        message: format!("conflict with {}", conflict.manager),
        field: conflict.path,
    });

    let details = Details { causes: causes.collect(), ..Details::default() };
    let status = Status::failure(409, Reason::Conflict, conflicts.text());
    Status { details: Some(Box::new(details)), ..status }
}
