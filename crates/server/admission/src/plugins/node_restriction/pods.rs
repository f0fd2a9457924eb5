//! Pods: a kubelet creates mirror pods of its static pods, and updates, evicts and deletes the pods of its
//! node.
//!
//! A mirror pod must have no references to other objects of the API, because a kubelet could create one to read any
//! object.

use super::{NodeRequest, is_equal};
use crate::{Operation, Rejection, WatchedResource};
use pintle_catalog::references::{pod_config_maps, pod_secrets};
use pintle_meta::field::go_quote;
use pintle_meta::{GroupResource, Object, Status, Value};
use std::sync::Arc;

/// Annotation of mirror pods.
pub(super) const MIRROR: &str = "kubernetes.io/config.mirror";

struct ProtectedField {
    path: &'static [&'static str],
    /// Message of the rejection.
    why: &'static str,
}

/// Fields of a pod that a kubelet may not update through its status.
const STATUS_FIELDS: [ProtectedField; 3] = [
    ProtectedField { path: &["metadata", "labels"], why: "cannot update labels through pod status" },
    ProtectedField {
        path: &["status", "resourceClaimStatuses"],
        why: "cannot update resource claim statues",
    },
    ProtectedField {
        path: &["status", "extendedResourceClaimStatus"],
        why: "cannot update extended resource claim status",
    },
];

impl NodeRequest<'_> {
    pub(super) fn admit_pod(&self) -> Result<(), Rejection> {
        match (self.attributes.subresource, self.attributes.operation) {
            ("", Operation::Create) => self.admit_mirror_pod(),
            ("", Operation::Delete { old }) if self.runs(old) => Ok(()),
            ("", Operation::Delete { .. }) => {
                self.forbid_node("can only delete pods with spec.nodeName set to itself")
            }
            ("", _) => {
                let node = go_quote(self.node);
                self.unexpected_operation(&format!(", node {node} can only create and delete mirror pods"))
            }
            ("status", Operation::Update { old }) => self.admit_pod_status(old),
            ("eviction", Operation::Create) => self.admit_eviction(),
            ("status" | "eviction", _) => self.unexpected_operation(""),
            (other, _) => self.forbid(format!(
                "unexpected pod subresource {}, only 'status' and 'eviction' are allowed",
                go_quote(other)
            )),
        }
    }

    fn runs(&self, pod: &Value) -> bool {
        pod.text_at(&["spec", "nodeName"]) == self.node
    }

    /// 403 with a reason that begins with the node.
    pub(super) fn forbid_node(&self, why: &str) -> Result<(), Rejection> {
        self.forbid(format!("node {} {why}", go_quote(self.node)))
    }

    /// Upstream: noderestriction.Plugin.admitPodCreate
    fn admit_mirror_pod(&self) -> Result<(), Rejection> {
        let pod = self.object;
        if !pod.annotations().is_some_and(|annotations| annotations.contains_key(MIRROR)) {
            let node = go_quote(self.node);
            return self.forbid(format!(
                "pod does not have \"{MIRROR}\" annotation, node {node} can only create mirror pods"
            ));
        }
        if !self.runs(pod) {
            return self.forbid_node("can only create pods with spec.nodeName set to itself");
        }

        let owner = match pod.owner_references() {
            [] => return self.forbid_node("can only create pods with an owner reference set to itself"),
            [owner] => owner,
            _ => return self.forbid_node("can only create pods with a single owner reference set to itself"),
        };
        self.check_owner(owner)?;

        match find_api_reference(pod) {
            Err(error) => self.forbid(format!("error checking mirror pod for API references: {error}")),
            Ok(Some(resource)) => self.forbid_node(&format!("can not create pods that reference {resource}")),
            Ok(None) => Ok(()),
        }
    }

    /// Checks that the owner of a mirror pod is this node, and not an earlier one with its name.
    fn check_owner(&self, owner: &Value) -> Result<(), Rejection> {
        let is_true = |field: &str| owner.get(field).and_then(Value::as_bool) == Some(true);
        let text = |field: &str| owner.text_at(&[field]);

        if text("apiVersion") != "v1" || text("kind") != "Node" || text("name") != self.node {
            return self.forbid_node("can only create pods with an owner reference set to itself");
        }
        if !is_true("controller") {
            return self.forbid_node("can only create pods with a controller owner reference set to itself");
        }
        if is_true("blockOwnerDeletion") {
            return self.forbid_node("must not set blockOwnerDeletion on an owner reference");
        }

        let node = self.lister.get(WatchedResource::Nodes, self.node)?;
        let node = node.ok_or_else(|| Status::not_found(&GroupResource::new("", "node"), self.node))?;
        if text("uid") != node.uid() {
            return self.forbid(format!(
                "node {} UID mismatch: expected {} got {}",
                self.node,
                text("uid"),
                node.uid()
            ));
        }
        Ok(())
    }

    /// Upstream: noderestriction.Plugin.admitPodStatus
    fn admit_pod_status(&self, old: &Value) -> Result<(), Rejection> {
        if !self.runs(old) {
            return self.forbid_node("can only update pod status for pods with spec.nodeName set to itself");
        }

        for ProtectedField { path, why } in STATUS_FIELDS {
            if !is_equal(old, self.object, path) {
                return self.forbid_node(why);
            }
        }

        let claims = ["status", "nodeAllocatableResourceClaimStatuses"];
        if self.restricts_signers_and_claims() && !is_equal(old, self.object, &claims) {
            return self.forbid_node("cannot update node allocatable resource claim statuses");
        }
        Ok(())
    }

    /// Upstream: noderestriction.Plugin.admitPodEviction
    fn admit_eviction(&self) -> Result<(), Rejection> {
        if self.name().is_empty() {
            return self.forbid("could not determine pod from request data");
        }

        let pod = self.existing_pod(self.name())?;
        if self.runs(&pod) {
            return Ok(());
        }
        self.forbid(format!("node {} can only evict pods with spec.nodeName set to itself", self.node))
    }

    /// Pod in the namespace of the request.
    ///
    /// # Errors
    /// 404 with the message of upstream's lister.
    pub(super) fn existing_pod(&self, name: &str) -> Result<Arc<Value>, Rejection> {
        let pod = self.lister.get(WatchedResource::Pods, name)?;
        Ok(pod.ok_or_else(|| Status::not_found(&GroupResource::new("", "pod"), name))?)
    }
}

