//! A request that fails while nobody traces is kept too, and hides what a trace would hide. The webhooks, policies
//! and users are those of the earlier cases.

use super::{Backend, Fixture, PASSWORD, assert_in_order, assert_lacks, configure};
use crate::fixtures::{CONFIG_MAPS, SECRETS};
use pintle_testkit::eventually;
use pintle_tests::{Planned, Protocol, TOKEN, request};
use serde_json::{Value as Json, json};

pub(super) async fn check(fixture: &mut Fixture) {
    message_needs_the_rights_to_traces_and_to_the_object(fixture).await;
    no_message_has_a_secret_value(fixture).await;
    secret_that_is_taken_for_a_patch_is_not_quoted(fixture).await;
    forbidden_request_has_its_reason(fixture).await;
    abandoned_request_is_a_failure(fixture).await;
}

/// Sends a request that fails, and returns its response. `user` is "" for the administrator.
async fn fail(
    fixture: &mut Fixture,
    audit_id: &str,
    user: &str,
    (method, path): (&str, &str),
    body: &Json,
) -> String {
    let mut headers = vec![("authorization", TOKEN), ("audit-id", audit_id)];
    if !user.is_empty() {
        headers.push(("impersonate-user", user));
    }

    let reply = fixture.cluster.client.send(request(method, path, &headers, body.to_string())).await.unwrap();
    assert!(reply.status >= 400, "{}", reply.text());
    assert_in_order(&fixture.trace_of(audit_id).await, &[r#""outline":true"#]);
    reply.text().to_owned()
}

async fn message_needs_the_rights_to_traces_and_to_the_object(fixture: &mut Fixture) {
    let object =
        json!({"metadata": {"name": "denied", "labels": {"hooked": "yes"}}, "data": {"plan": "merger"}});
    fail(fixture, "untraced", "writer", ("POST", CONFIG_MAPS), &object).await;

    let path = "/debug/trace?auditID=untraced";
    assert_eq!(fixture.get_as("writer", path).await.status, 403);
    assert_lacks(fixture.get_as("writer", "/ui/state").await.text(), &["writer", "merger"]);

    let viewer = fixture.get_as("viewer", path).await;
    assert_in_order(viewer.text(), &["may not read configmaps"]);
    assert_lacks(viewer.text(), &["merger"]);

    let reader = fixture.get_as("reader", path).await;
    assert_eq!(reader.json().text_at(&["user"]), "writer");
    assert_in_order(reader.text(), &["denied the request", "merger"]);
}

async fn no_message_has_a_secret_value(fixture: &mut Fixture) {
    let metadata = json!({"name": "denied", "labels": {"hooked": "yes"}});
    let secret = json!({"metadata": metadata, "data": {"password": PASSWORD[1]}});
    let selector = format!("{CONFIG_MAPS}?labelSelector={}%20in%20(a%20{})", PASSWORD[0], PASSWORD[0]);

    for (audit_id, target, body) in [
        ("untraced-secret", ("POST", SECRETS), secret),
        (
            "untraced-parameter",
            ("POST", "/api/v1/namespaces/default/endpoints"),
            json!({"metadata": metadata}),
        ),
        ("untraced-query", ("GET", &selector), json!({})),
    ] {
        fail(fixture, audit_id, "", target, &body).await;

        let trace = fixture.trace_of(audit_id).await;
        assert_in_order(&trace, &["it may quote a secret value"]);
        assert_lacks(&trace, &PASSWORD);
    }
}

async fn secret_that_is_taken_for_a_patch_is_not_quoted(fixture: &mut Fixture) {
    fixture.cluster.ok("POST", CONFIG_MAPS, &json!({"metadata": {"name": "patched"}})).await;
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "stringData": {"password": PASSWORD[0]}});
    let headers =
        [("authorization", TOKEN), ("audit-id", "slip"), ("content-type", "application/merge-patch+json")];

    let patch = request("PATCH", &format!("{CONFIG_MAPS}/patched"), &headers, secret.to_string());
    assert_in_order(fixture.cluster.client.send(patch).await.unwrap().text(), &[PASSWORD[0]]);
    assert_lacks(&fixture.trace_of("slip").await, &PASSWORD);
}

async fn forbidden_request_has_its_reason(fixture: &mut Fixture) {
    let response =
        fail(fixture, "untraced-read", "jane", ("GET", &format!("{SECRETS}/buyout")), &json!({})).await;
    assert_in_order(&response, &["buyout"]);

    let viewer = fixture.get_as("viewer", "/debug/trace?auditID=untraced-read").await;
    assert_in_order(viewer.text(), &["jane", "cannot get resource"]);
    assert_lacks(viewer.text(), &["buyout"]);
}

async fn abandoned_request_is_a_failure(fixture: &mut Fixture) {
    let silent = Backend::start(Planned::Never).await;
    let webhook = silent.webhook("limitranges", &json!({"timeoutSeconds": 30}));
    configure(&mut fixture.cluster, "validating", "silent", webhook).await;

    let mut client = fixture.cluster.server.connect(Protocol::H2).await;
    let path = "/api/v1/namespaces/default/limitranges";
    let create = request("POST", path, &[("authorization", TOKEN)], r#"{"metadata":{"name":"a"}}"#);
    tokio::select! {
        _ = client.send(create) => panic!("the request has ended without its webhook"),
        () = eventually!(!silent.requests().is_empty()) => {}
    }
    drop(client);

    // It has no audit ID, and the list would start to trace the later cases.
    let found = "/debug/trace?auditID=";
    eventually!(fixture.cluster.status("GET", found, "").await == 200).await;
    assert_in_order(&fixture.trace_of("").await, &["admin", path, "the client has disconnected"]);
}
