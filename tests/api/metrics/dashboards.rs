//! Values of the families that public dashboards and load tools read.

use crate::access::authorization_webhook::{HEAD, TOKENS, get, review};
use crate::fixtures::{CONFIG_MAPS, CRDS, crd_with_schema, named};
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Directory, Planned, Protocol, Scrape, WebhookServer};
use serde_json::json;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

#[tokio::test]
async fn events_are_counted_in_one_group() {
    let server = Apiserver::in_memory(&["--etcd-count-metric-poll-period=100ms"]).await;
    let event = json!({"metadata": {"name": "a"}, "involvedObject": {"namespace": "default"}});
    server.create("/api/v1/namespaces/default/events", &event).await;

    let events = [("resource", "events")];
    eventually!(Scrape::of(&server).await.sum("apiserver_storage_objects", &events) == 1.0).await;
    eventually!(Scrape::of(&server).await.sum("apiserver_resource_objects", &events) >= 1.0).await;

    let scrape = Scrape::of(&server).await;
    let again = scrape.samples.iter().find(|sample| {
        sample.label("group") == "events.k8s.io" || sample.label("resource") == "events.events.k8s.io"
    });
    assert!(again.is_none(), "{again:?}");
}

#[tokio::test]
async fn watch_cache_counts_loads_changes_initial_events_and_waits() {
    let server = Apiserver::in_memory(&[]).await;
    let ranges = "/api/v1/namespaces/default/limitranges";
    let value = async |name: &str| Scrape::of(&server).await.sum(name, &[("resource", "limitranges")]);
    let waits = "apiserver_watch_cache_read_wait_seconds_count";

    let first = server.create(ranges, &named("a")).await;
    server.create(ranges, &named("b")).await;
    server.create(ranges, &named("c")).await;
    let revision = first.text_at(&["metadata", "resourceVersion"]);

    for (query, count) in
        [("", 1.0), ("resourceVersion=0", 1.0), (&format!("resourceVersion={revision}"), 2.0)]
    {
        assert_eq!(server.get(&format!("{ranges}?{query}")).await.status, 200);
        assert_eq!(value(waits).await, count, "{query}");
    }
    eventually!(value("apiserver_watch_cache_events_dispatched_total").await == 3.0).await;
    assert_eq!(value("apiserver_watch_cache_initializations_total").await, 1.0);

    // Two earlier changes, and then three objects.
    for (query, count) in [(&*format!("resourceVersion={revision}"), 2.0), ("", 5.0)] {
        server.get(&format!("{ranges}?watch=1&timeoutSeconds=1&{query}")).await;
        assert_eq!(value("apiserver_init_events_total").await, count, "{query}");
    }
}

#[tokio::test]
async fn decisions_are_counted_for_the_authorizer_that_made_them() {
    let directory = Directory::new();
    let webhook = WebhookServer::start(review("v1", json!({"allowed": false, "denied": true}))).await;
    let connection =
        json!({"type": "KubeConfigFile", "kubeConfigFile": webhook.kubeconfig(directory.path(), "a")});
    let settings = json!({
        "timeout": "30s", "subjectAccessReviewVersion": "v1", "failurePolicy": "NoOpinion", "connectionInfo": connection,
    });
    let authorizers =
        json!([{"type": "RBAC", "name": "rbac"}, {"type": "Webhook", "name": "last", "webhook": settings}]);
    let text = format!("{HEAD}authorizers: {authorizers}\n");
    let config = directory.write_flag("--authorization-config", "config.yaml", &text);
    let server =
        Apiserver::in_memory(&[&config, &directory.write_flag("--token-auth-file", "tokens.csv", TOKENS)])
            .await;

    let before = Scrape::of(&server).await;
    for (path, status) in [("/version", 200), ("/api", 200), (CONFIG_MAPS, 403)] {
        assert_eq!(get(&server, path).await.status, status, "{path}");
    }

    // No authorizer is asked about the administrator who scrapes.
    let after = Scrape::of(&server).await;
    let name = "apiserver_authorization_decisions_total";
    let increase = |labels: &[(&str, &str)]| after.sum(name, labels) - before.sum(name, labels);
    assert_eq!(increase(&[("type", "RBAC"), ("name", "rbac"), ("decision", "allowed")]), 2.0);
    assert_eq!(increase(&[("type", "Webhook"), ("name", "last"), ("decision", "denied")]), 1.0);
    assert_eq!(increase(&[]), 3.0);
}

