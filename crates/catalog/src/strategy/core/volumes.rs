//! Table cells of volumes and claims.

use crate::cells::text_or;
use pintle_meta::Value;

/// Annotation that `storageClassName` replaced.
const CLASS: [&str; 3] = ["metadata", "annotations", "volume.beta.kubernetes.io/storage-class"];

/// Access modes and their abbreviations, in the order of the cell.
const MODES: [(&str, &str); 4] = [
    ("ReadWriteOnce", "RWO"),
    ("ReadOnlyMany", "ROX"),
    ("ReadWriteMany", "RWX"),
    ("ReadWriteOncePod", "RWOP"),
];

/// Abbreviated access modes at `path`.
pub(super) fn access_modes(object: &Value, path: &[&str]) -> String {
    let values = object.items_at(path);
    let has = |mode: &str| values.iter().any(|value| value.as_str() == Some(mode));
    let modes: Vec<&str> = MODES.iter().filter(|(mode, _)| has(mode)).map(|(_, short)| *short).collect();
    modes.join(",")
}

/// Storage class in the annotation or the field.
pub(super) fn storage_class(object: &Value) -> &str {
    text_or(object, &CLASS, object.text_at(&["spec", "storageClassName"]))
}

/// Amount of storage in the resource list at `path`.
pub(super) fn storage<'a>(object: &'a Value, path: &[&str]) -> &'a str {
    object.at(path).map_or("0", |list| text_or(list, &["storage"], "0"))
}

/// Phase, or Terminating if the object is being deleted.
pub(super) fn phase(object: &Value) -> &str {
    match object.text_at(&["metadata", "deletionTimestamp"]) {
        "" => object.text_at(&["status", "phase"]),
        _ => "Terminating",
    }
}

/// Optional text of the spec.
pub(super) fn spec_text<'a>(object: &'a Value, member: &str) -> &'a str {
    text_or(object, &["spec", member], "<unset>")
}
