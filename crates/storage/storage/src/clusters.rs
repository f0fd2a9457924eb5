//! The storage clusters of an API server: the main one, and those of `--etcd-servers-overrides`.
//!
//! Each cluster has its own revisions, leases and transactions. A [`Revision`] says nothing about another
//! cluster, so one that is passed from one resource to another is a [`ClusterRevision`].

use crate::revision::Revision;
use crate::storage::Storage;
use crate::{
    KeyRange, Lease, LeaseId, LeaseTimeToLive, MemberStatus, RangeRequest, RangeResponse, ScanStream, Status,
    StorageFuture, Txn, TxnResponse, WatchRequest, WatchStream,
};
use futures_util::future::select_all;
use parking_lot::RwLock;
use pintle_wire::pintle::history;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// Position of a cluster in [`StorageClusters`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ClusterIndex(usize);

impl ClusterIndex {
    /// The cluster of all keys that no override names.
    pub const MAIN: ClusterIndex = ClusterIndex(0);

    /// The position as a number. The overrides follow the main cluster, from 1.
    pub const fn get(self) -> usize {
        self.0
    }
}

/// Name of the cluster in metrics and logs: `etcd-0`.
impl fmt::Display for ClusterIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "etcd-{}", self.0)
    }
}

/// Revision of one cluster. It has no order, and only gives its number to a caller that names the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterRevision {
    cluster: ClusterIndex,
    revision: Revision,
}

impl ClusterRevision {
    /// A revision that was read from `cluster`.
    pub const fn new(cluster: ClusterIndex, revision: Revision) -> ClusterRevision {
        ClusterRevision { cluster, revision }
    }

    /// The cluster that it was read from.
    pub const fn cluster(self) -> ClusterIndex {
        self.cluster
    }

    /// The revision; `None` if it is one of another cluster.
    pub fn in_cluster(self, cluster: ClusterIndex) -> Option<Revision> {
        if self.cluster == cluster { Some(self.revision) } else { None }
    }
}

/// Whether a key prefix begins with an API group, as those of custom resources do: `example.com/widgets`.
pub fn is_custom_prefix(prefix: &str) -> bool {
    prefix.split_once('/').is_some_and(|(group, _)| group.contains('.'))
}

/// Whether the prefix of an override is that of a resource, or `GROUP/*` for the group of a custom resource.
pub fn override_covers(overridden: &str, prefix: &str) -> bool {
    match overridden.strip_suffix('*') {
        Some(group) => prefix.starts_with(group),
        None => overridden == prefix,
    }
}

/// Storage clusters, and which of them has the keys of each resource.
#[derive(Clone)]
pub struct StorageClusters {
    clusters: Vec<Cluster>,
    /// Key prefixes that are not in the main cluster.
    overrides: BTreeMap<String, ClusterIndex>,
}

#[derive(Clone)]
struct Cluster {
    storage: Arc<dyn Storage>,
    was_replaced: bool,
}

impl Cluster {
    fn new(storage: Arc<dyn Storage>) -> Cluster {
        Cluster { storage, was_replaced: false }
    }
}

impl StorageClusters {
    /// Adds a cluster for the keys below `prefixes`. These are the prefixes of whole resources: below the
    /// storage prefix, and without leading or trailing slash. `GROUP/*` stands for the custom resources of a group.
    #[must_use]
    pub fn with_override(
        mut self,
        storage: Arc<dyn Storage>,
        prefixes: &[impl AsRef<str>],
    ) -> StorageClusters {
        let cluster = ClusterIndex(self.clusters.len());
        self.clusters.push(Cluster::new(storage));
        self.overrides.extend(prefixes.iter().map(|prefix| (prefix.as_ref().to_owned(), cluster)));
        self
    }

    /// The main cluster.
    pub fn main(&self) -> &Arc<dyn Storage> {
        self.get(ClusterIndex::MAIN)
    }

    /// The cluster at an index that came from these clusters.
    pub fn get(&self, cluster: ClusterIndex) -> &Arc<dyn Storage> {
        &self.clusters[cluster.0].storage
    }

