//! Objects of a node in the watch cache.

use super::pod_references::PodReferences;
use futures_util::future::join_all;
use pintle_catalog::references::persistent_volume_secrets;
use pintle_config::cache_status;
use pintle_meta::{Status, Str, Value};
use pintle_resources::{CachedResource, EntryMemo};
use pintle_watchcache::{Entry, Freshness, ListRequest, WatchCache};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Maximum size of the references of all pods, in bytes: enough for about 100,000 pods.
const REFERENCES_MAX: usize = 32 * 1024 * 1024;

/// How long a rejection waits for the watch cache. Only a failure of storage takes that long.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// Kind of an object that can be related to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ObjectKind {
    Pod,
    Secret,
    ConfigMap,
    ServiceAccount,
    /// PersistentVolumeClaim
    Claim,
    /// PersistentVolume
    Volume,
    VolumeAttachment,
    ResourceClaim,
    ResourceSlice,
    PodCertificateRequest,
}

/// Resources that relate objects to nodes.
#[derive(Debug)]
pub(super) struct NodeObjects {
    pods: CachedResource,
    volumes: CachedResource,
    attachments: CachedResource,
    slices: CachedResource,
    certificate_requests: CachedResource,
    /// Decoding a pod takes far longer than comparing its references.
    references: EntryMemo<PodReferences>,
}

impl NodeObjects {
    pub(super) fn new(cache: &WatchCache) -> NodeObjects {
        NodeObjects {
            pods: CachedResource::new(cache, "", "pods"),
            volumes: CachedResource::new(cache, "", "persistentvolumes"),
            attachments: CachedResource::new(cache, "storage.k8s.io", "volumeattachments"),
            slices: CachedResource::new(cache, "resource.k8s.io", "resourceslices"),
            certificate_requests: CachedResource::new(cache, "certificates.k8s.io", "podcertificaterequests"),
            references: EntryMemo::new(REFERENCES_MAX),
        }
    }

    /// Waits until the watch cache has all writes that were acknowledged before the call. Returns whether it has in time.
    pub(super) async fn catch_up(&self) -> bool {
        let resources =
            [&self.pods, &self.volumes, &self.attachments, &self.slices, &self.certificate_requests];
        let caught_up = join_all(resources.map(async |resource| {
            let view = resource.view();
            view.wait_for_revision(view.current_revision().await?).await
        }));
        timeout(CATCH_UP_TIMEOUT, caught_up).await.is_ok_and(|all| all.iter().all(Result::is_ok))
    }

    /// Whether an object belongs to a node, or is referenced by one of its pods.
    ///
    /// Upstream: node.NodeAuthorizer.hasPathFrom
    pub(super) async fn is_related(
        &self,
        node: &str,
        kind: ObjectKind,
        namespace: &str,
        name: &str,
    ) -> Result<bool, Status> {
        Ok(match kind {
            ObjectKind::Pod => {
                let pod = self.pods.view().get(&self.pods.key(namespace, name), Freshness::Any).await;
                let pod = pod.map_err(cache_status)?.entry;
                pod.map(|pod| self.references(&pod)).transpose()?.is_some_and(|pod| pod.node == node)
            }
            ObjectKind::VolumeAttachment => is_of_node(&self.attachments, "", name, node).await?,
            ObjectKind::ResourceSlice => is_of_node(&self.slices, "", name, node).await?,
            ObjectKind::PodCertificateRequest => {
                is_of_node(&self.certificate_requests, namespace, name, node).await?
            }
            ObjectKind::Volume => match self.volumes.get("", name, Freshness::Any).await? {
                Some(volume) => {
                    let (namespace, name) = claim_of(&volume);
                    self.pods_of(node).await?.iter().any(|pod| pod.has(ObjectKind::Claim, namespace, name))
                }
                None => false,
            },
            ObjectKind::Secret => {
                let pods = self.pods_of(node).await?;
                pods.iter().any(|pod| pod.has(kind, namespace, name))
                    || self.is_secret_of_volume(&pods, namespace, name).await?
            }
            _ => self.pods_of(node).await?.iter().any(|pod| pod.has(kind, namespace, name)),
        })
    }

    /// References of all pods of a node.
    async fn pods_of(&self, node: &str) -> Result<Vec<Arc<PodReferences>>, Status> {
        let all = ListRequest::new(self.pods.view().range(None), Freshness::Any);
        let request = all.field(Some(("spec.nodeName".into(), node.into())));
        let pods = self.pods.view().list(request).await.map_err(cache_status)?;
        let pods = pods.iter().map(|pod| self.references(pod));
        // A list from storage has the pods of all nodes.
        pods.filter(|pod| pod.as_ref().map_or(true, |pod| pod.node == node)).collect()
    }

    fn references(&self, pod: &Entry) -> Result<Arc<PodReferences>, Status> {
        if let Some(references) = pod.id().and_then(|id| self.references.get(id)) {
            return Ok(references);
        }
        let references = Arc::new(PodReferences::of(&self.pods.decode(pod)?));
        if let Some(id) = pod.id() {
            self.references.keep(id, references.size(), Arc::clone(&references));
        }
        Ok(references)
    }

    /// Whether a volume that is bound to a claim of these pods has the secret. The binding is `claimRef` of the volume:
    /// users write the `volumeName` of their claims.
    async fn is_secret_of_volume(
        &self,
        pods: &[Arc<PodReferences>],
        namespace: &str,
        name: &str,
    ) -> Result<bool, Status> {
        for pod in pods {
            for claim in pod.claims() {
                for volume in self.volumes_of(&pod.namespace, claim).await? {
                    if persistent_volume_secrets(&volume).any(|secret| secret == (namespace, name)) {
                        return Ok(true);
                    }
                }
            }
        }
        Ok(false)
    }

    async fn volumes_of(&self, namespace: &Str, claim: &Str) -> Result<Vec<Arc<Value>>, Status> {
        let all = ListRequest::new(self.volumes.view().range(None), Freshness::Any);
        let request = all.field(Some(("spec.claimRef.name".into(), claim.clone())));
        let volumes = self.volumes.view().list(request).await.map_err(cache_status)?;
        let volumes = volumes.iter().map(|volume| self.volumes.object(volume));
        let is_bound = |volume: &Value| claim_of(volume) == (namespace.as_str(), claim.as_str());
        volumes.filter(|volume| volume.as_ref().map_or(true, |volume| is_bound(volume))).collect()
    }
}

/// Namespace and name of the claim that a volume is bound to.
fn claim_of(volume: &Value) -> (&str, &str) {
    let text = |field| volume.text_at(&["spec", "claimRef", field]);
    (text("namespace"), text("name"))
}

/// Whether a cluster-scoped object has this `spec.nodeName`.
async fn is_of_node(
    resource: &CachedResource,
    namespace: &str,
    name: &str,
    node: &str,
) -> Result<bool, Status> {
    let object = resource.get(namespace, name, Freshness::Any).await?;
    Ok(object.is_some_and(|object| object.text_at(&["spec", "nodeName"]) == node))
}
