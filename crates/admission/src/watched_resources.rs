//! Resources that admission plugins look up, and their objects in the watch cache.

use super::AdmissionRequest;
use super::lister_snapshot::ListerSnapshot;
use pintle_auth::Authorization;
use pintle_meta::Status;
use pintle_resources::{CachedResource, cache_status};
use pintle_schema::Resource;
use pintle_storage::Revision;
use pintle_watchcache::{Error as CacheError, ResourceView, WatchCache};
use std::sync::atomic::{AtomicU64, Ordering};

/// Resource that admission plugins look up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum WatchedResource {
    /// core/Namespace
    Namespaces,
    /// core/ServiceAccount
    ServiceAccounts,
    /// core/LimitRange
    LimitRanges,
    /// core/Node
    Nodes,
    /// scheduling.k8s.io/PriorityClass
    PriorityClasses,
    /// node.k8s.io/RuntimeClass
    RuntimeClasses,
    /// storage.k8s.io/StorageClass
    StorageClasses,
    /// networking.k8s.io/IngressClass
    IngressClasses,
    /// core/Pod
    Pods,
    /// core/PersistentVolumeClaim
    PersistentVolumeClaims,
    /// core/PersistentVolume
    PersistentVolumes,
    /// storage.k8s.io/CSIDriver
    CsiDrivers,
    /// scheduling.k8s.io/Workload
    Workloads,
    /// scheduling.k8s.io/PodGroup
    PodGroups,
}

/// Resources whose writes nobody waits for: there are many, and no request is rejected because of a stale
/// object.
const NOT_AWAITED: [WatchedResource; 4] = [
    WatchedResource::Nodes,
    WatchedResource::Pods,
    WatchedResource::PersistentVolumeClaims,
    WatchedResource::PersistentVolumes,
];

struct Names {
    kind: WatchedResource,
    group: &'static str,
    plural: &'static str,
}

/// Group and plural of each resource, in the order of [`WatchedResource`].
const RESOURCES: [Names; 14] = [
    Names { kind: WatchedResource::Namespaces, group: "", plural: "namespaces" },
    Names { kind: WatchedResource::ServiceAccounts, group: "", plural: "serviceaccounts" },
    Names { kind: WatchedResource::LimitRanges, group: "", plural: "limitranges" },
    Names { kind: WatchedResource::Nodes, group: "", plural: "nodes" },
    Names { kind: WatchedResource::PriorityClasses, group: "scheduling.k8s.io", plural: "priorityclasses" },
    Names { kind: WatchedResource::RuntimeClasses, group: "node.k8s.io", plural: "runtimeclasses" },
    Names { kind: WatchedResource::StorageClasses, group: "storage.k8s.io", plural: "storageclasses" },
    Names { kind: WatchedResource::IngressClasses, group: "networking.k8s.io", plural: "ingressclasses" },
    Names { kind: WatchedResource::Pods, group: "", plural: "pods" },
    Names { kind: WatchedResource::PersistentVolumeClaims, group: "", plural: "persistentvolumeclaims" },
    Names { kind: WatchedResource::PersistentVolumes, group: "", plural: "persistentvolumes" },
    Names { kind: WatchedResource::CsiDrivers, group: "storage.k8s.io", plural: "csidrivers" },
    Names { kind: WatchedResource::Workloads, group: "scheduling.k8s.io", plural: "workloads" },
    Names { kind: WatchedResource::PodGroups, group: "scheduling.k8s.io", plural: "podgroups" },
];

impl WatchedResource {
    /// Group and plural.
    pub(super) fn names(self) -> (&'static str, &'static str) {
        let Names { group, plural, .. } = RESOURCES[self as usize];
        (group, plural)
    }
}

/// All watched resources.
#[derive(Debug)]
pub(super) struct WatchedResources {
    resources: Vec<CachedResource>,
    /// One for each storage cluster that has any of them.
    writes: Vec<ClusterWrites>,
}

/// Writes of this server to the watched resources of one storage cluster, except [`NOT_AWAITED`].
#[derive(Debug)]
struct ClusterWrites {
    /// The first watched resource of the cluster.
    view: ResourceView,
    /// Revision of the newest write.
    newest: AtomicU64,
}

impl WatchedResources {
    pub(super) fn new(cache: &WatchCache) -> WatchedResources {
        let mut resources = Vec::new();
        for Names { kind, group, plural } in RESOURCES {
            assert_eq!(kind as usize, resources.len(), "RESOURCES is in the order of WatchedResource");
            resources.push(CachedResource::new(cache, group, plural));
        }

        let mut writes: Vec<ClusterWrites> = Vec::new();
        for view in resources.iter().map(CachedResource::view) {
            if writes.iter().all(|known| known.view.cluster() != view.cluster()) {
                writes.push(ClusterWrites { view: view.clone(), newest: AtomicU64::new(0) });
            }
        }
        WatchedResources { resources, writes }
    }

    /// Records a write of this server.
    pub(super) fn wrote(&self, resource: &Resource, revision: Revision) {
        let is_written =
            |names: &&Names| resource.names.plural == names.plural && resource.group == names.group;
        let Some(Names { kind, .. }) = RESOURCES.iter().find(is_written) else { return };
        if NOT_AWAITED.contains(kind) {
            return;
        }

        let cluster = self.resource(*kind).view().cluster();
        if let Some(writes) = self.writes.iter().find(|writes| writes.view.cluster() == cluster) {
            writes.newest.fetch_max(revision.get(), Ordering::Relaxed);
        }
    }

    /// Lister for one request. Waits until the watch cache has what this server wrote.
    ///
    /// # Errors
    /// 429 while the cache loads.
    pub(super) async fn lister<'a>(
        &'a self,
        request: &'a AdmissionRequest<'a>,
        authorization: &'a Authorization,
    ) -> Result<ListerSnapshot<'a>, Status> {
        let namespaces = self.resource(WatchedResource::Namespaces).view();
        for ClusterWrites { view, newest } in &self.writes {
            let written = Revision::new(newest.load(Ordering::Relaxed));
            // Almost all requests need their namespace. Other clusters may be down since the start.
            if written == Revision::ZERO && view.cluster() != namespaces.cluster() {
                continue;
            }

            match view.wait_for_revision(written).await {
                // A stale cache can still be used: before a rejection is returned, plugins run again with
                // current objects.
                Ok(()) | Err(CacheError::TooLargeRevision { .. }) => {}
                Err(error) => return Err(cache_status(error)),
            }
        }
        Ok(ListerSnapshot::new(self, request, authorization))
    }

    pub(super) fn resource(&self, kind: WatchedResource) -> &CachedResource {
        &self.resources[kind as usize]
    }
}
