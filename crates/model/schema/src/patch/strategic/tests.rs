use super::*;
use crate::types::{Field, ListMarker, ListType, MapType, Patch, Type};
use pintle_meta::value::{parse as json, to_json};
use pintle_testkit::{json_text, quoted};
use std::sync::Arc;

fn field(name: &str, ty: Type, pointer: bool, patch: Patch) -> Field {
    Field { go_name: name.into(), pointer, patch, ..Field::new(name, ty) }
}

fn list_of(item: Type) -> Type {
    let list_marker = ListMarker::default();
    Type::List(Arc::new(ListType { item, pointer_items: false, list_marker, boxed: false }))
}

/// Struct with a field for each patch strategy.
fn spec_type() -> Arc<Struct> {
    let ty = Arc::new(Struct::new("Spec", "v1.Spec", "Spec", false));
    let merge = |key: &str| Patch { merge: true, key: key.into(), ..Patch::default() };
    let plain = Patch::default;
    let map_of = |value| Type::Map(Arc::new(MapType { value }));
    ty.lay_out(
        vec![
            field("name", Type::String, false, plain()),
            field("items", list_of(Type::Struct(ty.clone())), false, merge("name")),
            field("words", list_of(Type::String), false, merge("")),
            field("atomic", list_of(Type::String), false, plain()),
            field("inner", Type::Struct(ty.clone()), true, plain()),
            field("texts", map_of(Type::String), false, plain()),
            field("lists", map_of(list_of(Type::String)), false, plain()),
            field("whole", Type::Struct(ty.clone()), true, Patch { replace: true, ..plain() }),
        ],
        Vec::new(),
    );
    ty
}

fn patched(target: &str, patch: &str) -> Result<String, PatchError> {
    let result = apply(&json(target.as_bytes()).unwrap(), &parse(patch.as_bytes())?, &spec_type())?;
    Ok(String::from_utf8(to_json(&result)).unwrap())
}

