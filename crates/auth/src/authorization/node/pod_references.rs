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
        let mut objects = if is_mirror { Vec::new() } else { objects(pod) };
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

fn objects(pod: &Value) -> Vec<(ObjectKind, Str)> {
    let list = |path: &[&str]| pod.at(path).and_then(Value::as_list).into_iter().flatten();
    let account = pod.text_at(&["spec", "serviceAccountName"]);
    let claims = list(&["spec", "volumes"]).map(|volume| match volume.at(&["persistentVolumeClaim"]) {
        Some(claim) if !claim.is_null() => claim.text_at(&["claimName"]).into(),
        _ if volume.get("ephemeral").is_some_and(|source| !source.is_null()) => {
            format!("{}-{}", pod.name(), volume.text_at(&["name"])).into()
        }
        _ => Str::new(),
    });
    // In reverse, so that the first entry of a name counts.
    let statuses = pod.items_at(&["status", "resourceClaimStatuses"]).iter().rev();
    let created =
        statuses.map(|status| (status.text_at(&["name"]), status.text_at(&["resourceClaimName"]))).collect();
    let resource_claims = list(&["spec", "resourceClaims"]).map(|claim| resource_claim(claim, &created));
    let extended = pod.text_at(&["status", "extendedResourceClaimStatus", "resourceClaimName"]);
    let secrets = pod_secrets(pod).map(|name| (ObjectKind::Secret, name.into()));
    let config_maps = pod_config_maps(pod).map(|name| (ObjectKind::ConfigMap, name.into()));
    let others = std::iter::once((ObjectKind::ServiceAccount, account.into()))
        .chain(claims.map(|name| (ObjectKind::Claim, name)))
        .chain(resource_claims.chain([extended]).map(|name| (ObjectKind::ResourceClaim, name.into())));
    secrets.chain(config_maps).chain(others).filter(|(_, name)| !name.is_empty()).collect()
}

/// Name of the ResourceClaim of an entry in `spec.resourceClaims`; "" if it does not exist yet, or is not
/// needed. `created` has the claims that were created from templates, by the name of their entry.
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

    const SPEC: &str = r#""spec":{"nodeName":"n1","serviceAccountName":"sa","imagePullSecrets":[{"name":"s"}],
        "containers":[{"envFrom":[{"configMapRef":{"name":"c"}},{"secretRef":{"name":"s"}}]}],
        "volumes":[{"name":"a","persistentVolumeClaim":{"claimName":"pvc"}},{"name":"b","ephemeral":{}},{"name":"c","emptyDir":{}}],
        "resourceClaims":[{"name":"x","resourceClaimName":"direct"},{"name":"y","resourceClaimTemplateName":"t"},
            {"name":"z","resourceClaimTemplateName":"t"}]},
        "status":{"resourceClaimStatuses":[{"name":"y","resourceClaimName":"created"}],
            "extendedResourceClaimStatus":{"resourceClaimName":"extended"}}"#;

    #[test]
    fn pod_references_objects_in_its_namespace() {
        let pod =
            parse(format!(r#"{{"metadata":{{"name":"p","namespace":"ns"}},{SPEC}}}"#).as_bytes()).unwrap();
        let references = PodReferences::of(&pod);
        assert_eq!((references.node.as_str(), references.objects.len()), ("n1", 8));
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
        let metadata =
            r#""metadata":{"name":"p","namespace":"ns","annotations":{"kubernetes.io/config.mirror":""}}"#;
        let references = PodReferences::of(&parse(format!("{{{metadata},{SPEC}}}").as_bytes()).unwrap());
        assert_eq!((references.node.as_str(), references.objects.len()), ("n1", 0));
    }
}
