//! NodeDeclaredFeatureValidator: rejects changes of a pod that the kubelet of its node does not declare
//! support for. In a ResourceSlice, a device can stand for CPU or memory of a node only if the kubelets of all its
//! nodes declare support for that.
//!
//! Upstream: nodedeclaredfeatures.Plugin, nodedeclaredfeatures.Framework.InferForPodUpdate

use crate::{Attributes, Lister, Operation, Rejection, Validates, WatchedResource};
use pintle_catalog::amounts::quantities;
use pintle_config::Gate;
use pintle_meta::field::go_quote;
use pintle_meta::selector::{LabelOperator, LabelRequirement, LabelSelector};
use pintle_meta::{Object, Quantity, Status, Str, UngatedChange, Value};
use std::sync::Arc;

const FEATURE: &str = "DRANodeAllocatableResources";

#[derive(Debug)]
pub(crate) struct NodeDeclaredFeatureValidator;

impl Validates for NodeDeclaredFeatureValidator {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        object: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        if !attributes.gates.is_enabled(Gate::NodeDeclaredFeatures) {
            return Ok(());
        }
        if attributes.is_about("resource.k8s.io", "resourceslices") {
            return validate_slice(attributes, object, lister);
        }

        let pod = object;
        let Operation::Update { old } = attributes.operation else { return Ok(()) };
        if !matches!(attributes.subresource, "" | "resize") {
            return Ok(());
        }

        let name = pod.text_at(&["spec", "nodeName"]);
        if name.is_empty() || pod.generation() == old.generation() {
            return Ok(());
        }

        let mut needed = needed_features(&pod["spec"], &old["spec"]);
        if needed.is_empty() {
            return Ok(());
        }

        let node = lister.get(WatchedResource::Nodes, name)?;
        let node = node.ok_or_else(|| attributes.forbid(pod, format!("node {name:?} not found")))?;
        needed.retain(|feature| {
            !node.texts_at(&["status", "declaredFeatures"]).any(|declared| declared == *feature)
        });
        if needed.is_empty() {
            return Ok(());
        }

        let features = needed.join(", ");
        let why = format!("pod update requires features {features} which are not available on node {name:?}");
        Err(attributes.forbid(pod, why))
    }
}

fn needed_features(spec: &Value, old: &Value) -> Vec<&'static str> {
    let is_resized = |now: &Value, before: &Value| {
        ["requests", "limits"]
            .into_iter()
            .any(|list| quantities(&now["resources"][list]) != quantities(&before["resources"][list]))
    };
    let mut init = spec.items_at(&["initContainers"]).iter().zip(old.items_at(&["initContainers"]));
    let resizes_init =
        init.any(|(now, before)| before.text_at(&["restartPolicy"]) != "Always" && is_resized(now, before));

    let mut features = Vec::new();
    if is_resized(spec, old) {
        features.push("InPlacePodLevelResourcesVerticalScaling");
    }
    if resizes_init {
        features.push("InPlacePodVerticalScalingInitContainers");
    }
    if resizes_memory_volume(spec, old) {
        features.push("InPlacePodVerticalScalingMemoryBackedVolumes");
    }
    features
}

/// Validation has rejected all other changes of volumes.
///
/// Upstream: inplacepodresize.memoryBackedVolumesResizeFeature.InferForUpdate
fn resizes_memory_volume(spec: &Value, old: &Value) -> bool {
    let size = |volume: &Value| Quantity::from_value(&volume["emptyDir"]["sizeLimit"]).ok();
    let mut volumes = spec.items_at(&["volumes"]).iter().zip(old.items_at(&["volumes"]));
    volumes.any(|(now, before)| now.text_at(&["emptyDir", "medium"]) == "Memory" && size(now) != size(before))
}

/// Checks a valid ResourceSlice. Validation has ensured that each device names its nodes in exactly one way.
///
/// Upstream: nodedeclaredfeatures.Plugin.validateNodeAllocatableDRA
fn validate_slice(attributes: &Attributes<'_>, slice: &Value, lister: &dyn Lister) -> Result<(), Rejection> {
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
    use crate::testing::{FakeLister, Json, TestRequest, json, named};

    #[test]
    fn resize_of_a_volume_in_memory_needs_the_feature_on_the_node() {
        const FEATURE: &str = "InPlacePodVerticalScalingMemoryBackedVolumes";
        let pod = |generation: u8, size: &str| {
            let volumes = json!([{"name": "v", "emptyDir": {"medium": "Memory", "sizeLimit": size}}]);
            let spec = json!({"nodeName": "n", "volumes": volumes});
            named("p", json!({"metadata": {"generation": generation}, "spec": spec}))
        };
        let resize = |size: &str, declared: &[&str]| {
            let node = named("n", json!({"status": {"declaredFeatures": declared}}));
            let lister = FakeLister::default().with(WatchedResource::Nodes, &node);
            let request = TestRequest::update("v1/Pod", &pod(1, "1Ki"), &pod(2, size)).through("resize");
            request.in_version(37).validated(&NodeDeclaredFeatureValidator, &lister)
        };

        assert_eq!(resize("1024", &[]), Ok(()));
        assert_eq!(resize("2Ki", &[FEATURE]), Ok(()));
        assert!(resize("2Ki", &[]).unwrap_err().contains(FEATURE));
    }

    #[test]
    fn resize_of_the_whole_pod_needs_the_feature() {
        let pod = |cpu: u8| {
            let spec = json!({"nodeName": "n", "resources": {"limits": {"cpu": cpu.to_string()}}});
            json!({"metadata": {"name": "p", "generation": cpu}, "spec": spec})
        };
        let resize = |features: &[&str]| {
            let node = named("n", json!({"status": {"declaredFeatures": features}}));
            let lister = FakeLister::default().with(WatchedResource::Nodes, &node);
            TestRequest::update("v1/Pod", &pod(1), &pod(2))
                .through("resize")
                .validated(&NodeDeclaredFeatureValidator, &lister)
        };

        assert_eq!(resize(&["InPlacePodLevelResourcesVerticalScaling"]), Ok(()));
        assert!(
            resize(&[])
                .unwrap_err()
                .ends_with(r#"InPlacePodLevelResourcesVerticalScaling which are not available on node "n""#)
        );
    }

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
