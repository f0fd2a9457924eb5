//! Paths, media types and objects that the tests of several modules use.

use pintle_catalog::catalog;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{GroupVersion, ObjectMut, Value, base64};
use pintle_schema::resource::{Resource, Scope, Version};
use pintle_tests::{Cluster, Directory};
use serde_json::{Value as Json, json};

pub(crate) const ADMISSION: &str = "/apis/admissionregistration.k8s.io/v1";
pub(crate) const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";

pub(crate) const API_SERVICES: &str = "/apis/apiregistration.k8s.io/v1/apiservices";
pub(crate) const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
pub(crate) const NAMESPACES: &str = "/api/v1/namespaces";
pub(crate) const WEBHOOKS: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";

pub(crate) const CLAIMS: &str = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";
pub(crate) const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
pub(crate) const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";
pub(crate) const PODS: &str = "/api/v1/namespaces/default/pods";
pub(crate) const QUOTAS: &str = "/api/v1/namespaces/default/resourcequotas";
pub(crate) const SECRETS: &str = "/api/v1/namespaces/default/secrets";
pub(crate) const SERVICES: &str = "/api/v1/namespaces/default/services";
pub(crate) const SERVICE_ACCOUNTS: &str = "/api/v1/namespaces/default/serviceaccounts";

pub(crate) const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
pub(crate) const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";

/// Placeholder in a document for the text of [`with_raw`].
pub(crate) const RAW: &str = "$RAW";

/// `base`, with the members of `more` in place of its own.
pub(crate) fn with(mut base: Json, more: &Json) -> Json {
    base.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    base
}

/// Text of a document with `raw` in place of [`RAW`]. Unlike a `Json`, `raw` keeps its bytes and may have any depth.
pub(crate) fn with_raw(document: &Json, raw: &str) -> String {
    document.to_string().replace(&format!("\"{RAW}\""), raw)
}

/// The same document, in the type that the server uses.
pub(crate) fn to_meta(document: &Json) -> Value {
    parse(document.to_string().as_bytes()).unwrap()
}

/// JSON as the server prints it.
pub(crate) fn json_text(document: &Value) -> String {
    String::from_utf8(to_json(document)).unwrap()
}

/// First of the `status.conditions` of an object that has this value in a field.
pub(crate) fn find_condition<'a>(object: &'a Value, field: &str, value: &str) -> Option<&'a Value> {
    object.items_at(&["status", "conditions"]).iter().find(|condition| condition.text_at(&[field]) == value)
}

/// Object of any kind with nothing but a name.
pub(crate) fn named(name: &str) -> String {
    json!({"metadata": {"name": name}}).to_string()
}

/// Pod with the container `app`.
pub(crate) fn plain_pod(name: &str) -> String {
    json!({"metadata": {"name": name}, "spec": pod_spec()}).to_string()
}

pub(crate) fn pod_spec() -> Json {
    json!({"containers": [{"name": "app", "image": "app:1"}]})
}

/// RBAC rule with these values, which are separated by commas. Without `names` it is for all objects.
pub(crate) fn rule(verbs: &str, groups: &str, resources: &str, names: &str) -> Json {
    let list = |values: &str| -> Json { values.split(',').collect() };
    let names = if names.is_empty() { json!([]) } else { list(names) };
    json!({"verbs": list(verbs), "apiGroups": list(groups), "resources": list(resources), "resourceNames": names})
}

/// Role or ClusterRole with one rule.
pub(crate) fn role(name: &str, rule: &Json) -> Json {
    json!({"metadata": {"name": name}, "rules": [rule]})
}

/// RoleBinding or ClusterRoleBinding for one user.
pub(crate) fn role_binding(name: &str, role_kind: &str, role: &str, user: &str) -> Json {
    let subjects = json!([{"kind": "User", "name": user}]);
    json!({"metadata": {"name": name}, "roleRef": {"kind": role_kind, "name": role}, "subjects": subjects})
}

