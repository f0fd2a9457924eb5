//! Resources that admission plugins look up, and their objects in the watch cache.

use super::AdmissionRequest;
use super::lister_snapshot::ListerSnapshot;
use pintle_auth::Authorization;
use pintle_config::cache_status;
use pintle_meta::Status;
use pintle_resources::CachedResource;
use pintle_schema::Resource;
use pintle_storage::Revision;
use pintle_watchcache::{Error as CacheError, WatchCache};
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

/// Resources whose writes nobody waits for: there are many, and no request is rejected because of a stale object.
const NOT_AWAITED: [WatchedResource; 4] = [
    WatchedResource::Nodes,
    WatchedResource::Pods,
    WatchedResource::PersistentVolumeClaims,
    WatchedResource::PersistentVolumes,
];

/// Group and plural of each resource, in the order of [`WatchedResource`].
const RESOURCES: [(WatchedResource, &str, &str); 14] = [
    (WatchedResource::Namespaces, "", "namespaces"),
    (WatchedResource::ServiceAccounts, "", "serviceaccounts"),
    (WatchedResource::LimitRanges, "", "limitranges"),
    (WatchedResource::Nodes, "", "nodes"),
    (WatchedResource::PriorityClasses, "scheduling.k8s.io", "priorityclasses"),
    (WatchedResource::RuntimeClasses, "node.k8s.io", "runtimeclasses"),
    (WatchedResource::StorageClasses, "storage.k8s.io", "storageclasses"),
    (WatchedResource::IngressClasses, "networking.k8s.io", "ingressclasses"),
    (WatchedResource::Pods, "", "pods"),
    (WatchedResource::PersistentVolumeClaims, "", "persistentvolumeclaims"),
    (WatchedResource::PersistentVolumes, "", "persistentvolumes"),
    (WatchedResource::CsiDrivers, "storage.k8s.io", "csidrivers"),
    (WatchedResource::Workloads, "scheduling.k8s.io", "workloads"),
    (WatchedResource::PodGroups, "scheduling.k8s.io", "podgroups"),
];

/// All watched resources.
#[derive(Debug)]
pub(super) struct WatchedResources {
    resources: Vec<CachedResource>,
    /// Newest revision at which this server wrote an object of one of them, except [`NOT_AWAITED`].
    written: AtomicU64,
}

impl WatchedResources {
    pub(super) fn new(cache: &WatchCache) -> WatchedResources {
        let resource = |(at, (kind, group, plural)): (usize, (WatchedResource, &str, &str))| {
            assert_eq!(kind as usize, at, "RESOURCES is in the order of WatchedResource");
            CachedResource::new(cache, group, plural)
        };
        let resources = RESOURCES.into_iter().enumerate().map(resource).collect();
        WatchedResources { resources, written: AtomicU64::new(0) }
    }

    /// Records a write of this server.
    pub(super) fn wrote(&self, resource: &Resource, revision: Revision) {
        let is_it = |watched: &CachedResource| std::ptr::eq(watched.resource(), resource);
        let found = self.resources.iter().position(is_it);
        if found.is_some_and(|at| !NOT_AWAITED.iter().any(|kind| *kind as usize == at)) {
            self.written.fetch_max(revision.get(), Ordering::Relaxed);
        }
    }

    /// Lister for one request. Waits until the watch cache has what this server wrote.
    ///
    /// # Errors
    /// 429 while the cache loads.
    pub(super) async fn look<'a>(
        &'a self,
        request: &'a AdmissionRequest<'a>,
        authorization: &'a Authorization,
    ) -> Result<ListerSnapshot<'a>, Status> {
        let written = Revision::new(self.written.load(Ordering::Relaxed));
        let view = self.resource(WatchedResource::Namespaces).view();
        match view.wait_for_revision(written).await {
            // A stale cache can still be used: before a rejection is returned, plugins run again with current objects.
            Ok(()) | Err(CacheError::TooLargeRevision { .. }) => {
                Ok(ListerSnapshot::new(self, request, authorization))
            }
            Err(error) => Err(cache_status(error)),
        }
    }

    pub(super) fn resource(&self, kind: WatchedResource) -> &CachedResource {
        &self.resources[kind as usize]
    }
}