/// Volumes that reference no object.
const LOCAL_VOLUMES: [&str; 22] = [
    "awsElasticBlockStore",
    "azureDisk",
    "cephfs",
    "cinder",
    "downwardAPI",
    "emptyDir",
    "fc",
    "flexVolume",
    "flocker",
    "gcePersistentDisk",
    "gitRepo",
    "hostPath",
    "image",
    "iscsi",
    "nfs",
    "photonPersistentDisk",
    "portworxVolume",
    "quobyte",
    "rbd",
    "scaleIO",
    "storageos",
    "vsphereVolume",
];

struct Reference {
    /// Field of the volume, or of the projected source.
    source: &'static str,
    /// What it references, in the words of the error.
    resource: &'static str,
}

/// Volumes that reference an object.
const VOLUMES: [Reference; 7] = [
    Reference { source: "configMap", resource: "configmaps (via configmap volumes)" },
    Reference { source: "secret", resource: "secrets (via secret volumes)" },
    Reference { source: "csi", resource: "csidrivers (via CSI volumes)" },
    Reference { source: "glusterfs", resource: "endpoints (via glusterFS volumes)" },
    Reference { source: "persistentVolumeClaim", resource: "persistentvolumeclaims" },
    Reference { source: "ephemeral", resource: "persistentvolumeclaims (via ephemeral volumes)" },
    Reference { source: "azureFile", resource: "secrets (via azureFile volumes)" },
];

/// Sources of projected volumes that reference an object.
const PROJECTED: [Reference; 5] = [
    Reference { source: "configMap", resource: "configmaps (via projected volumes)" },
    Reference { source: "secret", resource: "secrets (via projected volumes)" },
    Reference { source: "serviceAccountToken", resource: "serviceaccounts (via projected volumes)" },
    Reference { source: "clusterTrustBundle", resource: "clustertrustbundles" },
    Reference { source: "podCertificate", resource: "podcertificates" },
];

/// Volume that could reference an object.
#[derive(Debug, thiserror::Error)]
enum UnknownVolume {
    /// The two spaces are those of kube-apiserver.
    #[error("unknown volume type for volume  {}", go_quote(.0))]
    Type(String),
    #[error("unknown source for projected volume {}", go_quote(.0))]
    ProjectedSource(String),
}

