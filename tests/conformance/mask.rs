//! Turns the body of a response into its stored form: without what differs from run to run, without the descriptions
//! that Kubernetes has written, and with only those parts that the step compares.

use crate::case::Step;
use crate::json;
use pintle_meta::Value;
use pintle_meta::value::Map;
use regex::Regex;
use std::sync::LazyLock;

/// Patterns in strings, and their replacements.
static PATTERNS: LazyLock<[(Regex, &str); 7]> = LazyLock::new(|| {
    let patterns = [
        (r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}", "<uid>"),
        (r"(?-u)\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)", "<time>"),
        (r"(?-u)eyJ[\w-]+\.[\w-]+\.[\w-]+", "<jwt>"),
        (r"kube-api-access-[a-z0-9]{5}", "kube-api-access-<x>"),
        (r"X509SHA256=[0-9a-f]{64}", "X509SHA256=<hash>"),
        (r"(?-u)\b10\.0\.\d{1,3}\.\d{1,3}\b", "<serviceIP>"),
        (r"(?i)(resource ?version[^0-9<]{0,40}?)\b[0-9]+", "${1}<rv>"),
    ];
    patterns.map(|(pattern, replacement)| (Regex::new(pattern).expect("a valid pattern"), replacement))
});
static AGE: LazyLock<Regex> = LazyLock::new(|| Regex::new("^([0-9]+[smhdy])+$").expect("a valid pattern"));

/// What the masks need to know of a case.
pub(crate) struct Masks {
    /// All requests of the case, as JSON. Descriptions in them are the case's own.
    pub(crate) requests: String,
    /// The second in which the case began, in RFC 3339; `None` after it has waited for the next one.
    pub(crate) first_second: Option<String>,
}

impl Masks {
    /// Stored form of the body of a response to `step`.
    pub(crate) fn apply(&self, step: &Step, mut body: Value) -> Value {
        self.mask(&mut body, "");

        if step.has("only") {
            let pointers = step.request.texts_at(&["only"]);
            body = Value::Map(pointers.map(|pointer| (pointer.into(), json::at(&body, pointer))).collect());
        }
        for pointer in step.request.texts_at(&["ignore"]) {
            remove(&mut body, &json::pointer_parts(pointer));
        }

        if body_is_openapi(step) {
            self.mask_descriptions(&mut body);
        }
        body
    }

    /// `key` is that of the value, or of the list that contains it.
    fn mask(&self, value: &mut Value, key: &str) {
        match value {
            Value::Map(map) => {
                for (key, child) in map.iter_mut() {
                    self.mask(child, key);
                }
                mask_generated_name(map);
                mask_table(map);
            }
            Value::List(list) => {
                if key == "managedFields" {
                    self.sort_managed_fields(list.make_mut());
                }
                for item in list.make_mut() {
                    self.mask(item, key);
                }
            }
            Value::String(text) => *value = masked_string(text, key).into(),
            Value::Int(port) if *port != 0 && matches!(key, "nodePort" | "healthCheckNodePort") => {
                *value = "<nodePort>".into();
            }
            _ => {}
        }
    }

    /// Puts correctly sorted entries into the order that they have if the whole case takes less than a second.
    ///
    /// Upstream: managedfields/internal.sortEncodedManagedFields
    fn sort_managed_fields(&self, entries: &mut [Value]) {
        let Some(first_second) = &self.first_second else { return };
        let order = |entry: &Value| {
            ["operation", "time", "manager", "apiVersion", "subresource"]
                .map(|key| entry.text_at(&[key]).to_owned())
        };

        if entries.is_sorted_by_key(order) {
            entries.sort_by_key(|entry| {
                let [operation, time, rest @ ..] = order(entry);
                (operation, time.min(first_second.clone()), rest)
            });
        }
    }