    /// Index of the cluster that has the resource with this prefix. A custom resource may not have been moved
    /// there yet: the watch cache knows its placement.
    pub fn index_of(&self, prefix: &str) -> ClusterIndex {
        match self.overrides.get(prefix) {
            Some(&cluster) => return cluster,
            None if !is_custom_prefix(prefix) => return ClusterIndex::MAIN,
            None => {}
        }

        let of_group = self.custom_overrides().find(|(overridden, _)| override_covers(overridden, prefix));
        of_group.map_or(ClusterIndex::MAIN, |(_, cluster)| cluster)
    }

    /// The overrides of custom resources and of their groups.
    pub fn custom_overrides(&self) -> impl Iterator<Item = (&str, ClusterIndex)> {
        let all = self.overrides.iter().map(|(prefix, cluster)| (prefix.as_str(), *cluster));
        all.filter(|(prefix, _)| is_custom_prefix(prefix))
    }

    /// The cluster that has the resource with this prefix.
    pub fn for_prefix(&self, prefix: &str) -> &Arc<dyn Storage> {
        self.get(self.index_of(prefix))
    }

    /// Whether any resource is stored in the cluster. That of an override without effect has none.
    pub fn is_used(&self, cluster: ClusterIndex) -> bool {
        let has_override = self.overrides.values().any(|used| *used == cluster);
        cluster == ClusterIndex::MAIN || has_override
    }

    /// Whether the cluster has any resource that is not custom.
    pub fn has_built_in_resources(&self, cluster: ClusterIndex) -> bool {
        let mut stored = self.overrides.iter().filter(|(_, index)| **index == cluster);
        cluster == ClusterIndex::MAIN || stored.any(|(prefix, _)| !is_custom_prefix(prefix))
    }

    /// Whether the cluster has no resources other than those with these prefixes.
    pub fn has_only(&self, cluster: ClusterIndex, prefixes: &[&str]) -> bool {
        let mut stored = self.overrides.iter().filter(|(_, index)| **index == cluster);
        cluster != ClusterIndex::MAIN && stored.all(|(prefix, _)| prefixes.contains(&prefix.as_str()))
    }

    /// Leaves replacements of a cluster to the caller: [`replaced`](Self::replaced) no longer reports them.
    pub fn make_switchable(&mut self, cluster: ClusterIndex) -> Arc<Switchable> {
        let switchable = Arc::new(Switchable::new(Arc::clone(self.get(cluster))));
        self.clusters[cluster.0].storage = Arc::clone(&switchable) as Arc<dyn Storage>;
        switchable
    }

    /// All clusters, the main one first.
    pub fn iter(&self) -> impl Iterator<Item = (ClusterIndex, &Arc<dyn Storage>)> {
        self.clusters.iter().enumerate().map(|(index, cluster)| (ClusterIndex(index), &cluster.storage))
    }

    /// Indexes of all clusters, the main one first.
    pub fn indexes(&self) -> impl Iterator<Item = ClusterIndex> + use<> {
        (0..self.clusters.len()).map(ClusterIndex)
    }

    /// Puts a layer, such as encryption, in front of each cluster.
    #[must_use]
    pub fn map(mut self, mut wrap: impl FnMut(Arc<dyn Storage>) -> Arc<dyn Storage>) -> StorageClusters {
        for cluster in &mut self.clusters {
            cluster.storage = wrap(Arc::clone(&cluster.storage));
        }
        self
    }

    /// Waits until one of the clusters is [replaced](Storage::replaced). Returns the clusters as they are
    /// now.
    pub async fn replaced(&self) -> StorageClusters {
        let replacements = self.clusters.iter().map(|cluster| cluster.storage.replaced());
        let (storage, index, _) = select_all(replacements).await;

        let mut successors = self.clone();
        successors.clusters[index] = Cluster { storage, was_replaced: true };
        successors
    }

    /// Whether the cluster was [replaced](Self::replaced), so that clients may have revisions of another
    /// history.
    pub fn was_replaced(&self, cluster: ClusterIndex) -> bool {
        self.clusters[cluster.0].was_replaced
    }
}

