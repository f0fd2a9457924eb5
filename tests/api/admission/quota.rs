//! ResourceQuota. No controller runs, so the tests write the first count themselves.

use super::{CONFIG_MAPS, named, start};
use futures_util::future::join_all;
use pintle_tests::{Cluster, Directory, Protocol, TOKEN, member, request};
use serde_json::json;

const QUOTAS: &str = "/api/v1/namespaces/default/resourcequotas";

async fn limit_config_maps(cluster: &mut Cluster, name: &str, limit: usize) {
    let hard = json!({"configmaps": limit.to_string()});
    cluster
        .ok("POST", QUOTAS, &json!({"metadata": {"name": name}, "spec": {"hard": hard}}).to_string())
        .await;
    let status = json!({"status": {"hard": hard, "used": {"configmaps": "0"}}});
    cluster.ok("PATCH", &format!("{QUOTAS}/{name}/status"), &status.to_string()).await;
}

async fn used(cluster: &mut Cluster, name: &str) -> String {
    cluster
        .ok("GET", &format!("{QUOTAS}/{name}"), "")
        .await
        .text_at(&["status", "used", "configmaps"])
        .to_owned()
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_of_three_servers_create_exactly_as_many_objects_as_the_limit_allows() {
    const CLIENTS: usize = 50;
    let limit = if pintle_skip::is_long_run() { 1_000 } else { 200 };
    let creates = 10 * limit;
    let directory = Directory::new();
    let (storage, _member) = member::one(&directory).await;
    let flag = format!("--etcd-servers={}", storage.clients[0]);
    let mut clusters = Vec::new();
    for _ in 0..3 {
        clusters.push(Cluster::start_with(&[&flag]).await);
    }
    limit_config_maps(&mut clusters[0], "q", limit).await;

    let clients = clusters.iter().cycle().take(CLIENTS).enumerate().map(|(client, cluster)| async move {
        let (mut connection, mut created) = (cluster.server.connect(Protocol::H2).await, 0);
        for number in 0..creates / CLIENTS {
            let headers = [("authorization", TOKEN), ("content-type", "application/json")];
            let reply = connection
                .send(request("POST", CONFIG_MAPS, &headers, named(&format!("c-{client}-{number}"))))
                .await
                .unwrap();
            assert!(reply.status == 201 || reply.text().contains("exceeded quota"), "{}", reply.text());
            created += usize::from(reply.status == 201);
        }
        created
    });
    assert_eq!(join_all(clients).await.into_iter().sum::<usize>(), limit);
    assert_eq!(clusters[1].names(CONFIG_MAPS).await.len(), limit);
    assert_eq!(used(&mut clusters[2], "q").await, limit.to_string().replace("000", "k"));
}
