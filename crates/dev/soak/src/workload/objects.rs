//! The objects of a generation. All have its labels, by which they are deleted, and by which its webhooks and
//! policies match nothing else.

use super::WebhookServer;
use crate::manifests;
use serde_json::{Map, Value, json};

const RUN_LABEL: &str = "pintle-load/run";
const GENERATION_LABEL: &str = "pintle-load/generation";
/// Name of each namespaced object.
pub(super) const NAME: &str = "web";
/// Key in a ConfigMap that the validating policy denies.
pub(super) const DENIED_KEY: &str = "denied";
/// Number of fields in the schema of the CRD that changes. Each has a pattern, which the server compiles.
const FIELDS: usize = 50;

/// The objects that are created and deleted together.
#[derive(Clone, Debug)]
pub(super) struct Objects {
    run: String,
    generation: String,
    /// Name of the namespace, and of all objects outside of it.
    pub(super) name: String,
}

/// Label selector of all generations of a run.
pub(super) fn run_selector(run: &str) -> String {
    format!("labelSelector={RUN_LABEL}%3D{run}")
}

impl Objects {
    pub(super) fn new(run: &str, generation: &str) -> Objects {
        let name = format!("load-soak-{run}-{generation}");
        Objects { run: run.to_owned(), generation: generation.to_owned(), name }
    }

    pub(super) fn selector(&self) -> String {
        format!("{},{GENERATION_LABEL}%3D{}", run_selector(&self.run), self.generation)
    }

    /// Path of a collection in the namespace. `api` is a path such as `/api/v1`.
    pub(super) fn path(&self, api: &str, resource: &str) -> String {
        format!("{api}/namespaces/{}/{resource}", self.name)
    }

    /// Path of the group and version of the CRD.
    pub(super) fn custom_api(&self) -> String {
        format!("/apis/{}/v1", self.group())
    }

    pub(super) fn crd_name(&self) -> String {
        format!("widgets.{}", self.group())
    }

    /// An object outside of the namespace, or the namespace itself.
    pub(super) fn global(&self, fields: Value) -> Value {
        self.named(&self.name, fields)
    }

    /// An object in the namespace.
    pub(super) fn local(&self, fields: Value) -> Value {
        self.named(NAME, fields)
    }

    /// A Node with a taint. It has no address, so that nothing tries to reach its kubelet.
    pub(super) fn node(&self) -> Value {
        let mut node = manifest(manifests::NODE);
        node["status"]["addresses"] = json!([]);
        self.global(node)
    }

    /// A Pod that is bound to the Node from the start.
    pub(super) fn pod(&self) -> Value {
        let mut pod = manifest(manifests::POD);
        pod["spec"]["nodeName"] = json!(self.name);
        pod["spec"]["serviceAccountName"] = json!(NAME);
        self.local(pod)
    }

    pub(super) fn event(&self) -> Value {
        self.local(json!({
            "involvedObject": {"apiVersion": "v1", "kind": "Pod", "namespace": self.name, "name": NAME},
            "type": "Normal",
            "reason": "Started",
            "message": "Started container web",
            "source": {"component": "pintle-load"},
        }))
    }

    pub(super) fn role(&self) -> Value {
        self.local(json!({"rules": [{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["watch"]}]}))
    }

    pub(super) fn role_binding(&self) -> Value {
        self.local(json!({
            "roleRef": {"kind": "Role", "name": NAME},
            "subjects": [{"kind": "ServiceAccount", "namespace": self.name, "name": NAME}],
        }))
    }

    /// A CRD in a group of its own, with defaults and validation rules.
    pub(super) fn crd(&self) -> Value {
        let mut crd = manifest(manifests::WIDGET_CRD);
        crd["spec"]["group"] = json!(self.group());
        self.named(&self.crd_name(), crd)
    }

