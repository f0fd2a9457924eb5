//! Reads the metadata of an object in JSON.

use serde_json::Value;

/// The name of an object; empty if it has none.
pub fn name_of(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

/// The resourceVersion of an object, a list or a bookmark.
pub fn version_of(object: &Value) -> Option<u64> {
    object["metadata"]["resourceVersion"].as_str()?.parse().ok()
}

pub(crate) fn uid_of(object: &Value) -> &str {
    object["metadata"]["uid"].as_str().unwrap_or_default()
}

pub(crate) fn finalizers_of(object: &Value) -> impl Iterator<Item = &str> {
    object["metadata"]["finalizers"].as_array().into_iter().flatten().filter_map(Value::as_str)
}

pub(crate) fn is_terminating(object: &Value) -> bool {
    // It is a string in JSON, and a message if it comes from protobuf.
    !object["metadata"]["deletionTimestamp"].is_null()
}
