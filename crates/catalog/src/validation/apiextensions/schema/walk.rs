//! Walk through all schemas in a schema.

use pintle_meta::Value;

/// Whether `predicate` holds for a schema, or for one in it.
///
/// See upstream: apiextensions.SchemaHas
pub(in super::super) fn schema_has(schema: &Value, predicate: &dyn Fn(&Value) -> bool) -> bool {
    predicate(schema) || children(schema).any(|schema| schema_has(schema, predicate))
}

/// Calls `visit` with a schema and all in it.
pub(in super::super) fn each_schema<'a>(schema: &'a Value, visit: &mut dyn FnMut(&'a Value)) {
    visit(schema);
    children(schema).for_each(|schema| each_schema(schema, visit));
}

/// Schemas directly in a schema.
fn children(schema: &Value) -> impl Iterator<Item = &Value> {
    let member = |name: &str| schema.get(name);
    let lists =
        ["items", "allOf", "anyOf", "oneOf"].into_iter().filter_map(member).filter_map(Value::as_list);
    let single = ["items", "not", "additionalProperties", "additionalItems"].into_iter().filter_map(member);
    let maps =
        ["properties", "patternProperties", "definitions", "dependencies"].into_iter().filter_map(member);

    let in_lists = lists.flat_map(|list| list.iter());
    let in_maps = maps.filter_map(Value::as_map).flat_map(|map| map.values());
    // Instead of a schema, some members can be a list or a boolean.
    in_lists.chain(single).chain(in_maps).filter(|schema| schema.as_map().is_some())
}
