//! `--runtime-config`: stable APIs that are turned off, and alpha and beta versions that are turned on.

use crate::fixtures::{
    AGGREGATED, API_SERVICES, CONFIG_MAPS, PODS, QUOTAS, SECRETS, SERVICES, plain_pod, with,
};
use pintle_meta::Value;
use pintle_tests::{Cluster, Directory, Reply, TOKEN};
use serde_json::{Value as Json, json};

const ADMISSION: &str = "/apis/admissionregistration.k8s.io";

async fn start(runtime_config: &[&str], flags: &[&str]) -> Cluster {
    let runtime_config = format!("--runtime-config={}", runtime_config.join(","));
    Cluster::in_memory(&[&[runtime_config.as_str()], flags].concat()).await
}

/// Versions of a group, after a check that both forms of discovery list the same.
async fn listed_versions(cluster: &mut Cluster, group: &str) -> Vec<String> {
    let versions = |groups: &[Value], name_path: &[&str]| -> Vec<String> {
        let found = groups.iter().filter(|listed| listed.text_at(name_path) == group);
        let versions = found.flat_map(|listed| listed.items_at(&["versions"]));
        versions.map(|version| version.text_at(&["version"]).to_owned()).collect()
    };

    let unaggregated = cluster.ok("GET", "/apis", "").await;
    let reply = cluster.client.get("/apis", &[("authorization", TOKEN), ("accept", AGGREGATED)]).await;
    let aggregated = reply.json();

    let listed = versions(unaggregated.items_at(&["groups"]), &["name"]);
    assert_eq!(versions(aggregated.items_at(&["items"]), &["metadata", "name"]), listed);
    listed
}

/// Resources and subresources in the discovery document at `path`.
async fn listed_resources(cluster: &mut Cluster, path: &str) -> Vec<String> {
    let document = cluster.ok("GET", path, "").await;
    document.items_at(&["resources"]).iter().map(|resource| resource.text_at(&["name"]).to_owned()).collect()
}

fn is_not_found(document: &Value) -> bool {
    document["code"].as_int() == Some(404)
}

#[tokio::test]
async fn disabled_apis_are_neither_served_nor_listed() {
    let keys = [
        "batch/v1=false",
        "autoscaling/v2=false",
        "apps/v1/daemonsets=false",
        "flowcontrol.apiserver.k8s.io/v1=false",
    ];
    let mut cluster = start(&keys, &["--enable-priority-and-fairness=false"]).await;

    for path in ["/apis/batch", "/apis/batch/v1", "/apis/batch/v1/jobs"] {
        let reply = cluster.send("GET", path, "").await;
        assert_eq!((reply.status, reply.text()), (404, "404 page not found\n"), "{path}");
    }
    for path in
        ["/apis/autoscaling/v2", "/apis/autoscaling/v2/horizontalpodautoscalers", "/apis/apps/v1/daemonsets"]
    {
        let message = cluster.error(404, "GET", path, "").await;
        assert_eq!(message, "the server could not find the requested resource", "{path}");
    }
    assert_eq!(cluster.status("GET", "/openapi/v3/apis/batch/v1", "").await, 404);

    assert!(listed_versions(&mut cluster, "batch").await.is_empty());
    assert_eq!(listed_versions(&mut cluster, "autoscaling").await, ["v1"]);
    let apps = listed_resources(&mut cluster, "/apis/apps/v1").await;
    assert!(apps.iter().any(|name| name == "deployments"));
    assert!(!apps.iter().any(|name| name.starts_with("daemonsets")), "{apps:?}");

    assert_eq!(cluster.status("GET", &format!("{API_SERVICES}/v1.autoscaling"), "").await, 200);
    assert_eq!(cluster.status("GET", &format!("{API_SERVICES}/v2.autoscaling"), "").await, 404);
    let checks = cluster.send("GET", "/readyz?verbose", "").await;
    assert!(!checks.text().contains("priority-and-fairness-config-producer"), "{}", checks.text());

    // The storage version need not be served.
    let autoscalers = "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers";
    let autoscaler = r#"{"metadata":{"name":"a"},"spec":{"maxReplicas":2,"targetCPUUtilizationPercentage":50,
        "scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"a"}}}"#;
    let created = cluster.ok("POST", autoscalers, autoscaler).await;
    assert_eq!(created["spec"]["targetCPUUtilizationPercentage"].as_int(), Some(50));
}

