//! Preparation for validation: sets system fields, restores the fields that the request can't change, and
//! runs the strategy of the kind.

use super::live::LiveObject;
use super::mutating_admission::Mutated;
use crate::request::write::context::WriteContext;
use pintle_meta::{Map, Object, Str, Value};
use pintle_schema::decode;
use pintle_schema::managed_fields::only_times_differ;
use pintle_schema::object_meta;
use pintle_schema::resource::View;
use std::collections::BTreeSet;

/// Object that is ready for validation. Only this stage makes one.
#[derive(Clone, Debug)]
pub(crate) struct Prepared {
    pub(crate) object: Value,
    _proof: (),
}

/// Prepares a new object, whose name is set.
pub(crate) fn create(ctx: &WriteContext, mutated: Mutated) -> Prepared {
    let resource = &ctx.endpoint.resource;
    let schema = &ctx.endpoint.version().schema;
    let mut object = mutated.document;
    object_meta::begin_create(schema, &resource.flags, &mut object, ctx.server.sources.uuid(), &ctx.now());

    let resets_status = ctx.reset_fields().iter().any(|field| field == "status");
    if resets_status && !resource.strategy.keeps_status_on_create() {
        restore_top_level(ctx, &mut object, &decode::zero(schema), "status");
    }

    for warning in resource.strategy.warnings_before_prepare(&object) {
        ctx.warnings.add(warning);
    }

    resource.strategy.prepare_for_create(&mut object, &ctx.validation_context());
    Prepared { object: canonical(ctx, object), _proof: () }
}

/// Prepares an update of `live`.
pub(crate) fn update(ctx: &WriteContext, mutated: Mutated, live: &LiveObject) -> Prepared {
    let resource = &ctx.endpoint.resource;
    let schema = &ctx.endpoint.version().schema;
    let old = &live.object;
    let mut object = mutated.document;
    object_meta::begin_update(schema, &mut object, old);

    if let Some(subresource) = ctx.endpoint.subresource()
        && subresource.view == View::Whole
    {
        restore_for_subresource(ctx, &subresource.resets, &mut object, old);
        resource.strategy.prepare_for_subresource_update(&mut object, old, &ctx.validation_context());
    } else {
        for field in ctx.reset_fields() {
            restore(ctx, &mut object, old, field);
        }
        resource.strategy.prepare_for_update(&mut object, old, &ctx.validation_context());
    }

    // An update of `status` never increments the generation, although it may change annotations.
    if ctx.subresource() != "status" {
        object_meta::bump_generation(schema, &resource.flags, &mut object, old);
    }

    let mut object = canonical(ctx, object);
    if only_times_differ(schema, &object, old) {
        let managed_fields = old.metadata().and_then(|meta| meta.get("managedFields")).cloned();
        object_meta::set_meta(schema, &mut object, "managedFields", managed_fields.unwrap_or_default());
    }
    Prepared { object, _proof: () }
}

/// Restores the fields that an update of this subresource can't change. For `status` these are all but the
/// status, and the metadata that the kind allows.
fn restore_for_subresource(ctx: &WriteContext, resets: &[Str], object: &mut Value, old: &Value) {
    let subresource = ctx.subresource();
    if subresource == "status" {
        let is_read_only = |name: &str| !matches!(name, "kind" | "apiVersion" | "metadata" | "status");
        let names = [&*object, old].into_iter().filter_map(Value::as_map).flat_map(Map::keys);
        let read_only: BTreeSet<Str> = names.filter(|name| is_read_only(name)).cloned().collect();
        for field in &read_only {
            restore(ctx, object, old, field);
        }
    }

    for field in resets {
        if ctx.endpoint.resource.strategy.resets_field(subresource, field) {
            restore(ctx, object, old, field);
        }
    }
}

/// Restores a field, such as `spec` or `metadata.labels`, from `old`. `metadata` as a whole is restored
/// without `resourceVersion`, `managedFields` and the fields that the kind exempts.
fn restore(ctx: &WriteContext, object: &mut Value, old: &Value, field: &str) {
    let schema = &ctx.endpoint.version().schema;
    match field.split_once('.') {
        None if field == "metadata" => {
            let sent = object.clone();
            restore_top_level(ctx, object, old, field);

            let unreset = ctx.endpoint.resource.strategy.unreset_metadata();
            for key in ["resourceVersion", "managedFields"].iter().chain(unreset) {
                object_meta::restore_meta(schema, object, &sent, key);
            }
        }
        None => restore_top_level(ctx, object, old, field),
        Some(("metadata", key)) => object_meta::restore_meta(schema, object, old, key),
        Some((section, key)) => {
            let value = old.at(&[section, key]).cloned().unwrap_or_default();
            if let Some(slot) = object.entry_at(&[section, key]) {
                *slot = value;
            }
        }
    }
}

/// Copies a top-level field from `source`, or removes it if `source` does not have it.
fn restore_top_level(ctx: &WriteContext, object: &mut Value, source: &Value, field: &str) {
    let Some(map) = object.as_map_mut() else { return };
    if let Some(value) = source.get(field) {
        decode::set_field(&ctx.endpoint.version().schema, map, field, value.clone());
    } else {
        map.remove(field);
    }
}

/// Restores the canonical form of an object that the server has changed. Defaults follow in the commit:
/// validating admission must not see them, and a custom object only gets those of its storage version.
pub(crate) fn canonical(ctx: &WriteContext, object: Value) -> Value {
    match decode::changed(object.clone(), &ctx.endpoint.version().schema) {
        Ok(decoded) => decoded.value,
        Err(_) => object,
    }
}
