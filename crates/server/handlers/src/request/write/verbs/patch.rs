//! PATCH: JSON patch, merge patch, strategic merge patch, and server-side apply.

use super::apply::ApplyConfiguration;
use crate::request::write::attempt::{self, UpdatedObjectInfo};
use crate::request::write::context::options::{FieldValidation, OptionsKind, WriteOptions};
use crate::request::write::context::{WriteContext, trace};
use crate::request::write::scale;
use crate::request::write::stages::decode::{
    PathStart, conversion_error, defaulted, has_type, nested_schema_error, no_conversion, other_version,
};
use crate::request::write::stages::live::{self, LiveObject};
use crate::request::write::stages::{field_manager, metadata, namespace};
use bytes::Bytes;
use pintle_context::check_object_name;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{FieldError, GroupVersion, ObjectMut, Reason, Status, UngatedChange, Value};
use pintle_schema::decode::{self, Decoded};
use pintle_schema::patch::strict::Shape;
use pintle_schema::patch::{self, PatchError};
use pintle_transport::{Incoming, Response};

/// Media types of patches of custom resources.
const CUSTOM_TYPES: [&str; 3] =
    ["application/json-patch+json", "application/merge-patch+json", "application/apply-patch+yaml"];

/// Parsed patch of an object, and what strict decoding finds in it.
struct ParsedPatch {
    patch: Patch,
    /// Empty with `fieldValidation=Ignore`.
    strict_errors: Vec<String>,
}

enum Patch {
    Json(patch::json::JsonPatch),
    Merge(Value),
    Strategic(Value),
}

pub(crate) async fn patch(mut ctx: WriteContext, body: Incoming) -> Result<Response, Status> {
    let kind = patch_type(&ctx)?;
    if kind == PatchType::Apply {
        namespace::look_up_before_body(&ctx).await?;
    }
    let body = ctx.read_body(body).await?;

    loop {
        let outcome = patch_once(&ctx, kind, &body).await;
        let Some(next) = attempt::context_after_crd_change(&ctx, &outcome) else { return outcome };
        ctx = next;
    }
}

async fn patch_once(ctx: &WriteContext, kind: PatchType, body: &Bytes) -> Result<Response, Status> {
    let options_kind = if kind == PatchType::Apply { OptionsKind::Apply } else { OptionsKind::Patch };
    let options = WriteOptions::read(&ctx.query, options_kind)?;
    ctx.record(|audit| audit.record_patch(body));

    let info: Box<dyn UpdatedObjectInfo> = if kind == PatchType::Apply {
        Box::new(ApplyConfiguration::read(body, &ctx.query))
    } else {
        match ParsedPatch::read(kind, body, options.field_validation) {
            Ok(patch) => Box::new(patch),
            Err(_) if fails_as_invalid_json(ctx, body) => {
                return Err(Status::bad_request("invalid JSON patch"));
            }
            Err(error) => {
                check_exists(ctx).await?;
                return Err(error.into_status());
            }
        }
    };

    let updated = attempt::update(ctx, &*info, &options).await?;
    ctx.respond_with_live(updated.code(), updated.written)
}

impl UpdatedObjectInfo for ParsedPatch {
    fn updated(
        &self,
        ctx: &WriteContext,
        live: &LiveObject,
        options: &WriteOptions,
    ) -> Result<Value, Status> {
        let before = scale::live_document(ctx, live);
        let mut document = patched(ctx, self, &before, options)?;
        field_manager::track_update(ctx, &mut document, &before);

        metadata::set_namespace(ctx, &mut document)?;
        metadata::check_name_in_url(ctx, &document)?;
        Ok(document)
    }
}

/// Upstream: types.PatchType
#[derive(Clone, Copy, PartialEq, Eq)]
enum PatchType {
    Json,
    Merge,
    Strategic,
    Apply,
}

impl ParsedPatch {
    fn read(kind: PatchType, body: &[u8], validation: FieldValidation) -> Result<ParsedPatch, PatchError> {
        let patch = match kind {
            PatchType::Json => Patch::Json(patch::json::JsonPatch::parse(body)?),
            PatchType::Merge => Patch::Merge(patch::merge::parse(body)?),
            PatchType::Strategic => Patch::Strategic(patch::strategic::parse(body)?),
            PatchType::Apply => unreachable!("an apply is read by ApplyConfiguration"),
        };

        let shape = if kind == PatchType::Json { Shape::Operations } else { Shape::Members };
        let strict_errors = match validation {
            FieldValidation::Ignore => Vec::new(),
            FieldValidation::Warn | FieldValidation::Strict => patch::strict::strict_errors(body, shape),
        };
        Ok(ParsedPatch { patch, strict_errors })
    }
}

/// Upstream: handlers.validateAndTranscodePatch
fn fails_as_invalid_json(ctx: &WriteContext, body: &[u8]) -> bool {
    UngatedChange::MalformedPatchFailsEarly.applies(ctx.server.config.feature_gates) && parse(body).is_err()
}

/// 404 comes before the other errors for a patch that can't be parsed.
async fn check_exists(ctx: &WriteContext) -> Result<(), Status> {
    check_object_name(&ctx.name)?;
    match live::get_stored(ctx, &ctx.name).await? {
        Some(_) => Ok(()),
        None => Err(ctx.not_found()),
    }
}

