//! Requests of a kubelet in a cluster with two nodes.

use super::*;
use crate::authorization::Decision;
use pintle_identity::NODES;
use pintle_meta::selector::FieldSelector;
use pintle_meta::{EffectiveVersion, KubernetesVersion};
use pintle_storage::memory::Memory;
use pintle_storage::{Op, Storage, Txn};
use pintle_watchcache::Config;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

const POD: &str = r#"{"kind":"Pod","apiVersion":"v1","metadata":{"name":"NAME","namespace":"a"},"spec":{"nodeName":"NODE",
    "serviceAccountName":"NAME","containers":[],"volumes":[{"name":"v","secret":{"secretName":"NAME"}},
    {"name":"w","persistentVolumeClaim":{"claimName":"NAME"}}]}}"#;
const VOLUME: &str = r#"{"kind":"PersistentVolume","apiVersion":"v1","metadata":{"name":"NAME"},"spec":{
    "claimRef":{"namespace":"a","name":"NAME"},"csi":{"driver":"d","nodeStageSecretRef":{"namespace":"s","name":"NAME"},
    "controllerPublishSecretRef":{"namespace":"s","name":"controller-NAME"}}}}"#;
const ATTACHMENT: &str = r#"{"kind":"VolumeAttachment","apiVersion":"storage.k8s.io/v1","metadata":{"name":"NAME"},
    "spec":{"attacher":"d","nodeName":"NODE","source":{}}}"#;
const SLICE: &str = r#"{"kind":"ResourceSlice","apiVersion":"resource.k8s.io/v1","metadata":{"name":"NAME"},
    "spec":{"driver":"d","nodeName":"NODE","pool":{"name":"p","generation":1,"resourceSliceCount":1}}}"#;

struct Cluster {
    storage: Arc<Memory>,
    authorizer: NodeAuthorizer,
}

impl Cluster {
    /// Two nodes, each with one object of each kind that has its name in it.
    async fn start() -> Cluster {
        let storage = Arc::new(Memory::new());
        let tasks = TaskTracker::new();
        let stop = CancellationToken::new();
        let cache = WatchCache::start(Arc::<Memory>::clone(&storage), Config::default(), &tasks, stop);
        cache.wait_ready().await;

        let cluster = Cluster { storage, authorizer: NodeAuthorizer::new(&cache, FeatureGates::default()) };
        for node in ["n1", "n2"] {
            for (key, object) in [
                ("pods/a/", POD),
                ("persistentvolumes/", VOLUME),
                ("volumeattachments/", ATTACHMENT),
                ("resourceslices/", SLICE),
            ] {
                let object = object.replace("NAME", &format!("of-{node}")).replace("NODE", node);
                cluster.put(&format!("{key}of-{node}"), &object).await;
            }
        }

        assert!(cluster.authorizer.objects.catch_up().await);
        cluster
    }

    async fn put(&self, key: &str, object: &str) {
        let put = Op::put(format!("/registry/{key}"), object.to_owned());
        self.storage.txn(Txn::new().then(put)).await.unwrap();
    }

    /// Decision for a request of the node `n1`:
    /// `VERB GROUP/RESOURCE[/SUBRESOURCE] [NAMESPACE/]NAME [SELECTOR]`. The error is the reason.
    async fn ask(&self, request: &str) -> Result<(), String> {
        let user = User { name: "system:node:n1".into(), groups: vec![NODES.into()], ..User::default() };
        let words: Vec<&str> = request.split(' ').collect();
        let resource: Vec<&str> = words[1].split('/').collect();
        let (namespace, name) = words[2].split_once('/').unwrap_or(("", words[2]));
        let selector = FieldSelector::parse(words.get(3).unwrap_or(&"")).unwrap();

        let attributes = Attributes {
            subresource: resource.get(2).unwrap_or(&""),
            namespace,
            name,
            field_selector: selector.requirements().to_vec(),
            ..Attributes::of_resource(&user, words[0], resource[0], resource[1])
        };

        let evaluation = self.authorizer.authorize(&attributes).await;
        assert_eq!(evaluation.error, None);
        if evaluation.decision == Decision::Allow { Ok(()) } else { Err(evaluation.reason) }
    }
}

