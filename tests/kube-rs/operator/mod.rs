//! An operator with two replicas reconciles custom objects, while an API server and the leader fail.

mod cluster;
mod mirror;
mod replica;
mod user;

use cluster::Cluster;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::Api;
use kube::api::PostParams;
use kube::runtime::wait::{await_condition, conditions::is_crd_established};
use mirror::Journal;
use replica::{Replica, holder};
use std::sync::Arc;
use user::User;

/// Number of objects at the beginning.
const OBJECTS: usize = 12;

#[tokio::test]
async fn operator_loses_nothing_when_an_api_server_and_its_leader_fail() {
    let mut cluster = Cluster::start().await;
    let crds: Api<CustomResourceDefinition> = Api::all(cluster.client().await);
    crds.create(&PostParams::default(), &mirror::crd()).await.unwrap();
    await_condition(crds, mirror::CRD_NAME, is_crd_established()).await.unwrap();

    let journal = Arc::new(Journal::default());
    let mut replicas = Vec::new();
    for name in ["one", "two"] {
        replicas.push(Replica::start(name, cluster.client().await, Arc::clone(&journal)));
    }

    let mut user = User::new(cluster.client().await, Arc::clone(&journal));
    for number in 0..OBJECTS {
        user.create(number, "first").await;
    }
    user.until_reconciled().await;

    // An API server is killed while objects change. The first changes may not be reconciled yet.
    for number in 0..OBJECTS {
        if number == OBJECTS / 2 {
            cluster.kill_api_server();
        }
        match number % 4 {
            0 => user.delete(number).await,
            1 => user.delete_child(number).await,
            _ => user.change(number, "second").await,
        }
    }
    user.create(OBJECTS, "second").await;
    user.until_reconciled().await;

    // The leader stops without releasing its lease. The other replica goes on once the lease expires.
    let client = cluster.client().await;
    let failed = holder(&client).await;
    replicas.retain(|replica| replica.name() != failed);
    assert_eq!(replicas.len(), 1, "{failed} held the lease");
    for number in [1, 5, 9] {
        user.delete(number).await;
    }
    for number in [2, 3, 6, 7] {
        user.change(number, "third").await;
    }
    user.create(OBJECTS + 1, "third").await;
    user.until_reconciled().await;
    assert_eq!(holder(&client).await, replicas[0].name());

    // Each deleted object was cleaned up before it was gone, no other one was, and none was gone twice.
    assert_eq!(user.cleaned_up().await, *user.deleted());
    let mut released = journal.released();
    released.sort_unstable();
    assert!(released.is_sorted_by(|one, next| one < next), "a finalizer was removed twice: {released:?}");
    assert!(released.iter().all(|uid| user.deleted().contains(uid)), "{released:?}");
}
