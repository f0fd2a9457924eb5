//! `--authorization-mode=Node`: allows kubelets what they need for the pods of their node.
//!
//! ```text
//! pod -> secrets, config maps, service account, resource claims        mirror pods: none of these
//!     -> claims -> volumes -> secrets of the volume
//! ```
//!
//! The references are read from the watch cache for each request. So a kubelet can read a pod's secrets as
//! soon as it can see the pod. This authorizer never denies; the admission plugin NodeRestriction checks what
//! a URL does not show.
//!
//! Upstream: node.NodeAuthorizer

mod node_objects;
#[cfg(test)]
mod tests;

use super::{Attributes, Authorizer, Evaluation, PolicyRule, UserRules};
use futures_util::future::BoxFuture;
use node_objects::{NodeObjects, ObjectKind};
use pintle_config::{FeatureGates, Gate};
use pintle_identity::User;
use pintle_meta::{Object, Status, UngatedChange};
use pintle_watchcache::WatchCache;

/// Namespace of the leases of nodes.
const NODE_LEASES: &str = "kube-node-lease";

/// Authorizer of kubelets.
#[derive(Debug)]
pub struct NodeAuthorizer {
    objects: NodeObjects,
    /// Rules for resources that all kubelets use in the same way.
    rules: Vec<PolicyRule>,
    gates: FeatureGates,
}

/// The error is a failure of the watch cache.
type Evaluated = Result<Evaluation, Status>;

impl NodeAuthorizer {
    /// Authorizer that reads pods and other objects from `cache`.
    pub fn new(cache: &WatchCache, gates: FeatureGates) -> NodeAuthorizer {
        NodeAuthorizer { objects: NodeObjects::new(cache), rules: node_rules(gates), gates }
    }
}

/// Rules of the default ClusterRole `system:node`, even if the stored one was changed.
///
/// Upstream: bootstrappolicy.NodeRules
fn node_rules(gates: FeatureGates) -> Vec<PolicyRule> {
    let defaults = pintle_catalog::feature_gates::bootstrap(gates);
    let role = defaults
        .into_iter()
        .find(|default| default.resource == "clusterroles" && default.object.name() == "system:node")
        .expect("the role is a default one");

    PolicyRule::of_role(&role.object)
}

impl Authorizer for NodeAuthorizer {
    fn authorize<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, Evaluation> {
        // Outside of the future, so that other users don't reserve memory for the checks of a node.
        match attributes.user.node_name() {
            None => Box::pin(std::future::ready(Evaluation::default())),
            Some("") => Box::pin(std::future::ready(unknown_node(attributes.user))),
            Some(node) => {
                Box::pin(async move { self.evaluate(node, attributes).await.unwrap_or_else(failure) })
            }
        }
    }

    fn rules<'a>(&'a self, user: &'a User, _: &'a str) -> BoxFuture<'a, UserRules> {
        let rules = match user.node_name() {
            None => UserRules::default(),
            Some(_) => UserRules::incomplete("node authorizer does not support user rule resolution"),
        };
        Box::pin(std::future::ready(rules))
    }

    /// It is not known whether an earlier decision used older objects, so each rejection is checked again.
    fn catch_up<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, bool> {
        Box::pin(async move { attributes.user.node_name().is_some() && self.objects.catch_up().await })
    }
}

fn failure(status: Status) -> Evaluation {
    match status.code {
        // The watch cache is loading.
        429 => Evaluation::loading(status.message),
        _ => Evaluation::failed(status.message),
    }
}

fn unknown_node(user: &User) -> Evaluation {
    Evaluation::no_opinion(format!("unknown node for user {}", pintle_meta::field::go_quote(&user.name)))
}

fn no_opinion(reason: impl Into<String>) -> Evaluated {
    Ok(Evaluation::no_opinion(reason))
}

fn unrelated(node: &str) -> Evaluated {
    no_opinion(format!("no relationship found between node '{node}' and this object"))
}

fn allow() -> Evaluated {
    Ok(Evaluation::allow(""))
}

