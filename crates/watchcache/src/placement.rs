//! Placement: the storage cluster from which a custom resource is served. Unlike that of a built-in resource, it can
//! change while the server runs.

use std::sync::Arc;

use bytes::Bytes;
use pintle_storage::{ClusterIndex, Revision};

/// Where the objects of a resource are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Placement {
    /// A custom resource is in the main cluster, and a built-in one where the overrides say.
    #[default]
    Default,
    /// In the cluster that has this fence.
    Override(Arc<Fence>),
    /// Not known to this server, for this reason. All reads fail, because the objects must not seem deleted.
    Unreachable(Arc<str>),
}

/// Key that marks the cluster of a custom resource, and that its writes compare in place of the CRD.
#[derive(Debug, PartialEq, Eq)]
pub struct Fence {
    /// The cluster that has the key.
    pub cluster: ClusterIndex,
    /// The whole key.
    pub key: Bytes,
    /// Revision of its creation. The resource has no earlier history in this cluster.
    pub created: Revision,
}
