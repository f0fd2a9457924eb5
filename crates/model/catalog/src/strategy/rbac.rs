//! Strategy of RoleBinding and ClusterRoleBinding, in rbac.authorization.k8s.io.

use pintle_meta::Value;
use pintle_schema::{FieldMask, Strategy};

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "ClusterRoleBinding" | "RoleBinding" => Some(Box::new(Binding)),
        _ => None,
    }
}

const GROUP: &str = "rbac.authorization.k8s.io";

/// rbac.authorization.k8s.io RoleBinding and ClusterRoleBinding.
#[derive(Debug)]
struct Binding;

impl Strategy for Binding {
    /// Users and groups have the API group of RBAC, service accounts have none.
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        let lacks_group = |subject: &Value| {
            subject.text_at(&["apiGroup"]).is_empty()
                && matches!(subject.text_at(&["kind"]), "User" | "Group")
        };
        if !object.items_at(&["subjects"]).iter().any(lacks_group) {
            return;
        }

        let Some(Value::List(subjects)) = object.entry_at(&["subjects"]) else { return };
        for subject in subjects.make_mut().iter_mut().filter(|subject| lacks_group(subject)) {
            let Some(map) = subject.as_map_mut() else { continue };
            map.remove("apiGroup");
            // The field follows `kind`, which each subject has.
            map.insert_at(1, "apiGroup".into(), GROUP.into());
        }
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("subjects", FieldMask::Whole)])
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let role =
            format!("{}/{}", object.text_at(&["roleRef", "kind"]), object.text_at(&["roleRef", "name"]));
        let subjects = object.items_at(&["subjects"]);
        let names_of = |kind: &str| names(subjects, kind).into();
        vec![role.into(), names_of("User"), names_of("Group"), names_of("ServiceAccount")]
    }
}

fn names(subjects: &[Value], kind: &str) -> String {
    let matching = subjects.iter().filter(|subject| subject.text_at(&["kind"]) == kind);
    let name = |subject: &Value| match kind {
        "ServiceAccount" => format!("{}/{}", subject.text_at(&["namespace"]), subject.text_at(&["name"])),
        _ => subject.text_at(&["name"]).to_owned(),
    };
    matching.map(name).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::{check, check_default};
    use pintle_meta::value::{parse, to_json};

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &Binding,
            &[
                (r#"{"roleRef":{"kind":"Role","name":"r"}}"#, r#"["Role/r","","",""]"#),
                (
                    r#"{"roleRef":{"kind":"ClusterRole","name":"r"},"subjects":[{"kind":"User","name":"u"},
                        {"kind":"ServiceAccount","name":"s","namespace":"n"},{"kind":"Group","name":"g"},
                        {"kind":"ServiceAccount","name":"t"},{"kind":"User","name":"v"}]}"#,
                    r#"["ClusterRole/r","u, v","g","n/s, /t"]"#,
                ),
            ],
        );
    }

    #[test]
    fn defaults_api_group_of_subjects() {
        check_default(
            &Binding,
            "v1",
            &[
                (r#"{"roleRef":{}}"#, r#"{"roleRef":{}}"#),
                (
                    r#"{"subjects":[{"kind":"ServiceAccount","name":"s"},{"kind":"Else","name":"e"},
                        {"kind":"Group","apiGroup":"x","name":"g"},{"kind":"User","name":"u"}]}"#,
                    r#"{"subjects":[{"kind":"ServiceAccount","name":"s"},{"kind":"Else","name":"e"},
                        {"kind":"Group","apiGroup":"x","name":"g"},
                        {"kind":"User","apiGroup":"rbac.authorization.k8s.io","name":"u"}]}"#,
                ),
            ],
        );

        let mut binding = parse(br#"{"subjects":[{"kind":"User","name":"u"}]}"#).unwrap();
        Binding.set_defaults("v1", &mut binding);
        let text = r#"{"subjects":[{"kind":"User","apiGroup":"rbac.authorization.k8s.io","name":"u"}]}"#;
        assert_eq!(String::from_utf8(to_json(&binding)).unwrap(), text);
    }
}
