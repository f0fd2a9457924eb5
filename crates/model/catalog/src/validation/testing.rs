//! Helpers of validation tests: objects as clients send them, errors as clients get them.

use crate::catalog_of;
use crate::feature_gates::{FeatureGates, gates_of};
use pintle_meta::value::parse;
use pintle_meta::{FieldError, Object, ObjectMut, Value};
use pintle_schema::resource::{Resource, Scope, Storage, Version};
use pintle_schema::validation::{ErrorList, FieldValue, ValidationContext};
use pintle_schema::{decode, form};

/// Context of a server that acts as Kubernetes 1.`minor`, with its default gates.
pub(crate) fn context_as(minor: u8) -> ValidationContext<'static> {
    ValidationContext { gates: gates_of(minor), ..ValidationContext::default() }
}

/// Compares the errors of a create with `wanted`. `kind` is `apps/v1/Deployment` or `v1/Pod`; `object` is JSON without
/// kind and apiVersion. Missing metadata is added.
#[track_caller]
pub(crate) fn check_create(kind: &str, object: &str, wanted: &[&str]) {
    check_create_with(ValidationContext::default(), kind, object, wanted);
}

/// [`check_create`] with a validation context.
#[track_caller]
pub(crate) fn check_create_with(ctx: ValidationContext<'_>, kind: &str, object: &str, wanted: &[&str]) {
    assert_eq!(create_errors(ctx, kind, object), wanted, "{kind} {object}");
}

/// Errors of a create.
pub(crate) fn create_errors(ctx: ValidationContext<'_>, kind: &str, object: &str) -> Vec<String> {
    let (resource, version) = find_resource(kind, ctx.gates);
    let object = decode_and_prepare(resource, version, object, &ctx);

    let mut errors = ErrorList::in_version(ctx.gates.version());
    let field = FieldValue::root(&object, &storage(resource).schema);
    resource.validation.validate(&field, &context_of(resource, ctx), &mut errors);
    error_messages(&errors)
}

/// Compares the errors of an update from `old` to `object` with `wanted`.
#[track_caller]
pub(crate) fn check_update(kind: &str, subresource: &str, old: &str, object: &str, wanted: &[&str]) {
    let ctx = ValidationContext { subresource, ..ValidationContext::default() };
    check_update_with(ctx, kind, old, object, wanted);
}

/// [`check_update`] with a validation context.
#[track_caller]
pub(crate) fn check_update_with(
    ctx: ValidationContext<'_>,
    kind: &str,
    old: &str,
    object: &str,
    wanted: &[&str],
) {
    let (resource, version) = find_resource(kind, ctx.gates);
    let prepare = |object: &str| decode_and_prepare(resource, version, object, &ctx);
    check_prepared_update(resource, ctx, &prepare(old), &prepare(object), (kind, wanted));
}

/// Errors of an update from `old` to `object`.
pub(crate) fn update_errors(kind: &str, old: &str, object: &str) -> Vec<String> {
    let (resource, version) = find_resource(kind, FeatureGates::default());
    let prepare = |object: &str| decode_and_prepare(resource, version, object, &ValidationContext::default());
    prepared_update_errors(resource, ValidationContext::default(), &prepare(old), &prepare(object))
}

/// [`check_update`] for objects that have a status: they are not prepared like on create.
#[track_caller]
pub(crate) fn check_update_with_status(kind: &str, old: &str, object: &str, wanted: &[&str]) {
    check_stored_update(ValidationContext::default(), kind, old, object, wanted);
}

/// [`check_update_with`] for objects that have fields which a create would drop.
#[track_caller]
pub(crate) fn check_stored_update(
    ctx: ValidationContext<'_>,
    kind: &str,
    old: &str,
    object: &str,
    wanted: &[&str],
) {
    let (resource, version) = find_resource(kind, ctx.gates);
    let status_ctx = ValidationContext { subresource: "status", ..ctx };
    let prepare = |object: &str| decode_and_prepare(resource, version, object, &status_ctx);

    check_prepared_update(resource, ctx, &prepare(old), &prepare(object), (kind, wanted));
}

#[track_caller]
fn check_prepared_update(
    resource: &Resource,
    ctx: ValidationContext<'_>,
    old: &Value,
    object: &Value,
    (kind, wanted): (&str, &[&str]),
) {
    assert_eq!(prepared_update_errors(resource, ctx, old, object), wanted, "{kind} {object:?}");
}

fn prepared_update_errors(
    resource: &Resource,
    ctx: ValidationContext<'_>,
    old: &Value,
    object: &Value,
) -> Vec<String> {
    let schema = &storage(resource).schema;

    let mut errors = ErrorList::in_version(ctx.gates.version());
    let field = FieldValue::root(object, schema);
    let old_field = FieldValue::root(old, schema);
    resource.validation.validate_update(&field, &old_field, &context_of(resource, ctx), &mut errors);
    error_messages(&errors)
}

/// Warnings of a create.
pub(crate) fn create_warnings(kind: &str, object: &str) -> Vec<String> {
    let (resource, version) = find_resource(kind, FeatureGates::default());
    let object = decode_and_prepare(resource, version, object, &ValidationContext::default());
    resource.validation.warnings(&FieldValue::root(&object, &storage(resource).schema), None)
}

fn find_resource(kind: &str, gates: FeatureGates) -> (&'static Resource, &'static Version) {
    let (group_version, kind) = kind.rsplit_once('/').expect("a version and a kind");
    let found = catalog_of(gates.version()).resources().iter().find_map(|resource| {
        let is_wanted = |version: &&Version| {
            version.kind.kind == kind && version.group_version().to_string() == group_version
        };
        Some((&**resource, resource.versions.iter().find(is_wanted)?))
    });
    found.unwrap_or_else(|| panic!("no resource of {kind}"))
}

fn storage(resource: &Resource) -> &Storage {
    resource.storage.as_ref().expect("what is checked here is stored")
}

/// Object after decoding, defaulting and preparation.
fn decode_and_prepare(
    resource: &Resource,
    version: &Version,
    object: &str,
    ctx: &ValidationContext<'_>,
) -> Value {
    let mut object = parse(object.as_bytes()).expect("objects in tests are JSON");
    object.set_group_version_kind(&version.kind);

    if object.name().is_empty() {
        object.set_meta("name", "a");
    }
    object.set_meta("resourceVersion", "1");
    if resource.scope == Scope::Namespaced && object.namespace().is_empty() {
        object.set_meta("namespace", "b");
    }

    let decoded = decode::value(object, &version.schema).expect("objects in tests have the right types");
    assert!(decoded.strict.is_empty(), "{:?}", decoded.strict);
    let mut object = decoded.value;

    form::default(resource, version, &mut object);
    if ctx.subresource.is_empty() {
        resource.strategy.prepare_for_create(&mut object, ctx);
    }
    form::to_validated_version(resource, storage(resource), version, &object).into_owned()
}

fn context_of<'a>(resource: &Resource, ctx: ValidationContext<'a>) -> ValidationContext<'a> {
    ValidationContext { namespaced: resource.scope == Scope::Namespaced, ..ctx }
}

fn error_messages(errors: &[FieldError]) -> Vec<String> {
    errors.iter().map(ToString::to_string).collect()
}
