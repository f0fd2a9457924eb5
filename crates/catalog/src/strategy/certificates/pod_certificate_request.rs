//! PodCertificateRequest.

use crate::fields::{definition, keep_metadata, keep_status};
use pintle_meta::Value;
use pintle_schema::{Strategy, ValidationContext};

const TYPE: &str = "io.k8s.api.certificates.v1beta1.PodCertificateRequest";

/// certificates.k8s.io PodCertificateRequest.
#[derive(Debug)]
pub(super) struct PodCertificateRequest;

impl Strategy for PodCertificateRequest {
    fn prepare_for_create(&self, object: &mut Value, _ctx: &ValidationContext<'_>) {
        keep_status(definition(TYPE), object, None);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, _ctx: &ValidationContext<'_>) {
        keep_status(definition(TYPE), object, Some(old));
    }

    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, _ctx: &ValidationContext<'_>) {
        keep_metadata(definition(TYPE), object, old);
    }

    /// v1 lacks `pkixPublicKey` and `proofOfPossession`, which older kubelets send.
    fn loses_fields_in(&self, version: &str) -> bool {
        version == "v1"
    }

    /// The last terminal condition; validation allows only one.
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let is_terminal =
            |condition: &'_ Value| matches!(condition_type(condition), "Issued" | "Denied" | "Failed");
        let terminal =
            object.items_at(&["status", "conditions"]).iter().rfind(|condition| is_terminal(condition));
        vec![terminal.map_or("Pending", condition_type).into()]
    }
}

fn condition_type(condition: &Value) -> &str {
    condition.text_at(&["type"])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &PodCertificateRequest,
            &[
                (r#"{"status":{}}"#, r#"["Pending"]"#),
                (r#"{"status":{"conditions":[{"type":"Denied"},{"type":"Other"}]}}"#, r#"["Denied"]"#),
            ],
        );
    }
}
