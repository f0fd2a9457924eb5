//! A server that starts never shows a part of the APIs as if it were all.

use super::crd;
use crate::fixtures::{AGGREGATED, CRDS};
use pintle_launcher::free_ports;
use pintle_meta::Value;
use pintle_tests::{Apiserver, Cluster, Directory, TOKEN, member};

fn crd_in(group: &str, plural: &str) -> String {
    crd(plural, "Cluster", r#"{"type":"object"}"#).replace("example.com", group)
}

/// Name and freshness of the groups that end with `.test`.
async fn freshness(cluster: &mut Cluster) -> Vec<String> {
    let reply = cluster.client.get("/apis", &[("authorization", TOKEN), ("accept", AGGREGATED)]).await;
    assert_eq!(reply.status, 200);

    let describe = |group: &Value| {
        let freshness = group.items_at(&["versions"])[0].text_at(&["freshness"]);
        format!("{} {freshness}", group.text_at(&["metadata", "name"]))
    };
    let discovery = reply.json();
    discovery.items_at(&["items"]).iter().map(describe).filter(|line| line.contains(".test ")).collect()
}

#[tokio::test]
async fn discovery_is_unavailable_until_crds_and_api_services_are_loaded() {
    let port = free_ports(1).unwrap()[0];
    let server = Apiserver::start(&[&format!("--etcd-servers=http://127.0.0.1:{port}")]);

    for path in [
        "/",
        "/api",
        "/api/v1",
        "/apis",
        "/apis/a.test",
        "/apis/a.test/v1",
        "/apis/a.test/v1/foos/one",
        "/openapi/v2",
        "/openapi/v3",
        "/openapi/v3/apis/a.test/v1",
    ] {
        let reply = server.get(path).await;
        assert_eq!((reply.status, reply.header("retry-after")), (503, "1"), "{path}");
    }
    for hook in
        ["crd-informer-synced", "apiservice-registration-controller", "apiservice-discovery-controller"]
    {
        assert_eq!(server.get(&format!("/readyz/poststarthook/{hook}")).await.status, 500, "{hook}");
    }
    server.stop().await;
}

#[tokio::test]
async fn unreadable_crd_or_api_service_makes_only_its_group_stale() {
    const CRD: &str = "/registry/apiextensions.k8s.io/customresourcedefinitions/bars.b.test";
    const API_SERVICE: &str = "/registry/apiregistration.k8s.io/apiservices/v1.c.test";
    let registered = |group: &str| format!("/apis/apiregistration.k8s.io/v1/apiservices/v1.{group}");

    for value in ["damaged", "k8s:enc:aesgcm:v1:lost:0123456789"] {
        let directory = Directory::new();
        let (storage, _member) = member::start_single(&directory).await;
        let flag = storage.etcd_servers();
        let ctl = async |command: &str| storage.ctl(command).await.assert_success();

        let mut first = Cluster::start_with(&[&flag]).await;
        for group in ["a.test", "b.test"] {
            first.ok("POST", CRDS, &crd_in(group, "foos")).await;
            first.server.until(&registered(group), 200).await;
        }
        first.server.stop().await;
        ctl(&format!("put {CRD} {value}")).await;
        ctl(&format!("put {API_SERVICE} {value}")).await;

        let mut cluster = Cluster::start_with(&[&flag]).await;
        assert_eq!(freshness(&mut cluster).await, ["a.test Current", "b.test Stale", "c.test Stale"]);
        for (path, status) in [
            ("/apis/a.test/v1", 200),
            ("/apis/b.test/v1", 503),
            ("/apis/b.test/v1/foos", 200),
            ("/apis/b.test/v1/bars/one", 500),
            ("/apis/c.test/v1/foos/one", 503),
            ("/apis/d.test/v1/foos/one", 404),
        ] {
            assert_eq!(cluster.send_once("GET", path, "").await.status, status, "{path}");
        }

        cluster.ok("POST", CRDS, &crd_in("d.test", "foos")).await;
        cluster.server.until(&registered("d.test"), 200).await;

        ctl(&format!("del {CRD}")).await;
        ctl(&format!("del {API_SERVICE}")).await;
        cluster.server.until("/apis/b.test/v1", 200).await;
        cluster.server.until("/apis/c.test/v1", 404).await;
        cluster.server.stop().await;
    }
}
