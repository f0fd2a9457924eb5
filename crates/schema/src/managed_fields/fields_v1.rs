//! FieldsV1: JSON of a set of fields. A field without fields below it is `{}`. One with fields below it that is in the
//! set itself has the key `.`.

use super::set::Node;
use super::{FieldSet, PathElement};
use pintle_meta::value::STORED_DEPTH_MAX;
use pintle_meta::{Map, Str, Value};

/// JSON of a set.
pub fn to_document(set: &FieldSet) -> Value {
    Value::Map(members(set, false))
}

fn members(set: &FieldSet, with_itself: bool) -> Map {
    let mut entries = Vec::with_capacity(set.nodes().len() + usize::from(with_itself));
    if with_itself {
        entries.push((Str::from("."), Value::map()));
    }
    for node in set.nodes() {
        let below = members(&node.below, node.member && !node.below.is_empty());
        entries.push((node.element.to_text(), Value::Map(below)));
    }
    Map::from_entries(entries, |_| {})
}

/// Set in the JSON; `None` if it is invalid.
pub fn from_document(document: &Value) -> Option<FieldSet> {
    read(document, STORED_DEPTH_MAX).map(|(_, set)| set)
}

/// Whether the document has the field itself, and the fields below it.
fn read(document: &Value, depth: usize) -> Option<(bool, FieldSet)> {
    let map = match document {
        Value::Map(map) => map,
        Value::Null => return Some((true, FieldSet::new())),
        _ => return None,
    };
    let depth = depth.checked_sub(1)?;
    let (mut member, mut nodes) = (false, Vec::with_capacity(map.len()));
    for (key, value) in map.iter() {
        if key == "." {
            member = true;
            continue;
        }
        // Kinds of steps that a later release may add are passed over.
        if key.as_bytes().get(1) == Some(&b':') && !key.starts_with(['f', 'k', 'v', 'i']) {
            continue;
        }
        let (is_member, below) = read(value, depth)?;
        nodes.push(Node { element: PathElement::parse(key)?, member: is_member, below });
    }
    let set = FieldSet::of_nodes(nodes);
    Some((member || set.is_empty(), set))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};

    #[test]
    fn parses_and_prints_sets() {
        for text in [
            r#"{"f:data":{".":{},"f:k":{}},"f:metadata":{"f:labels":{".":{},"f:x":{}}}}"#,
            r#"{"f:spec":{"f:containers":{"k:{\"name\":\"c\"}":{".":{},"f:image":{},"f:ports":{"k:{\"containerPort\":80,\"protocol\":\"TCP\"}":{".":{}}}}}}}"#,
            r#"{"f:metadata":{"f:finalizers":{".":{},"v:\"a/b\"":{}}},"i:3":{}}"#,
        ] {
            let set = from_document(&parse(text.as_bytes()).unwrap()).unwrap();
            let printed = String::from_utf8(to_json(&to_document(&set))).unwrap();
            // A single "." is equal to an empty set.
            assert_eq!(printed, text.replace(r#"{".":{}}"#, "{}"));
        }
        assert!(from_document(&parse(br#"{"x:a":{}}"#).unwrap()).is_some_and(|set| set.is_empty()));
        for bad in [r#"{"xa":{}}"#, r#"{"f:a":[]}"#, r#"{"k:[]":{}}"#, "[]"] {
            assert!(from_document(&parse(bad.as_bytes()).unwrap()).is_none(), "{bad}");
        }
    }
}