#[tokio::test]
async fn server_works_without_the_apis_that_it_uses_itself() {
    let keys = ["api/all=false", "v1=true", "/v1/serviceaccounts=false"];
    let mut cluster = start(
        &keys,
        &[
            "--enable-priority-and-fairness=false",
            "--controllers",
            "--disable-admission-plugins=ServiceAccount",
        ],
    )
    .await;

    check_eviction_fails(&mut cluster).await;

    // ServiceCIDRs and IPAddresses
    let service = r#"{"metadata":{"name":"a"},"spec":{"ports":[{"port":80}]}}"#;
    let service = cluster.ok("POST", SERVICES, service).await;
    assert!(!service.text_at(&["spec", "clusterIP"]).is_empty());

    // The Lease of the controllers
    cluster.ok("POST", "/api/v1/namespaces", r#"{"metadata":{"name":"a"}}"#).await;
    cluster.ok("DELETE", "/api/v1/namespaces/a", "").await;
    cluster.until("/api/v1/namespaces/a", is_not_found).await;

    // Another API server may serve the owner, so its dependents are no garbage.
    for (name, api_version, kind) in [("of-job", "batch/v1", "Job"), ("of-secret", "v1", "Secret")] {
        let owner = json!({"apiVersion": api_version, "kind": kind, "name": "a", "uid": name});
        let dependent = json!({"metadata": {"name": name, "ownerReferences": [owner]}});
        cluster.ok("POST", CONFIG_MAPS, &dependent).await;
    }
    cluster.until(&format!("{CONFIG_MAPS}/of-secret"), is_not_found).await;
    cluster.ok("GET", &format!("{CONFIG_MAPS}/of-job"), "").await;
}

/// Without PodDisruptionBudgets, nothing tells whether a running Pod may go.
async fn check_eviction_fails(cluster: &mut Cluster) {
    cluster.ok("POST", PODS, &plain_pod("a")).await;
    cluster.ok("PATCH", &format!("{PODS}/a/status"), r#"{"status":{"phase":"Running"}}"#).await;

    let eviction = r#"{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"a"}}"#;
    let message = cluster.error(404, "POST", &format!("{PODS}/a/eviction"), eviction).await;

    assert_eq!(message, "the server could not find the requested resource (get poddisruptionbudgets.policy)");
    cluster.ok("GET", &format!("{PODS}/a"), "").await;
}

fn claims(version: &str) -> String {
    format!("/apis/resource.k8s.io/{version}/namespaces/default/resourceclaims")
}

/// ResourceClaim `a` with one request, which has these members besides its name.
fn claim(version: &str, members: Json) -> Json {
    let request = with(json!({"name": "r"}), &members);
    json!({
        "apiVersion": format!("resource.k8s.io/{version}"), "kind": "ResourceClaim", "metadata": {"name": "a"},
        "spec": {"devices": {"requests": [request]}},
    })
}

async fn apply(cluster: &mut Cluster, manager: &str, version: &str, members: Json) -> Reply {
    cluster.apply(&format!("{}/a?fieldManager={manager}", claims(version)), &claim(version, members)).await
}

#[tokio::test]
async fn mutating_policy_of_v1alpha1_is_deprecated_and_takes_effect() {
    let directory = Directory::new();
    let audit_policy =
        "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata, users: [admin]}]";
    let policy_flag = directory.write_flag("--audit-policy-file", "policy.yaml", audit_policy);
    let log = directory.path().join("audit.log");
    let log_flag = format!("--audit-log-path={}", log.display());
    let mut cluster =
        start(&["admissionregistration.k8s.io/v1alpha1=true"], &[&policy_flag, &log_flag]).await;

    assert_eq!(listed_versions(&mut cluster, "admissionregistration.k8s.io").await, ["v1", "v1alpha1"]);
    let api_service =
        cluster.ok("GET", &format!("{API_SERVICES}/v1alpha1.admissionregistration.k8s.io"), "").await;
    assert_eq!(api_service["spec"]["versionPriority"].as_int(), Some(9));

    let policy = r#"{"metadata":{"name":"p"},"spec":{"reinvocationPolicy":"Never",
        "matchConstraints":{"resourceRules":[
            {"apiGroups":[""],"apiVersions":["v1"],"operations":["CREATE"],"resources":["secrets"]},
            {"apiGroups":["autoscaling"],"apiVersions":["v2"],"operations":["CREATE"],"resources":["*"]},
            {"apiGroups":["events.k8s.io"],"apiVersions":["v1"],"operations":["CREATE"],"resources":["*"]}]},
        "mutations":[{"patchType":"ApplyConfiguration",
            "applyConfiguration":{"expression":"Object{metadata: Object.metadata{labels: {'by': 'p'}}}"}}]}}"#;
    let created =
        cluster.send("POST", &format!("{ADMISSION}/v1alpha1/mutatingadmissionpolicies"), policy).await;
    assert_eq!(created.status, 201, "{}", created.text());
    assert_eq!(
        created.header("warning"),
        "299 - \"admissionregistration.k8s.io/v1alpha1 MutatingAdmissionPolicy is deprecated in v1.35+, \
         unavailable in v1.38+\""
    );
    let binding = r#"{"metadata":{"name":"b"},"spec":{"policyName":"p"}}"#;
    cluster.ok("POST", &format!("{ADMISSION}/v1alpha1/mutatingadmissionpolicybindings"), binding).await;

    let secret = cluster.ok("POST", SECRETS, r#"{"metadata":{"name":"a"}}"#).await;
    assert_eq!(secret.text_at(&["metadata", "labels", "by"]), "p");
    assert_eq!(cluster.names(&format!("{ADMISSION}/v1/mutatingadmissionpolicies")).await, ["p"]);

    check_mutation_of_other_versions(&mut cluster).await;

    let metrics = cluster.send("GET", "/metrics", "").await;
    assert!(metrics.text().contains(r#"removed_release="1.38",resource="mutatingadmissionpolicies""#));

    // The shutdown writes all events.
    drop(cluster.client);
    cluster.server.stop().await;
    let events = std::fs::read_to_string(log).unwrap();
    assert!(events.contains(r#""k8s.io/removed-release":"1.38""#), "{events}");
}

/// Requests in a version that is only equivalent to that of a rule.
async fn check_mutation_of_other_versions(cluster: &mut Cluster) {
    let autoscaler = r#"{"metadata":{"name":"a"},
        "spec":{"maxReplicas":2,"scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"a"}}}"#;
    let event = r#"{"metadata":{"name":"a"},"involvedObject":{"namespace":"default"}}"#;

    for (path, object) in [
        ("/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers", autoscaler),
        ("/api/v1/namespaces/default/events", event),
    ] {
        let created = cluster.ok("POST", path, object).await;
        assert_eq!(created.text_at(&["metadata", "labels", "by"]), "p", "{path}");
    }
}

#[tokio::test]
async fn claims_are_converted_for_clients_managers_quotas_and_policies() {
    let mut cluster = start(&["api/beta=true", "resource.k8s.io/v1beta2=false"], &[]).await;
    assert_eq!(listed_versions(&mut cluster, "resource.k8s.io").await, ["v1", "v1beta1"]);

    let created = apply(&mut cluster, "beta", "v1beta1", json!({"deviceClassName": "gpu"})).await;
    assert_eq!(created.status, 201, "{}", created.text());
    let stable = cluster.ok("GET", &format!("{}/a", claims("v1")), "").await;
    let requests = stable.items_at(&["spec", "devices", "requests"]);
    assert_eq!(requests[0].text_at(&["exactly", "deviceClassName"]), "gpu");

    let conflict =
        apply(&mut cluster, "stable", "v1", json!({"exactly": {"deviceClassName": "other"}})).await;
    assert_eq!(conflict.status, 409, "{}", conflict.text());
    assert!(conflict.message().contains("conflict with \"beta\""));

    // Even an empty list makes it an exact request, which excludes alternatives.
    let dry_run = format!("{}?dryRun=All", claims("v1beta1"));
    let both = claim(
        "v1beta1",
        json!({"selectors": [], "firstAvailable": [{"name": "s", "deviceClassName": "gpu"}]}),
    );
    cluster.error(422, "POST", &dry_run, &both).await;

    check_quota_of_devices(&mut cluster).await;
    check_equivalent_policy(&mut cluster).await;
}

/// The rule names two versions, of which only the second one is served.
async fn check_equivalent_policy(cluster: &mut Cluster) {
    let policy = r#"{"metadata":{"name":"p"},"spec":{
        "matchConstraints":{"resourceRules":[{"apiGroups":["resource.k8s.io"],"apiVersions":["v1beta2","v1beta1"],
            "operations":["UPDATE"],"resources":["resourceclaims"]}]},
        "validations":[{"expression":"false",
            "messageExpression":"request.kind.version + ' ' + object.spec.devices.requests[0].deviceClassName"}]}}"#;
    cluster.ok("POST", &format!("{ADMISSION}/v1/validatingadmissionpolicies"), policy).await;
    let binding = r#"{"metadata":{"name":"b"},"spec":{"policyName":"p","validationActions":["Deny"]}}"#;
    cluster.ok("POST", &format!("{ADMISSION}/v1/validatingadmissionpolicybindings"), binding).await;

    let label = r#"{"metadata":{"labels":{"a":"b"}}}"#;
    let message = cluster.error(422, "PATCH", &format!("{}/a", claims("v1")), label).await;
    assert!(message.ends_with("denied request: v1beta1 gpu"), "{message}");
}

async fn check_quota_of_devices(cluster: &mut Cluster) {
    const DEVICES: &str = "gpu.deviceclass.resource.k8s.io/devices";

    let hard = json!({DEVICES: "1"});
    cluster.ok("POST", QUOTAS, &json!({"metadata": {"name": "q"}, "spec": {"hard": hard}})).await;
    let status = json!({"status": {"hard": hard, "used": {DEVICES: "0"}}});
    cluster.ok("PATCH", &format!("{QUOTAS}/q/status"), &status).await;

    let two_devices = claim("v1beta1", json!({"deviceClassName": "gpu", "count": 2}));
    let message = cluster.error(403, "POST", &claims("v1beta1"), &two_devices).await;
    assert!(message.contains(&format!("requested: {DEVICES}=2")), "{message}");
}

#[tokio::test]
async fn each_listed_resource_is_served() {
    let mut cluster = start(&["api/all=true"], &["--feature-gates=ClusterTrustBundle=true"]).await;

    // PodCertificateRequests need another gate.
    let certificates = listed_resources(&mut cluster, "/apis/certificates.k8s.io/v1beta1").await;
    assert_eq!(certificates, ["clustertrustbundles"]);
    let requests = "/apis/certificates.k8s.io/v1beta1/podcertificaterequests";
    assert_eq!(cluster.status("GET", requests, "").await, 404);

    let mut listed = 0;
    for name in cluster.names(API_SERVICES).await {
        let (version, group) = name.split_once('.').unwrap();
        if !version.contains("alpha") && !version.contains("beta") {
            continue;
        }

        let path = format!("/apis/{group}/{version}");
        for resource in listed_resources(&mut cluster, &path).await.iter().filter(|name| !name.contains('/'))
        {
            let list = cluster.ok("GET", &format!("{path}/{resource}"), "").await;
            assert_eq!(list.text_at(&["apiVersion"]), format!("{group}/{version}"));
            listed += 1;
        }
    }
    assert_eq!(listed, 23);
}
