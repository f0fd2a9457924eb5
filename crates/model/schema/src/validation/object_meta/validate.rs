//! Validation of metadata and of its updates, in the order of kube-apiserver's errors.

use super::managed_fields_errors;
use crate::validation::ErrorList;
use pintle_meta::field::{FieldErrorKind, go_quote};
use pintle_meta::{FieldError, GroupVersion, KubernetesVersion, Map, Object, UngatedChange, Value, names};
use std::collections::{BTreeSet, HashSet};

/// Bytes of all annotations of an object.
pub(crate) const ANNOTATIONS_MAX: usize = 256 * 1024;
/// Finalizers without a domain.
const STANDARD_FINALIZERS: [&str; 3] = ["kubernetes", "orphan", "foregroundDeletion"];

/// Field path of the owner references.
const OWNER_REFERENCES: &str = "metadata.ownerReferences";

/// Errors of a name, or of a prefix for generated names if the flag is true.
pub type NameCheck = fn(&str, bool) -> Vec<String>;

/// Returns the field path of an error.
type Path<'a> = &'a dyn Fn() -> String;

/// Metadata of a new or updated object.
///
/// Upstream: apimachinery/api.ValidateObjectMeta, apimachinery/api.ValidateObjectMetaWithOpts
/// Upstream: apimachinery/api.ValidateObjectMetaAccessor, apimachinery/api.ValidateObjectMetaAccessorWithOpts
/// Upstream: apimachinery/api.validateObjectMetaAccessorWithOptsCommon
pub fn validate(
    object: &Value,
    namespaced: bool,
    name_check: impl Fn(&str, bool) -> Vec<String>,
    version: KubernetesVersion,
) -> Vec<FieldError> {
    let metadata = &object["metadata"];
    let mut errors = name_errors(metadata, namespaced, name_check);

    let generation = &metadata["generation"];
    if generation.as_int().is_some_and(|generation| generation < 0) {
        let detail = "must be greater than or equal to 0";
        errors.push(FieldError::invalid("metadata.generation", generation, detail));
    }

    labels_and_annotations(metadata, &mut errors);
    errors.extend(owner_reference_errors(metadata, version));
    validate_finalizers(metadata, &mut errors);
    errors.extend(managed_fields_errors(metadata, version));
    errors.into_vec()
}

/// Errors of `generateName`, `name` and `namespace`.
pub(crate) fn name_errors(
    metadata: &Value,
    namespaced: bool,
    name_check: impl Fn(&str, bool) -> Vec<String>,
) -> ErrorList {
    let mut errors = ErrorList::new();
    let prefix = metadata.text_at(&["generateName"]);
    if !prefix.is_empty() {
        push_invalid(&|| "metadata.generateName".into(), prefix, name_check(prefix, true), &mut errors);
    }

    match metadata.text_at(&["name"]) {
        "" => errors.push(FieldError::required("metadata.name", "name or generateName is required")),
        name => push_invalid(&|| "metadata.name".into(), name, name_check(name, false), &mut errors),
    }

    match (namespaced, metadata.text_at(&["namespace"])) {
        (true, "") => errors.push(FieldError::required("metadata.namespace", "")),
        (true, namespace) => {
            let messages = names::dns1123_label(namespace);
            push_invalid(&|| "metadata.namespace".into(), namespace, messages, &mut errors);
        }
        (false, "") => {}
        (false, _) => errors.push(FieldError::forbidden("metadata.namespace", "not allowed on this type")),
    }
    errors
}

fn labels_and_annotations(metadata: &Value, errors: &mut ErrorList) {
    if let Some(labels) = metadata["labels"].as_map() {
        label_errors(labels, &|| "metadata.labels".into(), errors);
    }
    if let Some(annotations) = metadata["annotations"].as_map() {
        annotation_errors(annotations, &|| "metadata.annotations".into(), errors);
    }
}

