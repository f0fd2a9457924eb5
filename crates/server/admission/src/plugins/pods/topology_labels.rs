//! PodTopologyLabels: copies the zone and region labels of the node to pods that are bound to it.

use crate::{Attributes, Lister, Mutates, Rejection, WatchedResource};
use pintle_catalog::fields::set_at;
use pintle_config::Gate;
use pintle_meta::{Object, Value};

/// Labels that are copied.
const LABELS: [&str; 2] = ["topology.kubernetes.io/region", "topology.kubernetes.io/zone"];

/// Upstream: podtopologylabels.Plugin
#[derive(Debug)]
pub(crate) struct PodTopologyLabels;

impl Mutates for PodTopologyLabels {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        object: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        if !attributes.is_create() || !attributes.gates.is_enabled(Gate::PodTopologyLabelsAdmission) {
            return Ok(());
        }

        let node = match attributes.subresource {
            "" => object.text_at(&["spec", "nodeName"]),
            // The binding's labels are copied to the pod.
            "binding" if object.text_at(&["target", "kind"]) == "Node" => object.text_at(&["target", "name"]),
            _ => "",
        };
        if node.is_empty() {
            return Ok(());
        }

        let Some(node) = lister.get(WatchedResource::Nodes, node)? else { return Ok(()) };
        for key in LABELS {
            if let Some(value) = node.labels().and_then(|labels| labels.get(key)) {
                set_at(attributes.schema, object, &["metadata", "labels", key], value.clone());
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, TestRequest};

    #[test]
    fn pod_gets_zone_label_of_its_node() {
        let lister = FakeLister::default().with(
            WatchedResource::Nodes,
            r#"{"metadata":{"name":"n","labels":{"topology.kubernetes.io/zone":"z","other":"o"}}}"#,
        );

        for (pod, wanted) in [
            (r#"{"spec":{"nodeName":"n"}}"#, Some("z")),
            (
                r#"{"metadata":{"labels":{"topology.kubernetes.io/zone":"x"}},"spec":{"nodeName":"n"}}"#,
                Some("z"),
            ),
            (r#"{"spec":{"nodeName":"absent"}}"#, None),
            (r#"{"spec":{}}"#, None),
        ] {
            let pod = TestRequest::create("v1/Pod", pod).mutated(&PodTopologyLabels, &lister).unwrap();
            let zone = pod.labels().and_then(|labels| labels.get("topology.kubernetes.io/zone"));
            assert_eq!(zone.and_then(Value::as_str), wanted);
            assert!(pod.labels().is_none_or(|labels| !labels.contains_key("other")));
        }
    }
}