    fn mask_descriptions(&self, value: &mut Value) {
        match value {
            Value::Map(map) => {
                for (key, child) in map.iter_mut() {
                    // After `only`, the keys at the top are pointers.
                    let is_description =
                        key.rsplit('/').next() == Some("description") && child.as_str().is_some();
                    if is_description && !child.is_empty() && !self.requests.contains(&json::line(child)) {
                        *child = "<description>".into();
                    }
                    self.mask_descriptions(child);
                }
            }
            Value::List(list) => list.make_mut().iter_mut().for_each(|item| self.mask_descriptions(item)),
            _ => {}
        }
    }
}

/// A path that is one variable comes from the index of the OpenAPI documents.
fn body_is_openapi(step: &Step) -> bool {
    ["GET /openapi/", "GET {"].iter().any(|start| step.text("request").starts_with(start))
}

fn masked_string(text: &str, key: &str) -> String {
    if matches!(key, "resourceVersion" | "continue" | "caBundle") && !text.is_empty() {
        return format!("<{key}>");
    }

    let mut text = text.to_owned();
    for (pattern, replacement) in PATTERNS.iter() {
        if pattern.is_match(&text) {
            text = pattern.replace_all(&text, *replacement).into_owned();
        }
    }
    text
}

fn mask_generated_name(metadata: &mut Map) {
    if metadata.get("generateName").is_some_and(|prefix| !prefix.is_empty())
        && let Some(name) = metadata.get_mut("name")
    {
        *name = "<generated>".into();
    }
}

fn mask_table(table: &mut Map) {
    if table.get("kind").and_then(Value::as_str) != Some("Table") {
        return;
    }

    for column in items(table, "columnDefinitions") {
        column.take_at(&["description"]);
    }
    for row in items(table, "rows").iter_mut().filter_map(Value::as_map_mut) {
        for cell in items(row, "cells") {
            if cell.as_str().is_some_and(|text| AGE.is_match(text)) {
                *cell = "<age>".into();
            }
        }
    }
}

fn items<'a>(map: &'a mut Map, key: &str) -> &'a mut [Value] {
    match map.get_mut(key) {
        Some(Value::List(list)) => list.make_mut(),
        _ => &mut [],
    }
}

