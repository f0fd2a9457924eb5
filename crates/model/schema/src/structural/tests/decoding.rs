//! Pruning, defaults, and metadata of embedded objects.

use super::{json, schema};
use crate::structural::{MalformedMetadata, coerce_embedded_metadata, prune, set_defaults};
use crate::types::{Field, MapType, Struct, Type};
use pintle_meta::value::to_json;
use pintle_testkit::json_text;
use std::sync::Arc;

/// Compares the pruned object and the paths of its unknown members.
#[track_caller]
fn check_pruned(properties: &str, object: &str, pruned: &str, unknown: &[&str]) {
    let mut object = json(object);
    let mut paths = Vec::new();

    prune(&schema(properties), &mut object, Some(&mut paths));
    assert_eq!(object, json(pruned));
    assert_eq!(paths, unknown);
}

#[test]
fn unknown_members_are_pruned() {
    check_pruned(
        r#""s":{"type":"object","properties":{"a":{"type":"integer"}}},
            "m":{"type":"object","additionalProperties":true},
            "l":{"type":"array","items":{"type":"object","properties":{"a":{"type":"integer"}}}}"#,
        r#"{"apiVersion":"v1","metadata":{"x":1},"s":{"a":1,"b":2},"m":{"k":{"x":1},"l":1},
            "l":[{"a":1},{"c":1}],"z":1}"#,
        r#"{"apiVersion":"v1","metadata":{"x":1},"s":{"a":1},"m":{"k":{},"l":1},"l":[{"a":1},{}]}"#,
        &["l[1].c", "m.k.x", "s.b", "z"],
    );
}

/// Declared members are pruned by their own schema, also in the items of a list.
#[test]
fn preserved_members_stay_whole() {
    let item = r#"{"type":"object","properties":{"d":{"type":"object","properties":{"a":{"type":"integer"}}}},
        "x-kubernetes-preserve-unknown-fields":true}"#;
    check_pruned(
        &json_text!(
            "p": item, "l": {"type": "array", "x-kubernetes-preserve-unknown-fields": true, "items": item}
        ),
        r#"{"p":{"u":{"v":[{"w":1}]},"d":{"a":1,"b":2}},"l":[{"u":1,"d":{"b":2}}]}"#,
        r#"{"p":{"u":{"v":[{"w":1}]},"d":{"a":1}},"l":[{"u":1,"d":{}}]}"#,
        &["l[0].d.b", "p.d.b"],
    );

    check_pruned(
        r#""l":{"type":"array","x-kubernetes-preserve-unknown-fields":true,
            "items":{"type":"object","properties":{"a":{"type":"integer"}}}}"#,
        r#"{"l":[{"a":1,"b":2}]}"#,
        r#"{"l":[{"a":1,"b":2}]}"#,
        &[],
    );
}

#[test]
fn metadata_of_embedded_objects_is_not_pruned() {
    check_pruned(
        r#""r":{"type":"object","x-kubernetes-embedded-resource":true,"properties":{"spec":{"type":"object"}}}"#,
        r#"{"r":{"kind":"A","metadata":{"x":1},"spec":{"a":1},"b":1}}"#,
        r#"{"r":{"kind":"A","metadata":{"x":1},"spec":{}}}"#,
        &["r.b", "r.spec.a"],
    );
}

