//! Names and places of a cluster's objects. Pods are numbered, and spread over the nodes in turn.

/// As in Kubernetes' scalability tests, a namespace has the Pods of this many nodes.
pub(super) const NODES_PER_NAMESPACE: usize = 100;

#[derive(Debug)]
pub(super) struct Layout {
    pub(super) nodes: usize,
    /// Number of Pods at any time.
    pub(super) pods: usize,
    pub(super) namespaces: Vec<String>,
    /// Part of all names, which separates them from those of earlier runs.
    pub(super) run: u32,
}

impl Layout {
    pub(super) fn node_name(&self, node: usize) -> String {
        format!("load-{:08x}-{node}", self.run)
    }

    pub(super) fn pod_name(&self, pod: usize) -> String {
        format!("web-{:08x}-{pod}", self.run)
    }

    pub(super) fn node_of(&self, pod: usize) -> usize {
        pod % self.nodes
    }

    /// Path of the namespace of this node's Pods.
    pub(super) fn namespace_path(&self, node: usize) -> String {
        format!("/api/v1/namespaces/{}", self.namespaces[node / NODES_PER_NAMESPACE])
    }

    pub(super) fn pods_path(&self, node: usize) -> String {
        format!("{}/pods", self.namespace_path(node))
    }

    pub(super) fn pod_path(&self, pod: usize) -> String {
        format!("{}/{}", self.pods_path(self.node_of(pod)), self.pod_name(pod))
    }
}
