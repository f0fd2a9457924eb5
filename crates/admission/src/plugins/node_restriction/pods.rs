//! Pods: a kubelet creates mirror pods of its static pods, and updates, evicts and deletes the pods of its
//! node.

use super::{NodeRequest, api_reference, is_equal};
use crate::{Operation, Rejection, WatchedResource};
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

        match api_reference::find_api_reference(pod) {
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
