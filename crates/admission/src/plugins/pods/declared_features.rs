//! NodeDeclaredFeatureValidator: rejects changes of a pod that the kubelet of its node does not declare
//! support for. `node_allocatable_devices` has its check of ResourceSlices.
//!
//! Upstream: nodedeclaredfeatures.Plugin, nodedeclaredfeatures.Framework.InferForPodUpdate

use crate::plugins::node_allocatable_devices;
use crate::{Attributes, Lister, Operation, Rejection, Validates, WatchedResource};
use pintle_catalog::amounts::quantities;
use pintle_config::Gate;
use pintle_meta::{Object, Quantity, Value};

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
            return node_allocatable_devices::validate_slice(attributes, object, lister);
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, TestRequest, json, named};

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
}