/// Describes the first reference of a pod to an object.
///
/// Upstream: pod.HasAPIObjectReference
///
/// # Errors
/// For a volume of an unknown type, which could reference one.
fn find_api_reference(pod: &Value) -> Result<Option<&'static str>, UnknownVolume> {
    if !pod.text_at(&["spec", "serviceAccountName"]).is_empty() {
        return Ok(Some("serviceaccounts"));
    }
    if pod_secrets(pod).next().is_some() {
        return Ok(Some("secrets"));
    }
    if pod_config_maps(pod).next().is_some() {
        return Ok(Some("configmaps"));
    }
    if !pod.items_at(&["spec", "resourceClaims"]).is_empty() {
        return Ok(Some("resourceclaims"));
    }

    for volume in pod.items_at(&["spec", "volumes"]) {
        if let Some(resource) = volume_reference(volume)? {
            return Ok(Some(resource));
        }
    }
    Ok(None)
}

fn volume_reference(volume: &Value) -> Result<Option<&'static str>, UnknownVolume> {
    if LOCAL_VOLUMES.iter().any(|source| has(volume, source)) {
        return Ok(None);
    }
    if let Some(reference) = VOLUMES.iter().find(|reference| has(volume, reference.source)) {
        return Ok(Some(reference.resource));
    }

    let name = volume.text_at(&["name"]);
    if !has(volume, "projected") {
        return Err(UnknownVolume::Type(name.to_owned()));
    }

    for source in volume.items_at(&["projected", "sources"]) {
        if let Some(reference) = PROJECTED.iter().find(|reference| has(source, reference.source)) {
            return Ok(Some(reference.resource));
        }
        if !has(source, "downwardAPI") {
            return Err(UnknownVolume::ProjectedSource(name.to_owned()));
        }
    }
    Ok(None)
}

fn has(object: &Value, member: &str) -> bool {
    object.get(member).is_some_and(|value| !value.is_null())
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_catalog::fields::definition;
    use pintle_meta::value::parse;
    use pintle_schema::types::Type;

    fn of(spec: &str) -> Result<Option<&'static str>, String> {
        let pod = Value::from([("spec", parse(spec.as_bytes()).unwrap())]);
        find_api_reference(&pod).map_err(|error| error.to_string())
    }

    #[test]
    fn references_are_found_in_order() {
        for (spec, found) in [
            (r#"{"containers":[{"name":"c"}]}"#, Ok(None)),
            (r#"{"serviceAccountName":"a"}"#, Ok(Some("serviceaccounts"))),
            (r#"{"ephemeralContainers":[{"envFrom":[{"secretRef":{"name":"s"}}]}]}"#, Ok(Some("secrets"))),
            (r#"{"containers":[{"envFrom":[{"configMapRef":{"name":"s"}}]}]}"#, Ok(Some("configmaps"))),
            (r#"{"resourceClaims":[{"name":"a"}]}"#, Ok(Some("resourceclaims"))),
            (r#"{"volumes":[{"emptyDir":{}},{"csi":{}}]}"#, Ok(Some("csidrivers (via CSI volumes)"))),
            (r#"{"volumes":[{"projected":{"sources":[{"downwardAPI":{}}]}}]}"#, Ok(None)),
            (
                r#"{"volumes":[{"projected":{"sources":[{"downwardAPI":{}},{"serviceAccountToken":{}}]}}]}"#,
                Ok(Some("serviceaccounts (via projected volumes)")),
            ),
            (
                r#"{"volumes":[{"name":"v","projected":{"sources":[{}]}}]}"#,
                Err("unknown source for projected volume \"v\"".to_owned()),
            ),
            (r#"{"volumes":[{"name":"v"}]}"#, Err("unknown volume type for volume  \"v\"".to_owned())),
        ] {
            assert_eq!(of(spec), found, "{spec}");
        }
    }

    #[test]
    fn every_volume_and_projected_source_in_schema_is_known() {
        let names = |definition: &str, other: &str| -> Vec<String> {
            let fields = pintle_catalog::fields::definition(definition).fields().iter();
            let fields = fields.filter(|field| matches!(field.ty, Type::Struct(_)) && field.name != other);
            fields.map(|field| field.name.to_string()).collect()
        };

        assert!(!definition("io.k8s.api.core.v1.Volume").fields().is_empty());
        for volume in names("io.k8s.api.core.v1.Volume", "projected") {
            let is_known = LOCAL_VOLUMES.contains(&volume.as_str())
                || VOLUMES.iter().any(|reference| reference.source == volume);
            assert!(is_known, "{volume}");
        }
        for source in names("io.k8s.api.core.v1.VolumeProjection", "downwardAPI") {
            assert!(PROJECTED.iter().any(|reference| reference.source == source), "{source}");
        }
    }
}
