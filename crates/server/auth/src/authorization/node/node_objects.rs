//! Objects of a node in the watch cache, and the objects that a pod gives its node access to.

use crate::validity::DecisionInputs;
use futures_util::future::join_all;
use pintle_catalog::references::{
    POD_REFERENCES, persistent_volume_secrets, pod_config_maps, pod_secrets, pod_service_account,
};
use pintle_meta::{Object, Status, Str, Value};
use pintle_resources::{CachedResource, EntryMemo, cache_status, indexed_field};
use pintle_watchcache::{Entry, Freshness, IndexedField, ListRequest, Snapshot, WatchCache};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long a rejection waits for the watch cache. Only a failure of storage takes that long.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// Field with the node of a pod.
const NODE_NAME: &str = "spec.nodeName";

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
    /// Reads the node of a pod without decoding it.
    node_name: IndexedField,
    volumes: CachedResource,
    attachments: CachedResource,
    slices: CachedResource,
    certificate_requests: CachedResource,
    /// Decoding a pod takes far longer than comparing its references. They depend only on the stored pod.
    references: EntryMemo<PodReferences>,
}

impl NodeObjects {
    pub(super) fn new(cache: &WatchCache) -> NodeObjects {
        let pods = CachedResource::new(cache, "", "pods");
        let pod_storage = pods.resource().storage.as_ref().expect("pods are stored");

        NodeObjects {
            node_name: indexed_field(pod_storage, NODE_NAME),
            pods,
            volumes: CachedResource::new(cache, "", "persistentvolumes"),
            attachments: CachedResource::new(cache, "storage.k8s.io", "volumeattachments"),
            slices: CachedResource::new(cache, "resource.k8s.io", "resourceslices"),
            certificate_requests: CachedResource::new(cache, "certificates.k8s.io", "podcertificaterequests"),
            // It grows with the cluster, as far as the memory budget allows.
            references: EntryMemo::new(cache.caches(), "pod_references", usize::MAX),
        }
    }

    /// Waits until the watch cache has all writes that were acknowledged before the call. Returns whether it
    /// has in time.
    pub(super) async fn catch_up(&self) -> bool {
        let resources =
            [&self.pods, &self.volumes, &self.attachments, &self.slices, &self.certificate_requests];
        let caught_up = join_all(resources.map(async |resource| {
            let view = resource.view();
            view.wait_for_revision(view.current_revision().await?).await
        }));

        match timeout(CATCH_UP_TIMEOUT, caught_up).await {
            Ok(outcomes) => outcomes.iter().all(Result::is_ok),
            Err(_) => false,
        }
    }

    /// Whether an object belongs to a node, or is referenced by one of its pods. `inputs` gets the objects that relate a
    /// Pod, Secret or ConfigMap. A kubelet can watch no other kind by such a relation.
    ///
    /// Upstream: node.NodeAuthorizer.hasPathFrom
    pub(super) async fn is_related(
        &self,
        node: &str,
        kind: ObjectKind,
        namespace: &str,
        name: &str,
        inputs: Option<&DecisionInputs>,
    ) -> Result<bool, Status> {
        let is_cluster_scoped =
            matches!(kind, ObjectKind::Volume | ObjectKind::VolumeAttachment | ObjectKind::ResourceSlice);
        if is_cluster_scoped != namespace.is_empty() {
            return Ok(false);
        }

        match kind {
            ObjectKind::Pod => self.is_pod_of_node(namespace, name, node, inputs).await,
            ObjectKind::VolumeAttachment => is_of_node(&self.attachments, "", name, node).await,
            ObjectKind::ResourceSlice => is_of_node(&self.slices, "", name, node).await,
            ObjectKind::PodCertificateRequest => {
                is_of_node(&self.certificate_requests, namespace, name, node).await
            }
            ObjectKind::Volume => self.is_volume_of_node(name, node).await,
            ObjectKind::Secret => self.is_secret_of_node(namespace, name, node, inputs).await,
            ObjectKind::ConfigMap
            | ObjectKind::ServiceAccount
            | ObjectKind::Claim
            | ObjectKind::ResourceClaim => self.is_referenced(node, kind, namespace, name, inputs).await,
        }
    }

