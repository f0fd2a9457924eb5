//! Annotations with the fields of v2 that v1 does not have.

use pintle_meta::{Map, Value};

pub(super) const METRICS: &str = "autoscaling.alpha.kubernetes.io/metrics";
pub(super) const BEHAVIOR: &str = "autoscaling.alpha.kubernetes.io/behavior";
pub(super) const CURRENT_METRICS: &str = "autoscaling.alpha.kubernetes.io/current-metrics";
pub(super) const CONDITIONS: &str = "autoscaling.alpha.kubernetes.io/conditions";

pub(super) const ALL: [&str; 4] = [METRICS, BEHAVIOR, CURRENT_METRICS, CONDITIONS];
pub(super) const OF_SPEC: [&str; 2] = [METRICS, BEHAVIOR];
pub(super) const OF_STATUS: [&str; 2] = [CURRENT_METRICS, CONDITIONS];

/// Whether the object has one of them.
pub(super) fn present(object: &Value) -> bool {
    let annotations = object.at(&["metadata", "annotations"]);
    annotations.is_some_and(|annotations| ALL.iter().any(|name| annotations.get(name).is_some()))
}

/// Removes all of them.
pub(super) fn drop(object: &mut Value) {
    if present(object) {
        ALL.iter().for_each(|name| drop_one(object, name));
    }
}

/// Removes one of them.
pub(super) fn drop_one(object: &mut Value, name: &str) {
    let gone = object.take_at(&["metadata", "annotations", name]);
    let empty = object.at(&["metadata", "annotations"]).is_some_and(Value::is_empty);
    if gone.is_some() && empty {
        object.take_at(&["metadata", "annotations"]);
    }
}

/// Text of one of them.
pub(super) fn get<'a>(object: &'a Value, name: &str) -> Option<&'a str> {
    object.at(&["metadata", "annotations", name])?.as_str()
}

/// Adds some of them, sorted by name.
pub(super) fn add(object: &mut Value, texts: Vec<(&str, String)>) {
    if texts.is_empty() {
        return;
    }
    let Some(place) = object.entry_at(&["metadata", "annotations"]) else { return };
    if place.is_null() {
        *place = Value::Map(Map::new());
    }
    if let Value::Map(annotations) = place {
        annotations.extend(texts.into_iter().map(|(name, text)| (name.into(), text.into())));
        annotations.sort();
    }
}
