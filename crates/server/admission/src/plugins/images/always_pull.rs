//! AlwaysPullImages: makes kubelets pull each image with the credentials of its pod, so that no pod can use a
//! private image that another one has left on the node.

use crate::{Attributes, Lister, Mutates, Rejection, Validates};
use pintle_catalog::fields::{definition, items_mut, set_at};
use pintle_meta::field::aggregate;
use pintle_meta::{FieldError, Status, Value};
use std::collections::HashSet;

/// List in a pod's spec whose items have images.
struct ImageList {
    name: &'static str,
    item_type: &'static str,
    /// Paths in an item.
    image: &'static [&'static str],
    policy: &'static [&'static str],
}

const CONTAINERS: ImageList = ImageList {
    name: "containers",
    item_type: "io.k8s.api.core.v1.Container",
    image: &["image"],
    policy: &["imagePullPolicy"],
};
const LISTS: [ImageList; 4] = [
    ImageList { name: "initContainers", ..CONTAINERS },
    CONTAINERS,
    ImageList {
        name: "ephemeralContainers",
        item_type: "io.k8s.api.core.v1.EphemeralContainer",
        ..CONTAINERS
    },
    ImageList {
        name: "volumes",
        item_type: "io.k8s.api.core.v1.Volume",
        image: &["image", "reference"],
        policy: &["image", "pullPolicy"],
    },
];

/// Upstream: alwayspullimages.AlwaysPullImages
#[derive(Debug)]
pub(crate) struct AlwaysPullImages;

impl Mutates for AlwaysPullImages {
    fn mutate(&self, attributes: &Attributes<'_>, pod: &mut Value, _: &dyn Lister) -> Result<(), Rejection> {
        if !has_new_images(attributes, pod) {
            return Ok(());
        }

        for list in LISTS {
            for item in items_mut(pod, &["spec", list.name]) {
                if item.at(list.policy).is_some() {
                    set_at(definition(list.item_type), item, list.policy, "Always");
                }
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
        for list in LISTS {
            for (at, item) in pod.items_at(&["spec", list.name]).iter().enumerate() {
                if let Some(policy) = item.at(list.policy).filter(|policy| policy.as_str() != Some("Always"))
                {
                    let path = format!("spec.{}[{at}].{}", list.name, list.policy.join("."));
                    let error = FieldError::not_supported(path, policy, &["Always"]);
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
    let mut images = HashSet::new();
    for list in LISTS {
        images.extend(pod.items_at(&["spec", list.name]).iter().map(|item| item.text_at(list.image)));
    }
    images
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
