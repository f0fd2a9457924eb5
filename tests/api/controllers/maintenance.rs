//! The small controllers: counts of quotas, expiry, protection of volumes, type checking, and Secrets with tokens.

use super::{NO_FINALIZERS, create, managers, start};
use crate::fixtures::{PODS, QUOTAS, SECRETS, SERVICE_ACCOUNTS, core_rule, named, pod_spec, with};
use futures_util::future::join_all;
use pintle_meta::{Object, Value, base64};
use pintle_storage::{Op, Storage, Txn};
use pintle_tests::{Cluster, Directory, Protocol, issue, member};
use serde_json::{Value as Json, json};

#[tokio::test]
async fn quota_is_counted_and_falls_when_pods_end_or_are_deleted() {
    let mut cluster = start().await;
    let spec = json!({"containers": [{"name": "app", "image": "app:1", "resources": {"requests": {"cpu": "300m"}}}]});
    for name in ["a", "b"] {
        create(&mut cluster, PODS, json!({"name": name}), spec.clone()).await;
    }
    let hard = json!({"hard": {"cpu": "1", "count/pods": "5"}});
    create(&mut cluster, QUOTAS, json!({"name": "q"}), hard).await;

    for (method, path, body, expected) in [
        ("GET", "a", "", ["600m", "2"]),
        ("PATCH", "a/status", r#"{"status":{"phase":"Failed"}}"#, ["300m", "2"]),
        ("DELETE", "b", "", ["0", "1"]),
    ] {
        cluster.ok(method, &format!("{PODS}/{path}"), body).await;
        let is_counted = |quota: &Value| {
            ["cpu", "count/pods"].map(|name| quota.text_at(&["status", "used", name])) == expected
        };
        cluster.until(&format!("{QUOTAS}/q"), is_counted).await;
    }
}

#[tokio::test]
async fn only_a_change_that_can_alter_its_usage_counts_a_quota_again() {
    let mut cluster = start().await;
    create(&mut cluster, PODS, json!({"name": "a"}), pod_spec()).await;
    for name in ["first", "second"] {
        cluster.ok("POST", SECRETS, &named(name)).await;
    }
    let is_used = |name: &'static str, used: &'static str| {
        move |quota: &Value| quota.text_at(&["status", "used", name]) == used
    };

    let [pods, secrets] = ["pods", "secrets"].map(|name| format!("{QUOTAS}/{name}"));
    let running = json!({"hard": {"pods": "9"}, "scopes": ["NotTerminating"]});
    create(&mut cluster, QUOTAS, json!({"name": "pods"}), running).await;
    create(&mut cluster, QUOTAS, json!({"name": "secrets"}), json!({"hard": {"secrets": "9"}})).await;
    cluster.until(&pods, is_used("pods", "1")).await;
    cluster.until(&secrets, is_used("secrets", "2")).await;
    // The counts that the start of the controller has caused are over after this one.
    cluster.ok("DELETE", &format!("{SECRETS}/first"), "").await;
    cluster.until(&secrets, is_used("secrets", "1")).await;

    // A count would correct this.
    cluster.ok("PATCH", &format!("{pods}/status"), r#"{"status":{"used":{"pods":"7"}}}"#).await;
    cluster.ok("PATCH", &format!("{PODS}/a"), r#"{"metadata":{"labels":{"a":"b"}}}"#).await;
    cluster.ok("PATCH", &format!("{PODS}/a/status"), r#"{"status":{"phase":"Running"}}"#).await;
    cluster.ok("DELETE", &format!("{SECRETS}/second"), "").await;
    cluster.until(&secrets, is_used("secrets", "0")).await;
    assert_eq!(cluster.ok("GET", &pods, "").await.text_at(&["status", "used", "pods"]), "7");

    cluster.ok("PATCH", &format!("{PODS}/a"), r#"{"spec":{"activeDeadlineSeconds":99}}"#).await;
    cluster.until(&pods, is_used("pods", "0")).await;
}

#[tokio::test]
async fn damaged_device_class_does_not_stop_the_count_of_other_resources() {
    let directory = Directory::new();
    let (storage, _member) = member::start_single(&directory).await;
    storage.storage().txn(Txn::new().then(Op::put("/registry/deviceclasses/a", "damaged"))).await.unwrap();
    let mut cluster = Cluster::start_with(&["--controllers", &storage.etcd_servers()]).await;

    cluster.ok("POST", SECRETS, &named("a")).await;
    create(&mut cluster, QUOTAS, json!({"name": "q"}), json!({"hard": {"secrets": "9"}})).await;
    cluster
        .until(&format!("{QUOTAS}/q"), |quota: &Value| quota.text_at(&["status", "used", "secrets"]) == "1")
        .await;
}

#[tokio::test]
async fn recounts_during_creates_never_let_a_limit_be_passed() {
    const LIMIT: usize = 20;
    let mut cluster = start().await;
    create(&mut cluster, QUOTAS, json!({"name": "q"}), json!({"hard": {"secrets": LIMIT.to_string()}})).await;
    let quota = format!("{QUOTAS}/q");
    cluster.until(&quota, |found| found.text_at(&["status", "used", "secrets"]) == "0").await;

    let server = &cluster.server;
    let client = |client: usize| async move {
        let mut connection = server.connect(Protocol::H2).await;
        let mut created = 0;
        while created < 15 {
            let name = format!("s-{client}-{created}");
            if connection.send_as_admin("POST", SECRETS, &named(&name)).await.status != 201 {
                continue;
            }
            created += 1;

            let listed = connection.send_as_admin("GET", SECRETS, "").await;
            assert!(listed.text().matches(r#""uid""#).count() <= LIMIT);
            // Two stay, so that the limit is reached.
            if created > 2 {
                connection.send_as_admin("DELETE", &format!("{SECRETS}/{name}"), "").await;
            }
        }
    };
    join_all((0..8).map(client)).await;
    cluster.until(&quota, |found| found.text_at(&["status", "used", "secrets"]) == "16").await;
}

#[tokio::test]
async fn finished_jobs_and_bootstrap_tokens_expire() {
    let mut cluster = start().await;
    let jobs = "/apis/batch/v1/namespaces/default/jobs";
    let secrets = "/api/v1/namespaces/kube-system/secrets";
    let past = "2020-01-01T00:00:00Z";

    for (name, seconds, expiration) in [("kept", i32::MAX, "2999-01-01T00:00:00Z"), ("expired", 1, past)] {
        let template = json!({"spec": {"restartPolicy": "Never", "containers": pod_spec()["containers"]}});
        let spec = json!({"ttlSecondsAfterFinished": seconds, "template": template});
        create(&mut cluster, jobs, json!({"name": name}), spec).await;
        let conditions = ["FailureTarget", "Failed"]
            .map(|kind| json!({"type": kind, "status": "True", "lastTransitionTime": past}));
        let status = json!({"status": {"startTime": past, "conditions": conditions}});
        cluster.ok("PATCH", &format!("{jobs}/{name}/status"), &status).await;

        let data = json!({"expiration": base64::encode(expiration.as_bytes())});
        let token =
            json!({"metadata": {"name": name}, "type": "bootstrap.kubernetes.io/token", "data": data});
        cluster.ok("POST", secrets, &token).await;
    }

    for path in [jobs, secrets] {
        cluster.server.until(&format!("{path}/expired"), 404).await;
        assert_eq!(cluster.names(path).await, ["kept"]);
    }
}

#[tokio::test]
async fn claim_stays_while_a_pod_on_a_node_uses_it() {
    let mut cluster = start().await;
    let claims = "/api/v1/namespaces/default/persistentvolumeclaims";
    let volumes = json!([{"name": "v", "persistentVolumeClaim": {"claimName": "used"}}]);
    let spec = with(pod_spec(), &json!({"nodeName": "n", "volumes": volumes}));
    create(&mut cluster, PODS, json!({"name": "p"}), spec).await;

    for name in ["used", "unused"] {
        let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
        assert_eq!(create(&mut cluster, claims, json!({"name": name}), spec).await.finalizers().count(), 1);
        cluster.ok("DELETE", &format!("{claims}/{name}"), "").await;
    }
    cluster.server.until(&format!("{claims}/unused"), 404).await;
    assert_eq!(cluster.names(claims).await, ["used"]);

    // The Pod does not use a claim of that name in another namespace.
    let elsewhere = "/api/v1/namespaces/kube-public/persistentvolumeclaims";
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    create(&mut cluster, elsewhere, json!({"name": "used"}), spec).await;
    cluster.ok("DELETE", &format!("{elsewhere}/used"), "").await;
    cluster.server.until(&format!("{elsewhere}/used"), 404).await;

    cluster.ok("DELETE", &format!("{PODS}/p?gracePeriodSeconds=0"), "").await;
    cluster.server.until(&format!("{claims}/used"), 404).await;
}

#[tokio::test]
async fn living_claim_gets_its_finalizer_back() {
    let mut cluster = start().await;
    let claims = "/api/v1/namespaces/default/persistentvolumeclaims";
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    create(&mut cluster, claims, json!({"name": "c"}), spec).await;

    cluster.ok("PATCH", &format!("{claims}/c"), NO_FINALIZERS).await;
    let is_protected = |claim: &Value| claim.finalizers().eq(["kubernetes.io/pvc-protection"]);
    cluster.until(&format!("{claims}/c"), is_protected).await;
}

#[tokio::test]
async fn status_of_a_policy_has_the_warnings_of_its_generation() {
    let mut cluster = start().await;
    let policies = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies";
    let rules = [with(core_rule("CREATE", "deployments"), &json!({"apiGroups": ["apps"]}))];
    let validations = |expression: &str| -> Json { json!([{"expression": expression}]) };
    let spec = json!({
        "matchConstraints": {"resourceRules": rules}, "validations": validations("object.spec.replicas > '1'"),
    });
    create(&mut cluster, policies, json!({"name": "p"}), spec).await;

    let path = format!("{policies}/p");
    let policy =
        cluster.until(&path, |policy| policy["status"]["observedGeneration"].as_int() == Some(1)).await;
    assert!(managers(&policy).contains(&["validatingadmissionpolicy-status", "Apply"]), "{policy:?}");
    let warning = &policy.items_at(&["status", "typeChecking", "expressionWarnings"])[0];
    assert_eq!(warning.text_at(&["fieldRef"]), "spec.validations[0].expression");
    let overload = "found no matching overload for '_>_' applied to '(int, string)'";
    assert!(warning.text_at(&["warning"]).contains(overload), "{warning:?}");

    let corrected = json!({"spec": {"validations": validations("object.spec.replicas > 1")}});
    cluster.ok("PATCH", &path, &corrected).await;
    let policy =
        cluster.until(&path, |policy| policy["status"]["observedGeneration"].as_int() == Some(2)).await;
    assert_eq!(policy["status"]["typeChecking"], Value::map());
}

/// Creates a Secret for a token of `account`, and returns its path.
async fn create_secret(cluster: &mut Cluster, name: &str, account: &str) -> String {
    let metadata = json!({"name": name, "annotations": {"kubernetes.io/service-account.name": account}});
    let secret = json!({"metadata": metadata, "type": "kubernetes.io/service-account-token"});
    cluster.ok("POST", SECRETS, &secret).await;
    format!("{SECRETS}/{name}")
}

fn data(secret: &Value, key: &str) -> String {
    String::from_utf8(base64::decode(secret.text_at(&["data", key]).as_bytes()).unwrap()).unwrap()
}

#[tokio::test]
async fn secret_gets_a_valid_token_and_goes_with_its_service_account() {
    let keys = Directory::new();
    issue(keys.path(), &["signer"]);
    let key = keys.path().join("signer.key");
    let mut cluster = Cluster::in_memory(&[
        "--controllers",
        "--service-account-issuer=https://kubernetes.default.svc",
        &format!("--service-account-key-file={}", key.display()),
        &format!("--service-account-signing-key-file={}", key.display()),
    ])
    .await;
    let account = create(&mut cluster, SERVICE_ACCOUNTS, json!({"name": "app"}), Json::Null).await;

    let path = create_secret(&mut cluster, "token", "app").await;
    let secret = cluster.until(&path, |secret| secret["data"].get("token").is_some()).await;
    assert_eq!(data(&secret, "namespace"), "default");
    assert_eq!(data(&secret, "ca.crt"), std::fs::read_to_string(cluster.server.certificate()).unwrap());
    let annotations = &secret["metadata"]["annotations"];
    assert_eq!(annotations.text_at(&["kubernetes.io/service-account.uid"]), account.uid());

    let bearer = format!("Bearer {}", data(&secret, "token"));
    let reply = cluster.client.get(SECRETS, &[("authorization", &bearer)]).await;
    assert!(reply.text().contains("system:serviceaccount:default:app"), "{}", reply.text());

    let listed = create_secret(&mut cluster, "listed", "app").await;
    let secrets = json!({"secrets": [{"name": "listed"}, {"name": "other"}]});
    cluster.ok("PATCH", &format!("{SERVICE_ACCOUNTS}/app"), &secrets).await;
    cluster.ok("DELETE", &listed, "").await;
    cluster
        .until(&format!("{SERVICE_ACCOUNTS}/app"), |account| account.items_at(&["secrets"]).len() == 1)
        .await;

    let misspelled = create_secret(&mut cluster, "misspelled", "default/app").await;
    let of_nobody = create_secret(&mut cluster, "of-nobody", "absent").await;
    cluster.server.until(&of_nobody, 404).await;
    cluster.ok("DELETE", &format!("{SERVICE_ACCOUNTS}/app"), "").await;
    cluster.server.until(&path, 404).await;
    cluster.ok("GET", &misspelled, "").await;
}