#[test]
fn applies_directives() {
    for (target, patch, want) in [
        // A map with a directive in place of a list removes the field.
        (r#"{"atomic":["a"],"name":"n"}"#, r#"{"atomic":{"$patch":"delete"}}"#, r#"{"name":"n"}"#),
        (r#"{"items":[{"name":"a"}]}"#, r#"{"items":{"$patch":"replace"}}"#, "{}"),
        // Values with a directive are not added to a missing field.
        ("{}", r#"{"inner":{"$patch":"replace","name":"a"}}"#, "{}"),
        ("{}", r#"{"inner":{"name":"a","inner":{"$patch":"delete"}}}"#, r#"{"inner":{"name":"a"}}"#),
        ("{}", r#"{"items":[{"name":"a","$patch":"replace"},{"name":"b"}]}"#, r#"{"items":[{"name":"b"}]}"#),
        (
            r#"{"inner":{"name":"a"}}"#,
            r#"{"inner":{"$patch":"replace","texts":{}}}"#,
            r#"{"inner":{"texts":{}}}"#,
        ),
        (
            r#"{"items":[{"name":"a"}]}"#,
            r#"{"items":[{"$patch":"replace"},{"name":"b"}]}"#,
            r#"{"items":[{"name":"b"}]}"#,
        ),
        (r#"{"whole":{"name":"a"}}"#, r#"{"whole":{"texts":{}}}"#, r#"{"whole":{"texts":{}}}"#),
        (
            r#"{"inner":{"name":"a","texts":{"b":"c"}}}"#,
            r#"{"inner":{"$retainKeys":["texts"]}}"#,
            r#"{"inner":{"texts":{"b":"c"}}}"#,
        ),
        (r#"{"words":["a","b","a"]}"#, r#"{"words":["c","b"]}"#, r#"{"words":["c","a","b"]}"#),
        (
            r#"{"words":["a","b","c"]}"#,
            r#"{"$deleteFromPrimitiveList/words":["b","x"]}"#,
            r#"{"words":["a","c"]}"#,
        ),
        (r#"{"words":["a"],"name":"n"}"#, r#"{"$deleteFromPrimitiveList/words":null}"#, r#"{"name":"n"}"#),
        (r#"{"name":"n"}"#, r#"{"$deleteFromPrimitiveList/words":["a"]}"#, r#"{"name":"n"}"#),
        (r#"{"texts":{"a":"1"}}"#, r#"{"texts":{"a":null,"b":"2"}}"#, r#"{"texts":{"b":"2"}}"#),
        (
            "{}",
            r#"{"items":[{"name":"a","texts":{"b":null}},null]}"#,
            r#"{"items":[{"name":"a","texts":{}},null]}"#,
        ),
    ] {
        assert_eq!(patched(target, patch).as_deref(), Ok(want), "{patch}");
    }
}

#[test]
fn merged_lists_follow_both_orders() {
    let items = |names: &str| {
        let names: Vec<String> = names.chars().map(|name| json_text!({"name": quoted!("{name}")})).collect();
        format!("[{}]", names.join(","))
    };
    for (original, changes, removed, order, want) in [
        ("abc", "c", "", None, "abc"),
        ("abc", "ca", "", None, "bca"),
        ("abc", "x", "", None, "xabc"),
        ("abc", "", "b", None, "ac"),
        ("abc", "", "", Some("cab"), "cab"),
        ("abc", "x", "", Some("abxc"), "abxc"),
        ("abcd", "x", "", Some("xc"), "xabcd"),
        // A new item takes the position of a removed one.
        ("cb", "d", "b", Some("d"), "cd"),
        ("cb", "de", "b", Some("de"), "cde"),
        ("ab", "xy", "", Some(""), "abyx"),
    ] {
        let mut patch_items = items(changes);
        for name in removed.chars() {
            let comma = if patch_items == "[]" { "" } else { "," };
            let removal = json_text!({"$patch": "delete", "name": quoted!("{name}")});
            patch_items.insert_str(patch_items.len() - 1, &format!("{comma}{removal}"));
        }

        let order =
            order.map_or(String::new(), |order| format!(r#""$setElementOrder/items":{},"#, items(order)));
        let patch = match patch_items.as_str() {
            "[]" => format!("{{{}}}", order.trim_end_matches(',')),
            patch_items => json_text!({..order, "items": patch_items}),
        };

        let result = patched(&json_text!({"items": items(original)}), &patch);
        assert_eq!(result, Ok(json_text!({"items": items(want)})), "{original} {patch}");
    }
}

#[test]
fn errors_match_upstream() {
    let target =
        r#"{"texts":{},"inner":{"name":"a"},"items":[{"name":"a"}],"lists":{"a":["b"]},"words":["a"]}"#;
    for (patch, status, text) in [
        (r#"{"inner":{"$retainKeys":["name"],"texts":{}}}"#, 400, "invalid patch format of retainKeys"),
        (r#"{"inner":{"$retainKeys":"name"}}"#, 400, "invalid patch format of retainKeys"),
        (r#"{"$deleteFromPrimitiveList":["a"]}"#, 400, "invalid patch format of primitive list"),
        (r#"{"$setElementOrder":[]}"#, 400, "invalid patch format of setElementOrder list"),
        (r#"{"$setElementOrder/items":"a"}"#, 500, "expected a []interface {}, but received a string"),
        (
            r#"{"$setElementOrder/items":[{}],"items":[{"name":"a"}]}"#,
            500,
            "map: map[] does not contain declared merge key: name",
        ),
        (r#"{"$setElementOrder/items":["a"]}"#, 500, "value for key 0 is not a map"),
        (
            r#"{"$setElementOrder/items":[{"name":"a"}],"items":[{"name":"a"},{"$patch":"replace"}]}"#,
            500,
            "The order in patch list:\n[map[name:a] map[$patch:replace]]\n doesn't match $setElementOrder \
             list:\n[map[name:a]]\n",
        ),
        (r#"{"texts":{"$patch":7}}"#, 500, "unknown patch type: %!s(int64=7) in map: map[$patch:7]"),
        (
            r#"{"items":[{"name":"a","$patch":"merge"}]}"#,
            500,
            "merging lists cannot yet be specified in the patch",
        ),
        (
            r#"{"lists":{"a":["c"]}}"#,
            500,
            "merging an object in json but data type is not struct, instead is: map",
        ),
        (r#"{"words":[{"a":1}]}"#, 500, "list element types are not identical: [[a] [map[a:1]]]"),
        (
            r#"{"$setElementOrder/none":[]}"#,
            500,
            "unable to find api field in struct Spec for the json field \"none\"",
        ),
    ] {
        let error = patched(target, patch).unwrap_err();
        assert_eq!(error.to_string(), text, "{patch}");
        assert_eq!(error.into_status().code, status, "{patch}");
    }
}
