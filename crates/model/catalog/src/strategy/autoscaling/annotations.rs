//! Annotations with the fields of v2 that v1 does not have.

use pintle_meta::{Map, Value};

pub(super) const METRICS: &str = "autoscaling.alpha.kubernetes.io/metrics";
pub(super) const BEHAVIOR: &str = "autoscaling.alpha.kubernetes.io/behavior";
pub(super) const CURRENT_METRICS: &str = "autoscaling.alpha.kubernetes.io/current-metrics";
pub(super) const CONDITIONS: &str = "autoscaling.alpha.kubernetes.io/conditions";

pub(super) const ALL: [&str; 4] = [METRICS, BEHAVIOR, CURRENT_METRICS, CONDITIONS];
pub(super) const OF_SPEC: [&str; 2] = [METRICS, BEHAVIOR];
pub(super) const OF_STATUS: [&str; 2] = [CURRENT_METRICS, CONDITIONS];

/// Whether the object has any of the annotations in [`ALL`].
pub(super) fn has_any(object: &Value) -> bool {
    let annotations = object.at(&["metadata", "annotations"]);
    annotations.is_some_and(|annotations| ALL.iter().any(|name| annotations.get(name).is_some()))
}

/// Removes the annotations in [`ALL`].
pub(super) fn remove_all(object: &mut Value) {
    if has_any(object) {
        for name in ALL {
            remove(object, name);
        }
    }
}

/// Removes an annotation, and `metadata.annotations` if it was the last one.
pub(super) fn remove(object: &mut Value, name: &str) {
    let removed = object.take_at(&["metadata", "annotations", name]);
    let is_empty = object.at(&["metadata", "annotations"]).is_some_and(Value::is_empty);
    if removed.is_some() && is_empty {
        object.take_at(&["metadata", "annotations"]);
    }
}

/// Value of an annotation.
pub(super) fn get<'a>(object: &'a Value, name: &str) -> Option<&'a str> {
    object.at(&["metadata", "annotations", name])?.as_str()
}

/// Adds annotations, and sorts all by name.
pub(super) fn add(object: &mut Value, texts: Vec<(&str, String)>) {
    if texts.is_empty() {
        return;
    }

    let Some(entry) = object.entry_at(&["metadata", "annotations"]) else { return };
    if entry.is_null() {
        *entry = Value::Map(Map::new());
    }
    if let Value::Map(annotations) = entry {
        annotations.extend(texts.into_iter().map(|(name, text)| (name.into(), text.into())));
        annotations.sort();
    }
}
