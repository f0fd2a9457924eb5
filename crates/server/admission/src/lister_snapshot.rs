//! Lister for the admission of one request. It first reads the watch cache without waiting. If a plugin
//! rejects the request, all resources that were read are listed again consistently, and the plugins run
//! again. So no request is rejected because of stale objects, and accepted requests don't pay for consistent
//! reads. The plugins also run again after an authorization check or a call that one of them needs.

use super::{AccessCheck, AdmissionRequest, Call, CallResult, Finding, Lister, Rejection, Retry};
use crate::lister::AccessChecks;
use futures_util::FutureExt;
use pintle_auth::{Authorization, Evaluation};
use pintle_meta::{GroupVersionKind, Status, Value};
use pintle_resources::{CachedResource, ResourceEndpoint, cache_status};
use pintle_schema::Resource;
use pintle_storage::Revision;
use pintle_watchcache::{CachedView, Error as CacheError, Freshness, Snapshot, WatchCache};
use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Number of retries for an object that a controller is about to create.
const RETRIES_MAX: u32 = 9;
const RETRY_INTERVAL: Duration = Duration::from_millis(150);

/// Lister for one request.
pub(super) struct ListerSnapshot<'a> {
    request: &'a AdmissionRequest<'a>,
    watched: &'a WatchedResources,
    namespace: &'a str,
    /// Resources that were read from the cache, which may be stale.
    from_cache: RefCell<Vec<WatchedResource>>,
    /// Consistent lists, read after a rejection.
    refreshed: Vec<(WatchedResource, Snapshot)>,
    access: AccessChecks<'a>,
    /// The call that interrupted the plugins, with its request.
    pending: RefCell<Option<(Value, Call)>>,
    results: Vec<(Value, CallResult)>,
    findings: RefCell<Vec<Finding>>,
    waits: u32,
}

impl<'a> ListerSnapshot<'a> {
    pub(super) fn new(
        watched: &'a WatchedResources,
        request: &'a AdmissionRequest<'a>,
        authorization: &'a Authorization,
    ) -> ListerSnapshot<'a> {
        let attributes = &request.attributes;
        let namespace =
            if attributes.is_about("", "namespaces") { attributes.name } else { attributes.namespace };

        ListerSnapshot {
            request,
            watched,
            namespace,
            pending: RefCell::default(),
            results: Vec::new(),
            findings: RefCell::default(),
            from_cache: RefCell::default(),
            refreshed: Vec::new(),
            access: AccessChecks::new(authorization, attributes.user),
            waits: 0,
        }
    }

    /// Refreshes what the plugins have read, so that they can run again after a rejection.
    ///
    /// # Errors
    /// The rejection, if it is final.
    pub(super) async fn prepare_retry(&mut self, rejection: Rejection) -> Result<(), Status> {
        let findings = std::mem::take(self.findings.get_mut());

        let was_interrupted = self.access.evaluate_pending().await;
        if was_interrupted {
            return Ok(());
        }
        if let Some((request, call)) = self.pending.get_mut().take() {
            let result = call.await;
            self.results.push((request, result));
            return Ok(());
        }

        let mut watched = std::mem::take(self.from_cache.get_mut());
        if watched.is_empty() || rejection.retry == Retry::Never {
            if rejection.retry != Retry::AfterWaiting || self.waits == RETRIES_MAX {
                publish(self.request, findings);
                self.trace_sources(&watched);
                return Err(rejection.status);
            }

            self.waits += 1;
            tokio::time::sleep(RETRY_INTERVAL).await;
            watched.extend(self.refreshed.drain(..).map(|(kind, _)| kind));
        }

        for kind in watched {
            let snapshot = self.watched.resource(kind).list(self.namespace, Freshness::Latest).await?;
            self.refreshed.push((kind, snapshot));
        }
        Ok(())
    }

    /// Publishes the findings of plugins that have accepted the request.
    pub(super) fn accepted(self) {
        // The warnings of PodSecurity about a namespace name its pods.
        if self.findings.borrow().iter().any(|finding| matches!(finding, Finding::Warning(_))) {
            self.trace_sources(&self.from_cache.borrow());
        }
        publish(self.request, self.findings.into_inner());
    }

    /// Records in the trace that messages may quote all that the plugins have read.
    fn trace_sources(&self, from_cache: &[WatchedResource]) {
        for kind in from_cache.iter().chain(self.refreshed.iter().map(|(kind, _)| kind)) {
            let (group, plural) = kind.names();
            self.request.may_quote(group, plural);
        }
    }

    fn refreshed(&self, kind: WatchedResource) -> Option<&Snapshot> {
        self.refreshed.iter().find(|(read, _)| *read == kind).map(|(_, snapshot)| snapshot)
    }

    /// Result that the cache has without waiting. While the cache loads this is an error, and the plugins run
    /// again.
    fn cached<T>(
        &self,
        kind: WatchedResource,
        result: impl Future<Output = Result<T, CacheError>>,
    ) -> Result<T, Rejection> {
        let mut from_cache = self.from_cache.borrow_mut();
        if !from_cache.contains(&kind) {
            from_cache.push(kind);
        }

        let result = result.now_or_never().unwrap_or(Err(CacheError::NotReady));
        result.map_err(|error| cache_status(error).into())
    }
}

fn publish(request: &AdmissionRequest<'_>, findings: Vec<Finding>) {
    for finding in findings {
        match finding {
            Finding::Warning(text) => request.warnings.add(text),
            Finding::Annotation(key, value) => request.annotations.add(&key, || value),
            Finding::Count(counter) => counter.increment(1),
        }
    }
}

impl Lister for ListerSnapshot<'_> {
    fn get(&self, kind: WatchedResource, name: &str) -> Result<Option<Arc<Value>>, Rejection> {
        let resource = self.watched.resource(kind);
        let key = resource.key(self.namespace, name);
        let entry = match self.refreshed(kind) {
            Some(snapshot) => snapshot.get(&key).cloned(),
            None => self.cached(kind, resource.view().get(&key, Freshness::Any))?.entry,
        };
        Ok(entry.map(|entry| resource.object(&entry)).transpose()?)
    }

    fn first(&self, kind: WatchedResource, limit: usize) -> Result<(Vec<Arc<Value>>, usize), Rejection> {
        let resource = self.watched.resource(kind);
        let read = |snapshot: &Snapshot| {
            let mut objects = Vec::new();
            let mut count = 0;
            for entry in snapshot.iter() {
                if count < limit {
                    objects.push(resource.object(entry)?);
                }
                count += 1;
            }
            Ok((objects, count))
        };

        if let Some(snapshot) = self.refreshed(kind) {
            return read(snapshot);
        }
        let request = resource.list_request(self.namespace, Freshness::Any);
        read(&self.cached(kind, resource.view().list(request))?)
    }

    fn resource_of(&self, kind: &GroupVersionKind) -> Option<ResourceEndpoint> {
        self.request.served.of_kind(kind)
    }

    fn call(&self, request: &Value, start: &dyn Fn() -> Call) -> Result<CallResult, Rejection> {
        if let Some((_, result)) = self.results.iter().find(|(sent, _)| sent == request) {
            return Ok(result.clone());
        }

        *self.pending.borrow_mut() = Some((request.clone(), start()));
        Err(Status::internal("a call has no result yet").into())
    }

    fn report(&self, finding: Finding) {
        self.findings.borrow_mut().push(finding);
    }

    fn evaluate(&self, check: &AccessCheck) -> Result<Evaluation, Rejection> {
        self.access.get(check)
    }
}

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

/// All resources that admission plugins look up, and their objects in the watch cache.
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
    view: CachedView,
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