#[tokio::test]
async fn kubelets_may_use_objects_of_their_node() {
    let cluster = Cluster::start().await;

    for request in [
        "get /pods a/of-n1",
        "list /pods a/of-n1",
        "list /pods / spec.nodeName=n1",
        "watch /pods / status.phase!=Failed,spec.nodeName=n1",
        "create /pods a/",
        "patch /pods/status a/of-n2",
        "create /pods/eviction a/of-n2",
        "get /secrets a/of-n1",
        "watch /secrets a/of-n1",
        "get /secrets s/of-n1",
        "get /persistentvolumeclaims a/of-n1",
        "patch /persistentvolumeclaims/status a/of-n1",
        "get /persistentvolumes of-n1",
        "get storage.k8s.io/volumeattachments of-n1",
        "get /serviceaccounts a/of-n1",
        "create /serviceaccounts/token a/of-n1",
        "get coordination.k8s.io/leases kube-node-lease/n1",
        "create coordination.k8s.io/leases kube-node-lease/",
        "update storage.k8s.io/csinodes n1",
        "create resource.k8s.io/resourceslices /",
        "delete resource.k8s.io/resourceslices of-n1",
        "deletecollection resource.k8s.io/resourceslices / spec.nodeName=n1",
        "get /nodes n1",
        "create /nodes /",
        "patch /nodes/status n2",
        "watch /services /",
        "create certificates.k8s.io/certificatesigningrequests /",
    ] {
        assert_eq!(cluster.ask(request).await, Ok(()), "{request}");
    }
}

#[tokio::test]
async fn other_requests_are_rejected_with_the_reason() {
    let cluster = Cluster::start().await;
    let stranger = "no relationship found between node 'n1' and this object";

    for (request, reason) in [
        ("get /pods a/of-n2", stranger),
        ("get /pods a/none", stranger),
        ("get /pods/log a/of-n1", ""),
        ("create /pods/binding a/of-n1", ""),
        ("update /pods a/of-n1", ""),
        ("list /pods /", "can only list/watch pods with spec.nodeName field selector"),
        ("list /pods / spec.nodeName=n2", "can only list/watch pods with spec.nodeName field selector"),
        ("list /pods / spec.nodeName!=n1", "can only list/watch pods with spec.nodeName field selector"),
        ("get /secrets a/of-n2", stranger),
        ("get /secrets b/of-n1", stranger),
        ("get /secrets s/of-n2", stranger),
        ("get /secrets s/controller-of-n1", stranger),
        ("list /secrets a/", "No Object name found"),
        ("list /secrets /", "can only read namespaced object of this type"),
        ("update /secrets a/of-n1", "can only read resources of this type"),
        ("get /secrets/x a/of-n1", "cannot read subresource"),
        ("get /configmaps a/of-n1", stranger),
        ("list /persistentvolumeclaims a/of-n1", "can only get individual resources of this type"),
        ("get /persistentvolumeclaims/status a/of-n1", "can only get/update/patch this type"),
        ("get /persistentvolumes of-n2", stranger),
        ("get /persistentvolumes a/of-n1", stranger),
        ("get storage.k8s.io/volumeattachments a/of-n1", stranger),
        ("get resource.k8s.io/resourceslices a/of-n1", stranger),
        ("get /pods /a/of-n1", stranger),
        ("get storage.k8s.io/volumeattachments/status of-n1", "cannot get subresource"),
        ("get storage.k8s.io/volumeattachments of-n2", stranger),
        ("create /serviceaccounts/token a/of-n2", stranger),
        ("list /serviceaccounts a/", "can only create tokens for individual service accounts"),
        ("create /serviceaccounts/x a/of-n1", "can only create token subresource of serviceaccount"),
        ("list coordination.k8s.io/leases /", "can only get, create, update, patch, or delete a node lease"),
        (
            "get coordination.k8s.io/leases a/n1",
            "can only access leases in the \"kube-node-lease\" system namespace",
        ),
        (
            "get coordination.k8s.io/leases kube-node-lease/n2",
            "can only access node lease with the same name as the requesting node",
        ),
        ("list storage.k8s.io/csinodes /", "can only get, create, update, patch, or delete a CSINode"),
        ("get storage.k8s.io/csinodes/x n1", "cannot authorize CSINode subresources"),
        (
            "get storage.k8s.io/csinodes n2",
            "can only access CSINode with the same name as the requesting node",
        ),
        ("get resource.k8s.io/resourceslices of-n2", stranger),
        ("get resource.k8s.io/resourceslices/x of-n1", "cannot authorize ResourceSlice subresources"),
        (
            "list resource.k8s.io/resourceslices /",
            "can only list/watch/deletecollection resourceslices with nodeName field selector",
        ),
        (
            "proxy resource.k8s.io/resourceslices /",
            "only the following verbs are allowed for a ResourceSlice: get, watch, list, create, update, patch, delete, \
             deletecollection",
        ),
        ("list /nodes /", "node 'n1' cannot read all nodes, only its own Node object"),
        ("get /nodes n2", "node 'n1' cannot read 'n2', only its own Node object"),
        ("delete /nodes n1", ""),
        ("get certificates.k8s.io/podcertificaterequests a/x", ""),
        ("delete /services a/x", ""),
        ("get apps/deployments a/x", ""),
    ] {
        assert_eq!(cluster.ask(request).await, Err(reason.to_owned()), "{request}");
    }
}

