//! Names and places of a cluster's objects. Pods are numbered, and spread over the ReplicaSets in turn. The Pods of a
//! ReplicaSet are on one node, and each ReplicaSet of a node is in another namespace.

use crate::encoding::Encoding::Protobuf;
use crate::failure::Failure;
use crate::manifests::{self, Reference, set};
use pintle_meta::{ObjectMut, Value};
use pintle_soak::Call;

/// As in Kubernetes' scalability tests, there is a namespace for this many nodes.
pub(super) const NODES_PER_NAMESPACE: usize = 100;

#[derive(Debug)]
pub(super) struct Layout {
    pub(super) nodes: usize,
    /// Number of Pods at any time; a multiple of `nodes`.
    pub(super) pods: usize,
    /// A multiple of `nodes`.
    pub(super) replica_sets: usize,
    /// Empty until the ReplicaSets exist.
    pub(super) replica_set_uids: Vec<String>,
    pub(super) namespaces: Vec<String>,
    /// Part of all names, which separates them from those of earlier runs.
    pub(super) run: u32,
}

impl Layout {
    pub(super) fn node_name(&self, node: usize) -> String {
        format!("load-{:08x}-{node}", self.run)
    }

    pub(super) fn replica_set_name(&self, replica_set: usize) -> String {
        format!("set-{:08x}-{replica_set}", self.run)
    }

    pub(super) fn pod_name(&self, pod: usize) -> String {
        format!("web-{:08x}-{pod}", self.run)
    }

    pub(super) fn node_of(&self, pod: usize) -> usize {
        pod % self.nodes
    }

    /// The same for a Pod and its replacement.
    pub(super) fn replica_set_of(&self, pod: usize) -> usize {
        pod % self.pods % self.replica_sets
    }

    pub(super) fn replica_sets_of_node(&self, node: usize) -> impl Iterator<Item = usize> + use<> {
        (node..self.replica_sets).step_by(self.nodes)
    }

    /// Number of Pods of a ReplicaSet.
    pub(super) fn replicas(&self, replica_set: usize) -> usize {
        (self.pods - replica_set).div_ceil(self.replica_sets)
    }

    pub(super) fn namespace_of(&self, replica_set: usize) -> &str {
        let first_of_node = replica_set % self.nodes / NODES_PER_NAMESPACE;
        &self.namespaces[(first_of_node + replica_set / self.nodes) % self.namespaces.len()]
    }

    /// Path of a resource of the core group, in the namespace of a ReplicaSet.
    pub(super) fn path(&self, replica_set: usize, resource: &str) -> String {
        format!("/api/v1/namespaces/{}/{resource}", self.namespace_of(replica_set))
    }

    pub(super) fn replica_sets_path(&self, replica_set: usize) -> String {
        format!("/apis/apps/v1/namespaces/{}/replicasets", self.namespace_of(replica_set))
    }

    pub(super) fn pod_path(&self, pod: usize) -> String {
        format!("{}/{}", self.path(self.replica_set_of(pod), "pods"), self.pod_name(pod))
    }

    pub(super) fn replica_set(&self, replica_set: usize) -> Value {
        manifests::replica_set(&self.replica_set_name(replica_set), self.replicas(replica_set))
    }

    /// A Pod as its controller creates it.
    pub(super) fn pod(&self, number: usize) -> Value {
        let replica_set = self.replica_set_of(number);
        let owner = Value::from([
            ("apiVersion", "apps/v1".into()),
            ("kind", "ReplicaSet".into()),
            ("name", self.replica_set_name(replica_set).into()),
            ("uid", self.replica_set_uids[replica_set].as_str().into()),
            ("controller", true.into()),
            ("blockOwnerDeletion", true.into()),
        ]);

        let mut pod = manifests::pod(&self.pod_name(number));
        pod.set_meta("ownerReferences", Value::from_iter([owner]));
        set(&mut pod, &["metadata", "labels", "pod-template-hash"], format!("{replica_set:010x}"));
        pod
    }

    /// The request that creates an Event about an object in the namespace of a ReplicaSet.
    pub(super) fn event(
        &self,
        replica_set: usize,
        object: &Reference<'_>,
        reason: &str,
    ) -> Result<Call, Failure> {
        let event = manifests::event(self.namespace_of(replica_set), object, reason);
        Protobuf.create(self.path(replica_set, "events"), &event)
    }

    pub(super) fn replica_set_event(&self, replica_set: usize, reason: &str) -> Result<Call, Failure> {
        let name = &self.replica_set_name(replica_set);
        let uid = &self.replica_set_uids[replica_set];
        self.event(replica_set, &Reference { api_version: "apps/v1", kind: "ReplicaSet", name, uid }, reason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replica_sets_of_a_node_have_its_pods_in_different_namespaces() {
        let namespaces = ["a", "b", "c"].map(str::to_owned).to_vec();
        let layout = Layout {
            nodes: 300,
            pods: 1500,
            replica_sets: 600,
            replica_set_uids: Vec::new(),
            namespaces,
            run: 0,
        };

        let replica_sets: Vec<usize> = layout.replica_sets_of_node(250).collect();
        assert_eq!(replica_sets, [250, 550]);
        assert_eq!([layout.namespace_of(250), layout.namespace_of(550)], ["c", "a"]);
        assert_eq!([layout.replicas(250), layout.replicas(550)], [3, 2]);

        // The last one replaces the first.
        let pods = [250, 550, 850, 1150, 1450, 1750];
        assert_eq!(pods.map(|pod| layout.node_of(pod)), [250; 6]);
        assert_eq!(pods.map(|pod| layout.replica_set_of(pod)), [250, 550, 250, 550, 250, 250]);
    }
}
