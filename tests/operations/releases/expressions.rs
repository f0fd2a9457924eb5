//! Policies, match conditions, CRD rules and device selectors that an earlier release has stored decide requests as
//! they did, and their objects can still be updated.

use super::releases;
use crate::support::CONFIG_MAPS;
use pintle_storage::{Op, Storage, Txn};
use pintle_tests::{Apiserver, Cluster, Directory, Protocol, member, released};
use serde_json::{Value, json};

/// Expressions that are true, and that a release has accepted although a later one rejects them. When a check becomes
/// stricter, add an example.
const NO_LONGER_ACCEPTED: [&str; 4] = [
    // Up to f0955a3.
    "'%s'.format([[?optional.of(1)]]) != ''",
    // Only in 5110098.
    "true || dyn([1])[b'a'] == 1",
    "true || 'a'.matches(string('('))",
    "true || int(dyn([1])) == 1",
];
const ACCEPTED: &str = "[1, 2].sum() == 3 && '%s'.format([[1]]) == '[1]'";

const ADMISSION: &str = "admissionregistration.k8s.io";
const CRDS: &str = "apiextensions.k8s.io/customresourcedefinitions";
const NEW_LABEL: &str = r#"{"metadata":{"labels":{"updated":"true"}}}"#;

/// Object with an expression, and requests that depend on it.
struct Case {
    collection: String,
    key: String,
    object: Value,
    /// Path, body and status code of each create.
    creates: Vec<(String, Value, u16)>,
}

impl Case {
    /// `prefix` is that of the keys in storage, and ends with the plural.
    fn new(group: &str, kind: &str, prefix: &str, name: &str, mut object: Value) -> Case {
        object["apiVersion"] = json!(format!("{group}/v1"));
        object["kind"] = json!(kind);
        object["metadata"] = json!({"name": name, "uid": name});

        let plural = prefix.rsplit('/').next().unwrap();
        let (collection, key) = if kind == "ResourceClaimTemplate" {
            object["metadata"]["namespace"] = json!("default");
            (format!("namespaces/default/{plural}"), format!("{prefix}/default/{name}"))
        } else {
            (plural.to_owned(), format!("{prefix}/{name}"))
        };
        Case { collection: format!("/apis/{group}/v1/{collection}"), key, object, creates: Vec::new() }
    }

    fn path(&self) -> String {
        format!("{}/{}", self.collection, self.object["metadata"]["name"].as_str().unwrap())
    }
}

/// A case for each place of an expression. The requests of each have a label that begins with `name`.
fn cases(name: &str, expression: &str) -> Vec<Case> {
    let rules = json!([{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}]);
    let labels = |place: &str| json!({"case": format!("{name}-{place}")});
    let create = |place: &str, name: &str, status: u16| {
        (CONFIG_MAPS.to_owned(), json!({"metadata": {"name": name, "labels": labels(place)}}), status)
    };

    let spec = json!({"spec": {
        "matchConstraints": {"resourceRules": rules, "objectSelector": {"matchLabels": labels("policy")}},
        "variables": [{"name": "holds", "expression": expression}],
        "validations": [{"expression": "variables.holds && object.metadata.name == 'good'"}],
    }});
    let mut policy =
        Case::new(ADMISSION, "ValidatingAdmissionPolicy", "validatingadmissionpolicies", name, spec);
    policy.creates = vec![create("policy", "bad", 422), create("policy", "good", 201)];

    // Its condition is false, so it is never called.
    let webhooks = json!({"webhooks": [{
        "name": "a.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"], "rules": rules,
        "clientConfig": {"service": {"namespace": "default", "name": "absent"}},
        "objectSelector": {"matchLabels": labels("webhook")},
        "matchConditions": [{"name": "never", "expression": format!("!({expression})")}],
    }]});
    let mut webhook =
        Case::new(ADMISSION, "MutatingWebhookConfiguration", "mutatingwebhookconfigurations", name, webhooks);
    webhook.creates = vec![create("webhook", "good", 201)];

    let selectors = json!([{"cel": {"expression": expression}}]);
    let request = json!({"name": "a", "exactly": {"deviceClassName": "a", "selectors": selectors}});
    let class = json!({"spec": {"selectors": selectors}});
    let template = json!({"spec": {"spec": {"devices": {"requests": [request]}}}});

    vec![
        policy,
        webhook,
        crd(name, &format!("({expression}) && self.metadata.name == 'good'")),
        Case::new("resource.k8s.io", "DeviceClass", "deviceclasses", name, class),
        Case::new("resource.k8s.io", "ResourceClaimTemplate", "resourceclaimtemplates", name, template),
    ]
}

