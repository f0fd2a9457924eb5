//! The author of an admission policy or binding must be allowed to read its parameters.

use super::{Cluster, assert_fails, assert_succeeds};
use crate::fixtures::{rule, with};
use pintle_tests::Planned;
use serde_json::{Value as Json, json};

const GROUP: &str = "admissionregistration.k8s.io";
/// `bob` in messages.
const USER: &str = "&{bob 2 [dev system:authenticated] map[]}";

/// The validating or the mutating kinds.
struct Kinds {
    prefix: &'static str,
    /// Required fields of a policy, and of a binding.
    policy_spec: fn() -> Json,
    binding_spec: fn() -> Json,
}

const VALIDATING: Kinds = Kinds {
    prefix: "Validating",
    policy_spec: || json!({"validations": [{"expression": "true"}]}),
    binding_spec: || json!({"validationActions": ["Deny"]}),
};
const MUTATING: Kinds = Kinds {
    prefix: "Mutating",
    policy_spec: || {
        let mutation =
            json!({"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": "Object{}"}});
        json!({"reinvocationPolicy": "Never", "mutations": [mutation]})
    },
    binding_spec: || json!({}),
};

impl Kinds {
    fn policies(&self) -> String {
        format!("/apis/{GROUP}/v1/{}admissionpolicies", self.prefix.to_lowercase())
    }

    fn bindings(&self) -> String {
        format!("/apis/{GROUP}/v1/{}admissionpolicybindings", self.prefix.to_lowercase())
    }