    /// The same with [`FIELDS`] more fields.
    pub(super) fn large_crd(&self) -> Value {
        let mut crd = self.crd();
        let spec = &mut crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
        for field in 0..FIELDS {
            let pattern = format!("^[a-z0-9]+(-[a-z]+)?(\\.[a-z]+)*-{field}$");
            spec["properties"][format!("field{field}")] = json!({"type": "string", "pattern": pattern});
        }
        crd
    }

    pub(super) fn widget(&self) -> Value {
        self.local(json!({
            "apiVersion": format!("{}/v1", self.group()),
            "kind": "Widget",
            "spec": {"replicas": 1, "image": "web:1.2", "ports": [{"name": "http", "port": 80}]},
        }))
    }

    /// A configuration of either type. Without a server, it names a Service that does not exist in `namespace`.
    pub(super) fn webhook(&self, server: Option<&WebhookServer>, namespace: &str) -> Value {
        let client = match server {
            Some(server) => {
                json!({"url": format!("{}/{}", server.url, self.name), "caBundle": server.ca_bundle})
            }
            None => json!({"service": {"namespace": namespace, "name": "absent"}}),
        };

        self.global(json!({"webhooks": [{
            "name": self.group(),
            "clientConfig": client,
            "rules": config_map_rules(),
            "namespaceSelector": {"matchLabels": self.labels()},
            "objectSelector": {"matchLabels": self.labels()},
            "matchConditions": [{"name": "has-data", "expression": "has(object.data)"}],
            "failurePolicy": "Ignore",
            "timeoutSeconds": 2,
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
        }]}))
    }

    pub(super) fn validating_policy(&self) -> Value {
        let expression = format!("!has(object.data) || !('{DENIED_KEY}' in object.data)");
        self.global(json!({"spec": {
            "matchConstraints": self.match_constraints(),
            "validations": [{"expression": expression, "reason": "Invalid"}],
        }}))
    }

    pub(super) fn validating_binding(&self) -> Value {
        self.global(json!({"spec": {"policyName": self.name, "validationActions": ["Deny"]}}))
    }

    pub(super) fn mutating_policy(&self) -> Value {
        let expression = format!("Object{{data: {{'generation': '{}'}}}}", self.generation);
        self.global(json!({"spec": {
            "matchConstraints": self.match_constraints(),
            "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": expression}}],
            "reinvocationPolicy": "Never",
        }}))
    }

    pub(super) fn mutating_binding(&self) -> Value {
        self.global(json!({"spec": {"policyName": self.name}}))
    }

    fn match_constraints(&self) -> Value {
        json!({
            "resourceRules": config_map_rules(),
            "namespaceSelector": {"matchLabels": self.labels()},
            "objectSelector": {"matchLabels": self.labels()},
        })
    }

    fn group(&self) -> String {
        format!("soak-{}-{}.load.example.com", self.run, self.generation)
    }

    fn named(&self, name: &str, mut object: Value) -> Value {
        object["metadata"]["name"] = json!(name);
        object["metadata"]["labels"] = self.labels();
        object
    }

    /// `pintle-load clean` looks for the first one.
    fn labels(&self) -> Value {
        json!({
            "app.kubernetes.io/managed-by": "pintle-load",
            RUN_LABEL: self.run,
            GENERATION_LABEL: self.generation,
        })
    }
}

/// Patch that changes the schema of a CRD.
pub(super) fn schema_patch(round: u64) -> Value {
    let path = "/spec/versions/0/schema/openAPIV3Schema/description";
    json!([{"op": "add", "path": path, "value": format!("Round {round:010}")}])
}

/// Patch that changes all fields that the large CRD adds.
pub(super) fn widget_patch(round: u64) -> Value {
    let field = |field| (format!("field{field}"), json!(format!("{round:010}-{field}")));
    json!({"spec": (0..FIELDS).map(field).collect::<Map<_, _>>()})
}

fn config_map_rules() -> Value {
    json!([{"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"]}])
}

fn manifest(json: &str) -> Value {
    serde_json::from_str(json).expect("manifests are valid JSON")
}
