//! JSON patch (RFC 6902), with the deviations of kube-apiserver's library evanphx/json-patch v4: a pointer needs no
//! leading slash, `replace` adds a missing member, null equals a missing member, negative indexes count from the end.

use super::PatchError;
use super::draft::{Draft, ErrorMessage, Location, MISSING, Node};
use pintle_meta::Value;
use pintle_meta::value::{check_depth, parse, syntax_error, to_json};

/// Operations of a patch.
const OPERATIONS_MAX: usize = 10_000;
/// Bytes that all `copy` operations of a patch can add.
const COPIED_MAX: usize = 3 * 1024 * 1024;

/// Parsed patch.
#[derive(Clone, Debug)]
pub struct JsonPatch(Vec<Operation>);

#[derive(Clone, Debug)]
struct Operation {
    op: String,
    path: Option<String>,
    from: Option<String>,
    /// Null when absent.
    value: Value,
}

impl JsonPatch {
    /// Parses a patch.
    ///
    /// # Errors
    /// [`PatchError::Malformed`] if it is not a list of operations, [`PatchError::TooLarge`] if it has too many.
    pub fn parse(bytes: &[u8]) -> Result<JsonPatch, PatchError> {
        let document = check_depth(bytes)
            .and_then(|()| parse(bytes))
            .map_err(|error| malformed(syntax_error(bytes).unwrap_or_else(|| error.to_string())))?;
        JsonPatch::from_document(&document)
    }

    /// Reads a patch that is parsed already.
    ///
    /// # Errors
    /// As for [`JsonPatch::parse`].
    pub fn from_document(document: &Value) -> Result<JsonPatch, PatchError> {
        let list = match document {
            Value::Null => return Ok(JsonPatch(Vec::new())),
            Value::List(list) => list,
            other => {
                let kind = other.json_kind();
                let text =
                    format!("json: cannot unmarshal {kind} into Go value of type []handlers.jsonPatchOp");
                return Err(malformed(text));
            }
        };

        if list.len() > OPERATIONS_MAX {
            let count = list.len();
            let text =
                format!("The allowed maximum operations in a JSON patch is {OPERATIONS_MAX}, got {count}");
            return Err(PatchError::TooLarge(text));
        }

        let operations: Result<Vec<Operation>, String> = list.iter().map(Operation::read).collect();
        operations.map(JsonPatch).map_err(malformed)
    }

    /// Applies the patch to `target`.
    ///
    /// # Errors
    /// [`PatchError::TestFailed`] or [`PatchError::DoesNotApply`], the latter also if the result is nested too deeply.
    pub fn apply(&self, target: &Value) -> Result<Value, PatchError> {
        let mut draft = Draft::new(target.clone());
        let mut copied = 0;
        for operation in &self.0 {
            operation.apply(&mut draft, &mut copied)?;
        }
        draft.value(draft.root()).map_err(|error| PatchError::DoesNotApply(error.into_owned()))
    }
}

fn malformed(text: String) -> PatchError {
    PatchError::Malformed(format!("error decoding patch: {text}"))
}

