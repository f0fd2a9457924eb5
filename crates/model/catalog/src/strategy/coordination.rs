//! Strategy of Lease, in coordination.k8s.io.

use crate::feature_gates::Gate;
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::Value;
use pintle_schema::{Strategy, ValidationContext};

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "Lease" => Some(Box::new(Lease)),
        _ => None,
    }
}

/// Each is kept on its own.
const FIELDS: [GatedFields; 2] = [
    gated(Gate::CoordinatedLeaderElection, &["spec.strategy"]),
    gated(Gate::CoordinatedLeaderElection, &["spec.preferredHolder"]),
];

/// coordination.k8s.io Lease.
#[derive(Debug)]
struct Lease;

impl Strategy for Lease {
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_gated(&FIELDS, object, None, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&FIELDS, object, Some(old), ctx.gates);
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        vec![object.text_at(&["spec", "holderIdentity"]).into()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(&Lease, &[(r#"{"spec":{}}"#, r#"[""]"#), (r#"{"spec":{"holderIdentity":"me"}}"#, r#"["me"]"#)]);
    }
}
