//! Settings of deletes.

/// How objects are deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeletionConfig {
    /// Whether the cluster has a garbage collector. Without one, a delete adds no finalizers for it.
    pub garbage_collection: bool,
    /// Number of objects of a collection that are deleted at the same time; at least 1.
    pub collection_workers: usize,
}

/// kube-apiserver's defaults.
impl Default for DeletionConfig {
    fn default() -> DeletionConfig {
        DeletionConfig { garbage_collection: true, collection_workers: 1 }
    }
}