/// Removes what a pointer names, in which `*` stands for any key or index. An item of a list becomes null, so that the
/// others keep their indexes.
fn remove(value: &mut Value, parts: &[String]) {
    let Some((part, rest)) = parts.split_first() else {
        *value = Value::Null;
        return;
    };
    let is_named = |key: &str| part == "*" || part == key;

    match value {
        Value::Map(map) if rest.is_empty() => map.retain(|key, _| !is_named(key)),
        Value::Map(map) => {
            for (_, child) in map.iter_mut().filter(|(key, _)| is_named(key)) {
                remove(child, rest);
            }
        }
        Value::List(list) => {
            for (index, item) in list.make_mut().iter_mut().enumerate() {
                if is_named(&index.to_string()) {
                    remove(item, rest);
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GET: &str = r#""request": "GET /api""#;

    fn stored(step: &str, body: &str) -> String {
        let masks = Masks {
            requests: r#"{"description": "our own"}"#.to_owned(),
            first_second: Some("2030-01-01T00:00:00Z".to_owned()),
        };
        let step = Step::new(&json::parse(&format!("{{{step}}}")).unwrap()).unwrap();
        json::line(&masks.apply(&step, json::parse(body).unwrap()))
    }

    #[test]
    fn what_differs_between_runs_is_masked() {
        for (body, masked) in [
            (r#""uid 0a1b2c3d-0000-4000-8000-00000000000f.""#, r#""uid <uid>.""#),
            (r#""at 2030-01-02T03:04:05.678Z or 2030-01-02T03:04:05+01:00""#, r#""at <time> or <time>""#),
            (r#"["eyJh.b-c.d_e", "kube-api-access-x7k2p"]"#, r#"["<jwt>", "kube-api-access-<x>"]"#),
            (r#""10.0.3.4:80""#, r#""<serviceIP>:80""#),
            (r#""too old resource version: 5 (7)""#, r#""too old resource version: <rv> (7)""#),
            (r#"{"resourceVersion": "5"}"#, r#"{"resourceVersion": "<resourceVersion>"}"#),
            (r#"{"port": 30001, "nodePort": 30001}"#, r#"{"port": 30001, "nodePort": "<nodePort>"}"#),
            (r#"{"name": "a-x", "generateName": "a-"}"#, r#"{"name": "<generated>", "generateName": "a-"}"#),
            (
                r#"{"kind": "Table", "columnDefinitions": [{"description": "d"}], "rows": [{"cells": ["1m5s", 5]}]}"#,
                r#"{"kind": "Table", "columnDefinitions": [{}], "rows": [{"cells": ["<age>", 5]}]}"#,
            ),
        ] {
            assert_eq!(stored(GET, body), masked);
        }
    }

    #[test]
    fn similar_values_are_not_masked() {
        for body in [
            r#"{"resourceVersion": "", "continue": "", "caBundle": "", "nodePort": 0, "uid": "u"}"#,
            r#"{"name": "a", "generateName": "", "generation": 2, "description": "of a PriorityClass"}"#,
            r#"["10.1.0.1", "110.0.0.1", "2030-01-02", "30s"]"#,
            r#"{"kind": "List", "rows": [{"cells": ["5s"]}]}"#,
            r#"{"kind": "Table", "rows": [{"cells": ["5", "5s ago", "<unknown>"]}]}"#,
        ] {
            assert_eq!(stored(GET, body), body);
        }
    }

    #[test]
    fn descriptions_in_openapi_are_masked_unless_the_case_wrote_them() {
        let step = r#""request": "GET /openapi/v2", "only": ["/a/description", "/all"]"#;
        let body =
            r#"{"a": {"description": "x"}, "all": [{"description": "our own"}, {"description": "our"}]}"#;

        assert_eq!(
            stored(step, body),
            r#"{"/a/description": "<description>", "/all": [{"description": "our own"}, {"description": "<description>"}]}"#
        );
    }

    #[test]
    fn only_and_ignore_select_exactly_what_they_name() {
        let body = r#"{"a": [{"b": 1, "c": 2}, {"b": 3}], "b": 4}"#;
        let with = |selection: &str| stored(&format!("{GET}, {selection}"), body);

        assert_eq!(with(r#""only": ["/a/1", "/a/2"]"#), r#"{"/a/1": {"b": 3}, "/a/2": null}"#);
        assert_eq!(with(r#""ignore": ["/a/*/b"]"#), r#"{"a": [{"c": 2}, {}], "b": 4}"#);
        assert_eq!(with(r#""ignore": ["/a/0", "/b", "/x/y"]"#), r#"{"a": [null, {"b": 3}]}"#);
    }

    #[test]
    fn next_second_changes_no_order_of_managers_but_a_wrong_order_stays() {
        let managers = |entries: [(&str, &str); 2]| {
            let entries =
                entries.map(|(manager, time)| serde_json::json!({"manager": manager, "time": time}));
            let body = serde_json::json!({"managedFields": entries}).to_string();
            let masked = json::parse(&stored(GET, &body)).unwrap();
            let entries = masked.items_at(&["managedFields"]);
            entries.iter().map(|entry| entry.text_at(&["manager"])).collect::<String>()
        };
        let [earlier, first, next] = ["2020-01-01T00:00:00Z", "2030-01-01T00:00:00Z", "2030-01-01T00:00:01Z"];

        assert_eq!(managers([("b", first), ("a", next)]), "ab");
        assert_eq!(managers([("b", earlier), ("a", next)]), "ba");
        assert_eq!(managers([("b", first), ("a", first)]), "ba");
        assert_eq!(managers([("b", next), ("a", first)]), "ba");
    }
}
