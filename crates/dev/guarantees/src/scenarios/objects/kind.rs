//! What differs between the kinds of objects. The clients and the checks are the same for all.

use crate::options::{CUSTOM_PLURAL, Scenario};
use serde_json::{Value, json};

/// The kind of the objects of a scenario.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Kind {
    #[default]
    ConfigMap,
    Pod,
    /// A custom resource, whose CRD the workload creates.
    Custom,
}

/// The objects of a scenario in one API version.
#[derive(Clone, Debug)]
pub(super) struct Endpoint {
    pub(super) kind: Kind,
    pub(super) api_version: String,
    pub(super) namespace: String,
}

/// The namespaces that a request covers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scope {
    #[default]
    First,
    /// It exists only with `Options::has_all_selectors`.
    Second,
    All,
}

/// End of the name of the second namespace, of which the name of the first is thus a prefix. The names of its
/// objects contain it too, so that a name alone identifies an object.
pub(super) const SECOND_SUFFIX: &str = "-too";

/// ServiceAccount of the Pods. Only a controller would create `default`.
pub(super) const SERVICE_ACCOUNT: &str = "none";

impl Scope {
    /// The namespace of the object with this name.
    pub(super) fn containing(name: &str) -> Scope {
        if name.contains(SECOND_SUFFIX) { Scope::Second } else { Scope::First }
    }
}

impl Kind {
    pub(crate) const ALL: [Kind; 3] = [Kind::ConfigMap, Kind::Pod, Kind::Custom];

    pub(crate) fn scenario(self) -> Scenario {
        match self {
            Kind::ConfigMap => Scenario::Objects,
            Kind::Pod => Scenario::Pods,
            Kind::Custom => Scenario::CustomResources,
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::ConfigMap => "ConfigMap",
            Kind::Pod => "Pod",
            Kind::Custom => "Widget",
        }
    }

    pub(crate) fn plural(self) -> &'static str {
        match self {
            Kind::ConfigMap => "configmaps",
            Kind::Pod => "pods",
            Kind::Custom => CUSTOM_PLURAL,
        }
    }

    /// Path of the map of strings that the writes change.
    pub(super) fn content_path(self) -> &'static [&'static str] {
        match self {
            Kind::ConfigMap => &["data"],
            Kind::Pod => &["metadata", "annotations"],
            Kind::Custom => &["spec"],
        }
    }

    /// JSON pointer to an entry of that map.
    pub(super) fn pointer(self, key: &str) -> String {
        format!("/{}/{key}", self.content_path().join("/"))
    }

    /// Most bytes of padding. The limit of annotations is 256 KiB, and that of a ConfigMap 1 MiB.
    pub(super) fn max_padding(self) -> usize {
        match self {
            Kind::Pod => 240 << 10,
            Kind::ConfigMap | Kind::Custom => 1000 << 10,
        }
    }

    pub(super) fn has_protobuf(self) -> bool {
        self != Kind::Custom
    }

    /// Whether an empty patch never stores the object. It does after a change of the storage version or of a
    /// default, and it finishes the deletion of a Pod.
    pub(super) fn ignores_empty_patches(self) -> bool {
        self == Kind::ConfigMap
    }

    /// Whether each deletion has a request of its own. A Pod is first marked, and then removed by any write.
    /// kube-controller-manager also deletes the Pods of nodes that don't exist.
    pub(super) fn has_atomic_deletes(self) -> bool {
        self != Kind::Pod
    }
}

impl Endpoint {
    /// Path of the objects in the first namespace.
    pub(super) fn collection(&self) -> String {
        self.collection_in(Scope::First)
    }

    pub(super) fn collection_in(&self, scope: Scope) -> String {
        let root = if self.kind == Kind::Custom { "apis" } else { "api" };
        let namespace = match scope {
            Scope::First => format!("/namespaces/{}", self.namespace),
            Scope::Second => format!("/namespaces/{}{SECOND_SUFFIX}", self.namespace),
            Scope::All => String::new(),
        };

        format!("/{root}/{}{namespace}/{}", self.api_version, self.kind.plural())
    }

    /// An object without name and content. An empty `node` leaves a Pod unbound.
    pub(super) fn template(&self, node: &str) -> Value {
        let mut object = json!({"apiVersion": self.api_version, "kind": self.kind.name()});

        if self.kind == Kind::Pod {
            object["spec"] = pod_spec();
            if !node.is_empty() {
                object["spec"]["nodeName"] = node.into();
            }
        }
        object
    }
}

/// A Pod that can't run: no scheduler takes it, and no node has or pulls its image. It meets the Pod Security
/// Standard `restricted`, and is deleted without a kubelet.
fn pod_spec() -> Value {
    let security_context = json!({
        "allowPrivilegeEscalation": false,
        "capabilities": {"drop": ["ALL"]},
        "runAsNonRoot": true,
        "seccompProfile": {"type": "RuntimeDefault"},
    });

    json!({
        "automountServiceAccountToken": false,
        "containers": [{
            "name": "none",
            "image": "pintle-chaos.invalid/none:0",
            "imagePullPolicy": "Never",
            "securityContext": security_context,
        }],
        "schedulerName": "pintle-chaos.invalid",
        "serviceAccountName": SERVICE_ACCOUNT,
        "terminationGracePeriodSeconds": 0,
    })
}
