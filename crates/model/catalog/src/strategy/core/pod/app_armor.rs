//! AppArmor annotations: a create copies them to the fields that replaced them.

use crate::cells::is_set;
use crate::fields::{definition, items_mut, set_at};
use pintle_meta::{Map, Object, Value};

const ANNOTATION: &str = "container.apparmor.security.beta.kubernetes.io/";
const CONTAINERS: [&str; 3] = ["initContainers", "containers", "ephemeralContainers"];
const PROFILE: [&str; 2] = ["securityContext", "appArmorProfile"];
/// Bytes of the name of a local profile.
const NAME_MAX: usize = 4095;

/// Container with an AppArmor profile in an annotation only.
struct Annotated {
    list: &'static str,
    index: usize,
    /// Key of the annotation.
    key: String,
    /// Value of the field; `None` if the annotation is invalid.
    field: Option<Value>,
}

/// Sets the fields.
pub(super) fn apply(pod: &mut Value) {
    let containers: Vec<Annotated> = annotated(pod).collect();
    for Annotated { list, index, field, .. } in containers {
        let container = items_mut(pod, &["spec", list]).get_mut(index);
        if let (Some(container), Some(field)) = (container, field) {
            set_at(definition("io.k8s.api.core.v1.Container"), container, &PROFILE, field);
        }
    }
}

/// Deprecation warnings of the annotations.
pub(super) fn warnings(pod: &Value) -> Vec<String> {
    let detail = "deprecated since v1.30; use the \"appArmorProfile\" field instead";
    annotated(pod).map(|container| format!("metadata.annotations[{}]: {detail}", container.key)).collect()
}

/// Containers whose profile is also that of the pod are skipped.
fn annotated(pod: &Value) -> impl Iterator<Item = Annotated> {
    let has_profile = |annotations: &&Map| annotations.keys().any(|key| key.starts_with(ANNOTATION));
    let is_windows = pod.text_at(&["spec", "os", "name"]) == "windows";
    let annotations = if is_windows { None } else { pod.annotations().filter(has_profile) };

    let find = move |annotations: &Map, list: &'static str, index: usize, container: &Value| {
        let key = format!("{ANNOTATION}{}", container.text_at(&["name"]));
        let field = field(annotations.get(&key)?.as_str().unwrap_or_default());
        let pod_profile = pod.at(&["spec", "securityContext", "appArmorProfile"]);
        let is_pod_profile = field.is_some() && field.as_ref() == pod_profile;
        if is_set(container, &PROFILE) || is_pod_profile {
            return None;
        }
        Some(Annotated { list, index, key, field })
    };

    annotations.into_iter().flat_map(move |annotations| {
        CONTAINERS.into_iter().flat_map(move |list| {
            let containers = pod.items_at(&["spec", list]).iter().enumerate();
            containers.filter_map(move |(index, container)| find(annotations, list, index, container))
        })
    })
}

/// Value of the field for an annotation; `None` if the annotation is invalid.
fn field(annotation: &str) -> Option<Value> {
    let ty = |name: &str| Value::from([("type", name.into())]);
    match annotation {
        "unconfined" => Some(ty("Unconfined")),
        "runtime/default" => Some(ty("RuntimeDefault")),
        other => {
            let name = other.strip_prefix("localhost/")?;
            if name.is_empty() || name.trim() != name || name.len() > NAME_MAX {
                return None;
            }
            Some(Value::from([("type", "Localhost".into()), ("localhostProfile", name.into())]))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn copies_annotations_to_fields() {
        for (annotation, pod_profile, field, warnings) in [
            ("runtime/default", "null", r#"{"type":"RuntimeDefault"}"#, 1),
            ("localhost/a", "null", r#"{"type":"Localhost","localhostProfile":"a"}"#, 1),
            ("localhost/", "null", "null", 1),
            ("odd", "null", "null", 1),
            ("unconfined", r#"{"type":"Unconfined"}"#, "null", 0),
        ] {
            let text = json_text!({
                "metadata": {"annotations": {(quoted!("{ANNOTATION}c")): quoted!("{annotation}")}},
                "spec": {
                    "securityContext": {"appArmorProfile": pod_profile},
                    "containers": [{"name": "c"}, {"name": "d"}]
                }
            });
            let mut pod = parse(text.as_bytes()).unwrap();
            assert_eq!(super::warnings(&pod).len(), warnings, "{annotation}");

            apply(&mut pod);
            let containers = pod.items_at(&["spec", "containers"]);
            assert_eq!(containers[0]["securityContext"]["appArmorProfile"], parse(field.as_bytes()).unwrap());
            assert!(!is_set(&containers[1], &PROFILE));
        }
    }
}