impl NodeAuthorizer {
    /// Upstream: node.NodeAuthorizer.Authorize
    async fn evaluate(&self, node: &str, request: &Attributes<'_>) -> Evaluated {
        if !request.is_resource {
            return no_opinion("");
        }

        match (request.group, request.resource) {
            ("", "secrets") => self.read(node, ObjectKind::Secret, request).await,
            ("", "configmaps") => self.read(node, ObjectKind::ConfigMap, request).await,
            ("", "persistentvolumeclaims") if request.subresource == "status" => match request.verb {
                "update" | "patch" => self.related(node, ObjectKind::Claim, request).await,
                _ => no_opinion("can only get/update/patch this type"),
            },
            ("", "persistentvolumeclaims") => self.get(node, ObjectKind::Claim, request).await,
            ("", "persistentvolumes") => self.get(node, ObjectKind::Volume, request).await,
            ("", "serviceaccounts") => self.service_account(node, request).await,
            ("", "nodes") => own_node(node, request),
            ("", "pods") => self.pod(node, request).await,
            ("coordination.k8s.io", "leases") => lease(node, request),
            ("resource.k8s.io", "resourceclaims") => self.get(node, ObjectKind::ResourceClaim, request).await,
            ("resource.k8s.io", "resourceslices") => self.resource_slice(node, request).await,
            ("storage.k8s.io", "csinodes") => csi_node(node, request, self.gates),
            ("storage.k8s.io", "volumeattachments") => {
                self.get(node, ObjectKind::VolumeAttachment, request).await
            }
            ("certificates.k8s.io", "podcertificaterequests") => {
                self.pod_certificate_request(node, request).await
            }
            _ => {
                let resource = request.combined_resource();
                let is_allowed = self.rules.iter().any(|rule| rule.allows(request, &resource));
                if is_allowed { allow() } else { no_opinion("") }
            }
        }
    }

    /// Upstream: node.NodeAuthorizer.authorizeGet
    async fn get(&self, node: &str, kind: ObjectKind, request: &Attributes<'_>) -> Evaluated {
        if request.verb != "get" {
            return no_opinion("can only get individual resources of this type");
        }
        if !request.subresource.is_empty() {
            return no_opinion("cannot get subresource");
        }

        self.related(node, kind, request).await
    }

    /// Upstream: node.NodeAuthorizer.authorizeReadNamespacedObject
    async fn read(&self, node: &str, kind: ObjectKind, request: &Attributes<'_>) -> Evaluated {
        if !matches!(request.verb, "get" | "list" | "watch") {
            return no_opinion("can only read resources of this type");
        }
        if !request.subresource.is_empty() {
            return no_opinion("cannot read subresource");
        }
        if request.namespace.is_empty() {
            return no_opinion("can only read namespaced object of this type");
        }

        self.related(node, kind, request).await
    }

    /// Upstream: node.NodeAuthorizer.authorize
    async fn related(&self, node: &str, kind: ObjectKind, request: &Attributes<'_>) -> Evaluated {
        if request.name.is_empty() {
            return no_opinion("No Object name found");
        }

        // Boxed, so that renewals of Leases and updates of a status don't reserve memory for it.
        if Box::pin(self.objects.is_related(node, kind, request.namespace, request.name, request.inputs))
            .await?
        {
            return allow();
        }
        unrelated(node)
    }

    /// Upstream: node.NodeAuthorizer.authorizeServiceAccount, node.NodeAuthorizer.authorizeCreateToken
    async fn service_account(&self, node: &str, request: &Attributes<'_>) -> Evaluated {
        if request.verb == "get" && request.subresource.is_empty() {
            let is_enabled = self.gates.is_enabled(Gate::KubeletServiceAccountTokenForCredentialProviders)
                || self.gates.is_enabled(Gate::PodCertificateRequest);
            if !is_enabled {
                return no_opinion("not allowed to get service accounts");
            }
            return self.read(node, ObjectKind::ServiceAccount, request).await;
        }

        if request.verb != "create" || request.name.is_empty() {
            return no_opinion("can only create tokens for individual service accounts");
        }
        if request.subresource != "token" {
            return no_opinion("can only create token subresource of serviceaccount");
        }

        self.related(node, ObjectKind::ServiceAccount, request).await
    }

    /// NodeRestriction checks the node and the pod of a new request.
    ///
    /// Upstream: node.NodeAuthorizer.authorizePodCertificateRequest
    async fn pod_certificate_request(&self, node: &str, request: &Attributes<'_>) -> Evaluated {
        if !self.gates.is_enabled(Gate::PodCertificateRequest) {
            return no_opinion("");
        }
        if !request.subresource.is_empty() {
            return no_opinion("nodes may not access the status subresource of PodCertificateRequests");
        }

        match request.verb {
            "create" => allow(),
            "get" => self.related(node, ObjectKind::PodCertificateRequest, request).await,
            "list" | "watch" if selects_node(node, request) => allow(),
            "list" | "watch" => {
                no_opinion("can only list/watch podcertificaterequests with nodeName field selector")
            }
            verb => no_opinion(format!("nodes may not {verb} podcertificaterequests")),
        }
    }

