//! PodCertificateRequest.

use pintle_meta::Value;
use pintle_schema::Strategy;

/// certificates.k8s.io PodCertificateRequest.
#[derive(Debug)]
pub(super) struct PodCertificateRequest;

impl Strategy for PodCertificateRequest {
    /// The last terminal condition; validation allows only one.
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let ends = |condition: &'_ Value| matches!(kind(condition), "Issued" | "Denied" | "Failed");
        let ended = object.items_at(&["status", "conditions"]).iter().rfind(|condition| ends(condition));
        vec![ended.map_or("Pending", kind).into()]
    }
}

fn kind(condition: &Value) -> &str {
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
