//! What the tests compare with: the recordings in `crates/catalog/tests/data`, and the fixtures of Kubernetes.

use pintle_meta::Value;
use pintle_meta::value::{parse, to_json};
use std::path::PathBuf;

/// Directory of the objects with all fields set that Kubernetes publishes. `None`, with a notice, if it is not
/// available; the test is skipped then.
pub fn fixtures() -> Option<PathBuf> {
    pintle_skip::external_data("kubernetes/roundtrip")
}

/// Entries of a file of recordings.
pub fn recorded(name: &str) -> Vec<Value> {
    let file = pintle_skip::repository().join("crates/catalog/tests/data").join(name);
    let entries = parse(&std::fs::read(file).expect("the file can be read")).expect("the file is JSON");
    entries.as_list().expect("the file has a list").to_vec()
}

/// A valid object of each stored resource, with its key in the storage.
pub fn examples() -> Vec<Value> {
    recorded("examples.json")
}

/// The examples without CustomResourceDefinitions: the server itself writes their names and conditions, at any time.
pub fn examples_without_crds() -> Vec<Value> {
    let mut entries = examples();
    entries.retain(|entry| !entry.text_at(&["resource"]).ends_with("/customresourcedefinitions"));
    entries
}

/// Differences between two documents, as `.spec.replicas: made ..., wanted ...`.
pub fn differences(made: &Value, wanted: &Value) -> Vec<String> {
    let mut found = Vec::new();
    compare(Some(made), Some(wanted), &mut String::new(), &mut found);
    found
}

fn compare(made: Option<&Value>, wanted: Option<&Value>, path: &mut String, found: &mut Vec<String>) {
    match (made, wanted) {
        (Some(Value::Map(made)), Some(Value::Map(wanted))) => {
            let extra = made.keys().filter(|key| !wanted.contains_key(key));
            for key in wanted.keys().chain(extra) {
                below(made.get(key), wanted.get(key), &format!(".{key}"), path, found);
            }
        }
        (Some(Value::List(made)), Some(Value::List(wanted))) if made.len() == wanted.len() => {
            for at in 0..made.len() {
                below(made.get(at), wanted.get(at), &format!("[{at}]"), path, found);
            }
        }
        (made, wanted) if made == wanted => {}
        (made, wanted) => {
            let text = |value: Option<&Value>| match value {
                Some(value) => String::from_utf8(to_json(value)).expect("JSON is text"),
                None => "nothing".to_owned(),
            };
            found.push(format!("{path}: made {}, wanted {}", text(made), text(wanted)));
        }
    }
}

fn below(
    made: Option<&Value>,
    wanted: Option<&Value>,
    step: &str,
    path: &mut String,
    found: &mut Vec<String>,
) {
    let length = path.len();
    path.push_str(step);
    compare(made, wanted, path, found);
    path.truncate(length);
}
