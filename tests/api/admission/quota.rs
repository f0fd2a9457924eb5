//! ResourceQuota. Where no controller runs, the tests write the first count themselves.

use super::{Backend, configure, respond, start};
use crate::fixtures::{CONFIG_MAPS, CRDS, PODS, QUOTAS, crd_with_schema, named};
use futures_util::future::join_all;
use pintle_meta::{Object, Value};
use pintle_tests::{Cluster, Directory, Planned, Protocol, member};
use serde_json::{Value as Json, json};

async fn limit_config_maps(cluster: &mut Cluster, name: &str, limit: usize) {
    let hard = json!({"configmaps": limit.to_string()});
    let quota = json!({"metadata": {"name": name}, "spec": {"hard": hard}});
    cluster.ok("POST", QUOTAS, &quota).await;
    let status = json!({"status": {"hard": hard, "used": {"configmaps": "0"}}});
    cluster.ok("PATCH", &format!("{QUOTAS}/{name}/status"), &status).await;
}

async fn used(cluster: &mut Cluster, name: &str) -> String {
    let quota = cluster.ok("GET", &format!("{QUOTAS}/{name}"), "").await;
    quota.text_at(&["status", "used", "configmaps"]).to_owned()
}

#[tokio::test]
async fn only_creates_that_are_stored_are_charged() {
    let mut cluster = start(&[]).await;
    limit_config_maps(&mut cluster, "wide", 5).await;
    limit_config_maps(&mut cluster, "narrow", 2).await;

    cluster.ok("POST", CONFIG_MAPS, &named("a")).await;
    cluster.error(409, "POST", CONFIG_MAPS, &named("a")).await;
    cluster.ok("POST", &format!("{CONFIG_MAPS}?dryRun=All"), &named("b")).await;
    assert_eq!(used(&mut cluster, "narrow").await, "1");

    cluster.ok("POST", CONFIG_MAPS, &named("b")).await;
    assert_eq!(
        cluster.error(403, "POST", CONFIG_MAPS, &named("c")).await,
        r#"configmaps "c" is forbidden: exceeded quota: narrow, requested: configmaps=1, used: configmaps=2, limited: configmaps=2"#
    );
    assert_eq!(used(&mut cluster, "wide").await, "2");
}

#[tokio::test]
async fn webhook_that_rejects_the_new_usage_rejects_the_create() {
    let mut cluster = start(&[]).await;
    limit_config_maps(&mut cluster, "q", 5).await;
    let below_two = |review: &str| {
        respond(review, |quota| json!({"allowed": quota["status"]["used"]["configmaps"] == "1"}))
    };
    let backend = Backend::start(Planned::Computed(below_two)).await;
    configure(&mut cluster, "validating", "usage", backend.webhook("resourcequotas/status", &json!({})))
        .await;

    cluster.ok("POST", CONFIG_MAPS, &named("a")).await;
    assert_eq!(backend.requests()[0].text_at(&["userInfo", "username"]), "system:apiserver");
    cluster.error(400, "POST", CONFIG_MAPS, &named("b")).await;
    assert_eq!(cluster.names(CONFIG_MAPS).await, ["a"]);
    assert_eq!(used(&mut cluster, "q").await, "1");
}

