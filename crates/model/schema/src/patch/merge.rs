//! JSON merge patch (RFC 7396).

use super::{PatchError, parse_object};
use pintle_meta::{List, Map, Str, Value};

/// Parses a patch.
///
/// # Errors
/// [`PatchError::Malformed`] if it is not a JSON object.
pub fn parse(bytes: &[u8]) -> Result<Value, PatchError> {
    match parse_object(bytes) {
        Ok(Some(map)) => Ok(Value::Map(map)),
        Ok(None) => Err(PatchError::Malformed("Invalid JSON Patch".to_owned())),
        Err(text) => Err(PatchError::Malformed(format!("error decoding patch: {text}"))),
    }
}

/// Applies `patch` to `target`.
///
/// # Errors
/// None for a patch from [`parse`].
pub fn apply(target: &Value, patch: &Value) -> Result<Value, PatchError> {
    Ok(merge_value(target, patch))
}

fn merge_value(target: &Value, patch: &Value) -> Value {
    let (map, patch) = match (target, patch) {
        (Value::Map(map), Value::Map(patch)) => (map, patch),
        // Only a patch that replaces an object keeps nulls in lists.
        (Value::Map(_), patch) => return patch.clone(),
        (_, patch) => return without_nulls(patch),
    };

    let mut map = map.clone();
    let mut removed: Vec<&str> = Vec::new();
    let mut added: Vec<(Str, Value)> = Vec::new();
    for (key, change) in patch.iter() {
        match (change, map.get_mut(key)) {
            (Value::Null, _) => removed.push(key),
            (change, Some(current)) => *current = merge_value(current, change),
            (change, None) => added.push((key.clone(), without_nulls(change))),
        }
    }

    map.remove_all(removed);
    map.extend(added);
    // Upstream uses maps for patched objects, which errors print sorted by key.
    map.sort();
    Value::Map(map)
}

/// Patch without the fields that are null, also within lists. Null items of lists stay.
fn without_nulls(patch: &Value) -> Value {
    match patch {
        Value::Map(map) => {
            let mut kept = Map::with_capacity(map.len());
            for (key, value) in map.iter().filter(|(_, value)| !value.is_null()) {
                kept.push(key.clone(), without_nulls(value));
            }
            kept.sort();
            Value::Map(kept)
        }
        Value::List(list) => {
            let mut kept = List::with_capacity(list.len());
            for item in list {
                kept.push(without_nulls(item));
            }
            Value::List(kept)
        }
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::to_json;

    #[test]
    fn merges_members_and_removes_nulls() {
        for (target, patch, want) in [
            (r#"{"a":"b"}"#, r#"{"a":"c"}"#, r#"{"a":"c"}"#),
            (r#"{"a":"b","b":"c"}"#, r#"{"a":null}"#, r#"{"b":"c"}"#),
            (r#"{"a":["b"]}"#, r#"{"a":"c"}"#, r#"{"a":"c"}"#),
            (r#"{"a":{"b":"c"}}"#, r#"{"a":{"b":"d","c":null}}"#, r#"{"a":{"b":"d"}}"#),
            (r#"{"a":[{"b":"c"}]}"#, r#"{"a":[1]}"#, r#"{"a":[1]}"#),
            (r#"{"e":null}"#, r#"{"a":1}"#, r#"{"a":1,"e":null}"#),
            (r#"{}"#, r#"{"a":{"bb":{"ccc":null}}}"#, r#"{"a":{"bb":{}}}"#),
            (r#"{}"#, r#"{"a":[{"b":1,"c":null},null]}"#, r#"{"a":[{"b":1},null]}"#),
            (r#"{"a":[{"c":1}]}"#, r#"{"a":[{"b":[{"c":null}]}]}"#, r#"{"a":[{"b":[{}]}]}"#),
            (r#"{"a":{}}"#, r#"{"a":[{"c":null}]}"#, r#"{"a":[{"c":null}]}"#),
        ] {
            let target = pintle_meta::value::parse(target.as_bytes()).unwrap();
            let patched = apply(&target, &parse(patch.as_bytes()).unwrap()).unwrap();
            assert_eq!(to_json(&patched), want.as_bytes(), "{patch}");
        }

        assert_eq!(parse(b"null").unwrap_err().to_string(), "Invalid JSON Patch");
    }

    #[test]
    fn adds_many_members_in_linear_time() {
        let members: Vec<String> = (0..100_000).map(|n| format!("\"k{n}\":1")).collect();
        let patch = parse(format!("{{{}}}", members.join(",")).as_bytes()).unwrap();
        assert_eq!(apply(&Value::map(), &patch).unwrap().as_map().unwrap().len(), 100_000);
    }
}
