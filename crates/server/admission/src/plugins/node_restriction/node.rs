//! Nodes: a kubelet creates and updates its own one, except for what decides which pods run there.

use super::{NodeRequest, is_equal};
use crate::{Operation, Rejection};
use pintle_meta::field::go_quote;
use pintle_meta::{Map, Object, Value};
use std::collections::BTreeSet;

/// Labels of Kubernetes that kubelets set.
///
/// Upstream: apis.KubeletLabels
const KUBELET_LABELS: [&str; 11] = [
    "beta.kubernetes.io/arch",
    "beta.kubernetes.io/instance-type",
    "beta.kubernetes.io/os",
    "failure-domain.beta.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/zone",
    "kubernetes.io/arch",
    "kubernetes.io/hostname",
    "kubernetes.io/os",
    "node.kubernetes.io/instance-type",
    "topology.kubernetes.io/region",
    "topology.kubernetes.io/zone",
];

impl NodeRequest<'_> {
    /// Upstream: noderestriction.Plugin.admitNode
    pub(super) fn admit_node(&self) -> Result<(), Rejection> {
        if self.name() != self.node {
            let name = go_quote(self.name());
            return self.forbid_node(&format!("is not allowed to modify node {name}"));
        }

        match self.attributes.operation {
            Operation::Create => self.admit_node_create(),
            Operation::Update { old } => self.admit_node_update(old),
            // The Node authorizer does not allow it.
            Operation::Delete { .. } | Operation::Connect => Ok(()),
        }
    }

    fn admit_node_create(&self) -> Result<(), Rejection> {
        if has_config_source(self.object) {
            return self.forbid_node("is not allowed to create pods with a non-nil configSource");
        }

        let labels = forbidden_labels(self.object, &Value::Null);
        if !labels.is_empty() {
            return self.forbid_node(&format!("is not allowed to set the following labels: {labels}"));
        }
        Ok(())
    }

    fn admit_node_update(&self, old: &Value) -> Result<(), Rejection> {
        let changes = |path: &[&str]| !is_equal(old, self.object, path);
        if has_config_source(self.object) && changes(&["spec", "configSource"]) {
            return self.forbid_node("is not allowed to update configSource to a new non-nil configSource");
        }
        if changes(&["spec", "taints"]) {
            return self.forbid_node("is not allowed to modify taints");
        }
        // The garbage collector would delete the node with its owner.
        if changes(&["metadata", "ownerReferences"]) {
            return self.forbid_node("is not allowed to modify ownerReferences");
        }

        let labels = forbidden_labels(self.object, old);
        if !labels.is_empty() {
            return self.forbid(format!("is not allowed to modify labels: {labels}"));
        }
        Ok(())
    }
}

fn has_config_source(node: &Value) -> bool {
    node.at(&["spec", "configSource"]).is_some_and(|source| !source.is_null())
}

/// Labels that differ between two nodes, and that a kubelet may not set, sorted and joined.
///
/// Upstream: noderestriction.Plugin.getForbiddenLabels
fn forbidden_labels(node: &Value, old: &Value) -> String {
    let labels = node.labels();
    let old_labels = old.labels();
    let keys: BTreeSet<&str> =
        labels.into_iter().chain(old_labels).flat_map(Map::keys).map(|key| &**key).collect();

    let is_changed = |key: &str| {
        labels.and_then(|labels| labels.get(key)) != old_labels.and_then(|labels| labels.get(key))
    };
    let forbidden: Vec<&str> = keys.into_iter().filter(|key| is_changed(key) && is_forbidden(key)).collect();
    forbidden.join(", ")
}

fn is_forbidden(label: &str) -> bool {
    let prefix = label.split_once('/').map_or("", |(prefix, _)| prefix);
    let is_below = |domain: &str| {
        prefix.strip_suffix(domain).is_some_and(|above| above.is_empty() || above.ends_with('.'))
    };
    let is_of_kubelet = || {
        KUBELET_LABELS.contains(&label) || is_below("kubelet.kubernetes.io") || is_below("node.kubernetes.io")
    };

    is_below("node-restriction.kubernetes.io")
        || ((is_below("kubernetes.io") || is_below("k8s.io")) && !is_of_kubelet())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubelets_set_their_own_labels_and_those_of_others_than_kubernetes() {
        for label in KUBELET_LABELS {
            assert!(!is_forbidden(label), "{label}");
        }
        for (label, expected) in [
            ("role", false),
            ("example.com/role", false),
            ("notkubernetes.io/role", false),
            ("node.kubernetes.io/x", false),
            ("a.kubelet.kubernetes.io/x", false),
            ("node-role.kubernetes.io/control-plane", true),
            ("kubernetes.io/x", true),
            ("a.k8s.io/x", true),
            ("node-restriction.kubernetes.io/x", true),
            ("a.node-restriction.kubernetes.io/x", true),
        ] {
            assert_eq!(is_forbidden(label), expected, "{label}");
        }
    }
}