#[tokio::test]
async fn devices_of_a_pod_and_of_its_claim_count_once_in_admission_and_in_the_controller() {
    const CLAIMS: &str = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";
    const LIMITED: &str = "requests.example.com/gpu";
    let mut cluster = start(&["--controllers"]).await;
    let class = json!({"metadata": {"name": "gpu"}, "spec": {"extendedResourceName": "example.com/gpu"}});
    cluster.ok("POST", "/apis/resource.k8s.io/v1/deviceclasses", &class).await;
    let claim = |metadata: Json, count: u8| {
        let requests = json!([{"name": "r", "exactly": {"deviceClassName": "gpu", "count": count}}]);
        json!({"metadata": metadata, "spec": {"devices": {"requests": requests}}}).to_string()
    };
    let new_count = async |cluster: &mut Cluster, name: &str| {
        let quota = json!({"metadata": {"name": name}, "spec": {"hard": {LIMITED: "3"}}});
        cluster.ok("POST", QUOTAS, &quota).await;
        let is_counted = |quota: &Value| !quota["status"]["used"].is_null();
        let counted = cluster.until(&format!("{QUOTAS}/{name}"), is_counted).await;
        counted.text_at(&["status", "used", LIMITED]).to_owned()
    };

    let container = json!({"name": "a", "image": "a", "resources": {"limits": {"example.com/gpu": "2"}}});
    let pod = json!({"metadata": {"name": "p"}, "spec": {"containers": [container]}});
    let pod = cluster.ok("POST", PODS, &pod).await;
    assert_eq!(new_count(&mut cluster, "first").await, "2");

    let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": pod.uid(), "controller": true});
    let annotations = json!({"resource.kubernetes.io/extended-resource-claim": "true"});
    let of_pod = json!({"name": "of-pod", "annotations": annotations, "ownerReferences": [owner]});
    cluster.ok("POST", CLAIMS, &claim(of_pod, 2)).await;
    cluster.error(403, "POST", CLAIMS, &claim(json!({"name": "other"}), 2)).await;
    cluster.ok("POST", CLAIMS, &claim(json!({"name": "other"}), 1)).await;
    assert_eq!(new_count(&mut cluster, "second").await, "3");

    // Without either of them the claim is no longer that of the pod, and its devices count.
    for patch in [json!({"annotations": null}), json!({"ownerReferences": null})] {
        let patch = json!({"metadata": patch}).to_string();
        let message = cluster.error(403, "PATCH", &format!("{CLAIMS}/of-pod"), &patch).await;
        assert!(message.contains("exceeded quota"), "{message}");
    }
    cluster.ok("PATCH", &format!("{CLAIMS}/of-pod"), r#"{"metadata": {"labels": {"a": "b"}}}"#).await;
}

#[tokio::test]
async fn quota_for_more_resources_than_a_transaction_has_compares_is_counted() {
    const RESOURCES: usize = 128;
    let mut cluster = start(&["--controllers"]).await;
    let schema = json!({"type": "object"});
    let mut hard = serde_json::Map::new();
    for number in 0..RESOURCES {
        let plural = format!("k{number}s");
        cluster
            .ok("POST", CRDS, &crd_with_schema(&plural, "Namespaced", &format!("K{number}"), &schema))
            .await;
        hard.insert(format!("count/{plural}.example.com"), "0".into());
    }
    cluster.until("/apis/example.com/v1", |list| list.items_at(&["resources"]).len() == RESOURCES).await;

    cluster.ok("POST", QUOTAS, &json!({"metadata": {"name": "q"}, "spec": {"hard": hard}})).await;
    let is_counted =
        |quota: &Value| ["hard", "used"].iter().all(|&key| quota["status"][key] == quota["spec"]["hard"]);
    cluster.until(&format!("{QUOTAS}/q"), is_counted).await;
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn clients_of_three_servers_create_exactly_as_many_objects_as_the_limit_allows() {
        const CLIENTS: usize = 50;
        let (limit, creates) = if pintle_skip::is_long_run() { (1_000, 10_000) } else { (200, 600) };

        let directory = Directory::new();
        let (storage, _member) = member::start_single(&directory).await;
        let flag = storage.etcd_servers();
        let mut clusters = Vec::new();
        for _ in 0..3 {
            clusters.push(Cluster::start_with(&[&flag]).await);
        }
        limit_config_maps(&mut clusters[0], "q", limit).await;

        let clients = clusters.iter().cycle().take(CLIENTS).enumerate().map(|(client, cluster)| async move {
            let mut connection = cluster.server.connect(Protocol::H2).await;
            let mut statuses = Vec::new();
            for number in 0..creates / CLIENTS {
                let config_map = named(&format!("c-{client}-{number}"));
                let reply = connection.send_as_admin("POST", CONFIG_MAPS, &config_map).await;
                let is_expected =
                    reply.status == 201 || reply.status == 504 || reply.text().contains("exceeded quota");
                assert!(is_expected, "{}", reply.text());
                statuses.push(reply.status);
            }
            statuses
        });
        let statuses = join_all(clients).await.concat();
        let count = |wanted| statuses.iter().filter(|status| **status == wanted).count();

        // On a starved machine a create can time out, and then it may or may not have happened.
        let created = count(201);
        assert!((created..=created + count(504)).contains(&limit), "{created} were created");
        assert_eq!(clusters[1].names(CONFIG_MAPS).await.len(), limit);
        // The canonical form of the quantity 1000 is `1k`.
        assert_eq!(used(&mut clusters[2], "q").await, limit.to_string().replace("000", "k"));
    }

    #[tokio::test]
    async fn more_quotas_than_a_transaction_has_operations_are_charged_together() {
        let directory = Directory::new();
        let (storage, _member) = member::start_single(&directory).await;
        let mut cluster = Cluster::start_with(&[&storage.etcd_servers()]).await;
        for number in 0..130 {
            limit_config_maps(&mut cluster, &format!("q{number}"), if number == 129 { 2 } else { 5 }).await;
        }

        cluster.ok("POST", CONFIG_MAPS, &named("a")).await;
        cluster.error(409, "POST", CONFIG_MAPS, &named("a")).await;
        cluster.ok("DELETE", &format!("{QUOTAS}/q0"), "").await;
        cluster.ok("POST", CONFIG_MAPS, &named("b")).await;
        assert!(cluster.error(403, "POST", CONFIG_MAPS, &named("c")).await.contains("exceeded quota: q129"));

        let quotas = cluster.ok("GET", QUOTAS, "").await;
        let quotas = quotas.items_at(&["items"]).iter();
        let usage: Vec<&str> = quotas.map(|quota| quota.text_at(&["status", "used", "configmaps"])).collect();
        assert_eq!(usage, ["2"; 129]);
    }
}
