//! Checks in request handlers, admission plugins and expressions.

use super::{Cluster, assert_fails, assert_succeeds};
use crate::fixtures::{CONFIG_MAPS, PODS, core_rule, rule};
use pintle_tests::TOKEN;
use serde_json::{Value as Json, json};

#[tokio::test]
async fn update_and_apply_need_the_verb_create_for_a_new_object() {
    let cluster = Cluster::start(&[]).await;
    cluster.grant(&rule("update,patch", "coordination.k8s.io", "leases", "")).await;
    let write = async |method: &str, name: &str| {
        let line = format!("{method} /apis/coordination.k8s.io/v1/namespaces/default/leases/{name}");
        let lease =
            json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": name}});
        cluster.as_bob(&line, &lease).await
    };

    for (method, name) in [("PUT", "a"), ("APPLY", "b")] {
        let error = "cannot create resource \"leases\" in API group \"coordination.k8s.io\" in the namespace \"default\"";
        assert_fails(&write(method, name).await, 403, error);
        let check = format!("create coordination.k8s.io/v1 leases/ default/{name}");
        assert_eq!(cluster.denied_checks(), [check]);

        cluster.grant(&rule("create", "coordination.k8s.io", "leases", name)).await;
        assert_succeeds(&write(method, name).await);
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn streams_need_the_verb_create() {
    let cluster = Cluster::start(&[]).await;
    for subresource in ["exec", "attach", "portforward"] {
        let resource = format!("pods/{subresource}");
        let line = format!("GET {PODS}/p/{subresource}?command=id&stdout=true&ports=1");
        cluster.grant(&rule("get", "", &resource, "")).await;
        assert_fails(&cluster.as_bob(&line, "").await, 403, "pods \"p\" is forbidden: ");
        assert_eq!(cluster.denied_checks(), [format!("create /v1 {resource} default/p")]);

        cluster.grant(&rule("create", "", &resource, "")).await;
        assert_fails(&cluster.as_bob(&line, "").await, 404, "pods \"p\" not found");
    }
    cluster.server.stop().await;
}

#[tokio::test]
async fn owners_need_the_rights_to_delete_and_to_finalize() {
    let cluster = Cluster::start(&["--enable-admission-plugins=OwnerReferencesPermissionEnforcement"]).await;
    cluster.grant(&rule("patch", "", "configmaps", "")).await;
    cluster.as_admin(&format!("POST {CONFIG_MAPS}"), r#"{"metadata":{"name":"c"}}"#).await;
    let line = format!("PATCH {CONFIG_MAPS}/c");
    let owners = r#"{"metadata":{"ownerReferences":[
        {"apiVersion":"apps/v1","kind":"Deployment","name":"d","uid":"1","blockOwnerDeletion":true},
        {"apiVersion":"v1","kind":"Node","name":"n","uid":"2","blockOwnerDeletion":true}]}}"#;
    let anything = "update */* */finalizers /*";

    for (checks, rule) in [
        (&["delete /v1 configmaps/ default/c"][..], rule("delete", "", "configmaps", "c")),
        (
            &[anything, "update apps/v1 deployments/finalizers default/d"],
            rule("update", "apps", "deployments/finalizers", "d"),
        ),
        (&[anything, "update /v1 nodes/finalizers /n"], rule("update", "", "nodes/finalizers", "n")),
    ] {
        assert_eq!(cluster.as_bob(&line, owners).await.status, 403);
        assert_eq!(cluster.denied_checks(), checks);
        cluster.grant(&rule).await;
    }
    assert_succeeds(&cluster.as_bob(&line, owners).await);
    cluster.server.stop().await;
}

#[tokio::test]
async fn expressions_ask_the_authorizers() {
    let cluster = Cluster::start(&[]).await;
    cluster.grant(&rule("create", "", "configmaps", "")).await;

    let expression = "authorizer.requestResource.check('own').allowed() || \
        authorizer.group('apps').resource('deployments').subresource('scale').namespace('a').name('b')\
        .check('get').allowed()";
    let spec = json!({
        "validations": [{"expression": expression, "message": "no"}],
        "matchConstraints": {"resourceRules": [core_rule("CREATE", "configmaps")]},
    });
    let policy = json!({"metadata": {"name": "p"}, "spec": spec});
    let binding = r#"{"metadata":{"name":"p"},"spec":{"policyName":"p","validationActions":["Deny"]}}"#;
    let create = "POST /apis/admissionregistration.k8s.io/v1/validatingadmission";
    cluster.as_admin(&format!("{create}policies"), &policy).await;
    cluster.as_admin(&format!("{create}policybindings"), binding).await;

    let line = format!("POST {CONFIG_MAPS}?dryRun=All");
    let config_map = r#"{"metadata":{"name":"c"}}"#;
    assert_fails(&cluster.as_bob(&line, config_map).await, 422, "denied request: no");
    assert_eq!(cluster.denied_checks(), ["own /* configmaps/ default/c", "get apps/* deployments/scale a/b"]);

    cluster.grant(&rule("get", "apps", "deployments/scale", "b")).await;
    assert_succeeds(&cluster.as_bob(&line, config_map).await);
    cluster.server.stop().await;
}

#[tokio::test]
async fn access_reviews_ask_the_authorizers() {
    let cluster = Cluster::start(&[]).await;
    let attributes = json!({"verb": "get", "resource": "pods", "namespace": "default", "name": "p"});
    let of_bob = json!({"spec": {"resourceAttributes": attributes, "user": "bob"}});
    let reviews = [
        (TOKEN, "subjectaccessreviews", of_bob.clone()),
        (TOKEN, "namespaces/default/localsubjectaccessreviews", of_bob),
        (super::BOB, "selfsubjectaccessreviews", json!({"spec": {"resourceAttributes": attributes}})),
    ];
    let is_allowed = async |(token, path, review): &(&str, &str, Json)| {
        let line = format!("POST /apis/authorization.k8s.io/v1/{path}");
        cluster.send(&[("authorization", token)], &line, review).await.json()["status"]["allowed"].as_bool()
    };

    for review in &reviews {
        assert_eq!(is_allowed(review).await, Some(false));
        assert_eq!(cluster.denied_checks(), ["get /* pods/ default/p"]);
    }

    cluster.grant(&rule("get", "", "pods", "p")).await;
    for review in &reviews {
        assert_eq!(is_allowed(review).await, Some(true));
    }
    cluster.server.stop().await;
}

/// The feature gate AllowUnsafeMalformedObjectDeletion is off, so for a readable object the option has no effect and
/// needs no verb.
#[tokio::test]
async fn unsafe_deletion_does_not_skip_finalizers() {
    let cluster = Cluster::start(&[]).await;
    cluster.grant(&rule("delete", "", "configmaps", "")).await;
    let config_map = json!({"metadata": {"name": "c", "finalizers": ["a.test/f"]}});
    cluster.as_admin(&format!("POST {CONFIG_MAPS}"), &config_map).await;

    let options = r#"{"ignoreStoreReadErrorWithClusterBreakingPotential":true}"#;
    assert_succeeds(&cluster.as_bob(&format!("DELETE {CONFIG_MAPS}/c"), options).await);
    assert_eq!(cluster.denied_checks(), [""; 0]);
    cluster.as_admin(&format!("GET {CONFIG_MAPS}/c"), "").await;
    cluster.server.stop().await;
}