    async fn is_pod_of_node(
        &self,
        namespace: &str,
        name: &str,
        node: &str,
        inputs: Option<&DecisionInputs>,
    ) -> Result<bool, Status> {
        let key = self.pods.key(namespace, name);
        let found = self.pods.view().get(&key, Freshness::Any).await.map_err(cache_status)?;

        let Some(pod) = found.entry else { return Ok(false) };
        add_input(inputs, &self.pods, &pod);
        Ok(self.node_name.value(&pod).is_ok_and(|name| name == node))
    }

    async fn is_volume_of_node(&self, name: &str, node: &str) -> Result<bool, Status> {
        let Some(volume) = self.volumes.get("", name, Freshness::Any).await? else { return Ok(false) };

        let (namespace, claim) = claim_of(&volume);
        self.is_referenced(node, ObjectKind::Claim, namespace, claim, None).await
    }

    async fn is_secret_of_node(
        &self,
        namespace: &str,
        name: &str,
        node: &str,
        inputs: Option<&DecisionInputs>,
    ) -> Result<bool, Status> {
        let is_referenced = self.is_referenced(node, ObjectKind::Secret, namespace, name, inputs).await;
        if is_referenced == Ok(true) || self.is_secret_of_volume(node, namespace, name, inputs).await? {
            return Ok(true);
        }
        is_referenced
    }

    /// A list from storage also has the pods of all other nodes.
    async fn pods_of(&self, node: &str, namespace: Option<&str>) -> Result<Snapshot, Status> {
        let all = ListRequest::new(self.pods.view().range(namespace), Freshness::Any);
        let request = all.field(Some((NODE_NAME.into(), node.into())));
        self.pods.view().list(request).await.map_err(cache_status)
    }

    /// Whether one of the node's pods names the object. Only pods of its namespace are decoded, until one does.
    /// The error of a damaged pod counts only if no other pod gives access.
    async fn is_referenced(
        &self,
        node: &str,
        kind: ObjectKind,
        namespace: &str,
        name: &str,
        inputs: Option<&DecisionInputs>,
    ) -> Result<bool, Status> {
        let mut without_access = Ok(false);
        for entry in self.pods_of(node, Some(namespace)).await?.iter() {
            match self.references(entry) {
                Ok(pod) if pod.node == node && pod.has(kind, namespace, name) => {
                    add_input(inputs, &self.pods, entry);
                    return Ok(true);
                }
                Ok(_) => {}
                Err(damage) => without_access = Err(damage),
            }
        }
        without_access
    }

    fn references(&self, pod: &Entry) -> Result<Arc<PodReferences>, Status> {
        if let Some(references) = pod.id().and_then(|id| self.references.get(&id)) {
            return Ok(references);
        }

        let references = Arc::new(PodReferences::of(&self.pods.decode_part(pod, &POD_REFERENCES)?));
        if let Some(id) = pod.id() {
            self.references.insert(id, references.size(), Arc::clone(&references));
        }
        Ok(references)
    }

    /// Whether a volume that is bound to a claim of the node's pods has the secret. The binding is `claimRef`
    /// of the volume: users write the `volumeName` of their claims.
    async fn is_secret_of_volume(
        &self,
        node: &str,
        namespace: &str,
        name: &str,
        inputs: Option<&DecisionInputs>,
    ) -> Result<bool, Status> {
        let mut on_node = Vec::new();
        let mut without_access = Ok(false);
        for entry in self.pods_of(node, None).await?.iter() {
            match self.references(entry) {
                Ok(pod) if pod.node == node => on_node.push((Arc::clone(entry), pod)),
                Ok(_) => {}
                Err(damage) => without_access = Err(damage),
            }
        }

        for (pod_entry, pod) in on_node {
            for claim in pod.claims() {
                for (volume_entry, volume) in self.volumes_of(&pod.namespace, claim).await? {
                    if persistent_volume_secrets(&volume).any(|secret| secret == (namespace, name)) {
                        add_input(inputs, &self.pods, &pod_entry);
                        add_input(inputs, &self.volumes, &volume_entry);
                        return Ok(true);
                    }
                }
            }
        }
        without_access
    }

