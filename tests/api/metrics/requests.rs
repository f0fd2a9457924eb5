//! What requests change in the metrics.

use crate::fixtures::{CONFIG_MAPS, named};
use http_body_util::BodyExt;
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Protocol, Sample, Scrape, TOKEN, request};
use rand::distr::{Alphanumeric, SampleString};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

fn word(random: &mut StdRng) -> String {
    Alphanumeric.sample_string(random, 12).to_lowercase()
}

/// Path with random parts, some of them where the API has names.
fn path(random: &mut StdRng) -> String {
    let a = word(random);
    let b = word(random);
    let c = word(random);
    match random.random_range(0..8) {
        0 => format!("/{a}"),
        1 => format!("/{a}/{b}?{c}=1"),
        2 => format!("/apis/{a}/{b}/{c}"),
        3 => format!("/api/v1/{a}"),
        4 => format!("/api/v1/namespaces/{a}/pods/{b}/{c}"),
        5 => format!("/api/v1/namespaces/{a}/pods/{b}"),
        6 => format!("/api/v1/namespaces/{a}/pods?fieldSelector=metadata.name%3D{b}&dryRun={c}"),
        _ => format!("/livez/{a}"),
    }
}

#[tokio::test]
async fn requests_are_counted_by_verb_scope_and_code() {
    let server = Apiserver::in_memory(&[]).await;
    let mut client = server.connect(Protocol::H2).await;
    let json = "application/json";
    let object = r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}}"#;
    let object_path = format!("{CONFIG_MAPS}/a");
    for (method, path, content_type, status) in [
        ("GET", CONFIG_MAPS, json, 200),
        ("GET", "/api/v1/configmaps", json, 200),
        ("POST", CONFIG_MAPS, json, 201),
        ("POST", &format!("{CONFIG_MAPS}?dryRun=All"), json, 409),
        ("POST", &format!("{CONFIG_MAPS}?dryRun=x"), json, 422),
        ("GET", &object_path, json, 200),
        ("GET", &format!("{CONFIG_MAPS}/b"), json, 404),
        ("PUT", &object_path, json, 200),
        ("PATCH", &object_path, "application/merge-patch+json", 200),
        ("PATCH", &format!("{object_path}?fieldManager=x"), "application/apply-patch+yaml", 200),
        ("DELETE", &object_path, json, 200),
        ("DELETE", CONFIG_MAPS, json, 200),
        ("GET", "/api/v1/namespaces/default/pods/x/log", json, 404),
    ] {
        let headers = [("authorization", TOKEN), ("content-type", content_type)];
        let body = if method == "GET" || method == "DELETE" { "" } else { object };
        let reply = client.send(request(method, path, &headers, body)).await.unwrap();
        assert_eq!(reply.status, status, "{method} {path}: {}", reply.text());
    }

    let scrape = Scrape::of(&server).await;
    for (verb, scope, dry_run, code) in [
        ("LIST", "namespace", "", "200"),
        ("LIST", "cluster", "", "200"),
        ("POST", "resource", "", "201"),
        ("POST", "resource", "All", "409"),
        ("POST", "resource", "invalid", "422"),
        ("GET", "resource", "", "200"),
        ("GET", "resource", "", "404"),
        ("PUT", "resource", "", "200"),
        ("PATCH", "resource", "", "200"),
        ("APPLY", "resource", "", "200"),
        ("DELETE", "resource", "", "200"),
        ("DELETE", "namespace", "", "200"),
    ] {
        let labels = [
            ("resource", "configmaps"),
            ("version", "v1"),
            ("component", "apiserver"),
            ("verb", verb),
            ("scope", scope),
            ("dry_run", dry_run),
            ("code", code),
        ];
        assert_eq!(scrape.sum("apiserver_request_total", &labels), 1.0, "{labels:?}");
        assert!(scrape.sum("apiserver_request_duration_seconds_count", &labels[..6]) >= 1.0, "{labels:?}");
    }

    let logs = [("subresource", "log"), ("verb", "CONNECT"), ("code", "404")];
    assert_eq!(scrape.sum("apiserver_request_total", &logs), 1.0);
    // Rules for the rate of errors need these series before the first error.
    for (verb, scope) in [("LIST", "cluster"), ("LIST", "namespace"), ("POST", "resource")] {
        let labels = [("verb", verb), ("scope", scope), ("code", "500")];
        let mut samples = scrape.of_metric("apiserver_request_total");
        let has_labels = |sample: &Sample| labels.iter().all(|(name, value)| sample.label(name) == *value);
        assert!(samples.any(has_labels), "{labels:?}");
    }
    server.stop().await;
}

