//! The part of NodeDeclaredFeatureValidator for ResourceSlices: a device can stand for CPU or memory of a node only
//! if the kubelets of all its nodes declare support for that.

use crate::{Attributes, Lister, Rejection, WatchedResource};
use pintle_config::Gate;
use pintle_meta::field::go_quote;
use pintle_meta::selector::{LabelOperator, LabelRequirement, LabelSelector};
use pintle_meta::{Object, Status, Str, UngatedChange, Value};
use std::sync::Arc;

const FEATURE: &str = "DRANodeAllocatableResources";

/// Checks a valid ResourceSlice. Validation has ensured that each device names its nodes in exactly one way.
///
/// Upstream: nodedeclaredfeatures.Plugin.validateNodeAllocatableDRA
pub(super) fn validate_slice(
    attributes: &Attributes<'_>,
    slice: &Value,
    lister: &dyn Lister,
) -> Result<(), Rejection> {
    let is_active = UngatedChange::DeclaredFeaturesOfResourceSlices.applies(attributes.gates)
        && attributes.gates.is_enabled(Gate::DRANodeAllocatableResources);
    if !is_active || !attributes.writes_object() {
        return Ok(());
    }

    let spec = &slice["spec"];
    let mut lacking: Option<Vec<Arc<Value>>> = None;
    for named in spec.items_at(&["devices"]) {
        // v1beta1 has the fields of a device in `basic`.
        let device = named.get("basic").unwrap_or(named);
        if device["nodeAllocatableResources"].is_empty() {
            continue;
        }

        let selection = if spec["perDeviceNodeSelection"].as_bool() == Some(true) { device } else { spec };
        let name = selection.text_at(&["nodeName"]);
        let unsupported = if name.is_empty() {
            if lacking.is_none() {
                let nodes = lister.all(WatchedResource::Nodes)?;
                lacking = Some(nodes.into_iter().filter(|node| lacks_feature(node)).collect());
            }
            first_selected(&selection["nodeSelector"], lacking.as_deref().unwrap_or_default())?
        } else {
            let Some(node) = lister.get(WatchedResource::Nodes, name)? else {
                let device = go_quote(named.text_at(&["name"]));
                return Err(attributes
                    .forbid(slice, format!("node {} not found for device {device}", go_quote(name))));
            };
            if lacks_feature(&node) { Some(node) } else { None }
        };

        if let Some(node) = unsupported {
            let why = format!("node {} does not support {FEATURE} feature", go_quote(node.name()));
            return Err(attributes.forbid(slice, why));
        }
    }
    Ok(())
}

fn lacks_feature(node: &Value) -> bool {
    !node.texts_at(&["status", "declaredFeatures"]).any(|declared| declared == FEATURE)
}

/// First of `nodes` that a NodeSelector selects. Without a selector, a device is on all nodes.
///
/// Upstream: nodeaffinity.NodeSelector.Match
fn first_selected(selector: &Value, nodes: &[Arc<Value>]) -> Result<Option<Arc<Value>>, Status> {
    if selector.is_null() {
        return Ok(nodes.first().cloned());
    }

    for term in selector.items_at(&["nodeSelectorTerms"]) {
        let labels = label_selector(term.items_at(&["matchExpressions"]))
            .map_err(|why| Status::bad_request(format!("failed to create node selector: {why}")))?;
        let fields = term.items_at(&["matchFields"]);
        if labels.is_everything() && fields.is_empty() {
            continue;
        }

        // The only field is the name, and the operator is `In` or `NotIn`.
        let is_selected = |node: &Value| {
            let is_named = |field: &Value| field.texts_at(&["values"]).any(|name| name == node.name());
            labels.matches_object(node)
                && fields.iter().all(|field| is_named(field) == (field.text_at(&["operator"]) == "In"))
        };
        if let Some(node) = nodes.iter().find(|node| is_selected(node)) {
            return Ok(Some(Arc::clone(node)));
        }
    }
    Ok(None)
}

/// Upstream: nodeaffinity.nodeSelectorRequirementsAsSelector
fn label_selector(expressions: &[Value]) -> Result<LabelSelector, String> {
    let mut requirements = Vec::new();
    for expression in expressions {
        let operator = match expression.text_at(&["operator"]) {
            "In" => LabelOperator::In,
            "NotIn" => LabelOperator::NotIn,
            "Exists" => LabelOperator::Exists,
            "DoesNotExist" => LabelOperator::DoesNotExist,
            "Gt" => LabelOperator::GreaterThan,
            "Lt" => LabelOperator::LessThan,
            other => return Err(format!("{} is not a valid operator", go_quote(other))),
        };
        let values = expression.texts_at(&["values"]).map(Str::from).collect();
        requirements.push(LabelRequirement::new(expression.text_at(&["key"]), operator, values)?);
    }
    Ok(LabelSelector::new(requirements))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plugins::NodeDeclaredFeatureValidator;
    use crate::testing::{FakeLister, Json, TestRequest, json, named};

    #[test]
    fn all_nodes_of_a_device_must_declare_the_feature() {
        let lister = FakeLister::default()
            .with(WatchedResource::Nodes, &named("new", json!({"status": {"declaredFeatures": [FEATURE]}})))
            .with(WatchedResource::Nodes, &named("old", json!({"metadata": {"labels": {"cores": "8"}}})));
        let create = |mut spec: Json| {
            spec["devices"] =
                json!([{"name": "d", "nodeName": "new", "nodeAllocatableResources": {"cpu": {}}}]);
            let request =
                TestRequest::create("resource.k8s.io/v1/ResourceSlice", &named("s", json!({"spec": spec})));
            let request = request.in_version(37).enabling(Gate::DRANodeAllocatableResources);
            request.validated(&NodeDeclaredFeatureValidator, &lister)
        };
        let selector = |list: &str, key: &str, operator: &str, value: &str| {
            let term = json!({list: [{"key": key, "operator": operator, "values": [value]}]});
            json!({"nodeSelector": {"nodeSelectorTerms": [term]}})
        };
        let old = "node \"old\" does not support DRANodeAllocatableResources feature";

        for (spec, why) in [
            (json!({"nodeName": "new"}), None),
            (json!({"perDeviceNodeSelection": true}), None),
            (json!({"nodeName": "old"}), Some(old)),
            (json!({"nodeName": "x"}), Some("node \"x\" not found for device \"d\"")),
            (json!({"allNodes": true}), Some(old)),
            (selector("matchExpressions", "cores", "Gt", "4"), Some(old)),
            (selector("matchExpressions", "cores", "Lt", "4"), None),
            (selector("matchFields", "metadata.name", "In", "new"), None),
            (selector("matchFields", "metadata.name", "NotIn", "new"), Some(old)),
        ] {
            let expected = why.map(|why| format!("resourceslices.resource.k8s.io \"s\" is forbidden: {why}"));
            assert_eq!(create(spec.clone()).err(), expected, "{spec}");
        }
    }
}