    /// Volumes that are bound to a claim, with their entries.
    async fn volumes_of(
        &self,
        namespace: &Str,
        claim: &Str,
    ) -> Result<Vec<(Arc<Entry>, Arc<Value>)>, Status> {
        let all = ListRequest::new(self.volumes.view().range(None), Freshness::Any);
        let request = all.field(Some(("spec.claimRef.name".into(), claim.clone())));
        let listed = self.volumes.view().list(request).await.map_err(cache_status)?;

        let mut volumes = Vec::new();
        for entry in listed.iter() {
            let volume = self.volumes.object(entry)?;
            if claim_of(&volume) == (namespace.as_str(), claim.as_str()) {
                volumes.push((Arc::clone(entry), volume));
            }
        }
        Ok(volumes)
    }
}

fn add_input(inputs: Option<&DecisionInputs>, resource: &CachedResource, entry: &Entry) {
    if let Some(inputs) = inputs {
        inputs.limit(|validity| validity.require_entry(resource.view(), entry));
    }
}

/// Namespace and name of the claim that a volume is bound to.
fn claim_of(volume: &Value) -> (&str, &str) {
    let text = |field| volume.text_at(&["spec", "claimRef", field]);
    (text("namespace"), text("name"))
}

/// Whether an object exists and has this `spec.nodeName`.
async fn is_of_node(
    resource: &CachedResource,
    namespace: &str,
    name: &str,
    node: &str,
) -> Result<bool, Status> {
    let object = resource.get(namespace, name, Freshness::Any).await?;
    Ok(object.is_some_and(|object| object.text_at(&["spec", "nodeName"]) == node))
}

/// Annotation of mirror pods: the kubelet creates them for its static pods.
const MIRROR: &str = "kubernetes.io/config.mirror";

/// Node of a pod, and the objects that it references in its namespace.
#[derive(Debug, PartialEq, Eq)]
struct PodReferences {
    /// `spec.nodeName`.
    node: Str,
    namespace: Str,
    objects: Vec<(ObjectKind, Str)>,
}

impl PodReferences {
    /// References of a pod. Mirror pods have none, because a kubelet creates them as it likes. It may read
    /// only the fields of [`POD_REFERENCES`].
    ///
    /// Upstream: node.Graph.AddPod
    fn of(pod: &Value) -> PodReferences {
        let is_mirror = pod.annotations().is_some_and(|annotations| annotations.contains_key(MIRROR));
        let mut objects = if is_mirror { Vec::new() } else { referenced_objects(pod) };
        objects.sort_unstable();
        objects.dedup();
        objects.shrink_to_fit();

        let node = pod.text_at(&["spec", "nodeName"]).into();
        PodReferences { node, namespace: pod.namespace().into(), objects }
    }

    /// Whether the pod references this object.
    fn has(&self, kind: ObjectKind, namespace: &str, name: &str) -> bool {
        let compare = |(of, named): &(ObjectKind, Str)| (*of, named.as_str()).cmp(&(kind, name));
        self.namespace == namespace && self.objects.binary_search_by(compare).is_ok()
    }

    /// Names of the pod's PersistentVolumeClaims.
    fn claims(&self) -> Vec<&Str> {
        self.objects.iter().filter(|(kind, _)| *kind == ObjectKind::Claim).map(|(_, name)| name).collect()
    }

    /// Bytes in memory. Longer names have their own buffer.
    fn size(&self) -> usize {
        let names = self.objects.iter().map(|(_, name)| size_of::<(ObjectKind, Str)>() + name.len());
        size_of::<PodReferences>() + names.sum::<usize>()
    }
}

fn referenced_objects(pod: &Value) -> Vec<(ObjectKind, Str)> {
    let mut objects = Vec::new();
    let mut add = |kind: ObjectKind, name: &str| {
        if !name.is_empty() {
            objects.push((kind, Str::from(name)));
        }
    };

    add(ObjectKind::ServiceAccount, pod_service_account(pod));
    for name in pod_secrets(pod) {
        add(ObjectKind::Secret, name);
    }
    for name in pod_config_maps(pod) {
        add(ObjectKind::ConfigMap, name);
    }

    for volume in pod.items_at(&["spec", "volumes"]) {
        let claim = &volume["persistentVolumeClaim"];
        if !claim.is_null() {
            add(ObjectKind::Claim, claim.text_at(&["claimName"]));
        } else if !volume["ephemeral"].is_null() {
            add(ObjectKind::Claim, &format!("{}-{}", pod.name(), volume.text_at(&["name"])));
        }
    }

    let created = created_resource_claims(pod);
    for claim in pod.items_at(&["spec", "resourceClaims"]) {
        add(ObjectKind::ResourceClaim, resource_claim(claim, &created));
    }
    add(
        ObjectKind::ResourceClaim,
        pod.text_at(&["status", "extendedResourceClaimStatus", "resourceClaimName"]),
    );

    objects
}