impl Operation {
    fn read(item: &Value) -> Result<Operation, String> {
        let Value::Map(map) = item else {
            let kind = item.json_kind();
            return Err(format!("json: cannot unmarshal {kind} into Go value of type handlers.jsonPatchOp"));
        };
        let string_field = |key: &str| match map.get(key) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::String(text)) => Ok(Some(text.to_string())),
            Some(other) => Err(format!(
                "json: cannot unmarshal {} into Go struct field jsonPatchOp.{key} of type string",
                other.json_kind()
            )),
        };

        Ok(Operation {
            op: string_field("op")?.unwrap_or_default(),
            path: string_field("path")?,
            from: string_field("from")?,
            value: map.get("value").cloned().unwrap_or_default(),
        })
    }

    /// Webhooks and policies report these errors, so they have the words of kube-apiserver's library.
    fn apply(&self, draft: &mut Draft, copied: &mut usize) -> Result<(), PatchError> {
        let op = self.op.as_str();
        let does_not_apply = PatchError::DoesNotApply;
        if !matches!(op, "add" | "remove" | "replace" | "test" | "move" | "copy") {
            let kind = if op.is_empty() { "unknown" } else { op };
            return Err(does_not_apply(format!("Unexpected kind: {kind}")));
        }

        let undecodable =
            |field: &str| does_not_apply(format!("{op} operation failed to decode {field}: {MISSING}"));
        let path = self.path.as_deref().ok_or_else(|| undecodable("path"))?;
        let missing = |what: &str, path: &str| {
            does_not_apply(format!("{op} operation does not apply: {what}: {path}: {MISSING}"))
        };
        let failed = |path: &str, error: ErrorMessage| {
            does_not_apply(format!("error in {op} for path: '{path}': {error}"))
        };
        let value = || Node::Closed(self.value.clone());

        match op {
            "add" | "remove" => {
                let location =
                    draft.find(path).map_err(|_| missing("doc is missing path", &format!("\"{path}\"")))?;
                let result = if op == "add" {
                    draft.add(location, value())
                } else {
                    draft.remove(&location).map(drop)
                };
                result.map_err(|error| failed(path, error))
            }
            "replace" if path.is_empty() => {
                if !matches!(self.value, Value::Map(_) | Value::List(_)) {
                    return Err(does_not_apply("replace operation value must be object or array".to_owned()));
                }
                *draft = Draft::new(self.value.clone());
                Ok(())
            }
            "replace" => {
                let location = draft.find(path).map_err(|_| missing("doc is missing path", path))?;
                draft.get(&location).map_err(|_| missing("doc is missing key", path))?;
                draft.set(location, value()).map_err(|error| failed(path, error))
            }
            "test" => {
                let node = match path {
                    "" => draft.root().clone(),
                    path => {
                        let location = draft.find(path).map_err(|_| missing("is missing path", path))?;
                        draft.get(&location).map_err(|error| failed(path, error))?
                    }
                };
                if draft.equals(&node, &self.value) {
                    Ok(())
                } else {
                    Err(PatchError::TestFailed(path.to_owned()))
                }
            }
            _ => {
                let from = self.from.as_deref().ok_or_else(|| undecodable("from"))?;
                let source = draft.find(from).map_err(|_| missing("doc is missing from path", from))?;
                let node = if op == "move" { draft.remove(&source) } else { copy(draft, &source, copied) };
                let node =
                    node.map_err(|error| failed(if op == "move" { &source.key } else { from }, error))?;

                let location =
                    draft.find(path).map_err(|_| missing("doc is missing destination path", path))?;
                draft.add(location, node).map_err(|error| failed(path, error))
            }
        }
    }
}