    fn policy(&self, name: &str, api_version: &str, kind: &str) -> Json {
        let mut spec = (self.policy_spec)();
        let rule = json!({
            "apiGroups": ["none"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["none"],
        });
        spec["matchConstraints"] = json!({"resourceRules": [rule]});
        spec["paramKind"] = json!({"apiVersion": api_version, "kind": kind});
        self.object("AdmissionPolicy", name, spec)
    }

    fn binding(&self, name: &str, policy: &str, param_ref: &Json) -> Json {
        let mut spec = (self.binding_spec)();
        spec["policyName"] = json!(policy);
        spec["paramRef"] = with(json!({"parameterNotFoundAction": "Allow"}), param_ref);
        self.object("AdmissionPolicyBinding", name, spec)
    }

    fn object(&self, suffix: &str, name: &str, spec: Json) -> Json {
        let kind = format!("{}{suffix}", self.prefix);
        json!({"apiVersion": format!("{GROUP}/v1"), "kind": kind, "metadata": {"name": name}, "spec": spec})
    }

    /// Error of a binding whose parameter `bob` may not read.
    fn param_ref_error(&self, verb: &str) -> String {
        let subject = match self.prefix {
            "Validating" => format!("user {USER} does not have \"{verb}\""),
            _ => format!("user {verb} does not have \"{USER}\""),
        };
        format!("spec.paramRef: Forbidden: {subject} permission on the object referenced by paramRef")
    }
}

async fn start() -> Cluster {
    let cluster = Cluster::start(&[]).await;
    cluster.grant(&rule("*", GROUP, "*", "")).await;
    cluster
}

/// Request lines that create the object `new`, or replace the object `old`, each with that name.
fn writes(collection: &str) -> [(String, &'static str); 5] {
    [
        (format!("POST {collection}"), "new"),
        (format!("APPLY {collection}/new"), "new"),
        (format!("PUT {collection}/old"), "old"),
        (format!("PATCH {collection}/old"), "old"),
        (format!("APPLY {collection}/old"), "old"),
    ]
}

/// The object with the resourceVersion of the object `old`, if the request needs one.
async fn versioned(cluster: &Cluster, line: &str, mut object: Json) -> Json {
    if let Some(path) = line.strip_prefix("PUT ") {
        let stored = cluster.server.get(path).await.json();
        object["metadata"]["resourceVersion"] = json!(stored.text_at(&["metadata", "resourceVersion"]));
    }
    object
}

#[tokio::test]
async fn param_kind_needs_the_right_to_get_all_its_objects() {
    let cluster = start().await;
    cluster.grant(&rule("get", "", "configmaps", "")).await;
    cluster.grant_to("bob", "default", &rule("get", "", "secrets", "")).await;
    let error = format!(
        "is invalid: spec.paramKind: Forbidden: user {USER} must have \"get\" permission on all objects of the \
         referenced paramKind (kind=Secret, apiVersion=v1)"
    );

    for kinds in [VALIDATING, MUTATING] {
        let policies = kinds.policies();
        let create = format!("POST {policies}");
        assert_succeeds(&cluster.as_bob(&create, &kinds.policy("old", "v1", "ConfigMap")).await);
        for (line, name) in writes(&policies) {
            let policy = versioned(&cluster, &line, kinds.policy(name, "v1", "Secret")).await;
            assert_fails(&cluster.as_bob(&line, &policy).await, 422, &error);
            assert_eq!(cluster.denied_checks(), ["get /v1 secrets/ */*"], "{line}");
        }

        assert_eq!(cluster.as_bob(&create, &kinds.policy("new", "a.test/v2", "Unknown")).await.status, 422);
        assert_eq!(cluster.denied_checks(), ["get a.test/v2 */ */*"]);

        // An invalid policy only gets the errors of validation.
        let invalid = cluster.as_bob(&create, &kinds.policy("New", "v1", "Secret")).await;
        assert!(invalid.status == 422 && !invalid.text().contains("Forbidden"), "{}", invalid.text());

        // An unchanged kind is not checked again.
        cluster.as_admin(&create, &kinds.policy("secrets", "v1", "Secret")).await;
        let label = r#"{"metadata":{"labels":{"a":"b"}}}"#;
        assert_succeeds(&cluster.as_bob(&format!("PATCH {policies}/secrets"), label).await);
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn param_ref_needs_the_right_to_read_its_objects() {
    let cluster = start().await;
    cluster.grant_to("bob", "default", &rule("get", "", "secrets", "mine")).await;
    let mine = &json!({"namespace": "default", "name": "mine"});
    let other = &json!({"namespace": "default", "name": "other"});
    let without_namespace = &json!({"name": "mine"});
    let by_selector = &json!({"namespace": "a", "selector": {}});

    for kinds in [VALIDATING, MUTATING] {
        let create_policy = format!("POST {}", kinds.policies());
        cluster.as_admin(&create_policy, &kinds.policy("p", "v1", "Secret")).await;
        cluster.as_admin(&create_policy, &kinds.policy("unknown", "a.test/v2", "Unknown")).await;
        let bindings = kinds.bindings();
        let create = format!("POST {bindings}");
        assert_succeeds(&cluster.as_bob(&create, &kinds.binding("old", "p", mine)).await);

        for (line, name) in writes(&bindings) {
            let binding = versioned(&cluster, &line, kinds.binding(name, "p", other)).await;
            assert_fails(&cluster.as_bob(&line, &binding).await, 422, &kinds.param_ref_error("get"));
            assert_eq!(cluster.denied_checks(), ["get /v1 secrets/ default/other"], "{line}");
        }

        let unknown = |step: &str| {
            format!(
                "unable to {step} to determine minimum required permissions and user {USER} does not have \"get\" \
                 permission for all groups, versions and resources"
            )
        };
        for (policy, param_ref, check, error) in [
            ("p", without_namespace, "get /v1 secrets/ /mine", kinds.param_ref_error("get")),
            ("p", by_selector, "list /v1 secrets/ a/", kinds.param_ref_error("list")),
            ("missing", mine, "get */* */ default/mine", unknown("get policy missing")),
            (
                "unknown",
                mine,
                "get a.test/v2 */ default/mine",
                unknown("resolve paramKind &{a.test/v2 Unknown}"),
            ),
        ] {
            let binding = kinds.binding("new", policy, param_ref);
            assert_fails(&cluster.as_bob(&create, &binding).await, 422, &error);
            assert_eq!(cluster.denied_checks(), [check]);
        }

        // An unchanged reference is checked again.
        cluster.as_admin(&create, &kinds.binding("other", "p", other)).await;
        let label = r#"{"metadata":{"labels":{"a":"b"}}}"#;
        let patched = cluster.as_bob(&format!("PATCH {bindings}/other"), label).await;
        assert_fails(&patched, 422, &kinds.param_ref_error("get"));
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn parameters_are_rejected_while_an_authorizer_fails() {
    let cluster = start().await;
    cluster.webhook.plan(&[Planned::Body(200, "[]".to_owned())]);
    let failure = "the response of the webhook is not a SubjectAccessReview";

    let policy = VALIDATING.policy("p", "v1", "Secret");
    let reply = cluster.as_bob(&format!("POST {}", VALIDATING.policies()), &policy).await;
    assert_fails(&reply, 422, &format!("spec.paramKind: Forbidden: {failure}"));

    for (kinds, prefix) in [(VALIDATING, "failed to authorize request: "), (MUTATING, "")] {
        let binding = kinds.binding("b", "p", &json!({"name": "a"}));
        let reply = cluster.as_bob(&format!("POST {}", kinds.bindings()), &binding).await;
        assert_fails(&reply, 422, &format!("spec.paramRef: Forbidden: {prefix}{failure}"));
    }
    cluster.server.stop().await;
}