/// ResourceClaims that were created from templates, by the name of their entry. The first status of a name
/// counts.
fn created_resource_claims(pod: &Value) -> HashMap<&str, &str> {
    let mut created = HashMap::new();
    for status in pod.items_at(&["status", "resourceClaimStatuses"]) {
        created.entry(status.text_at(&["name"])).or_insert(status.text_at(&["resourceClaimName"]));
    }
    created
}

/// Name of the ResourceClaim of an entry in `spec.resourceClaims`; "" if it does not exist yet, or is not
/// needed.
///
/// Upstream: resourceclaim.Name
fn resource_claim<'a>(claim: &'a Value, created: &HashMap<&str, &'a str>) -> &'a str {
    let name = claim.text_at(&["resourceClaimName"]);
    if !name.is_empty() || claim.text_at(&["resourceClaimTemplateName"]).is_empty() {
        return name;
    }

    created.get(claim.text_at(&["name"])).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_catalog::catalog;
    use pintle_meta::value::parse;
    use pintle_schema::{decode, protobuf};

    const POD: &str = r#"{"spec":{"nodeName":"n1","serviceAccountName":"sa","imagePullSecrets":[{"name":"s"}],
        "containers":[{"envFrom":[{"configMapRef":{"name":"c"}},{"secretRef":{"name":"s"}}]}],
        "volumes":[{"name":"a","persistentVolumeClaim":{"claimName":"pvc"}},{"name":"b","ephemeral":{}},{"name":"c","emptyDir":{}}],
        "resourceClaims":[{"name":"x","resourceClaimName":"direct"},{"name":"y","resourceClaimTemplateName":"t"},
            {"name":"z","resourceClaimTemplateName":"t"}]},
        "status":{"resourceClaimStatuses":[{"name":"y","resourceClaimName":"created"}],
            "extendedResourceClaimStatus":{"resourceClaimName":"extended"}}}"#;

    fn references_with(metadata: &str) -> PodReferences {
        let mut pod = parse(POD.as_bytes()).unwrap();
        *pod.entry_at(&["metadata"]).unwrap() = parse(metadata.as_bytes()).unwrap();

        let schema = &catalog().resource("", "pods").unwrap().storage.as_ref().unwrap().schema;
        let pod = decode::value(pod, schema).unwrap().value;
        let message = protobuf::encode(schema, &pod).unwrap().to_vec();
        let references =
            PodReferences::of(&protobuf::decode_part(schema, &message, &POD_REFERENCES).unwrap());
        assert_eq!(references, PodReferences::of(&pod));
        references
    }

    #[test]
    fn pod_references_objects_in_its_namespace() {
        let references = references_with(r#"{"name":"p","namespace":"ns"}"#);

        assert_eq!(references.node.as_str(), "n1");
        assert_eq!(references.objects.len(), 8);
        for (kind, name) in [
            (ObjectKind::ServiceAccount, "sa"),
            (ObjectKind::Secret, "s"),
            (ObjectKind::ConfigMap, "c"),
            (ObjectKind::Claim, "pvc"),
            (ObjectKind::Claim, "p-b"),
            (ObjectKind::ResourceClaim, "direct"),
            (ObjectKind::ResourceClaim, "created"),
            (ObjectKind::ResourceClaim, "extended"),
        ] {
            assert!(references.has(kind, "ns", name), "{kind:?} {name}");
            assert!(!references.has(kind, "other", name), "{kind:?} {name}");
        }

        assert!(!references.has(ObjectKind::Secret, "ns", "c"));
    }

    #[test]
    fn mirror_pod_references_nothing() {
        let mirror = r#"{"name":"p","namespace":"ns","annotations":{"kubernetes.io/config.mirror":""}}"#;
        let references = references_with(mirror);
        assert_eq!(references.node.as_str(), "n1");
        assert_eq!(references.objects.len(), 0);
    }
}