#[tokio::test]
async fn metrics_of_watches_are_those_of_the_version() {
    for (version, is_revised) in [("1.36", false), ("1.37", true)] {
        let server = Apiserver::in_memory(&[&format!("--emulated-version={version}")]).await;
        let mut client = server.connect(Protocol::H2).await;
        let query =
            "watch=1&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan";
        let watch = request("GET", &format!("{CONFIG_MAPS}?{query}"), &[("authorization", TOKEN)], "");
        let mut events = client.open(watch).await.unwrap().into_body();
        let mut read_event = async || {
            while !events.frame().await.unwrap().unwrap().into_data().unwrap().ends_with(b"\n") {}
        };

        // The first event is the bookmark after the initial ones.
        read_event().await;
        server.create(CONFIG_MAPS, &named("a")).await;
        read_event().await;

        let metrics = server.get("/metrics").await;
        let text = metrics.text();
        let longest =
            |line: &str| line.starts_with("apiserver_watch_list_duration") && line.contains(r#"le="300""#);
        assert_eq!(text.lines().any(longest), is_revised);
        assert_eq!(text.contains("apiserver_watch_events_total [BETA]"), is_revised);
        assert_eq!(text.contains("apiserver_watch_events_dispatch_duration_seconds_count"), is_revised);

        drop((events, client));
        server.stop().await;
    }
}

#[tokio::test]
async fn lists_from_storage_are_measured_since_1_37() {
    for (version, is_measured) in [("1.36", false), ("1.37", true)] {
        let server = Apiserver::in_memory(&[&format!("--emulated-version={version}")]).await;
        server.get("/api/v1/events").await;

        for (name, resource) in [
            ("apiserver_storage_list_duration_seconds_count", "events"),
            ("apiserver_watch_cache_initialization_duration_seconds_count", "nodes"),
        ] {
            let labels = [("group", ""), ("resource", resource)];
            eventually!((Scrape::of(&server).await.sum(name, &labels) > 0.0) == is_measured, "{name}").await;
        }
        server.stop().await;
    }
}

#[tokio::test]
async fn open_watches_and_their_latency_are_measured() {
    let server = Apiserver::in_memory(&[]).await;
    let mut client = server.connect(Protocol::H2).await;
    let headers = [("authorization", TOKEN)];
    let watch = client.open(request("GET", &format!("{CONFIG_MAPS}?watch=1"), &headers, "")).await.unwrap();
    let labels = [("resource", "configmaps"), ("verb", "WATCH"), ("scope", "namespace")];
    assert_eq!(Scrape::of(&server).await.sum("apiserver_longrunning_requests", &labels), 1.0);

    server.create(CONFIG_MAPS, &named("a")).await;
    let mut events = watch.into_body();
    let mut received = Vec::new();
    while !received.ends_with(b"\n") {
        received.extend(events.frame().await.unwrap().unwrap().into_data().unwrap());
    }

    // The server records the latency after it has written the event.
    eventually!(Scrape::of(&server).await.sum("pintle_watch_latency_seconds_count", &[]) >= 1.0).await;
    let scrape = Scrape::of(&server).await;
    let resource = [("resource", "configmaps"), ("version", "v1")];
    assert_eq!(scrape.sum("apiserver_watch_events_total", &resource), 1.0);
    assert_eq!(scrape.sum("apiserver_watch_events_sizes_sum", &resource), received.len() as f64);

    drop((events, client));
    // The server learns of the closed connection a little later.
    while Scrape::of(&server).await.sum("apiserver_longrunning_requests", &labels) > 0.0 {}
    let ended = Scrape::of(&server).await;
    assert_eq!(ended.sum("apiserver_request_total", &[labels[0], labels[1], ("code", "200")]), 1.0);
    server.stop().await;
}

#[tokio::test]
async fn metrics_are_protected_and_can_be_reset() {
    let server = Apiserver::in_memory(&[]).await;
    let mut anonymous = server.connect(Protocol::H1).await;
    for path in ["/metrics", "/metrics/slis"] {
        assert_eq!(anonymous.get(path, &[]).await.status, 403, "{path}");
    }
    for path in ["/metrics/", "/metrics/other"] {
        assert_eq!(server.get(path).await.status, 404, "{path}");
    }

    let prefers_others = [
        ("authorization", TOKEN),
        ("accept", "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.3"),
    ];
    let reply = server.connect(Protocol::H2).await.get("/metrics", &prefers_others).await;
    assert_eq!(
        reply.header("content-type"),
        "text/plain; version=0.0.4; charset=utf-8; escaping=underscores"
    );

    let allowed = [("result", "allowed")];
    assert!(Scrape::of(&server).await.sum("authorization_attempts_total", &allowed) > 3.0);
    let reset = request("DELETE", "/metrics", &[("authorization", TOKEN)], "");
    assert_eq!(server.connect(Protocol::H2).await.send(reset).await.unwrap().text(), "metrics reset\n");
    let scrape = Scrape::of(&server).await;
    assert_eq!(scrape.sum("authorization_attempts_total", &allowed), 1.0);
    assert!(scrape.sum("apiserver_storage_objects", &[("resource", "namespaces")]) >= 4.0, "gauges stay");
    server.stop().await;
}

mod long {
    use super::*;

    #[tokio::test]
    async fn random_requests_create_no_series() {
        let server = Apiserver::in_memory(&[]).await;
        let mut client = server.connect(Protocol::H2).await;
        let seed = pintle_skip::seed();
        let mut random = StdRng::seed_from_u64(seed);
        let requests_per_round = if pintle_skip::is_long_run() { 10_000 } else { 1_000 };

        // A label that is taken from the request adds series in every round. Other series appear once: with the first
        // request of their kind, or whenever a background loop first reports.
        let mut known = Scrape::of(&server).await.series();
        for round in 1.. {
            for _ in 0..requests_per_round {
                let path = path(&mut random);
                let agent = word(&mut random);
                let headers = [("authorization", TOKEN), ("user-agent", agent.as_str())];
                client.send(request("GET", &path, &headers, "")).await.unwrap();
            }

            let series = Scrape::of(&server).await.series();
            let new: Vec<_> = series.difference(&known).collect();
            if new.is_empty() {
                break;
            }
            assert!(round < 10, "seed {seed}: each of {round} rounds has added series, the last one {new:?}");
            known = series;
        }
        server.stop().await;
    }
}