/// Finalizers without a domain that are not standard ones. Most kinds reject them.
pub fn unqualified_finalizer_errors(object: &Value) -> Vec<FieldError> {
    let unqualified = |(_, name): &(usize, &str)| !name.contains('/') && !STANDARD_FINALIZERS.contains(name);
    let error = |(index, name): (usize, &str)| {
        let detail = "name is neither a standard finalizer name nor is it fully qualified";
        FieldError::invalid(format!("metadata.finalizers[{index}]"), &Value::from(name), detail)
    };

    let mut errors = ErrorList::new();
    errors.extend(object.finalizers().enumerate().filter(unqualified).map(error));
    errors.into_vec()
}

/// Adds the errors of labels.
pub(crate) fn label_errors(labels: &Map, path: Path<'_>, errors: &mut ErrorList) {
    for (key, value) in labels.iter() {
        if errors.is_full() {
            return;
        }

        let value = value.as_str().unwrap_or_default();
        push_invalid(path, key, names::qualified_name(key), errors);
        push_invalid(path, value, names::label_value(value), errors);
    }
}

/// Adds the errors of annotations.
///
/// Upstream: apimachinery/api.ValidateAnnotations
pub(crate) fn annotation_errors(annotations: &Map, path: Path<'_>, errors: &mut ErrorList) {
    let mut size = 0;
    for (key, value) in annotations.iter() {
        if errors.is_full() {
            return;
        }

        // Case does not matter. A key that is valid as it is written is valid in lower case, too.
        if !names::qualified_name(key).is_empty() {
            push_invalid(path, key, names::qualified_name(&key.to_lowercase()), errors);
        }
        size += key.len() + value.as_bytes().unwrap_or_default().len();
    }

    if size > ANNOTATIONS_MAX {
        errors.push(FieldError::too_long(path(), ANNOTATIONS_MAX));
    }
}

/// The error for a second controller shows the whole list, so these errors have a limit.
///
/// Upstream: apimachinery/api.ValidateOwnerReferences
fn owner_reference_errors(metadata: &Value, version: KubernetesVersion) -> ErrorList {
    let name =
        |reference: &Value| format!("{}/{}", reference.text_at(&["kind"]), reference.text_at(&["name"]));

    let mut errors = ErrorList::new();
    let mut first_controller = None;
    for (index, reference) in metadata.items_at(&["ownerReferences"]).iter().enumerate() {
        errors.extend(validate_owner_reference(reference, index, version));

        if reference.get("controller").and_then(Value::as_bool) != Some(true) {
            continue;
        }
        let Some(first) = first_controller else {
            first_controller = Some(reference);
            continue;
        };

        let detail = format!(
            "Only one reference can have Controller set to true. Found \"true\" in references for {} and {}",
            name(first),
            name(reference)
        );
        // If the list has dropped this error, it has no room for those of further controllers.
        let errors_before = errors.len();
        errors.push(FieldError::invalid(OWNER_REFERENCES, &metadata["ownerReferences"], detail));
        if errors.len() == errors_before {
            break;
        }
    }
    errors
}

/// Upstream: apimachinery/api.validateOwnerReference
fn validate_owner_reference(reference: &Value, index: usize, version: KubernetesVersion) -> Vec<FieldError> {
    let is_declarative = UngatedChange::MetadataErrorsAreDeclarative.applies(version);
    let path =
        || if is_declarative { format!("{OWNER_REFERENCES}[{index}]") } else { OWNER_REFERENCES.to_owned() };
    let error = |key: &str, detail: &str| {
        let path = format!("{}.{key}", path());
        match reference.text_at(&[key]) {
            "" if is_declarative => FieldError::required(path, "must not be empty"),
            text => FieldError::invalid(path, &Value::from(text), detail),
        }
    };
    let mut errors = Vec::new();

    let api_version = reference.text_at(&["apiVersion"]);
    let group_version = GroupVersion::parse(api_version).ok();
    if group_version.as_ref().is_none_or(|gv| gv.version.is_empty()) {
        let detail = if is_declarative {
            "must be <group>/<version> or <version>"
        } else {
            "version must not be empty"
        };
        errors.push(error("apiVersion", detail));
    }

    for key in ["kind", "name", "uid"] {
        if reference.text_at(&[key]).is_empty() {
            errors.push(error(key, "must not be empty"));
        }
    }

    let is_core_v1 = group_version.is_some_and(|gv| gv.group.is_empty() && gv.version == "v1");
    if is_core_v1 && reference.text_at(&["kind"]) == "Event" {
        let detail = "/v1, Kind=Event is disallowed from being an owner";
        errors.push(FieldError::invalid(path(), reference, detail));
    }
    errors
}

