//! Objects that a pod gives its node access to.

use super::node_objects::ObjectKind;
use pintle_catalog::references::{pod_config_maps, pod_secrets};
use pintle_meta::{Object, Str, Value};
use std::collections::HashMap;

/// Annotation of mirror pods: the kubelet creates them for its static pods.
const MIRROR: &str = "kubernetes.io/config.mirror";

/// Node of a pod, and the objects that it references in its namespace.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct PodReferences {
    /// `spec.nodeName`.
    pub(super) node: Str,
    pub(super) namespace: Str,
    objects: Vec<(ObjectKind, Str)>,
}

impl PodReferences {
    /// References of a pod. Mirror pods have none, because a kubelet creates them as it likes.
    ///
    /// Upstream: node.Graph.AddPod
    pub(super) fn of(pod: &Value) -> PodReferences {
        let is_mirror = pod.annotations().is_some_and(|annotations| annotations.contains_key(MIRROR));
        let mut objects = if is_mirror { Vec::new() } else { referenced_objects(pod) };
        objects.sort_unstable();
        objects.dedup();
        objects.shrink_to_fit();

        let node = pod.text_at(&["spec", "nodeName"]).into();
        PodReferences { node, namespace: pod.namespace().into(), objects }
    }

    /// Whether the pod references this object.
    pub(super) fn has(&self, kind: ObjectKind, namespace: &str, name: &str) -> bool {
        let compare = |(of, named): &(ObjectKind, Str)| (*of, named.as_str()).cmp(&(kind, name));
        self.namespace == namespace && self.objects.binary_search_by(compare).is_ok()
    }

    /// Names of the pod's PersistentVolumeClaims.
    pub(super) fn claims(&self) -> Vec<&Str> {
        self.objects.iter().filter(|(kind, _)| *kind == ObjectKind::Claim).map(|(_, name)| name).collect()
    }

    /// Bytes in memory. Longer names have their own buffer.
    pub(super) fn size(&self) -> usize {
        let names = self.objects.iter().map(|(_, name)| size_of::<(ObjectKind, Str)>() + name.len());
        size_of::<PodReferences>() + names.sum::<usize>()
    }
}

fn referenced_objects(pod: &Value) -> Vec<(ObjectKind, Str)> {
    let mut objects = Vec::new();
    let mut add = |kind: ObjectKind, name: &str| {
        if !name.is_empty() {
            objects.push((kind, Str::from(name)));
        }
    };

    add(ObjectKind::ServiceAccount, pod.text_at(&["spec", "serviceAccountName"]));
    for name in pod_secrets(pod) {
        add(ObjectKind::Secret, name);
    }
    for name in pod_config_maps(pod) {
        add(ObjectKind::ConfigMap, name);
    }

    for volume in pod.items_at(&["spec", "volumes"]) {
        let claim = &volume["persistentVolumeClaim"];
        if !claim.is_null() {
            add(ObjectKind::Claim, claim.text_at(&["claimName"]));
        } else if !volume["ephemeral"].is_null() {
            add(ObjectKind::Claim, &format!("{}-{}", pod.name(), volume.text_at(&["name"])));
        }
    }

    let created = created_resource_claims(pod);
    for claim in pod.items_at(&["spec", "resourceClaims"]) {
        add(ObjectKind::ResourceClaim, resource_claim(claim, &created));
    }
    add(
        ObjectKind::ResourceClaim,
        pod.text_at(&["status", "extendedResourceClaimStatus", "resourceClaimName"]),
    );

    objects
}

/// ResourceClaims that were created from templates, by the name of their entry. The first status of a name
/// counts.
fn created_resource_claims(pod: &Value) -> HashMap<&str, &str> {
    let mut created = HashMap::new();
    for status in pod.items_at(&["status", "resourceClaimStatuses"]) {
        created.entry(status.text_at(&["name"])).or_insert(status.text_at(&["resourceClaimName"]));
    }
    created
}

/// Name of the ResourceClaim of an entry in `spec.resourceClaims`; "" if it does not exist yet, or is not
/// needed.
///
/// Upstream: resourceclaim.Name
fn resource_claim<'a>(claim: &'a Value, created: &HashMap<&str, &'a str>) -> &'a str {
    let name = claim.text_at(&["resourceClaimName"]);
    if !name.is_empty() || claim.text_at(&["resourceClaimTemplateName"]).is_empty() {
        return name;
    }

    created.get(claim.text_at(&["name"])).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    const POD: &str = r#"{"spec":{"nodeName":"n1","serviceAccountName":"sa","imagePullSecrets":[{"name":"s"}],
        "containers":[{"envFrom":[{"configMapRef":{"name":"c"}},{"secretRef":{"name":"s"}}]}],
        "volumes":[{"name":"a","persistentVolumeClaim":{"claimName":"pvc"}},{"name":"b","ephemeral":{}},{"name":"c","emptyDir":{}}],
        "resourceClaims":[{"name":"x","resourceClaimName":"direct"},{"name":"y","resourceClaimTemplateName":"t"},
            {"name":"z","resourceClaimTemplateName":"t"}]},
        "status":{"resourceClaimStatuses":[{"name":"y","resourceClaimName":"created"}],
            "extendedResourceClaimStatus":{"resourceClaimName":"extended"}}}"#;

    fn references_with(metadata: &str) -> PodReferences {
        let mut pod = parse(POD.as_bytes()).unwrap();
        *pod.entry_at(&["metadata"]).unwrap() = parse(metadata.as_bytes()).unwrap();
        PodReferences::of(&pod)
    }

    #[test]
    fn pod_references_objects_in_its_namespace() {
        let references = references_with(r#"{"name":"p","namespace":"ns"}"#);

        assert_eq!(references.node.as_str(), "n1");
        assert_eq!(references.objects.len(), 8);
        for (kind, name) in [
            (ObjectKind::ServiceAccount, "sa"),
            (ObjectKind::Secret, "s"),
            (ObjectKind::ConfigMap, "c"),
            (ObjectKind::Claim, "pvc"),
            (ObjectKind::Claim, "p-b"),
            (ObjectKind::ResourceClaim, "direct"),
            (ObjectKind::ResourceClaim, "created"),
            (ObjectKind::ResourceClaim, "extended"),
        ] {
            assert!(references.has(kind, "ns", name), "{kind:?} {name}");
            assert!(!references.has(kind, "other", name), "{kind:?} {name}");
        }

        assert!(!references.has(ObjectKind::Secret, "ns", "c"));
    }

    #[test]
    fn mirror_pod_references_nothing() {
        let mirror = r#"{"name":"p","namespace":"ns","annotations":{"kubernetes.io/config.mirror":""}}"#;
        let references = references_with(mirror);
        assert_eq!(references.node.as_str(), "n1");
        assert_eq!(references.objects.len(), 0);
    }
}