/// CRD with a rule that only an object named `good` passes.
fn crd(name: &str, rule: &str) -> Case {
    let group = format!("{name}.example.com");
    let list = json!({"type": "array", "items": {"type": "integer"}});
    let schema =
        json!({"type": "object", "properties": {"list": list}, "x-kubernetes-validations": [{"rule": rule}]});
    let spec = json!({"spec": {
        "group": group, "scope": "Cluster", "names": {"plural": "tabs", "kind": "Tab"},
        "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
    }});

    let mut case =
        Case::new("apiextensions.k8s.io", "CustomResourceDefinition", CRDS, &format!("tabs.{group}"), spec);
    for (name, status) in [("bad", 422), ("good", 201)] {
        let object = json!({"apiVersion": format!("{group}/v1"), "kind": "Tab", "metadata": {"name": name}});
        case.creates.push((format!("/apis/{group}/v1/tabs"), object, status));
    }
    case
}

fn all_cases() -> Vec<Case> {
    let expressions = NO_LONGER_ACCEPTED.into_iter().chain([ACCEPTED]).enumerate();
    expressions.flat_map(|(number, expression)| cases(&format!("case{number}"), expression)).collect()
}

/// Binds the policies, and sends the requests of all cases.
async fn check(cluster: &mut Cluster, cases: &[Case], server: &str) {
    for case in cases {
        let name = &case.object["metadata"]["name"];
        if case.object["kind"] == "ValidatingAdmissionPolicy" {
            let spec = json!({"policyName": name, "validationActions": ["Deny"]});
            let binding = json!({"metadata": {"generateName": "b"}, "spec": spec});
            cluster
                .ok("POST", &format!("/apis/{ADMISSION}/v1/validatingadmissionpolicybindings"), &binding)
                .await;
        }

        for (path, body, status) in &case.creates {
            cluster.server.until(path, 200).await;
            let reply = cluster.send("POST", &format!("{path}?dryRun=All"), body).await;
            assert_eq!(reply.status, *status, "{server}: {}: {}", case.path(), reply.text());
        }

        let reply = cluster.send("PATCH", &format!("{}?dryRun=All", case.path()), NEW_LABEL).await;
        assert_eq!(reply.status, 200, "{server}: {}", reply.text());
    }
}

/// Needs no program of a release.
#[tokio::test]
async fn stricter_checks_apply_only_to_new_expressions() {
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;

    let mut stored = all_cases();
    let too_expensive =
        "self.?list.orValue([]).all(a, self.list.all(b, a == b)) && self.metadata.name == 'good'";
    stored.push(crd("expensive", too_expensive));
    for case in &stored {
        let put = Op::put(format!("/registry/{}", case.key), case.object.to_string());
        storage.storage().txn(Txn::new().then(put)).await.unwrap();
    }

    let mut cluster = Cluster::start_with(&[&storage.etcd_servers()]).await;
    check(&mut cluster, &stored, "stored").await;

    for case in NO_LONGER_ACCEPTED.into_iter().flat_map(|expression| cases("new", expression)) {
        // The scheduler, and not the API server, computes the constants of a selector.
        if !case.collection.contains("resource.k8s.io") {
            cluster.error(422, "POST", &case.collection, &case.object).await;
        }
    }
}

mod long {
    use super::*;

    #[tokio::test]
    async fn what_each_release_has_stored_still_works() {
        // The first release has neither admission nor CRDs.
        for release in releases().into_iter().filter(|release| release != "82dc5ff") {
            let directory = Directory::new();
            let Some(program) = released(&release, &directory) else { continue };
            let (storage, _member) = member::start_single(&directory).await;

            let server = Apiserver::start_program(&program, &[&storage.etcd_servers()]);
            server.until("/readyz", 200).await;
            let mut old = Cluster { client: server.connect(Protocol::H2).await, server };

            let mut stored = Vec::new();
            for case in all_cases() {
                if old.status("POST", &case.collection, &case.object).await == 201 {
                    stored.push(case);
                }
            }
            assert!(stored.len() >= cases("any", ACCEPTED).len(), "{release} has stored too little");
            check(&mut old, &stored, &release).await;
            drop(old);

            let mut new = Cluster::start_with(&[&storage.etcd_servers()]).await;
            check(&mut new, &stored, &format!("after {release}")).await;
        }
    }
}
