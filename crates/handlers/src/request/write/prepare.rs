//! Preparation for validation: sets system fields, restores the fields that the request can't change, and runs the
//! strategy of the kind.

use super::WriteContext;
use super::live::LiveObject;
use super::mutating_admission::Mutated;
use pintle_meta::{Map, Object, ObjectMut, Str, Value};
use pintle_schema::managed_fields::only_times_differ;
use pintle_schema::object_meta;
use pintle_schema::resource::View;
use pintle_schema::{decode, form};
use std::collections::BTreeSet;

/// Object that is ready for validation. Only this stage makes one.
#[derive(Clone, Debug)]
pub(super) struct Prepared {
    pub(super) object: Value,
    _proof: (),
}

/// Prepares a new object, whose name is set.
pub(super) fn create(ctx: &WriteContext, Mutated { document: mut object, .. }: Mutated) -> Prepared {
    let (resource, version) = (&ctx.endpoint.resource, ctx.endpoint.version());
    let (uid, now) = (ctx.server.sources.uuid(), ctx.now());
    object_meta::begin_create(&version.schema, &resource.flags, &mut object, uid, &now);
    let resets_status = resource.flags.resets.iter().any(|member| member == "status");
    if resets_status && !resource.strategy.keeps_status_on_create() {
        clear_status(ctx, &mut object);
    }
    resource.strategy.warnings_before_prepare(&object).into_iter().for_each(|text| ctx.warnings.add(text));
    resource.strategy.prepare_for_create(&mut object, &ctx.validation_context());
    Prepared { object: canonical(ctx, object), _proof: () }
}

/// Prepares an update of `live`.
pub(super) fn update(
    ctx: &WriteContext,
    Mutated { document: mut object, .. }: Mutated,
    live: &LiveObject,
) -> Prepared {
    let (resource, version) = (&ctx.endpoint.resource, ctx.endpoint.version());
    let old = &live.object;
    object_meta::begin_update(&version.schema, &mut object, old);
    match ctx.endpoint.subresource().filter(|sub| sub.view == View::Whole) {
        Some(sub) => {
            keep_all_but(ctx, &sub.name, &sub.resets, &mut object, old);
            resource.strategy.prepare_for_subresource_update(&mut object, old, &ctx.validation_context());
        }
        None => {
            resource.flags.resets.iter().for_each(|member| keep(ctx, &mut object, old, member));
            resource.strategy.prepare_for_update(&mut object, old, &ctx.validation_context());
        }
    }
    // An update of `status` never increments the generation, although it may change annotations.
    if ctx.validation_context().subresource != "status" {
        object_meta::bump_generation(&version.schema, &resource.flags, &mut object, old);
    }
    let mut object = canonical(ctx, object);
    if only_times_differ(&version.schema, &object, old) {
        keep_managed_fields(ctx, &mut object, old);
    }
    Prepared { object, _proof: () }
}

fn clear_status(ctx: &WriteContext, object: &mut Value) {
    let schema = &ctx.endpoint.version().schema;
    let zero = decode::zero(schema);
    let Some(map) = object.as_map_mut() else { return };
    match zero.get("status") {
        Some(status) => decode::set_field(schema, map, "status", status.clone()),
        None => drop(map.remove("status")),
    }
}

/// Restores the fields that an update of this subresource can't change. For `status` these are all but the
/// status, and the metadata that the kind allows.
fn keep_all_but(ctx: &WriteContext, subresource: &str, resets: &[Str], object: &mut Value, old: &Value) {
    if subresource == "status" {
        let own = |name: &str| !matches!(name, "kind" | "apiVersion" | "metadata" | "status");
        let names = [&*object, old].into_iter().filter_map(Value::as_map).flat_map(Map::keys);
        let members: BTreeSet<Str> = names.filter(|name| own(name)).cloned().collect();
        members.iter().for_each(|member| keep(ctx, object, old, member));
    }
    let strategy = &ctx.endpoint.resource.strategy;
    let reset = resets.iter().filter(|member| strategy.resets_field(subresource, member));
    reset.for_each(|member| keep(ctx, object, old, member));
}

/// Restores a field from `old`. `metadata` as a whole is restored without `resourceVersion` and `managedFields`.
fn keep(ctx: &WriteContext, object: &mut Value, old: &Value, member: &str) {
    let schema = &ctx.endpoint.version().schema;
    match member.split_once('.') {
        None if member == "metadata" => {
            let version = object.resource_version().to_owned();
            let managed = object.metadata().and_then(|meta| meta.get("managedFields")).cloned();
            keep_member(ctx, object, old, member);
            object_meta::set_meta(schema, object, "resourceVersion", version);
            if let Some(managed) = managed {
                object_meta::set_meta(schema, object, "managedFields", managed);
            }
        }
        None => keep_member(ctx, object, old, member),
        Some(("metadata", key)) => match old.metadata().and_then(|meta| meta.get(key)) {
            Some(value) => object_meta::set_meta(schema, object, key, value.clone()),
            None => drop(object.remove_meta(key)),
        },
        Some((section, key)) => {
            let value = old.at(&[section, key]).cloned().unwrap_or_default();
            if let Some(slot) = object.entry_at(&[section, key]) {
                *slot = value;
            }
        }
    }
}

fn keep_member(ctx: &WriteContext, object: &mut Value, old: &Value, member: &str) {
    let Some(map) = object.as_map_mut() else { return };
    match old.get(member) {
        Some(value) => decode::set_field(&ctx.endpoint.version().schema, map, member, value.clone()),
        None => drop(map.remove(member)),
    }
}

fn keep_managed_fields(ctx: &WriteContext, object: &mut Value, old: &Value) {
    let empty = Map::new();
    let fields = old.metadata().unwrap_or(&empty).get("managedFields").cloned().unwrap_or_default();
    object_meta::set_meta(&ctx.endpoint.version().schema, object, "managedFields", fields);
}

/// Restores the canonical form and the defaults of an object that the server has changed.
pub(super) fn canonical(ctx: &WriteContext, object: Value) -> Value {
    let (resource, version) = (&ctx.endpoint.resource, ctx.endpoint.version());
    let kept = object.clone();
    let mut object = decode::changed(object, &version.schema).map_or(kept, |decoded| decoded.value);
    form::default(resource, version, &mut object);
    object
}
