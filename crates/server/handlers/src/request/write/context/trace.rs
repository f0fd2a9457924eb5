//! Steps of a write in the trace of its request. If it is not traced, only its objects are recorded.

use super::WriteContext;
use crate::request::write::scale;
use crate::request::write::stages::live::LiveObject;
use crate::request::write::stages::mutating_admission::Mutated;
use crate::request::write::stages::prepare::Prepared;
use crate::request::write::stages::validate::Valid;
use pintle_context::{ObjectRef, Sensitivity, Step, Verdict};
use pintle_meta::{GroupResource, Object, Status, Str, Value};
use pintle_schema::managed_fields::{FieldSet, ManagedFields, PathElement};
use std::collections::{BTreeMap, BTreeSet};

/// Records the object that the request writes. That of a create has no name yet.
pub(crate) fn begin(ctx: &WriteContext) {
    let object = ObjectRef {
        resource: ctx.group_resource(),
        namespace: ctx.namespace.clone(),
        name: ctx.name.clone(),
    };
    ctx.tracer().writes(object, ctx.subresource());
}

/// Errors quote all of a patched document. It has the values of a Secret if the manifest of one was taken for the patch.
pub(crate) fn patch_result(ctx: &WriteContext, patched: &Value) {
    if patched.kind() == "Secret" && ctx.endpoint.document_kind().kind != "Secret" {
        ctx.tracer().quotes(|| ObjectRef {
            resource: GroupResource::new("", "secrets"),
            namespace: ctx.namespace.clone(),
            name: Str::new(),
        });
    }
}

/// Records that the body of the request makes no object. An apply reports most of these errors with 500, so the
/// response does not tell their stage. 404 and 409 are about the live object, and belong to other stages.
pub(crate) fn invalid_document(ctx: &WriteContext, status: &Status) {
    if !matches!(status.code, 404 | 409) {
        ctx.tracer().report("decoding", "body and options").fault(Verdict::Rejected, &status.message);
    }
}

/// Records what the client changes in the live object.
pub(crate) fn requested_update(ctx: &WriteContext, live: &LiveObject, document: &Value) {
    if !ctx.tracer().takes_steps() {
        return;
    }

    let mut step = ctx.tracer().report("decoding", "update of the live object");
    step.before(&scale::live_document(ctx, live));
    let is_changed = step.after(document);
    step.verdict(if is_changed { Verdict::Changed } else { Verdict::Unchanged });
}

/// Ends a step that most writes don't need. It is only recorded if it has changed the object, or failed.
pub(crate) fn if_notable(mut step: Step<'_>, outcome: Result<&Value, &Status>) {
    match outcome {
        Ok(object) => {
            let is_changed = step.after(object);
            if !is_changed {
                step.discard();
            }
        }
        Err(status) => step.fault(Verdict::Rejected, &status.message),
    }
}

/// Runs the preparation as a step.
pub(crate) fn preparation(
    ctx: &WriteContext,
    mutated: Mutated,
    prepare: impl FnOnce(Mutated) -> Prepared,
) -> Prepared {
    let mut step = ctx.tracer().step("preparation", "fields that the server sets");
    step.before(&mutated.document);

    let prepared = prepare(mutated);
    step.after(&prepared.object);
    prepared
}

pub(crate) fn begin_validation(ctx: &WriteContext) -> Step<'_> {
    ctx.tracer().step("validation", format_args!("rules of {}", ctx.endpoint.document_kind().kind))
}

/// Records the outcome of validation, and returns it. The invalid fields are named even if their values are
/// secret.
pub(crate) fn end_validation(mut step: Step<'_>, outcome: Result<Valid, Status>) -> Result<Valid, Status> {
    let Err(status) = &outcome else {
        step.verdict(Verdict::Allowed);
        return outcome;
    };

    step.verdict(Verdict::Rejected);
    for cause in status.details.iter().flat_map(|details| &details.causes) {
        step.note(Sensitivity::Fields, format_args!("{}: {}", cause.field, cause.reason));
    }
    outcome
}

/// Records the outcome of a commit that charges quotas. They reject a write with 403.
pub(crate) fn charged(ctx: &WriteContext, error: Option<&Status>) {
    let mut step = ctx.tracer().report("validating admission", "ResourceQuota");
    let Some(error) = error else {
        step.verdict(Verdict::Allowed);
        return;
    };

    ctx.tracer().quotes(|| ObjectRef {
        resource: GroupResource::new("", "resourcequotas"),
        namespace: ctx.namespace.clone(),
        name: Str::new(),
    });
    if error.code == 403 {
        step.verdict(Verdict::Rejected);
        step.note(Sensitivity::Fields, &error.message);
    } else {
        step.discard();
    }
}

