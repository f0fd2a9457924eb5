//! ValidatingAdmissionPolicy and MutatingAdmissionPolicy.

use crate::cells::non_null_at;
use pintle_meta::Value;
use pintle_schema::Strategy;

/// admissionregistration.k8s.io ValidatingAdmissionPolicy and MutatingAdmissionPolicy.
#[derive(Debug)]
pub(super) struct Policy;

impl Strategy for Policy {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let param_kind = match non_null_at(object, &["spec", "paramKind"]) {
            Some(kind) => format!("{}/{}", kind.text_at(&["apiVersion"]), kind.text_at(&["kind"])),
            None => "<unset>".to_owned(),
        };
        vec![param_kind.into()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn policy_cells_match_kube_apiserver() {
        check(
            &Policy,
            &[
                (r#"{"spec":{}}"#, r#"["<unset>"]"#),
                (r#"{"spec":{"paramKind":{"apiVersion":"x/v1","kind":"K"}}}"#, r#"["x/v1/K"]"#),
            ],
        );
    }
}