#[tokio::test]
async fn status_of_a_csi_node_needs_1_37_and_its_gate() {
    let mut cluster = Cluster::start().await;
    let own = "patch storage.k8s.io/csinodes/status n1";

    for (minor, is_enabled, request, outcome) in [
        (37, true, own, Ok(())),
        (37, false, own, Err("CSINode status access requires CSIVolumeHealth feature")),
        (36, true, own, Err("cannot authorize CSINode subresources")),
        (
            37,
            true,
            "create storage.k8s.io/csinodes/status n1",
            Err("can only get, update, or patch CSINode status"),
        ),
        (
            37,
            true,
            "patch storage.k8s.io/csinodes/status n2",
            Err("can only access CSINode with the same name as the requesting node"),
        ),
    ] {
        let gates = pintle_config::default_gates(EffectiveVersion::of(KubernetesVersion::new(minor)));
        cluster.authorizer.gates = gates.with(Gate::CSIVolumeHealth, is_enabled);
        assert_eq!(cluster.ask(request).await, outcome.map_err(str::to_owned), "1.{minor} {request}");
    }
}

/// A user can write any `volumeName` into a claim.
#[tokio::test]
async fn claim_gives_access_only_to_volumes_that_name_it() {
    let cluster = Cluster::start().await;
    let claim = r#"{"kind":"PersistentVolumeClaim","apiVersion":"v1","metadata":{"name":"of-n1","namespace":"a"},
        "spec":{"volumeName":"of-n2"}}"#;
    cluster.put("persistentvolumeclaims/a/of-n1", claim).await;

    let other_namespace = VOLUME.replace("\"a\"", "\"b\"").replace("NAME", "of-n1").replace("\"s\"", "\"t\"");
    cluster.put("persistentvolumes/b", &other_namespace.replacen("of-n1", "b", 1)).await;
    assert!(cluster.authorizer.objects.catch_up().await);

    assert!(cluster.ask("get /persistentvolumes of-n2").await.is_err());
    assert!(cluster.ask("get /secrets s/of-n2").await.is_err());
    assert!(cluster.ask("get /persistentvolumes b").await.is_err());
    assert!(cluster.ask("get /secrets t/of-n1").await.is_err());
}

/// Upstream's graph lags behind pods: kubernetes/kubernetes#104108.
#[tokio::test]
async fn secret_of_a_new_pod_is_readable_after_catching_up() {
    let cluster = Cluster::start().await;
    assert!(cluster.ask("get /secrets a/new").await.is_err());

    cluster.put("pods/a/new", &POD.replace("NAME", "new").replace("NODE", "n1")).await;
    assert!(cluster.authorizer.objects.catch_up().await);
    assert_eq!(cluster.ask("get /secrets a/new").await, Ok(()));

    cluster.put("pods/a/new", &POD.replace("NAME", "new").replace("NODE", "n2")).await;
    assert!(cluster.authorizer.objects.catch_up().await);
    assert!(cluster.ask("get /secrets a/new").await.is_err());
}

#[tokio::test]
async fn other_users_and_unknown_nodes_are_not_allowed() {
    let cluster = Cluster::start().await;

    for (name, group, reason) in [
        ("system:node:", NODES, "unknown node for user \"system:node:\""),
        ("system:node:n1", "other", ""),
        ("n1", NODES, ""),
    ] {
        let user = User { name: name.into(), groups: vec![group.into()], ..User::default() };
        let services = Attributes::of_resource(&user, "list", "", "services");
        assert_eq!(cluster.authorizer.authorize(&services).await, Evaluation::no_opinion(reason), "{name}");
    }
}
