//! ServiceCIDR.

use crate::cells::joined;
use pintle_meta::Value;
use pintle_schema::Strategy;

/// networking.k8s.io ServiceCIDR.
#[derive(Debug)]
pub(super) struct ServiceCidr;

impl Strategy for ServiceCidr {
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
            &ServiceCidr,
            &[
                (r#"{"spec":{}}"#, r#"[""]"#),
                (r#"{"spec":{"cidrs":["10.0.0.0/8","fd00::/64"]}}"#, r#"["10.0.0.0/8,fd00::/64"]"#),
            ],
        );
    }
}
