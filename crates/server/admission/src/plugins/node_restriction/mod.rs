//! NodeRestriction: limits kubelets to the objects of their node. It checks what the Node authorizer can't
//! see in a URL: the content of objects, and the names of new ones.
//!
//! Upstream: noderestriction.Plugin.Admit

mod node;
mod pod_certificate;
mod pods;
#[cfg(test)]
mod tests;
mod token;

use crate::plugins::certificates::request_subject;
use crate::{AccessCheck, Attributes, Lister, Mutates, Operation, Rejection};
use pintle_auth::Evaluation;
use pintle_config::Gate;
use pintle_meta::field::go_quote;
use pintle_meta::{Map, Object, UngatedChange, Value};

/// Namespace of the leases of nodes.
const NODE_LEASES: &str = "kube-node-lease";

/// Fields of a PersistentVolumeClaim that a kubelet may update, and those that differ between any two
/// updates.
const CLAIM_FIELDS: [[&str; 2]; 6] = [
    ["metadata", "resourceVersion"],
    ["metadata", "managedFields"],
    ["status", "capacity"],
    ["status", "conditions"],
    ["status", "allocatedResourceStatuses"],
    ["status", "allocatedResources"],
];

/// NodeRestriction plugin. It changes nothing, but it must reject a request before later plugins look at it.
#[derive(Debug)]
pub(crate) struct NodeRestriction;

/// Request of a kubelet.
struct NodeRequest<'a> {
    /// Name of the kubelet's node.
    node: &'a str,
    attributes: &'a Attributes<'a>,
    /// Object after the request; null for a delete.
    object: &'a Value,
    lister: &'a dyn Lister,
}

impl Mutates for NodeRestriction {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        object: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let Some(node) = attributes.user.node_name() else { return Ok(()) };
        if matches!(attributes.operation, Operation::Connect) {
            return Ok(());
        }

        let request = NodeRequest { node, attributes, object, lister };
        if node.is_empty() {
            let user = go_quote(&attributes.user.name);
            return request.forbid(format!("could not determine node from user {user}"));
        }
        request.check()
    }
}

