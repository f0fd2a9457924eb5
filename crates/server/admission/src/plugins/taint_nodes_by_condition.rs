//! TaintNodesByCondition: taints new nodes as not ready, so that no pod is scheduled to them before they are.

use super::with_item;
use crate::{Attributes, Lister, Mutates, Rejection};
use pintle_catalog::fields::set_at;
use pintle_meta::Value;

/// Key of the taint. The node lifecycle controller removes it.
const NOT_READY: &str = "node.kubernetes.io/not-ready";
const NO_SCHEDULE: &str = "NoSchedule";
const TAINTS: [&str; 2] = ["spec", "taints"];

/// Upstream: nodetaint.Plugin
#[derive(Debug)]
pub(crate) struct TaintNodesByCondition {
    taint: Value,
}

impl TaintNodesByCondition {
    pub(crate) fn new() -> TaintNodesByCondition {
        let taint = Value::from([("key", NOT_READY.into()), ("effect", NO_SCHEDULE.into())]);
        TaintNodesByCondition { taint }
    }
}

impl Mutates for TaintNodesByCondition {
    fn mutate(&self, attributes: &Attributes<'_>, node: &mut Value, _: &dyn Lister) -> Result<(), Rejection> {
        if !attributes.creates_object() {
            return Ok(());
        }

        let is_not_ready =
            |taint: &Value| taint.text_at(&["key"]) == NOT_READY && taint.text_at(&["effect"]) == NO_SCHEDULE;
        if !node.items_at(&TAINTS).iter().any(is_not_ready) {
            let taints = with_item(node, &TAINTS, self.taint.clone());
            set_at(attributes.schema, node, &TAINTS, taints);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, TestRequest, json};

    #[test]
    fn new_nodes_get_not_ready_taint() {
        let added = json!([{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}]);
        let own = json!([{"key": "node.kubernetes.io/not-ready", "value": "x", "effect": "NoSchedule"}]);

        for (spec, wanted) in [(json!({}), added), (json!({"taints": own}), own)] {
            let request = TestRequest::create("v1/Node", &json!({"spec": spec}));
            let node = request.mutated(&TaintNodesByCondition::new(), &FakeLister::default()).unwrap();
            let wanted = pintle_meta::value::parse(wanted.to_string().as_bytes()).unwrap();
            assert_eq!(node["spec"]["taints"], wanted);
        }
    }
}
