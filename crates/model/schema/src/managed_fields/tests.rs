//! Managed fields after sequences of writes.

use super::*;
use crate::decode;
use crate::types::{Field, IntType, ListMarker, ListType, MapType, Omit, Struct, Type};
use pintle_meta::value::{parse, to_json};
use pintle_meta::{KubernetesVersion, Object, ObjectMut, Value};
use pintle_testkit::{json_text, quoted};
use std::sync::Arc;

fn field(name: &str, ty: Type) -> Field {
    Field { go_type: "string".into(), go_name: name.into(), ..Field::new(name, ty) }
}

fn structure(name: &str, fields: Vec<Field>) -> Arc<Struct> {
    let ty = Struct::new(name, name, name, false);
    ty.lay_out(fields, Vec::new());
    Arc::new(ty)
}

fn list(item: Type, list_marker: ListMarker) -> Type {
    Type::List(Arc::new(ListType { item, pointer_items: false, boxed: false, list_marker }))
}

fn map_of_text() -> Type {
    Type::Map(Arc::new(MapType { value: Type::String }))
}

/// Type with a list of items with keys, a set, an atomic list and labels.
pub(super) fn kind() -> Arc<Struct> {
    let item = structure("Item", vec![field("name", Type::String), field("size", Type::Int(IntType::I64))]);
    let spec = structure(
        "Spec",
        vec![
            field("items", list(Type::Struct(item), ListMarker::Map(vec!["name".into()]))),
            field("set", list(Type::String, ListMarker::Set)),
            field("whole", list(Type::String, ListMarker::Atomic)),
        ],
    );
    let raw = Type::Special(crate::types::Special::Json);
    let meta = structure(
        "Meta",
        vec![
            field("name", Type::String),
            field("uid", Type::String),
            field("labels", map_of_text()),
            field("managedFields", list(raw, ListMarker::Atomic)),
        ],
    );
    structure("Kind", vec![field("metadata", Type::Struct(meta)), field("spec", Type::Struct(spec))])
}

struct Scenario {
    kind: Arc<Struct>,
    live: Value,
}

impl Scenario {
    fn new() -> Scenario {
        let kind = kind();
        Scenario { live: decode::zero(&kind), kind }
    }

    /// Replaces the object with `text` by `manager` at time `now`, and returns the managed fields.
    fn write(&mut self, manager: &str, now: &str, text: &str) -> String {
        let mut object = decode::json(text.as_bytes(), &self.kind).unwrap().value;
        let ignored = FieldSet::new();
        let versions = OneVersion { api_version: "v1".into(), schema: self.kind.clone() };
        let write = Write {
            versions: &versions,
            schema: &self.kind,
            api_version: "v1",
            manager,
            subresource: "",
            ignored: &ignored,
            now,
            kubernetes: KubernetesVersion::DEFAULT,
        };

        update(&write, &self.live, &mut object);
        self.live = object;

        let managed =
            self.live.metadata().and_then(|meta| meta.get("managedFields")).cloned().unwrap_or_default();
        String::from_utf8(to_json(&managed)).unwrap()
    }
}

