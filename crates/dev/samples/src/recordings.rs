//! What the tests compare with: the recordings in `crates/model/catalog/tests/data`, and the fixtures of Kubernetes.

use pintle_meta::value::{parse, to_json};
use pintle_meta::{Value, base64};
use std::path::PathBuf;

/// Directory of the objects with all fields set that Kubernetes publishes. `None`, with a notice, if it is not
/// available; the test is skipped then.
pub fn fixtures() -> Option<PathBuf> {
    pintle_skip::external_data("kubernetes/roundtrip")
}

/// The files of [`fixtures`] with this extension.
pub fn fixture_files(extension: &str) -> Option<Vec<PathBuf>> {
    let paths = fixtures()?.read_dir().unwrap().map(|entry| entry.unwrap().path());
    Some(paths.filter(|path| path.extension().is_some_and(|found| found == extension)).collect())
}

/// Keys and values that kube-apiserver stored.
pub fn stored_values() -> Vec<(String, Vec<u8>)> {
    let mut values = Vec::new();
    for (file, member) in [("stored.json", "value_base64"), ("conversions.json", "stored_base64")] {
        for entry in recorded(file) {
            let bytes = base64::decode(entry.text_at(&[member]).as_bytes()).unwrap();
            values.push((entry.text_at(&["key"]).to_owned(), bytes));
        }
    }
    values
}

/// The object without the metadata that the server sets.
pub fn without_system_metadata(mut object: Value) -> Value {
    for name in ["namespace", "uid", "resourceVersion", "generation", "creationTimestamp", "managedFields"] {
        object.take_at(&["metadata", name]);
    }
    object
}

/// Entries of a file of recordings.
pub fn recorded(name: &str) -> Vec<Value> {
    let file = pintle_skip::repository().join("crates/model/catalog/tests/data").join(name);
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
pub fn differences(actual: &Value, expected: &Value) -> Vec<String> {
    let mut found = Vec::new();
    compare(Some(actual), Some(expected), "", &mut found);
    found
}

fn compare(actual: Option<&Value>, expected: Option<&Value>, path: &str, found: &mut Vec<String>) {
    match (actual, expected) {
        (Some(Value::Map(actual)), Some(Value::Map(expected))) => {
            let extra = actual.keys().filter(|key| !expected.contains_key(key));
            for key in expected.keys().chain(extra) {
                compare(actual.get(key), expected.get(key), &format!("{path}.{key}"), found);
            }
        }
        (Some(Value::List(actual)), Some(Value::List(expected))) if actual.len() == expected.len() => {
            for at in 0..actual.len() {
                compare(actual.get(at), expected.get(at), &format!("{path}[{at}]"), found);
            }
        }
        _ if actual == expected => {}
        _ => {
            let text = |value: Option<&Value>| match value {
                Some(value) => String::from_utf8(to_json(value)).expect("JSON is text"),
                None => "nothing".to_owned(),
            };
            found.push(format!("{path}: made {}, wanted {}", text(actual), text(expected)));
        }
    }
}
