//! Upgrade from client-side apply: server-side apply can change the fields in kubectl's last-applied annotation without
//! a conflict, and updates the annotation, so that client-side apply still works.

use super::change::Write;
use super::check::Duplicates;
use super::{Comparison, FieldSet, check, fields_of};
use crate::decode::sorted;
use crate::validation::object_meta::ANNOTATIONS_MAX;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Object, ObjectMut, Value};

/// The only manager that upgrades.
pub(super) const KUBECTL_MANAGER: &str = "kubectl";
/// Annotation of client-side apply.
const ANNOTATION: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Fields in the annotation whose values did not change since; none if the annotation is invalid.
pub(super) fn last_applied_fields(write: &Write<'_>, live: &Value) -> FieldSet {
    let applied = annotation_text(live).and_then(|text| parse(text.as_bytes()).ok());
    let is_comparable =
        |applied: &Value| applied.api_version() == write.api_version && applied.kind() == live.kind();
    let Some(applied) = applied.filter(is_comparable) else {
        return FieldSet::new();
    };
    if check::check(write.schema, &applied, Duplicates::Rejected).is_err() {
        return FieldSet::new();
    }

    let Ok(comparison) = Comparison::of(write.schema, &applied, live) else { return FieldSet::new() };
    fields_of(write.schema, &applied)
        .difference(&comparison.modified)
        .difference(&comparison.added)
        .difference(&comparison.removed)
}

/// Updates the annotation, if there is one, to the applied configuration.
pub(super) fn update_last_applied(document: &mut Option<Value>, live: &Value, config: &Value) {
    let object = document.as_ref().unwrap_or(live);
    if annotation_text(object).is_none() {
        return;
    }

    let mut annotations = object.annotations().cloned().unwrap_or_default();
    annotations.remove(ANNOTATION);

    let config = config_text(config);
    let size: usize =
        annotations.iter().map(|(key, value)| key.len() + value.as_str().unwrap_or_default().len()).sum();
    // An annotation that would exceed the size limit of all annotations is dropped.
    if size + ANNOTATION.len() + config.len() <= ANNOTATIONS_MAX {
        annotations.insert(ANNOTATION, config);
    }

    if object.annotations() == Some(&annotations) {
        return;
    }

    let mut object = object.clone();
    object.set_meta("annotations", annotations);
    *document = Some(object);
}

fn annotation_text(object: &Value) -> Option<&str> {
    object.annotations()?.get(ANNOTATION)?.as_str().filter(|text| !text.is_empty())
}

/// JSON of the configuration without the annotation, as kube-apiserver encodes unstructured objects.
fn config_text(config: &Value) -> String {
    let mut config = config.clone();
    config.take_at(&["metadata", "annotations", ANNOTATION]);
    let mut text = to_json(&sorted(&config).unwrap_or(config));
    text.push(b'\n');
    String::from_utf8_lossy(&text).into_owned()
}