#[tokio::test]
async fn abandoned_authentication_and_authorization_are_errors() {
    let directory = Directory::new();
    let webhook = WebhookServer::start(Planned::Never).await;
    let kubeconfig = webhook.kubeconfig(directory.path(), "a").display().to_string();
    let server = Apiserver::in_memory(&[
        &directory.write_flag("--token-auth-file", "tokens.csv", TOKENS),
        &format!("--authentication-token-webhook-config-file={kubeconfig}"),
        "--authorization-mode=Webhook",
        &format!("--authorization-webhook-config-file={kubeconfig}"),
    ])
    .await;

    for (token, name) in
        [("Bearer unknown", "authentication_attempts"), ("Bearer t1", "authorization_attempts_total")]
    {
        let calls = webhook.received().len();
        let mut client = server.connect(Protocol::H2).await;
        let headers = [("authorization", token)];
        tokio::select! {
            _ = client.get(CONFIG_MAPS, &headers) => panic!("the request has ended without its webhook"),
            () = eventually!(webhook.received().len() > calls) => {}
        }
        drop(client);

        eventually!(Scrape::of(&server).await.sum(name, &[("result", "error")]) == 1.0).await;
    }
}

#[tokio::test]
async fn seats_count_once_and_empty_queues_have_series() {
    let directory = Directory::new();
    let server =
        Apiserver::in_memory(&[&directory.write_flag("--token-auth-file", "tokens.csv", TOKENS)]).await;
    let level = [("priority_level", "global-default")];

    let name = "apiserver_flowcontrol_current_inqueue_requests";
    let scrape = eventually!({
        let scrape = Scrape::of(&server).await;
        let has_level =
            scrape.of_metric(name).any(|sample| sample.label("priority_level") == "global-default");
        has_level.then_some(scrape)
    })
    .await;
    assert_eq!(scrape.sum(name, &[]), 0.0);

    // Lenders round down what they give to the scrape, which is exempt and has no seats of its own.
    let seats = |kind: &str| scrape.sum(&format!("apiserver_flowcontrol_{kind}_limit_seats"), &[]);
    assert!((0.0..10.0).contains(&(seats("current") - seats("nominal"))), "{}", seats("current"));

    get(&server, "/version").await;
    let after = Scrape::of(&server).await;
    for suffix in ["count", "sum"] {
        let name = format!("apiserver_flowcontrol_request_queue_length_after_enqueue_{suffix}");
        assert_eq!(after.sum(&name, &level) - scrape.sum(&name, &level), 1.0, "{name}");
    }
}

#[tokio::test]
async fn validation_rules_are_timed() {
    let server = Apiserver::in_memory(&[]).await;
    let schema =
        json!({"type": "object", "x-kubernetes-validations": [{"rule": "self.metadata.name != 'c'"}]});
    server.create(CRDS, &crd_with_schema("tabs", "Cluster", "Tab", &schema)).await;
    server.until("/apis/example.com/v1/tabs", 200).await;

    for (name, status) in [("a", 201), ("b", 201), ("c", 422)] {
        let tab = json!({"apiVersion": "example.com/v1", "kind": "Tab", "metadata": {"name": name}});
        assert_eq!(server.post("/apis/example.com/v1/tabs", tab.to_string()).await.status, status);
    }

    let scrape = Scrape::of(&server).await;
    assert!(scrape.sum("apiserver_cel_compilation_duration_seconds_count", &[]) >= 1.0);
    assert_eq!(scrape.sum("apiserver_cel_evaluation_duration_seconds_count", &[]), 3.0);
}

#[tokio::test]
async fn plain_http_is_a_failed_handshake() {
    let server = Apiserver::in_memory(&[]).await;
    let failures = async || Scrape::of(&server).await.sum("apiserver_tls_handshake_errors_total", &[]);
    let before = failures().await;

    let mut plain = TcpStream::connect(server.address()).await.unwrap();
    plain.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
    eventually!(failures().await == before + 1.0).await;
}