impl NodeRequest<'_> {
    fn check(&self) -> Result<(), Rejection> {
        let resource = &self.attributes.resource;
        match (resource.group.as_str(), resource.resource.as_str()) {
            ("", "pods") => self.admit_pod(),
            ("", "nodes") => self.admit_node(),
            ("", "persistentvolumeclaims") if self.attributes.subresource == "status" => {
                self.admit_claim_status()
            }
            ("", "persistentvolumeclaims") => self.forbid("may only update PVC status"),
            ("", "serviceaccounts") if self.is_create_through("token") => self.admit_token(),
            ("certificates.k8s.io", "podcertificaterequests") => self.admit_pod_certificate_request(),
            ("certificates.k8s.io", "certificatesigningrequests") if self.is_create_through("") => {
                self.admit_certificate_request()
            }
            ("coordination.k8s.io", "leases") => self.admit_lease(),
            ("storage.k8s.io", "csinodes") => self.admit_csi_node(),
            ("resource.k8s.io", "resourceslices") => self.admit_resource_slice(),
            _ => Ok(()),
        }
    }

    /// 403 with this reason.
    fn forbid(&self, why: impl AsRef<str>) -> Result<(), Rejection> {
        Err(self.attributes.forbid(self.object, why))
    }

    /// Name of the object. The URL of a create does not have it.
    fn name(&self) -> &str {
        if self.attributes.name.is_empty() { self.object.name() } else { self.attributes.name }
    }

    fn is_create_through(&self, subresource: &str) -> bool {
        self.attributes.is_create() && self.attributes.subresource == subresource
    }

    fn restricts_signers_and_claims(&self) -> bool {
        UngatedChange::NodeRestrictionOfSignersAndClaims.applies(self.attributes.gates)
    }

    /// Asks the authorizer for a verb on the service account `name`. `resource` is an audience or a signer.
    ///
    /// Upstream: noderestriction.buildAuthorizerAttributes
    fn evaluate(&self, verb: &'static str, resource: String, name: &str) -> Result<Evaluation, Rejection> {
        self.lister.evaluate(&AccessCheck {
            verb,
            group: self.attributes.resource.group.clone(),
            version: self.attributes.version.into(),
            subresource: "".into(),
            resource,
            namespace: self.attributes.namespace.to_owned(),
            name: name.to_owned(),
        })
    }

    /// Rejects an operation that the authorizer should not have allowed.
    fn unexpected_operation(&self, also: &str) -> Result<(), Rejection> {
        self.forbid(format!("unexpected operation \"{}\"{also}", self.attributes.operation.name()))
    }

    /// Upstream: noderestriction.Plugin.admitPVCStatus
    fn admit_claim_status(&self) -> Result<(), Rejection> {
        let Operation::Update { old } = self.attributes.operation else {
            return self.unexpected_operation("");
        };

        let comparable = |claim: &Value| {
            let mut claim = claim.clone();
            for path in &CLAIM_FIELDS {
                claim.take_at(path);
            }
            claim
        };

        let changed = changed_fields(&comparable(old), &comparable(self.object));
        if changed.is_empty() {
            return Ok(());
        }

        self.forbid(format!(
            "node {} is not allowed to update fields other than status.quantity and status.conditions: {}",
            go_quote(self.node),
            changed.join(", ")
        ))
    }

    /// Upstream: noderestriction.Plugin.admitLease
    fn admit_lease(&self) -> Result<(), Rejection> {
        if self.attributes.namespace != NODE_LEASES {
            return self.forbid(format!("can only access leases in the \"{NODE_LEASES}\" system namespace"));
        }
        if self.name() != self.node {
            return self.forbid("can only access node lease with the same name as the requesting node");
        }
        Ok(())
    }

    /// Upstream: noderestriction.Plugin.admitCSINode, noderestriction.Plugin.admitCSINodeStatus
    fn admit_csi_node(&self) -> Result<(), Rejection> {
        if self.name() != self.node {
            return self.forbid("can only access CSINode with the same name as the requesting node");
        }
        if self.attributes.subresource != "status" {
            return Ok(());
        }

        if !self.attributes.gates.is_enabled(Gate::CSIVolumeHealth) {
            return self.forbid("CSIVolumeHealth feature gate is disabled");
        }
        match self.attributes.operation {
            Operation::Update { old } if is_equal(old, self.object, &["spec"]) => Ok(()),
            Operation::Update { .. } => self.forbid_node("is not allowed to modify CSINode spec via status"),
            _ => self.unexpected_operation(""),
        }
    }

    /// The Node authorizer checks updates, and the selector of a collection that is deleted.
    ///
    /// Upstream: noderestriction.Plugin.admitResourceSlice
    fn admit_resource_slice(&self) -> Result<(), Rejection> {
        let (slice, verb) = match self.attributes.operation {
            Operation::Create => (self.object, "create"),
            Operation::Delete { old } => (old, "delete"),
            Operation::Update { .. } | Operation::Connect => return Ok(()),
        };
        if slice.text_at(&["spec", "nodeName"]) == self.node {
            return Ok(());
        }
        self.forbid(format!("can only {verb} ResourceSlice with the same NodeName as the requesting node"))
    }

    /// Upstream: noderestriction.Plugin.admitCSR
    fn admit_certificate_request(&self) -> Result<(), Rejection> {
        if self.attributes.gates.is_enabled(Gate::AllowInsecureKubeletCertificateSigningRequests) {
            return Ok(());
        }

        let signer = self.object.text_at(&["spec", "signerName"]);
        if !matches!(signer, "kubernetes.io/kubelet-serving" | "kubernetes.io/kube-apiserver-client-kubelet")
        {
            return Ok(());
        }

        match request_subject(self.object) {
            Err(error) => self.forbid(format!("unable to parse csr: {error}")),
            Ok(subject) if subject.common_name == self.attributes.user.name => Ok(()),
            Ok(_) => self.forbid(format!("can only create a node CSR with CN=system:node:{}", self.node)),
        }
    }
}

/// Paths of the second-level fields that differ between two objects, such as `metadata.labels`.
fn changed_fields(old: &Value, new: &Value) -> Vec<String> {
    let mut paths = Vec::new();
    for (section, members) in [old, new].into_iter().filter_map(Value::as_map).flat_map(Map::iter) {
        for member in members.as_map().into_iter().flat_map(Map::keys) {
            paths.push(format!("{section}.{member}"));
        }
    }

    paths.sort_unstable();
    paths.dedup();
    paths.retain(|path| {
        let path: Vec<&str> = path.splitn(2, '.').collect();
        !is_equal(old, new, &path)
    });
    paths
}

/// Whether two objects have the same value at `path`.
fn is_equal(old: &Value, new: &Value, path: &[&str]) -> bool {
    is_same(old.at(path).unwrap_or(&Value::Null), new.at(path).unwrap_or(&Value::Null))
}

/// Compares values in canonical form. There, an empty string, 0, false or `{}` in an optional field is a
/// pointer that is not nil, and differs from an absent one. Only an empty list equals null.
///
/// Upstream: equality.Semantic.DeepEqual
fn is_same(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Null, Value::List(list)) | (Value::List(list), Value::Null) => list.is_empty(),
        (Value::List(old), Value::List(new)) => {
            old.len() == new.len() && old.iter().zip(new.iter()).all(|(old, new)| is_same(old, new))
        }
        (Value::Map(before), Value::Map(after)) if old != new => {
            let is_same_member =
                |((old_name, old), (new_name, new))| old_name == new_name && is_same(old, new);
            before.len() == after.len() && before.iter().zip(after.iter()).all(is_same_member)
        }
        _ => old == new,
    }
}