#[test]
fn nulls_are_kept_defaulted_or_removed() {
    let properties = r#""a":{"type":"string","nullable":true,"default":"x"},"b":{"type":"string","default":"x"},
        "c":{"type":"string"},"l":{"type":"array","items":{"type":"string"}},
        "m":{"type":"object","additionalProperties":{"type":"string"}}"#;
    let mut object = json(r#"{"a":null,"b":null,"c":null,"l":[null],"m":{"k":null},"u":null}"#);
    let schema = schema(properties);

    prune(&schema, &mut object, None);
    assert_eq!(object, json(r#"{"a":null,"b":null,"l":[null],"m":{}}"#));

    set_defaults(&schema, &mut object).unwrap();
    assert_eq!(object, json(r#"{"a":null,"b":"x","l":[null],"m":{}}"#));
}

#[test]
fn defaults_need_their_parent() {
    let schema = schema(
        r#""s":{"type":"object","properties":{"b":{"type":"integer","default":1},"a":{"type":"integer","default":2}}},
            "d":{"type":"object","default":{},"properties":{"x":{"type":"object","default":{"z":1},
                "properties":{"y":{"type":"integer","default":3}}}}},
            "l":{"type":"array","items":{"type":"object","properties":{"a":{"type":"integer","default":4}}}}"#,
    );
    let defaulted = |text: &str| {
        let mut object = json(text);
        set_defaults(&schema, &mut object).unwrap();
        String::from_utf8(to_json(&object)).unwrap()
    };

    assert_eq!(defaulted("{}"), r#"{"d":{"x":{"y":3,"z":1}}}"#);
    assert_eq!(
        defaulted(r#"{"d":{"x":{"y":9}},"s":{"b":5},"l":[{},{"a":1}]}"#),
        r#"{"d":{"x":{"y":9}},"l":[{"a":4},{"a":1}],"s":{"a":2,"b":5}}"#
    );
}

#[test]
fn unchanged_objects_are_not_copied() {
    let schema = schema(r#""a":{"type":"object","properties":{"b":{"type":"integer","default":1}}}"#);
    let object = json(r#"{"a":{"b":2}}"#);
    let mut same = object.clone();

    prune(&schema, &mut same, None);
    set_defaults(&schema, &mut same).unwrap();
    assert!(same.as_map().unwrap().shares(object.as_map().unwrap()));
}

fn field(name: &str, ty: Type) -> Field {
    Field { go_type: "string".into(), go_name: name.into(), ..Field::new(name, ty) }
}

#[test]
fn metadata_of_embedded_objects_gets_its_type() {
    let metadata_type = Struct::new("ObjectMeta", "ObjectMeta", "io.k8s.apimachinery.ObjectMeta", false);
    let labels = Type::Map(Arc::new(MapType { value: Type::String }));
    metadata_type.lay_out(vec![field("name", Type::String), field("labels", labels)], Vec::new());
    let schema = schema(
        r#""l":{"type":"array","items":{"type":"object","x-kubernetes-embedded-resource":true,
            "x-kubernetes-preserve-unknown-fields":true}}"#,
    );
    let coerce = |text: &str, malformed| {
        let mut object = json(text);
        let mut unknown = Vec::new();
        let outcome =
            coerce_embedded_metadata(&schema, &mut object, &metadata_type, malformed, Some(&mut unknown));
        (outcome.map_err(|error| error.to_string()), String::from_utf8(to_json(&object)).unwrap(), unknown)
    };

    let (outcome, object, unknown) = coerce(
        r#"{"l":[{"kind":"A","metadata":{"name":"a","foo":1,"labels":{"b":"c"}},"spec":{}}]}"#,
        MalformedMetadata::Reject,
    );
    assert_eq!(outcome, Ok(()));
    assert_eq!(object, r#"{"l":[{"kind":"A","metadata":{"labels":{"b":"c"},"name":"a"},"spec":{}}]}"#);
    assert_eq!(unknown, ["l[0].metadata.foo"]);

    let malformed = r#"{"l":[{"kind":1,"metadata":{"name":2,"labels":{"b":"c"}}}]}"#;
    let (outcome, object, _) = coerce(malformed, MalformedMetadata::Reject);
    assert_eq!(outcome, Err("l[0].kind: Invalid value: 1: must be a string".to_owned()));
    assert_eq!(object, malformed);

    let (outcome, object, _) = coerce(malformed, MalformedMetadata::Drop);
    assert_eq!((outcome, object.as_str()), (Ok(()), r#"{"l":[{"metadata":{"labels":{"b":"c"}}}]}"#));
}