/// Creates the ClusterRole `name` with these rules, and binds it to a user.
pub(crate) async fn grant(cluster: &mut Cluster, name: &str, user: &str, rules: Json) {
    let role = json!({"metadata": {"name": name}, "rules": rules});
    cluster.ok("POST", &format!("{RBAC}/clusterroles"), &role).await;
    let binding = role_binding(name, "ClusterRole", name, user);
    cluster.ok("POST", &format!("{RBAC}/clusterrolebindings"), &binding).await;
}

/// Rule of a webhook or an admission policy for one operation on a resource of the core group.
pub(crate) fn core_rule(operation: &str, resource: &str) -> Json {
    json!({"apiGroups": [""], "apiVersions": ["v1"], "operations": [operation], "resources": [resource]})
}

/// Webhook `a.example.com` for the creates of a core resource, with the members of `more`.
pub(crate) fn webhook_for(resource: &str, more: &Json) -> Json {
    let rules = [core_rule("CREATE", resource)];
    let webhook = json!({
        "name": "a.example.com", "rules": rules, "sideEffects": "None", "admissionReviewVersions": ["v1"],
    });
    with(webhook, more)
}

/// Mutating or validating configuration with one webhook.
pub(crate) fn webhook_configuration(name: &str, webhook: Json) -> Json {
    json!({"metadata": {"name": name}, "webhooks": [webhook]})
}

/// `ca.crt` in a directory, as the value of a `caBundle`.
pub(crate) fn ca_bundle(directory: &Directory) -> String {
    base64::encode(&std::fs::read(directory.path().join("ca.crt")).unwrap())
}

/// Schema that allows any object.
pub(crate) fn open_schema() -> Json {
    json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}

/// Served version of a CRD. Objects are stored in v1.
pub(crate) fn crd_version(name: &str, schema: &Json) -> Json {
    json!({"name": name, "served": true, "storage": name == "v1", "schema": {"openAPIV3Schema": schema}})
}

/// CRD of `PLURAL.example.com` with the version v1.
pub(crate) fn crd_with_schema(plural: &str, scope: &str, kind: &str, schema: &Json) -> Json {
    crd_with_versions(plural, scope, kind, &[crd_version("v1", schema)])
}

/// CRD of `PLURAL.example.com` with these versions.
pub(crate) fn crd_with_versions(plural: &str, scope: &str, kind: &str, versions: &[Json]) -> Json {
    let names = json!({"plural": plural, "kind": kind});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.example.com")},
        "spec": {"group": "example.com", "scope": scope, "names": names, "versions": versions},
    })
}

/// `spec.conversion` of a CRD that has a webhook.
pub(crate) fn webhook_conversion(client_config: &Json) -> Json {
    let webhook = json!({"conversionReviewVersions": ["v1"], "clientConfig": client_config});
    json!({"strategy": "Webhook", "webhook": webhook})
}

/// Valid object of a built-in resource, from an entry of `recordings::examples`.
pub(crate) struct Example {
    pub(crate) resource: &'static Resource,
    pub(crate) version: &'static Version,
    pub(crate) object: Value,
    /// Path of its collection; the namespace is `ns1`.
    pub(crate) collection: String,
}

impl Example {
    pub(crate) fn new(entry: &Value) -> Example {
        let (group_version, plural) = entry.text_at(&["resource"]).rsplit_once('/').unwrap();
        let group_version = GroupVersion::parse(group_version).unwrap();
        let mut resources = catalog().resources().iter();
        let resource =
            resources.find(|known| known.group == group_version.group && known.names.plural == plural);
        let resource = resource.unwrap();
        let version = resource.version(&group_version.version).unwrap();

        let mut object = entry["object"].clone();
        object.set_group_version_kind(&version.kind);
        Example { resource, version, object, collection: collection_path(resource, version, "ns1") }
    }
}

/// Path of the objects of a resource, in this namespace unless they are cluster-scoped.
pub(crate) fn collection_path(resource: &Resource, version: &Version, namespace: &str) -> String {
    let root = if resource.group.is_empty() { "/api" } else { "/apis" };
    let scope =
        if resource.scope == Scope::Namespaced { format!("/namespaces/{namespace}") } else { String::new() };
    format!("{root}/{}{scope}/{}", version.kind.api_version(), resource.names.plural)
}
