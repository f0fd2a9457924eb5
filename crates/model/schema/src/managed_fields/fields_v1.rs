//! FieldsV1: JSON of a set of fields. A field without fields below it is `{}`. One with fields below it that is in the
//! set itself has the key `.`.

use super::set::Node;
use super::{FieldSet, PathElement};
use pintle_meta::value::{JsonReader, STORED_DEPTH_MAX, to_json, write_json_text, write_json_utf8};
use pintle_meta::{Map, Value};

/// Bytes for which the JSON of a set has room at first: enough for most Pods.
const JSON_CAPACITY: usize = 2048;

/// Nodes for which a reader has room at first.
const NODES_CAPACITY: usize = 32;

/// JSON of a set. It stays text until its members are read.
pub fn to_document(set: &FieldSet) -> Value {
    if set.is_empty() {
        return Value::map();
    }

    let mut writer = Writer { json: Vec::with_capacity(JSON_CAPACITY), element: Vec::new() };
    writer.set(set, false);
    Value::Map(Map::from_printed(&writer.json))
}

struct Writer {
    json: Vec<u8>,
    /// Buffer for the text of an element that has JSON itself.
    element: Vec<u8>,
}

impl Writer {
    /// Writes a set that is not empty.
    fn set(&mut self, set: &FieldSet, is_member: bool) {
        self.json.push(b'{');
        if is_member {
            self.json.extend_from_slice(br#"".":{},"#);
        }

        for node in set.nodes() {
            self.key(&node.element);
            if node.children.is_empty() {
                self.json.extend_from_slice(b":{},");
            } else {
                self.json.push(b':');
                self.set(&node.children, node.member);
                self.json.push(b',');
            }
        }

        // In place of the last comma.
        self.json.pop();
        self.json.push(b'}');
    }

    fn key(&mut self, element: &PathElement) {
        if let PathElement::Field(name) = element {
            self.json.extend_from_slice(b"\"f:");
            write_json_text(name, &mut self.json);
            self.json.push(b'"');
            return;
        }

        self.element.clear();
        self.element.reserve(64);
        element.write_text(&mut self.element);
        write_json_utf8(&self.element, &mut self.json).expect("JSON is UTF-8");
    }
}

/// Set in the JSON; `None` if it is invalid.
pub fn from_document(document: &Value) -> Option<FieldSet> {
    match document {
        Value::Map(map) if let Some(json) = map.as_json() => from_json(json),
        Value::Map(map) => from_json(&to_json(&Value::Map(map.parsed().clone()))),
        _ => from_json(&to_json(document)),
    }
}

fn from_json(json: &[u8]) -> Option<FieldSet> {
    let mut reader = JsonReader::with_levels(json, STORED_DEPTH_MAX)?;
    let (_, set) = read_set(&mut reader, &mut Vec::with_capacity(NODES_CAPACITY))?;
    Some(set)
}

/// Whether the next value has the field itself, and the fields below it. `pending` has the nodes of the sets
/// around it.
fn read_set(reader: &mut JsonReader<'_>, pending: &mut Vec<Node>) -> Option<(bool, FieldSet)> {
    if reader.skip("{}") || reader.skip("null") {
        return Some((true, FieldSet::new()));
    }

    let first = pending.len();
    let mut is_member = false;
    reader.object(|reader, key| {
        // Kinds of elements that a later release may add are skipped.
        let is_unknown = matches!(key.as_bytes(), [kind, b':', ..] if !b"fkvi".contains(kind));
        if key == "." || is_unknown {
            is_member |= key == ".";
            reader.value()?;
            return Some(());
        }

        let (member, children) = read_set(reader, pending)?;
        pending.push(Node { element: PathElement::parse(key)?, member, children });
        Some(())
    })?;

    let set = FieldSet::of_nodes(pending.drain(first..).collect());
    Some((is_member || set.is_empty(), set))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn parses_and_prints_sets() {
        for text in [
            r#"{"f:data":{".":{},"f:k":{}},"f:metadata":{"f:labels":{".":{},"f:x":{}}}}"#,
            r#"{"f:spec":{"f:containers":{"k:{\"name\":\"c\"}":{".":{},"f:image":{},"f:ports":{"k:{\"containerPort\":80,\"protocol\":\"TCP\"}":{".":{}}}}}}}"#,
            r#"{"f:a\u003cb\\é":{},"f:ports":{"k:{\"port\":80}":{},"k:{\"port\":443}":{}}}"#,
            r#"{"f:metadata":{"f:finalizers":{".":{},"v:\"a/b\"":{}}},"i:3":{}}"#,
        ] {
            let set = from_document(&parse(text.as_bytes()).unwrap()).unwrap();
            assert_eq!(from_document(&to_document(&set)).as_ref(), Some(&set));
            let printed = String::from_utf8(to_json(&to_document(&set))).unwrap();
            // A single "." is equal to an empty set.
            assert_eq!(printed, text.replace(r#"{".":{}}"#, "{}"));
        }

        assert!(from_document(&parse(br#"{"x:a":{}}"#).unwrap()).is_some_and(|set| set.is_empty()));
        for invalid in [r#"{"xa":{}}"#, r#"{"f:a":[]}"#, r#"{"k:[]":{}}"#, "[]"] {
            assert!(from_document(&parse(invalid.as_bytes()).unwrap()).is_none(), "{invalid}");
        }
    }
}