/// Records the effects of a create or an update.
pub(crate) fn written(ctx: &WriteContext, before: Option<&Value>, after: &Value, is_dry_run: bool) {
    if !ctx.tracer().takes_steps() {
        return;
    }
    if before == Some(after) {
        storage_key(ctx, "no write: nothing has changed", after);
        return;
    }

    storage_key(ctx, if is_dry_run { "write, skipped by the dry run" } else { "write" }, after);
    field_managers(ctx, before.unwrap_or(&Value::Null), after);
    watches(ctx, before.unwrap_or(after), after, is_dry_run);
}

/// Records the effects of a delete.
pub(crate) fn deleted(ctx: &WriteContext, object: &Value, is_dry_run: bool) {
    if ctx.tracer().takes_steps() {
        storage_key(ctx, if is_dry_run { "delete, skipped by the dry run" } else { "delete" }, object);
        watches(ctx, object, object, is_dry_run);
    }
}

fn storage_key(ctx: &WriteContext, operation: &str, object: &Value) {
    let key = ctx.key(object.name());
    let mut step = ctx.tracer().report("storage", operation);
    step.note(Sensitivity::Fields, format_args!("key: {}", String::from_utf8_lossy(&key)));
}

/// Names each field whose managers change, and counts the fields that had none.
fn field_managers(ctx: &WriteContext, before: &Value, after: &Value) {
    let before = ManagedFields::of(before);
    let after = ManagedFields::of(after);
    let changed = lost_fields(&before, &after).union(lost_fields(&after, &before));

    let mut step = ctx.tracer().report("managed fields", "field managers");
    step.verdict(if changed.is_empty() { Verdict::Unchanged } else { Verdict::Changed });

    let mut new_fields: BTreeMap<String, usize> = BTreeMap::new();
    changed.each_path(&mut |path| {
        if !step.takes_notes() {
            return;
        }

        let old = managers(&before, path);
        let new = managers(&after, path);
        if old.is_empty() {
            *new_fields.entry(new).or_default() += 1;
        } else if old != new {
            let path: String = path.iter().map(PathElement::to_string).collect();
            let new = if new.is_empty() { "nobody" } else { &new };
            step.note(Sensitivity::Fields, format_args!("{path}: from {old} to {new}"));
        }
    });

    for (manager, count) in new_fields {
        step.note(Sensitivity::Fields, format_args!("new fields of {manager}: {count}"));
    }
}

/// Fields that a manager has in `from`, but not in `to`.
fn lost_fields(from: &ManagedFields, to: &ManagedFields) -> FieldSet {
    let lost = from.0.iter().map(|(manager, had)| match to.0.get(manager) {
        Some(has) => had.fields.clone().difference(&has.fields),
        None => had.fields.clone(),
    });
    lost.fold(FieldSet::new(), FieldSet::union)
}

/// Names of the managers of a field.
fn managers(all: &ManagedFields, path: &[PathElement]) -> String {
    let managers = all.0.iter().filter(|(_, managed)| managed.fields.contains(path));
    let names: BTreeSet<&str> = managers.map(|(manager, _)| manager.name.as_str()).collect();
    Vec::from_iter(names).join(" and ")
}

/// Names the clients whose watches select the object before or after the write.
fn watches(ctx: &WriteContext, before: &Value, after: &Value, is_dry_run: bool) {
    let Some(prefix) = ctx.endpoint.storage_prefix() else { return };
    let open = ctx.server.monitoring.open_watches.of_resource(prefix);

    let mut clients: BTreeMap<(&Str, &Str), usize> = BTreeMap::new();
    for watch in open.iter().filter(|watch| (watch.selects)(after) || (watch.selects)(before)) {
        *clients.entry((&watch.user, &watch.user_agent)).or_default() += 1;
    }

    let name = if is_dry_run { "watches that would get the event" } else { "watches that get the event" };
    let mut step = ctx.tracer().report("watches", name);
    let selected: usize = clients.values().sum();
    step.note(Sensitivity::Fields, format_args!("{selected} of {} on this server", open.len()));
    for ((user, user_agent), count) in clients {
        step.note(Sensitivity::Fields, format_args!("{count} of {user} ({user_agent})"));
    }
}