    /// NodeRestriction checks the node of a new ResourceSlice, and of each one that is deleted.
    ///
    /// Upstream: node.NodeAuthorizer.authorizeResourceSlice
    async fn resource_slice(&self, node: &str, request: &Attributes<'_>) -> Evaluated {
        if !request.subresource.is_empty() {
            return no_opinion("cannot authorize ResourceSlice subresources");
        }

        match request.verb {
            "create" => allow(),
            "get" | "update" | "patch" | "delete"
                if !self.gates.is_enabled(Gate::DynamicResourceAllocation) =>
            {
                unrelated(node)
            }
            "get" | "update" | "patch" | "delete" => {
                self.related(node, ObjectKind::ResourceSlice, request).await
            }
            "watch" | "list" | "deletecollection" if selects_node(node, request) => allow(),
            "watch" | "list" | "deletecollection" => {
                no_opinion("can only list/watch/deletecollection resourceslices with nodeName field selector")
            }
            _ => no_opinion(
                "only the following verbs are allowed for a ResourceSlice: get, watch, list, create, update, patch, delete, \
                 deletecollection",
            ),
        }
    }

    /// NodeRestriction limits writes to mirror pods and to the pods of the node.
    ///
    /// Upstream: node.NodeAuthorizer.authorizePod
    async fn pod(&self, node: &str, request: &Attributes<'_>) -> Evaluated {
        match (request.subresource, request.verb) {
            ("", "get") => self.related(node, ObjectKind::Pod, request).await,
            ("", "list" | "watch") if selects_node(node, request) => allow(),
            ("", "list" | "watch") if !request.name.is_empty() => {
                self.related(node, ObjectKind::Pod, request).await
            }
            ("", "list" | "watch") => {
                no_opinion("can only list/watch pods with spec.nodeName field selector")
            }
            ("", "create" | "delete") | ("status", "update" | "patch") | ("eviction", "create") => allow(),
            _ => no_opinion(""),
        }
    }
}

/// Whether a field selector limits the request to objects of this node.
fn selects_node(node: &str, request: &Attributes<'_>) -> bool {
    request
        .field_selector
        .iter()
        .any(|required| required.field == "spec.nodeName" && !required.negated && required.value == node)
}

/// Nodes are compared by name, so that a kubelet can look for its node before it creates it. NodeRestriction
/// checks writes.
///
/// Upstream: node.NodeAuthorizer.authorizeNode
fn own_node(node: &str, request: &Attributes<'_>) -> Evaluated {
    match (request.subresource, request.verb) {
        ("", "create" | "update" | "patch") | ("status", "update" | "patch") => allow(),
        ("", "get" | "list" | "watch") => match request.name {
            name if name == node => allow(),
            "" => no_opinion(format!("node '{node}' cannot read all nodes, only its own Node object")),
            other => no_opinion(format!("node '{node}' cannot read '{other}', only its own Node object")),
        },
        _ => no_opinion(""),
    }
}

/// NodeRestriction checks the name of a new lease.
///
/// Upstream: node.NodeAuthorizer.authorizeLease
fn lease(node: &str, request: &Attributes<'_>) -> Evaluated {
    if !is_read_or_write(request.verb) {
        return no_opinion("can only get, create, update, patch, or delete a node lease");
    }
    if request.namespace != NODE_LEASES {
        return no_opinion(format!("can only access leases in the \"{NODE_LEASES}\" system namespace"));
    }
    if request.verb != "create" && request.name != node {
        return no_opinion("can only access node lease with the same name as the requesting node");
    }

    allow()
}

/// NodeRestriction checks the name of a new CSINode.
///
/// Upstream: node.NodeAuthorizer.authorizeCSINode
fn csi_node(node: &str, request: &Attributes<'_>, gates: FeatureGates) -> Evaluated {
    let has_status = UngatedChange::CsiNodeStatus.applies(gates);
    if has_status && request.subresource == "status" {
        if !gates.is_enabled(Gate::CSIVolumeHealth) {
            return no_opinion("CSINode status access requires CSIVolumeHealth feature");
        }
        if !matches!(request.verb, "get" | "update" | "patch") {
            return no_opinion("can only get, update, or patch CSINode status");
        }
    } else if !request.subresource.is_empty() && (has_status || is_read_or_write(request.verb)) {
        return no_opinion("cannot authorize CSINode subresources");
    } else if !is_read_or_write(request.verb) {
        return no_opinion("can only get, create, update, patch, or delete a CSINode");
    }

    if request.verb != "create" && request.name != node {
        return no_opinion("can only access CSINode with the same name as the requesting node");
    }

    allow()
}

fn is_read_or_write(verb: &str) -> bool {
    matches!(verb, "get" | "create" | "update" | "patch" | "delete")
}
