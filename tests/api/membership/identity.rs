//! Identity leases, as Kubernetes' test "kube-apiserver identity should persist after restart" checks them.

use super::cluster::{Cluster, items};
use super::until;
use pintle_meta::{Object, Value};
use pintle_tests::Apiserver;

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases\
                      ?labelSelector=apiserver.kubernetes.io/identity=kube-apiserver";

/// Identity leases, once there are any.
async fn leases(server: &Apiserver) -> Vec<Value> {
    until(false, || async { items(&server.get(LEASES).await.body).is_empty() }).await;
    items(&server.get(LEASES).await.body)
}

#[tokio::test]
async fn identity_persists_after_restart() {
    let cluster = Cluster::start("identity").await;
    let server = cluster.apiserver(1, &[]);
    server.until("/readyz", 200).await;
    let [lease] = &leases(&server).await[..] else { panic!("one server has one lease") };
    assert_eq!(lease.name().len(), "apiserver-".len() + 26, "{}", lease.name());
    let holder = |lease: &Value| lease.text_at(&["spec", "holderIdentity"]).to_owned();

    server.kill();
    let server = cluster.apiserver(1, &[]);
    server.until("/readyz", 200).await;

    // The name stays, and the holder is another one.
    until(true, || async {
        let [now] = &items(&server.get(LEASES).await.body)[..] else { return false };
        assert_eq!(now.name(), lease.name());
        let renewed = |lease: &Value| lease.text_at(&["spec", "renewTime"]).to_owned();
        holder(now) != holder(lease) && renewed(now) > renewed(lease)
    })
    .await;
    server.stop().await;
}
