//! A case and its steps, as they are stored. README.md explains the keys.

use crate::Fallible;
use pintle_meta::Value;
use pintle_meta::value::Map;

/// A key, what its value must be, and the check for that. Files have the keys in the order of these tables.
type Key = (&'static str, &'static str, fn(&Value) -> bool);

const CASE_KEYS: &[Key] = &[
    ("name", "a string", is_string),
    ("note", "a string", is_string),
    ("namespace", "false", is_false),
    ("serviceAccount", "false", is_false),
    ("steps", "a list", |value| value.as_list().is_some()),
];
const REQUEST_KEYS: &[Key] = &[
    ("note", "a string", is_string),
    ("request", "a method and a path", |value| value.as_str().is_some_and(|text| text.contains(' '))),
    ("hook", "a path", is_string),
    ("count", "a number", |value| value.as_int().is_some_and(|count| count >= 0)),
    ("nextSecond", "true", |value| value.as_bool() == Some(true)),
    ("as", "a string", is_string),
    ("headers", "a map of strings", |value| value.as_map().is_some_and(|map| map.values().all(is_string))),
    ("body", "JSON", |_| true),
    ("raw", "a string", is_string),
    ("read", "\"text\" or \"events\"", |value| matches!(value.as_str(), Some("text" | "events"))),
    ("until", "a map with \"status\" or pointers as keys", is_condition),
    ("save", "a map of pointers", |value| value.as_map().is_some_and(|map| map.values().all(is_pointer))),
    ("only", "a list of pointers", is_pointer_list),
    ("ignore", "a list of pointers", is_pointer_list),
    ("compare", "false", is_false),
];
const RESPONSE_KEYS: &[Key] = &[
    ("status", "a number", |value| value.as_int().is_some()),
    ("type", "a string", is_string),
    ("warnings", "a list of strings", |value| value.as_list().is_some_and(|list| list.iter().all(is_string))),
    ("response", "JSON", |_| true),
];
/// Each step has one of these keys.
const ACTIONS: [&str; 3] = ["request", "hook", "nextSecond"];

/// One conversation with a server.
pub(crate) struct Case {
    /// The keys of [`CASE_KEYS`], except the steps.
    pub(crate) settings: Value,
    pub(crate) steps: Vec<Step>,
}

pub(crate) struct Step {
    /// The keys of [`REQUEST_KEYS`], which a person writes.
    pub(crate) request: Value,
    /// The keys of [`RESPONSE_KEYS`], which the recorder writes.
    pub(crate) recorded: Value,
}

impl Case {
    pub(crate) fn new(value: &Value) -> Fallible<Case> {
        let name = value.text_at(&["name"]);
        check_keys(value, CASE_KEYS).map_err(|error| format!("case {name}: {error}"))?;

        let mut steps = Vec::new();
        for (index, step) in value.items_at(&["steps"]).iter().enumerate() {
            steps.push(Step::new(step).map_err(|error| format!("case {name}, step {}: {error}", index + 1))?);
        }
        if !steps.iter().any(Step::is_compared) {
            return Err(format!("case {name}: no step is compared").into());
        }

        let mut settings = pick(value, CASE_KEYS);
        settings.take_at(&["steps"]);
        Ok(Case { settings, steps })
    }

    pub(crate) fn name(&self) -> &str {
        self.settings.text_at(&["name"])
    }

    pub(crate) fn to_value(&self) -> Value {
        let steps: Value = self.steps.iter().map(|step| joined(&step.request, &step.recorded)).collect();
        joined(&self.settings, &Value::from([("steps", steps)]))
    }
}

impl Step {
    pub(crate) fn new(value: &Value) -> Fallible<Step> {
        check_keys(value, &[REQUEST_KEYS, RESPONSE_KEYS].concat())?;
        let step = Step { request: pick(value, REQUEST_KEYS), recorded: pick(value, RESPONSE_KEYS) };

        if ACTIONS.iter().filter(|key| step.has(key)).count() != 1 {
            return Err(format!("expected exactly one of the keys {}", ACTIONS.join(", ")).into());
        }
        for [first, second] in [["body", "raw"], ["only", "ignore"]] {
            if step.has(first) && step.has(second) {
                return Err(format!("{first} and {second} exclude each other").into());
            }
        }
        if !step.is_compared() && !step.recorded.is_empty() {
            return Err("the step is not compared; remove its response".into());
        }
        Ok(step)
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.request.get(key).is_some()
    }