/// Upstream: apimachinery/api.ValidateFinalizers, apimachinery/api.ValidateFinalizerName
fn validate_finalizers(metadata: &Value, errors: &mut ErrorList) {
    const PATH: &str = "metadata.finalizers";
    let finalizers = metadata.texts_at(&["finalizers"]);
    for finalizer in finalizers.clone() {
        if errors.is_full() {
            return;
        }
        push_invalid(&|| PATH.into(), finalizer, names::qualified_name(finalizer), errors);
    }

    let has = |name: &str| finalizers.clone().any(|finalizer| finalizer == name);
    if has("orphan") && has("foregroundDeletion") {
        let all: Value = finalizers.map(Value::from).collect();
        let detail = "finalizer orphan and foregroundDeletion cannot be both set";
        errors.push(FieldError::invalid(PATH, &all, detail));
    }
}

/// Adds an error about `value` for each message of a name rule.
fn push_invalid(path: Path<'_>, value: &str, messages: Vec<String>, errors: &mut ErrorList) {
    for message in messages {
        errors.push(FieldError::new(FieldErrorKind::Invalid, path(), message).showing(&Value::from(value)));
    }
}

/// Immutable fields.
const IMMUTABLE: [&str; 6] =
    ["name", "namespace", "uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds"];

/// Metadata of `object` as an update of `old`.
///
/// Upstream: apimachinery/api.ValidateObjectMetaUpdate, apimachinery/api.ValidateObjectMetaAccessorUpdate
pub fn validate_update(object: &Value, old: &Value, version: KubernetesVersion) -> Vec<FieldError> {
    let metadata = &object["metadata"];
    let mut errors = ErrorList::new();
    errors.extend(change_errors(object, old));
    labels_and_annotations(metadata, &mut errors);
    errors.extend(owner_reference_errors(metadata, version));
    errors.extend(managed_fields_errors(metadata, version));
    errors.into_vec()
}

/// Errors that only an update can have.
pub(super) fn change_errors(object: &Value, old: &Value) -> Vec<FieldError> {
    let metadata = &object["metadata"];
    let old_metadata = &old["metadata"];
    let mut errors = Vec::new();

    if !old_metadata.text_at(&["deletionTimestamp"]).is_empty() {
        errors.extend(validate_no_new_finalizers(object, old));
    }

    if metadata.text_at(&["resourceVersion"]).is_empty() {
        let detail = "must be specified for an update";
        errors.push(FieldError::invalid("metadata.resourceVersion", &Value::from(""), detail));
    }

    let generation = metadata["generation"].as_int().unwrap_or_default();
    if generation < old_metadata["generation"].as_int().unwrap_or_default() {
        let shown = Value::Int(generation);
        errors.push(FieldError::invalid("metadata.generation", &shown, "must not be decremented"));
    }

    for key in IMMUTABLE {
        let value = &metadata[key];
        if *value != old_metadata[key] {
            errors.push(FieldError::invalid(format!("metadata.{key}"), value, "field is immutable"));
        }
    }
    errors
}

/// An object that is being deleted accepts no new finalizers.
///
/// Upstream: apimachinery/api.ValidateNoNewFinalizers
fn validate_no_new_finalizers(object: &Value, old: &Value) -> Option<FieldError> {
    let old_finalizers: HashSet<&str> = old.finalizers().collect();
    let added: BTreeSet<&str> = object.finalizers().filter(|name| !old_finalizers.contains(name)).collect();
    let added: Vec<String> = added.into_iter().map(go_quote).collect();
    if added.is_empty() {
        return None;
    }

    let detail = format!(
        "no new finalizers can be added if the object is being deleted, found new finalizers []string{{{}}}",
        added.join(", ")
    );
    Some(FieldError::forbidden("metadata.finalizers", detail))
}