#[test]
fn manager_owns_changed_fields() {
    let mut scenario = Scenario::new();
    let first = scenario.write("a", "1", r#"{"metadata":{"name":"x","labels":{"l":"1"}},"spec":{"items":[{"name":"i","size":1}],"set":["p"]}}"#);
    let expected = r#"[{"manager":"a","operation":"Update","apiVersion":"v1","time":"1","fieldsType":"FieldsV1","fieldsV1":{"f:metadata":{"f:labels":{".":{},"f:l":{}}},"f:spec":{"f:items":{".":{},"k:{\"name\":\"i\"}":{".":{},"f:name":{},"f:size":{}}},"f:set":{".":{},"v:\"p\"":{}}}}}]"#;
    assert_eq!(first, expected);

    let second = scenario.write("b", "2", r#"{"metadata":{"name":"x","labels":{"l":"1"}},"spec":{"items":[{"name":"i","size":2}],"set":["p","q"]}}"#);
    assert!(second.contains(r#"{"manager":"b","operation":"Update","apiVersion":"v1","time":"2","fieldsType":"FieldsV1","fieldsV1":{"f:spec":{"f:items":{"k:{\"name\":\"i\"}":{"f:size":{}}},"f:set":{"v:\"q\"":{}}}}}"#), "{second}");
    assert!(second.contains(r#""k:{\"name\":\"i\"}":{".":{},"f:name":{}}"#), "{second}");

    // Without a change, no timestamp is updated.
    let text = String::from_utf8(to_json(&scenario.live)).unwrap();
    assert_eq!(scenario.write("c", "3", &text), second);

    // Removed fields have no manager.
    let last = scenario.write("b", "4", r#"{"metadata":{"name":"x"},"spec":{"set":["q"]}}"#);
    assert!(!last.contains("f:labels"), "{last}");
    assert!(!last.contains("f:items"), "{last}");
    assert!(last.contains(r#"v:\"q\""#), "{last}");
}

#[test]
fn atomic_list_has_one_owner() {
    let mut scenario = Scenario::new();
    scenario.write("a", "1", r#"{"metadata":{"name":"x"},"spec":{"whole":["p"]}}"#);
    let managed = scenario.write("b", "2", r#"{"metadata":{"name":"x"},"spec":{"whole":["p","q"]}}"#);
    assert_eq!(managed.matches("f:whole").count(), 1);
    assert!(managed.starts_with(r#"[{"manager":"b""#), "{managed}");
}

#[test]
fn omitted_empty_member_does_not_change_an_atomic_value() {
    let values = Field { omit: Omit::Nil, ..field("values", list(Type::String, ListMarker::Atomic)) };
    let rule = Type::Struct(structure("Rule", vec![values]));
    let rules_by_name = Type::Map(Arc::new(MapType { value: rule.clone() }));

    for (item, old, new) in
        [(rule, "{}", r#"{"values":[]}"#), (rules_by_name, r#"{"a":{}}"#, r#"{"a":{"values":[]}}"#)]
    {
        let kind = structure("Kind", vec![field("whole", list(item, ListMarker::Atomic))]);
        let document = |item: &str| parse(json_text!({"whole": [item]}).as_bytes()).unwrap();
        let is_modified = |origin| {
            let comparison = Comparison::with(&kind, &document(old), &document(new), origin).unwrap();
            !comparison.modified.is_empty()
        };

        assert!(!is_modified(compare::NewDocument::Decoded), "{new}");
        // An applied configuration is compared before it is decoded.
        assert!(is_modified(compare::NewDocument::Merged), "{new}");
    }
}

#[test]
fn client_can_reset_managed_fields_but_not_set_them() {
    let mut scenario = Scenario::new();
    let first = scenario.write("a", "1", r#"{"metadata":{"name":"x","labels":{"l":"1"}}}"#);

    let forged =
        r#"{"metadata":{"name":"x","labels":{"l":"1"},"managedFields":[{"manager":"z","operation":"Own"}]}}"#;
    assert_eq!(scenario.write("b", "2", forged), first);

    let reset = r#"{"metadata":{"name":"x","labels":{"l":"1"},"managedFields":[{}]}}"#;
    assert_eq!(scenario.write("b", "3", reset), "null");
}

#[test]
fn managed_fields_that_can_not_be_computed_stay_since_1_37() {
    let live = stored(&[entry_json("a", "Update", "v1", r#"{"f:metadata":{"f:labels":{"f:a":{}}}}"#)]);
    let schema = kind();
    let versions = OneVersion { api_version: "v1".into(), schema: schema.clone() };

    for (minor, expected) in [(36, &[][..]), (37, entries_of(&live))] {
        let write = Write {
            versions: &versions,
            schema: &schema,
            api_version: "v1",
            manager: "b",
            subresource: "",
            ignored: &FieldSet::new(),
            now: "2",
            kubernetes: KubernetesVersion::new(minor),
        };
        // An object can not be an item of a set.
        let mut object = parse(br#"{"metadata":{"name":"x","uid":"u"},"spec":{"set":[{}]}}"#).unwrap();

        update(&write, &live, &mut object);
        assert_eq!(entries_of(&object), expected, "1.{minor}");
    }
}

#[test]
fn merges_oldest_managers() {
    let mut scenario = Scenario::new();
    let mut managed = String::new();
    for n in 0..15 {
        let labels: Vec<String> = (0..=n).map(|l| format!("\"l{l:02}\":\"1\"")).collect();
        let text = json_text!({"metadata": {"name": "x", "labels": {..labels.join(",")}}});
        managed = scenario.write(&format!("m{n:02}"), &format!("{n:02}"), &text);
    }

    let entries = parse(managed.as_bytes()).unwrap();
    assert_eq!(entries.as_list().unwrap().len(), 10);
    assert_eq!(entries.as_list().unwrap()[0].text_at(&["manager"]), "ancient-changes");
    assert_eq!(managed.matches("f:l0").count() + managed.matches("f:l1").count(), 15);
}

/// Object with these entries of managed fields, whose FieldsV1 stay text.
fn stored(entries: &[String]) -> Value {
    let entries = entries.join(",");
    let metadata =
        json_text!({"name": "x", "uid": "u", "labels": {"a": "1", "b": "1"}, "managedFields": [entries]});
    parse(json_text!({"metadata": metadata, "spec": {}}).as_bytes()).unwrap()
}

fn entry_json(manager: &str, operation: &str, api_version: &str, fields_v1: &str) -> String {
    json_text!({
        "manager": quoted!("{manager}"), "operation": quoted!("{operation}"),
        "apiVersion": quoted!("{api_version}"), "time": "1", "fieldsType": "FieldsV1", "fieldsV1": fields_v1
    })
}

fn entries_of(object: &Value) -> &[Value] {
    object.items_at(&["metadata", "managedFields"])
}

/// The same object with each FieldsV1 as an ordinary map, which an update always parses and prints.
fn without_text(mut object: Value) -> Value {
    let entries = entries_of(&object).iter().cloned().map(|mut entry| {
        let parsed = parse(&to_json(&entry["fieldsV1"])).unwrap();
        entry.as_map_mut().unwrap().insert("fieldsV1", parsed);
        entry
    });
    let entries: Value = entries.collect();
    object.set_meta("managedFields", entries);
    object
}

#[test]
fn entries_whose_fields_stay_keep_their_text() {
    let live = stored(&[
        entry_json("writer", "Update", "v1", r#"{"f:metadata":{"f:labels":{"f:a":{}}}}"#),
        entry_json("other", "Update", "v1", r#"{"f:metadata":{"f:labels":{".":{},"f:b":{}}}}"#),
    ]);
    let mut scenario = Scenario { kind: kind(), live: live.clone() };
    scenario.write("writer", "2", r#"{"metadata":{"name":"x","uid":"u","labels":{"a":"2","b":"1"}}}"#);

    let [other, writer] = entries_of(&scenario.live) else { panic!("{:?}", scenario.live) };
    let shares_text = |entry: &Value, before: &Value| {
        entry["fieldsV1"].as_map().unwrap().shares(before["fieldsV1"].as_map().unwrap())
    };
    assert!(shares_text(writer, &entries_of(&live)[0]));
    assert!(shares_text(other, &entries_of(&live)[1]));
    assert_eq!(writer.text_at(&["time"]), "2");
    assert_eq!(other.text_at(&["time"]), "1");
}

#[test]
fn kept_text_equals_parsed_and_printed_fields() {
    let sets = [
        r#"{"f:metadata":{"f:labels":{"f:a":{}}}}"#,
        r#"{"f:metadata":{"f:labels":{".":{},"f:a":{},"f:b":{}}}}"#,
        // With a field that cannot have a manager.
        r#"{"f:metadata":{"f:labels":{"f:b":{}},"f:name":{}}}"#,
        // Unsorted, below an atomic list, empty, invalid.
        r#"{"f:metadata":{"f:labels":{"f:b":{},"f:a":{}}}}"#,
        r#"{"f:spec":{"f:whole":{"v:1":{}}}}"#,
        "{}",
        r#"{"a":{}}"#,
    ];
    let managers = [
        ("writer", "Update", "v1"),
        ("writer", "Apply", "v1"),
        ("other", "Update", "v1"),
        ("old", "Update", "v0"),
    ];
    let requests = [
        r#"{"metadata":{"name":"x","labels":{"a":"1","b":"1"}}}"#,
        r#"{"metadata":{"name":"x","labels":{"a":"2","b":"1"}}}"#,
        r#"{"metadata":{"name":"y","labels":{"a":"2","b":"1"}}}"#,
        r#"{"metadata":{"name":"x","labels":{"a":"2","b":"1","c":"1"}}}"#,
        r#"{"metadata":{"name":"x","labels":{"a":"2"}}}"#,
        r#"{"metadata":{"name":"x"}}"#,
    ];

    let mut entries = Vec::new();
    for (manager, operation, api_version) in managers {
        entries.extend(sets.map(|set| entry_json(manager, operation, api_version, set)));
    }

    let kind = kind();
    let after = |live: Value, request| Scenario { kind: kind.clone(), live }.write("writer", "2", request);
    for (first, second) in entries.iter().flat_map(|first| entries.iter().map(move |second| (first, second)))
    {
        let live = stored(&[first.clone(), second.clone()]);
        for request in requests {
            let expected = after(without_text(live.clone()), request);
            assert_eq!(after(live.clone(), request), expected, "{first} {second} {request}");
        }
    }
}

#[test]
fn reconciles_sets_with_current_schema() {
    let set = |text: &str| fields_v1::from_document(&parse(text.as_bytes()).unwrap()).unwrap();
    let reconciled = |text: &str| {
        let reconciled = change::reconcile(&set(text), &kind())?;
        Some(String::from_utf8(to_json(&fields_v1::to_document(&reconciled))).unwrap())
    };

    // Parts of a value that is atomic now.
    let parts = r#"{"f:spec":{"f:whole":{".":{},"v:\"p\"":{}}}}"#;
    assert_eq!(reconciled(parts).unwrap(), r#"{"f:spec":{"f:whole":{}}}"#);

    // A value that is granular now, and fields that do not exist any more.
    for kept in [r#"{"f:spec":{"f:set":{}}}"#, r#"{"f:metadata":{"f:labels":{}},"f:gone":{"f:a":{}}}"#] {
        assert_eq!(reconciled(kept), None);
    }
}