    /// The string at a key of the request; empty if it is absent.
    pub(crate) fn text(&self, key: &str) -> &str {
        self.request.text_at(&[key])
    }

    /// The map at a key of the request; empty if it is absent.
    pub(crate) fn entries(&self, key: &str) -> impl Iterator<Item = (&str, &Value)> {
        let map = self.request.get(key).and_then(Value::as_map);
        map.into_iter().flat_map(Map::iter).map(|(name, value)| (name.as_str(), value))
    }

    pub(crate) fn is_compared(&self) -> bool {
        !self.has("compare") && !self.has("nextSecond")
    }

    /// First line of a message about this step, which is at `index` in its case.
    pub(crate) fn title(&self, index: usize) -> String {
        format!("step {}: {}{}", index + 1, self.text("request"), self.text("hook"))
    }
}

fn check_keys(value: &Value, keys: &[Key]) -> Fallible<()> {
    for (name, child) in value.as_map().ok_or("expected a map")?.iter() {
        let Some((_, expected, is_valid)) = keys.iter().find(|(key, ..)| *key == name.as_str()) else {
            let names: Vec<&str> = keys.iter().map(|(key, ..)| *key).collect();
            return Err(format!("unknown key {name}; the keys are {}", names.join(", ")).into());
        };
        if !is_valid(child) {
            return Err(format!("{name} must be {expected}").into());
        }
    }
    Ok(())
}

fn pick(value: &Value, keys: &[Key]) -> Value {
    Value::Map(keys.iter().filter_map(|(key, ..)| Some(((*key).into(), value.get(key)?.clone()))).collect())
}

fn joined(first: &Value, second: &Value) -> Value {
    let entries = [first, second].into_iter().filter_map(Value::as_map).flat_map(Map::iter);
    Value::Map(entries.map(|(key, value)| (key.clone(), value.clone())).collect())
}

fn is_string(value: &Value) -> bool {
    value.as_str().is_some()
}

fn is_false(value: &Value) -> bool {
    value.as_bool() == Some(false)
}

fn is_pointer(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.starts_with('/'))
}

fn is_pointer_list(value: &Value) -> bool {
    value.as_list().is_some_and(|list| list.iter().all(is_pointer))
}

fn is_condition(value: &Value) -> bool {
    value.as_map().is_some_and(|map| map.keys().all(|key| key.as_str() == "status" || key.starts_with('/')))
}

#[cfg(test)]
mod tests {
    use crate::area::Area;
    use serde_json::json;

    #[test]
    fn mistakes_in_a_case_are_errors() {
        for (mut step, message) in [
            (json!({"ignores": []}), "case a/b, step 1: unknown key ignores; the keys are note, "),
            (json!({"only": ["kind"]}), "only must be a list of pointers"),
            (json!({"until": {"code": 200}}), "until must be a map with"),
            (json!({"hook": "/allow"}), "exactly one of the keys"),
            (json!({"body": 1, "raw": "1"}), "body and raw exclude each other"),
            (json!({"compare": false, "status": 200}), "remove its response"),
            (json!({"compare": false}), "no step is compared"),
        ] {
            step["request"] = json!("GET /");
            let text = json!([{"name": "a/b", "steps": [step]}]).to_string();

            let error = Area::parse("a", &text).err().unwrap().to_string();
            assert!(error.contains(message), "{error}");
        }
    }

    #[test]
    fn names_are_unique_and_start_with_their_area() {
        let case = r#"{"name": "a/b", "steps": [{"request": "GET /"}]}"#;
        let error = |area, text: String| Area::parse(area, &text).err().unwrap().to_string();

        assert_eq!(error("a", format!("[{case}, {case}]")), "two cases have the name a/b");
        assert_eq!(error("x", format!("[{case}]")), "the name \"a/b\" must start with x/");
    }
}
