//! PATCH: JSON patch, merge patch, strategic merge patch, and server-side apply.

use super::apply::ApplyConfiguration;
use super::attempt::{self, UpdatedObjectInfo};
use super::decode::{conversion_error, defaulted, no_conversion};
use super::live::{self, LiveObject};
use super::options::{FieldValidation, OptionsKind, WriteOptions};
use super::{WriteContext, field_manager, metadata, scale};
use pintle_meta::value::to_json;
use pintle_meta::{FieldError, GroupVersion, ObjectMut, Reason, Status, Value};
use pintle_resources::check_object_name;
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
    strict: Vec<String>,
}

enum Patch {
    Json(patch::json::JsonPatch),
    Merge(Value),
    Strategic(Value),
}

pub(super) async fn patch(ctx: WriteContext, body: Incoming) -> Result<Response, Status> {
    let kind = patch_kind(&ctx)?;
    let body = ctx.read_body(body).await?;
    let is_apply = matches!(kind, Kind::Apply);
    let options_kind = if is_apply { OptionsKind::Apply } else { OptionsKind::Patch };
    let options = WriteOptions::read(&ctx.query, options_kind)?;
    ctx.record(|audit| audit.record_patch(&body));
    let updated = match kind {
        Kind::Apply => attempt::update(&ctx, &ApplyConfiguration::read(&body, &ctx.query), &options).await?,
        kind => match ParsedPatch::read(kind, &body, options.field_validation) {
            Ok(patch) => attempt::update(&ctx, &patch, &options).await?,
            Err(error) => return Err(unreadable(&ctx, error).await?),
        },
    };
    ctx.respond(updated.code(), updated.object)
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

#[derive(Clone, Copy)]
enum Kind {
    Json,
    Merge,
    Strategic,
    Apply,
}

impl ParsedPatch {
    fn read(kind: Kind, body: &[u8], validation: FieldValidation) -> Result<ParsedPatch, PatchError> {
        let patch = match kind {
            Kind::Json => Patch::Json(patch::json::JsonPatch::parse(body)?),
            Kind::Merge => Patch::Merge(patch::merge::parse(body)?),
            Kind::Strategic => Patch::Strategic(patch::strategic::parse(body)?),
            Kind::Apply => unreachable!("an apply is read by ApplyConfiguration"),
        };
        let shape = if matches!(kind, Kind::Json) { Shape::Operations } else { Shape::Members };
        let strict = match validation {
            FieldValidation::Ignore => Vec::new(),
            _ => patch::strict::findings(body, shape),
        };
        Ok(ParsedPatch { patch, strict })
    }
}

/// Error for a patch that can't be parsed: 404 comes first if the object does not exist.
async fn unreadable(ctx: &WriteContext, error: PatchError) -> Result<Status, Status> {
    check_object_name(&ctx.name)?;
    Ok(match live::get_stored(ctx, &ctx.name).await? {
        Some(_) => error.into_status(),
        None => ctx.not_found(),
    })
}

fn patch_kind(ctx: &WriteContext) -> Result<Kind, Status> {
    let value = ctx.head.headers.get(http::header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    // Unlike for a create, this is case-sensitive, and parameters are ignored.
    match value.unwrap_or_default().split(';').next().unwrap_or_default().trim() {
        "application/json-patch+json" => Ok(Kind::Json),
        "application/merge-patch+json" => Ok(Kind::Merge),
        "application/apply-patch+yaml" => Ok(Kind::Apply),
        // Custom resources have no types that a strategic merge patch needs.
        _ if ctx.endpoint.resource.is_custom() => Err(Status::unsupported_media_type(&CUSTOM_TYPES)),
        "application/strategic-merge-patch+json" => Ok(Kind::Strategic),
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
    let shown = patched.clone();
    let decoded = match patch {
        Patch::Strategic(_) => decode::unstructured(patched, schema),
        _ => check_kind(ctx, &patched, patch).map(|()| decode::value(patched, schema))?,
    };
    let Decoded { mut value, strict } =
        decoded.map_err(|error| invalid_patch(patch, &shown, &error.to_string()))?;
    if let Some(why) = conversion_error(&ctx.endpoint, &value) {
        return Err(match patch {
            Patch::Strategic(_) => Status::unclassified(why),
            _ => invalid_patch(patch, &shown, &why),
        });
    }
    let strict = [&parsed.strict[..], &strict].concat();
    report(ctx, patch, &shown, strict, options)?;
    if !schema.is_open() {
        value.set_group_version_kind(ctx.endpoint.document_kind());
    }
    Ok(defaulted(&ctx.endpoint, value))
}

/// Checks that the patch does not change the kind.
fn check_kind(ctx: &WriteContext, patched: &Value, patch: &Patch) -> Result<(), Status> {
    let wanted = ctx.endpoint.document_kind();
    let type_meta = decode::type_meta_of(patched).map_err(|error| {
        let text = format!("couldn't get version/kind; json parse error: {error}");
        invalid_patch(patch, patched, &text)
    })?;
    let group_version = match type_meta.api_version.as_str() {
        // Upstream reads it as an object of no version, which has no name either.
        "" => return Err(metadata::name_undeterminable(ctx)),
        text => GroupVersion::parse(text).map_err(|error| invalid_patch(patch, patched, &error))?,
    };
    let found =
        group_version.with_kind(if type_meta.kind.is_empty() { wanted.kind.clone() } else { type_meta.kind });
    // Validation reports another kind of a custom object.
    let is_open = ctx.endpoint.document_schema().is_open();
    if found == *wanted || (is_open && found.group_version() == wanted.group_version()) {
        return Ok(());
    }
    Err(invalid_patch(patch, patched, &no_conversion(&found, wanted, &wanted.version)))
}

fn report(
    ctx: &WriteContext,
    patch: &Patch,
    shown: &Value,
    strict: Vec<String>,
    options: &WriteOptions,
) -> Result<(), Status> {
    match options.field_validation {
        FieldValidation::Strict if !strict.is_empty() => {
            Err(invalid_patch(patch, shown, &format!("strict decoding error: {}", strict.join(", "))))
        }
        FieldValidation::Warn => {
            strict.into_iter().for_each(|text| ctx.warnings.add(text));
            Ok(())
        }
        _ => Ok(()),
    }
}

/// 422 about the field `patch`: the patched document (for a strategic patch, the patch) is not of its type.
fn invalid_patch(patch: &Patch, shown: &Value, why: &str) -> Status {
    let shown = match patch {
        Patch::Strategic(patch) => Value::from(patch::strategic::go_map_text(patch)),
        _ => Value::from(String::from_utf8_lossy(&to_json(shown)).into_owned()),
    };
    Status::invalid("", "", "", &[FieldError::invalid("patch", &shown, why)])
}