fn patch_type(ctx: &WriteContext) -> Result<PatchType, Status> {
    // Unlike for a create, this is case-sensitive, and parameters are ignored.
    let header = ctx.head.headers.get(http::header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let media_type = header.unwrap_or_default().split(';').next().unwrap_or_default().trim();

    match media_type {
        "application/json-patch+json" => Ok(PatchType::Json),
        "application/merge-patch+json" => Ok(PatchType::Merge),
        "application/apply-patch+yaml" => Ok(PatchType::Apply),
        // Custom resources have no types that a strategic merge patch needs.
        _ if ctx.endpoint.resource.is_custom() => Err(Status::unsupported_media_type(&CUSTOM_TYPES)),
        "application/strategic-merge-patch+json" => Ok(PatchType::Strategic),
        // The error is that of kube-apiserver's router, which accepts only the types above.
        _ => {
            let status = Status::failure(415, Reason::UnsupportedMediaType, "415: Unsupported Media Type");
            Err(Status { details: Some(Box::default()), ..status })
        }
    }
}

/// Applies the patch to the document `before`.
fn patched(
    ctx: &WriteContext,
    parsed: &ParsedPatch,
    before: &Value,
    options: &WriteOptions,
) -> Result<Value, Status> {
    let patch = &parsed.patch;
    let schema = ctx.endpoint.document_schema();
    let patched = match patch {
        Patch::Json(document) => document.apply(before),
        Patch::Merge(patch) => patch::merge::apply(before, patch),
        Patch::Strategic(patch) => patch::strategic::apply(before, patch, schema),
    };
    let patched = patched.map_err(PatchError::into_status)?;
    trace::patch_result(ctx, &patched);

    let Decoded { mut value, strict } = decode_patched(ctx, patch, &patched)?;
    let strict_errors = [&parsed.strict_errors[..], &strict].concat();
    report_strict_errors(ctx, patch, &patched, strict_errors, options)?;

    let kind = ctx.endpoint.document_kind();
    if !schema.is_open() && !has_type(&value, kind) {
        value.set_group_version_kind(kind);
    }
    Ok(defaulted(ctx, value))
}

/// Decodes the result of a patch as a document of the endpoint.
fn decode_patched(ctx: &WriteContext, patch: &Patch, patched: &Value) -> Result<Decoded, Status> {
    let schema = ctx.endpoint.document_schema();
    let is_strategic = matches!(patch, Patch::Strategic(_));
    let decoded = if is_strategic {
        decode::unstructured(patched.clone(), schema)
    } else if let Some(converted) = other_version(&ctx.endpoint, patched) {
        return converted.map_err(|why| invalid_patch(patch, patched, &why));
    } else {
        check_kind(ctx, patched, patch)?;
        decode::value(patched.clone(), schema)
    };
    let decoded = decoded.map_err(|error| invalid_patch(patch, patched, &error.to_string()))?;

    if is_strategic
        && let Some(why) = nested_schema_error(&ctx.endpoint, &decoded.value, PathStart::NestedSchema)
    {
        return Err(invalid_patch(patch, patched, &why));
    }

    match conversion_error(&ctx.endpoint, &decoded.value) {
        None => Ok(decoded),
        Some(why) if is_strategic => Err(Status::unclassified(why)),
        Some(why) => Err(invalid_patch(patch, patched, &why)),
    }
}

/// Checks that the patch does not change the kind.
fn check_kind(ctx: &WriteContext, patched: &Value, patch: &Patch) -> Result<(), Status> {
    let wanted = ctx.endpoint.document_kind();
    let type_meta = decode::type_meta_of(patched).map_err(|error| {
        let text = format!("couldn't get version/kind; json parse error: {error}");
        invalid_patch(patch, patched, &text)
    })?;

    let is_open = ctx.endpoint.document_schema().is_open();
    if is_open && type_meta.kind.is_empty() {
        let text = format!("Object 'Kind' is missing in '{}'", String::from_utf8_lossy(&to_json(patched)));
        return Err(invalid_patch(patch, patched, &text));
    }

    let group_version = match type_meta.api_version.as_str() {
        // Upstream reads it as an object of no version, which has no name either.
        "" => return Err(metadata::name_undeterminable(ctx)),
        text => GroupVersion::parse(text).map_err(|error| invalid_patch(patch, patched, &error))?,
    };
    let kind = if type_meta.kind.is_empty() { wanted.kind.clone() } else { type_meta.kind };
    let found = group_version.with_kind(kind);

    // Validation reports another kind of a custom object.
    if found == *wanted || (is_open && found.group_version() == wanted.group_version()) {
        return Ok(());
    }

    // Upstream decodes it as the other kind before it tries to convert it.
    let other = pintle_catalog::catalog().kind(&found).filter(|_| !is_open);
    let error = other.and_then(|schema| decode::value(patched.clone(), schema).err());
    let why = error.map_or_else(|| no_conversion(&found, wanted), |error| error.to_string());
    Err(invalid_patch(patch, patched, &why))
}

/// Reports unknown and duplicate fields: each as a warning, or all in one error.
fn report_strict_errors(
    ctx: &WriteContext,
    patch: &Patch,
    patched: &Value,
    errors: Vec<String>,
    options: &WriteOptions,
) -> Result<(), Status> {
    if options.field_validation == FieldValidation::Strict && !errors.is_empty() {
        return Err(invalid_patch(patch, patched, &format!("strict decoding error: {}", errors.join(", "))));
    }
    if options.field_validation == FieldValidation::Warn {
        for error in errors {
            ctx.warnings.add(error);
        }
    }
    Ok(())
}

/// 422 about the field `patch`: the patched document (for a strategic patch, the patch) is not of its type.
fn invalid_patch(patch: &Patch, patched: &Value, why: &str) -> Status {
    let shown = match patch {
        Patch::Strategic(patch) => Value::from(patch::strategic::go_map_text(patch)),
        _ => Value::from(String::from_utf8_lossy(&to_json(patched)).into_owned()),
    };
    Status::invalid("", "", "", &[FieldError::invalid("patch", &shown, why)])
}
