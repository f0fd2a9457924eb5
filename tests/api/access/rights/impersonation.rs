//! Each part of an impersonated user needs its right, and the mode that a client used last is tried first.

use super::{BOB, Cluster, assert_succeeds};
use crate::fixtures::rule;
use pintle_tests::TOKEN;

const GROUP: &str = "authentication.k8s.io";
const WHO_AM_I: &str = "POST /apis/authentication.k8s.io/v1/selfsubjectreviews";
const AS_JANE: [(&str, &str); 5] = [
    ("authorization", BOB),
    ("impersonate-user", "jane"),
    ("impersonate-uid", "7"),
    ("impersonate-group", "ops"),
    ("impersonate-extra-a.test%2fkey", "x"),
];

/// Grants the rights to the parts of `jane` one by one.
/// `position` is that of the mode among those that apply.
async fn needs_each_right(cluster: &Cluster, verb: &str, group_of_users: &str, position: usize) {
    for (group, resource, name) in [
        (group_of_users, "users/", "jane"),
        (GROUP, "uids/", "7"),
        (group_of_users, "groups/", "ops"),
        (GROUP, "userextras/a.test/key", "x"),
    ] {
        assert_eq!(cluster.send(&AS_JANE, WHO_AM_I, "{}").await.status, 403);
        assert_eq!(cluster.denied_checks()[position], format!("{verb} {group}/v1 {resource} /{name}"));
        cluster.grant(&rule(verb, group, resource.trim_end_matches('/'), name)).await;
    }
    assert_succeeds(&cluster.send(&AS_JANE, WHO_AM_I, "{}").await);
}

#[tokio::test]
async fn legacy_mode_needs_a_right_to_each_part_of_the_user() {
    let cluster = Cluster::start(&[]).await;
    needs_each_right(&cluster, "impersonate", "", 1).await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn constrained_mode_also_needs_a_right_to_the_request() {
    let cluster = Cluster::start(&[]).await;
    let verb = "impersonate-on:user-info:create";
    assert_eq!(cluster.send(&AS_JANE, WHO_AM_I, "{}").await.status, 403);
    assert_eq!(cluster.denied_checks()[0], format!("{verb} {GROUP}/v1 selfsubjectreviews/ /"));

    cluster.grant(&rule(verb, GROUP, "selfsubjectreviews", "")).await;
    needs_each_right(&cluster, "impersonate:user-info", GROUP, 0).await;
    cluster.server.stop().await;
}

/// Only the constrained mode gives a node its group. The legacy mode never fails for a client with all
/// rights, so it stays once a request has needed it. Members of `system:masters` begin with it.
#[tokio::test]
async fn groups_of_a_node_depend_on_the_last_mode() {
    let cluster = Cluster::start(&[]).await;
    cluster.grant(&rule("*", "*", "*", "")).await;
    let groups = async |token: &str, headers: &[(&str, &str)]| -> Vec<String> {
        let reply = cluster.send(&[&[("authorization", token)], headers].concat(), WHO_AM_I, "{}").await;
        reply.json().texts_at(&["status", "userInfo", "groups"]).map(str::to_owned).collect()
    };

    let node = ("impersonate-user", "system:node:n1");
    assert_eq!(groups(BOB, &[node]).await, ["system:nodes", "system:authenticated"]);
    assert_eq!(groups(BOB, &[node, ("impersonate-group", "a")]).await, ["a", "system:authenticated"]);
    assert_eq!(groups(BOB, &[node]).await, ["system:authenticated"]);

    assert_eq!(groups(TOKEN, &[node]).await, ["system:authenticated"]);
    cluster.server.stop().await;
}
