//! AlwaysPullImages: makes kubelets pull each image with the credentials of its pod, so that no pod can use a private image
//! that another one has left on the node.

use crate::{Attributes, Lister, Mutates, Rejection, Validates};
use pintle_catalog::fields::{definition, items_mut, set_at};
use pintle_meta::field::aggregate;
use pintle_meta::{FieldError, Status, Value};
use std::collections::HashSet;

/// Lists of a pod's spec whose items have images: name, type of the items, path of the image, and that of the pull policy.
const LISTS: [(&str, &str, &[&str], &[&str]); 4] = [
    ("initContainers", "io.k8s.api.core.v1.Container", &["image"], &["imagePullPolicy"]),
    ("containers", "io.k8s.api.core.v1.Container", &["image"], &["imagePullPolicy"]),
    ("ephemeralContainers", "io.k8s.api.core.v1.EphemeralContainer", &["image"], &["imagePullPolicy"]),
    ("volumes", "io.k8s.api.core.v1.Volume", &["image", "reference"], &["image", "pullPolicy"]),
];

/// AlwaysPullImages plugin.
#[derive(Debug)]
pub(crate) struct AlwaysPullImages;

impl Mutates for AlwaysPullImages {
    fn mutate(&self, attributes: &Attributes<'_>, pod: &mut Value, _: &dyn Lister) -> Result<(), Rejection> {
        if !has_new_images(attributes, pod) {
            return Ok(());
        }
        for (list, ty, _, policy) in LISTS {
            for item in items_mut(pod, &["spec", list]).iter_mut().filter(|item| item.at(policy).is_some()) {
                set_at(definition(ty), item, policy, "Always");
            }
        }
        Ok(())
    }
}

impl Validates for AlwaysPullImages {
    fn validate(&self, attributes: &Attributes<'_>, pod: &Value, _: &dyn Lister) -> Result<(), Rejection> {
        if !has_new_images(attributes, pod) {
            return Ok(());
        }
        let mut errors = Vec::new();
        for (list, _, _, path) in LISTS {
            for (at, item) in pod.items_at(&["spec", list]).iter().enumerate() {
                if let Some(policy) = item.at(path).filter(|policy| policy.as_str() != Some("Always")) {
                    let error = FieldError::not_supported(
                        format!("spec.{list}[{at}].{}", path.join(".")),
                        policy,
                        &["Always"],
                    );
                    errors.push(attributes.forbid(pod, error.to_string()).status);
                }
            }
        }
        // kube-apiserver loses the code of these errors when it joins them.
        if errors.is_empty() { Ok(()) } else { Err(Status::unclassified(aggregate(errors)).into()) }
    }
}

/// Pods from before the plugin was enabled can be updated, as long as they get no other image.
fn has_new_images(attributes: &Attributes<'_>, pod: &Value) -> bool {
    attributes.writes_object() && attributes.old().is_none_or(|old| !images(pod).is_subset(&images(old)))
}

fn images(pod: &Value) -> HashSet<&str> {
    let lists = LISTS.into_iter();
    lists
        .flat_map(|(list, _, image, _)| pod.items_at(&["spec", list]).iter().map(|item| item.text_at(image)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeLister, TestRequest};

    #[test]
    fn new_images_are_always_pulled() {
        let pod = r#"{"metadata":{"name":"p"},"spec":{"containers":[{"name":"a","image":"a:1"}],
            "volumes":[{"name":"e"},{"name":"i","image":{"reference":"b:1"}}]}}"#;
        let lister = FakeLister::default();
        let mutated = TestRequest::create("v1/Pod", pod).mutated(&AlwaysPullImages, &lister).unwrap();
        assert_eq!(mutated.items_at(&["spec", "containers"])[0].text_at(&["imagePullPolicy"]), "Always");
        let volumes = mutated.items_at(&["spec", "volumes"]);
        assert_eq!(
            (&volumes[0]["image"], volumes[1].text_at(&["image", "pullPolicy"])),
            (&Value::Null, "Always")
        );
        let error = TestRequest::create("v1/Pod", pod).validated(&AlwaysPullImages, &lister).unwrap_err();
        assert!(
            error.contains(r#"spec.containers[0].imagePullPolicy: Unsupported value: "IfNotPresent""#),
            "{error}"
        );
        assert_eq!(TestRequest::update("v1/Pod", pod, pod).validated(&AlwaysPullImages, &lister), Ok(()));
    }
}
