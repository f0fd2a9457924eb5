//! ServiceCIDR.

use crate::cells::joined;
use crate::feature_gates::{FeatureGates, Gate};
use pintle_meta::Value;
use pintle_schema::Strategy;

/// networking.k8s.io ServiceCIDR.
#[derive(Debug, Default)]
pub(in crate::strategy) struct ServiceCidr {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for ServiceCidr {
    /// Without the gate, a write of the whole object sets the status too.
    fn resets_field(&self, subresource: &str, _member: &str) -> bool {
        !subresource.is_empty() || self.gates.is_enabled(Gate::ServiceCIDRStatusFieldWiping)
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        vec![joined(object.items_at(&["spec", "cidrs"]), ",").into()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &ServiceCidr::default(),
            &[
                (r#"{"spec":{}}"#, r#"[""]"#),
                (r#"{"spec":{"cidrs":["10.0.0.0/8","fd00::/64"]}}"#, r#"["10.0.0.0/8,fd00::/64"]"#),
            ],
        );
    }
}
