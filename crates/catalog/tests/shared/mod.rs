//! Published Kubernetes data for comparison, if available.

use pintle_meta::Value;
use pintle_meta::value::{parse, to_json};
use std::path::{Path, PathBuf};

/// Directory of the published data. `None`, with a notice, if it does not exist; the test is skipped then.
pub(crate) fn facts() -> Option<PathBuf> {
    pintle_skip::shared("kubernetes")
}

/// Entries of the table of storage keys, without CustomResourceDefinitions: the server itself writes their names and
/// conditions, at any time.
#[allow(dead_code, reason = "only some tests of servers need it")]
pub(crate) fn entries_without_crds(facts: &Path) -> Vec<Value> {
    let table = std::fs::read(facts.join("storage-keys.json")).expect("the table can be read");
    let table = parse(&table).expect("the table is JSON");
    let entries = table.as_list().expect("the table is a list").iter();
    let is_other = |entry: &&Value| !entry.text_at(&["resource"]).ends_with("/customresourcedefinitions");
    entries.filter(is_other).cloned().collect()
}

/// Differences between two documents, as `.spec.replicas: made ..., wanted ...`.
#[allow(dead_code, reason = "not every test compares documents")]
pub(crate) fn differences(made: &Value, wanted: &Value) -> Vec<String> {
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