/// Copies a value, and adds its size to `copied`.
fn copy(draft: &Draft, source: &Location, copied: &mut usize) -> Result<Node, ErrorMessage> {
    let value = draft.value(&draft.get(source)?)?;
    *copied += to_json(&value).len();
    if *copied > COPIED_MAX {
        return Err(format!("the copies exceed the limit of {COPIED_MAX} bytes").into());
    }
    Ok(Node::Closed(value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::STACK_SIZE;
    use pintle_testkit::{json_text, quoted};

    fn patched(target: &str, patch: &str) -> Result<String, PatchError> {
        let document = JsonPatch::parse(patch.as_bytes())?;
        let result = document.apply(&parse(target.as_bytes()).unwrap())?;
        Ok(String::from_utf8(to_json(&result)).unwrap())
    }

    #[test]
    fn operations_change_their_target() {
        for (target, patch, want) in [
            (r#"{"a":1}"#, r#"[{"op":"add","path":"/b","value":2}]"#, r#"{"a":1,"b":2}"#),
            (r#"{"a":1}"#, r#"[{"op":"add","path":"data/x","value":2}]"#, r#"{"a":1,"x":2}"#),
            (
                r#"{"a":[1,2]}"#,
                r#"[{"op":"add","path":"/a/-","value":3},{"op":"add","path":"/a/0","value":0}]"#,
                r#"{"a":[0,1,2,3]}"#,
            ),
            (r#"{"a":[1,2]}"#, r#"[{"op":"remove","path":"/a/-1"}]"#, r#"{"a":[1]}"#),
            (r#"{"a":[1,2]}"#, r#"[{"op":"add","path":"/a/-1","value":9}]"#, r#"{"a":[1,2,9]}"#),
            (r#"{"a":[1,2]}"#, r#"[{"op":"replace","path":"/a/01","value":9}]"#, r#"{"a":[1,9]}"#),
            (r#"{"a":{}}"#, r#"[{"op":"replace","path":"/a/b","value":1}]"#, r#"{"a":{"b":1}}"#),
            (r#"{"a":1}"#, r#"[{"op":"test","path":"/b","value":null}]"#, r#"{"a":1}"#),
            (r#"{"a":1}"#, r#"[{"op":"copy","from":"/b","path":"/c"}]"#, r#"{"a":1,"c":null}"#),
            (r#"{"a/b":{"~":1}}"#, r#"[{"op":"move","from":"/a~1b/~0","path":"/x"}]"#, r#"{"a/b":{},"x":1}"#),
            (r#"{"a":1}"#, r#"[{"op":"replace","path":"","value":{"b":1}}]"#, r#"{"b":1}"#),
            (r#"{"~1":1}"#, r#"[{"op":"replace","path":"/~01","value":2}]"#, r#"{"~1":2}"#),
            (
                r#"{"a":[1,{"b":2}]}"#,
                r#"[{"op":"add","path":"/a/1/c","value":3},{"op":"test","path":"","value":{"a":[1,{"c":3,"b":2}]}}]"#,
                r#"{"a":[1,{"b":2,"c":3}]}"#,
            ),
        ] {
            assert_eq!(patched(target, patch).as_deref(), Ok(want), "{patch}");
        }
    }

    #[test]
    fn rejects_operations_that_do_not_apply() {
        for patch in [
            r#"[{"op":"remove","path":"/b"}]"#,
            r#"[{"op":"remove","path":""}]"#,
            r#"[{"op":"add","path":"/x/y","value":1}]"#,
            r#"[{"op":"add","path":"/a/9","value":1}]"#,
            r#"[{"op":"replace","path":"/a/-","value":1}]"#,
            r#"[{"op":"test","path":"/a/0","value":2}]"#,
            r#"[{"op":"test","path":"","value":{"a":[1],"b":2}}]"#,
            r#"[{"op":"frobnicate","path":"/a"}]"#,
            r#"[{"op":"add","value":1}]"#,
            r#"[{"op":"move","path":"/a"}]"#,
        ] {
            let error = patched(r#"{"a":[1]}"#, patch).unwrap_err();
            assert!(
                matches!(error, PatchError::DoesNotApply(_) | PatchError::TestFailed(_)),
                "{patch}: {error}"
            );
        }

        assert_eq!(
            patched("{}", "{}").unwrap_err().to_string(),
            "error decoding patch: json: cannot unmarshal object into Go value of type []handlers.jsonPatchOp"
        );

        let many = format!("[{}]", vec![r#"{"op":"test","path":"/a"}"#; OPERATIONS_MAX + 1].join(","));
        assert!(matches!(patched("{}", &many), Err(PatchError::TooLarge(_))));
    }

    /// Each copy doubles the depth. Without a limit, the last one would overflow the stack.
    #[test]
    fn rejects_copies_that_nest_too_deeply() {
        let copies = (0..18).map(|round| {
            let innermost = "/0".repeat((1 << round) - 1);
            json_text!({"op": "copy", "from": "/a", "path": quoted!("/a{innermost}/-")})
        });
        let patch = format!("[{}]", copies.collect::<Vec<_>>().join(","));
        assert!(matches!(patched(r#"{"a":[]}"#, &patch), Err(PatchError::DoesNotApply(_))));
    }

    #[test]
    fn rejects_patches_that_are_too_deep_for_go() {
        let patch =
            json_text!([{"op": "add", "path": "/a", "value": "[".repeat(9_999) + &"]".repeat(9_999)}]);
        let is_malformed =
            move || matches!(JsonPatch::parse(patch.as_bytes()), Err(PatchError::Malformed(_)));
        assert!(
            std::thread::Builder::new().stack_size(STACK_SIZE).spawn(is_malformed).unwrap().join().unwrap()
        );
    }

    /// Moves can create deep documents from wide ones without copies.
    #[test]
    fn rejects_moves_that_nest_too_deeply() {
        let nested = |levels: usize| "[".repeat(levels) + &"]".repeat(levels);
        let target = json_text!({"a": nested(4_000), "b": nested(7_000)});
        let patch = json_text!([{"op": "move", "from": "/b", "path": quoted!("/a{}/-", "/0".repeat(3_999))}]);
        let moved = move || patched(&target, &patch);
        let moved = std::thread::Builder::new().stack_size(STACK_SIZE).spawn(moved).unwrap().join().unwrap();
        assert!(matches!(moved, Err(PatchError::DoesNotApply(_))));
    }

    #[test]
    fn limits_copied_bytes() {
        let grow = r#"{"op":"copy","from":"/a","path":"/a/-"}"#;
        let patch = format!("[{}]", vec![grow; 60].join(","));
        assert!(matches!(patched(r#"{"a":["xxxxxxxx"]}"#, &patch), Err(PatchError::DoesNotApply(_))));
    }
}