/// A main cluster without overrides.
impl From<Arc<dyn Storage>> for StorageClusters {
    fn from(storage: Arc<dyn Storage>) -> StorageClusters {
        StorageClusters { clusters: vec![Cluster::new(storage)], overrides: BTreeMap::new() }
    }
}

/// A main cluster without overrides.
impl<S: Storage> From<Arc<S>> for StorageClusters {
    fn from(storage: Arc<S>) -> StorageClusters {
        StorageClusters::from(storage as Arc<dyn Storage>)
    }
}

impl fmt::Debug for StorageClusters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StorageClusters").field("overrides", &self.overrides).finish_non_exhaustive()
    }
}

/// Storage whose client can be exchanged, for users that outlive a [replacement](Storage::replaced).
///
/// Passes each request to the current client. It never reports a replacement: its owner watches that client,
/// and drops all that was read from it before the [switch](Self::switch_to).
pub struct Switchable(RwLock<Arc<dyn Storage>>);

impl Switchable {
    /// Starts with this client.
    pub fn new(client: Arc<dyn Storage>) -> Switchable {
        Switchable(RwLock::new(client))
    }

    /// The client that gets new requests.
    pub fn current(&self) -> Arc<dyn Storage> {
        Arc::clone(&self.0.read())
    }

    /// Sends new requests to `client`. Open ones stay with the previous client.
    pub fn switch_to(&self, client: Arc<dyn Storage>) {
        *self.0.write() = client;
    }
}

impl Storage for Switchable {
    fn range(&self, request: RangeRequest) -> StorageFuture<'_, RangeResponse> {
        Box::pin(async move { self.current().range(request).await })
    }

    fn scan(&self, range: KeyRange, revision: Revision) -> StorageFuture<'_, Option<ScanStream>> {
        Box::pin(async move { self.current().scan(range, revision).await })
    }

    fn txn(&self, txn: Txn) -> StorageFuture<'_, TxnResponse> {
        Box::pin(async move { self.current().txn(txn).await })
    }

    fn watch(&self, request: WatchRequest) -> StorageFuture<'_, WatchStream> {
        Box::pin(async move { self.current().watch(request).await })
    }

    fn request_progress(&self) -> StorageFuture<'_, ()> {
        Box::pin(async move { self.current().request_progress().await })
    }

    fn revision(&self) -> StorageFuture<'_, Revision> {
        Box::pin(async move { self.current().revision().await })
    }

    fn compact(&self, revision: Revision) -> StorageFuture<'_, Revision> {
        Box::pin(async move { self.current().compact(revision).await })
    }

    fn lease_grant(&self, ttl: Duration, id: Option<LeaseId>) -> StorageFuture<'_, Lease> {
        Box::pin(async move { self.current().lease_grant(ttl, id).await })
    }

    fn lease_revoke(&self, id: LeaseId) -> StorageFuture<'_, Revision> {
        Box::pin(async move { self.current().lease_revoke(id).await })
    }

    fn lease_keep_alive(&self, id: LeaseId) -> StorageFuture<'_, Lease> {
        Box::pin(async move { self.current().lease_keep_alive(id).await })
    }

    fn lease_time_to_live(&self, id: LeaseId, keys: bool) -> StorageFuture<'_, LeaseTimeToLive> {
        Box::pin(async move { self.current().lease_time_to_live(id, keys).await })
    }

    fn status(&self) -> StorageFuture<'_, Status> {
        Box::pin(async move { self.current().status().await })
    }

    fn read_history(&self, request: history::ReadRequest) -> StorageFuture<'_, history::ReadResponse> {
        Box::pin(async move { self.current().read_history(request).await })
    }

    fn auth(&self) -> StorageFuture<'_, crate::AuthReport> {
        Box::pin(async move { self.current().auth().await })
    }

    fn members(&self) -> StorageFuture<'_, Vec<MemberStatus>> {
        Box::pin(async move { self.current().members().await })
    }

    fn write_refusal(&self) -> Option<String> {
        self.current().write_refusal()
    }

    fn reports_progress(&self) -> bool {
        self.current().reports_progress()
    }
}

impl fmt::Debug for Switchable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Switchable").finish_non_exhaustive()
    }
}
