//! Webhook backend, and backends that fail.

use super::{Audited, policy};
use crate::fixtures::CONFIG_MAPS;
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Directory, MEMORY, Planned, Scrape, WebhookServer};

fn respond(code: u16) -> Planned {
    Planned::Body(code, "not JSON".to_owned())
}

/// Starts a server that sends its events to `webhook`, with these policy rules.
async fn start(webhook: &WebhookServer, rules: &str, flags: &[&str]) -> Apiserver {
    let directory = Directory::new();
    let config = webhook.kubeconfig(directory.path(), "webhook.yaml");
    let config = format!("--audit-webhook-config-file={}", config.display());
    let policy = policy(&directory, rules);
    Apiserver::in_memory(&[&[policy.as_str(), &config], flags].concat()).await
}

#[tokio::test]
async fn webhook_gets_event_lists_and_failed_ones_again() {
    let webhook = WebhookServer::start(respond(200)).await;
    webhook.plan(&[respond(500), respond(403), respond(200)]);
    let flags = ["--audit-webhook-initial-backoff=1ms"];
    let rules = "- {level: Metadata, resources: [{resources: [configmaps]}]}";
    let server = start(&webhook, rules, &flags).await;

    assert_eq!(server.get(CONFIG_MAPS).await.status, 200);
    // Events that are still queued are sent before the server stops.
    server.stop().await;

    let lists = webhook.received();
    assert_eq!(lists.len(), 3, "{lists:#?}");
    assert!(lists.iter().all(|list| *list == lists[0]));

    let list = parse(lists[0].as_bytes()).unwrap();
    assert_eq!((list.text_at(&["kind"]), list.text_at(&["apiVersion"])), ("EventList", "audit.k8s.io/v1"));
    let events = list.get("items").and_then(Value::as_list).unwrap();
    assert_eq!(events.len(), 2, "{list:#?}");
    assert!(events.iter().all(|event| event.get("kind").is_none() && event.text_at(&["verb"]) == "list"));
}

/// kubernetes/kubernetes#85489: the server used more and more memory if its audit webhook was slow.
#[tokio::test]
async fn silent_webhook_neither_stops_requests_nor_the_server() {
    let webhook = WebhookServer::start(Planned::Never).await;
    let small = ["--audit-webhook-batch-buffer-size=20", "--audit-webhook-batch-max-size=5"];
    let server = start(&webhook, "- level: RequestResponse", &small).await;
    for _ in 0..50 {
        assert_eq!(server.get(CONFIG_MAPS).await.status, 200);
    }

    let log = server.log();
    assert!(log.contains("audit events are lost") && log.contains("the queue is full"), "{log}");
    server.stop().await;
}

#[tokio::test]
async fn only_strict_mode_rejects_requests_that_can_not_be_audited() {
    for (mode, status) in [("blocking", 201), ("blocking-strict", 500)] {
        let webhook = WebhookServer::start(respond(500)).await;
        let mode = format!("--audit-webhook-mode={mode}");
        let rules = "- {level: Metadata, verbs: [create], resources: [{resources: [configmaps]}]}";
        let server = start(&webhook, rules, &[&mode, "--audit-webhook-initial-backoff=1ms"]).await;

        let reply = server.post(CONFIG_MAPS, r#"{"metadata":{"name":"a"}}"#).await;
        assert_eq!(reply.status, status, "{mode}: {}", reply.text());
        let exists = server.get(&format!("{CONFIG_MAPS}/a")).await.status == 200;
        assert_eq!(exists, status == 201, "{mode}");
        server.stop().await;
    }
}

#[tokio::test]
async fn write_whose_deadline_passes_before_it_begins_is_not_stored() {
    let cases = [("blocking", "100ms"), ("blocking", "2s"), ("blocking-strict", "100ms"), ("batch", "1ns")];
    for (mode, timeout) in cases {
        let webhook = WebhookServer::start(Planned::Never).await;
        let mode = format!("--audit-webhook-mode={mode}");
        let rules = "- {level: Metadata, verbs: [create], resources: [{resources: [configmaps]}]}";
        let server = start(&webhook, rules, &[&mode]).await;

        let reply =
            server.post(&format!("{CONFIG_MAPS}?timeout={timeout}"), r#"{"metadata":{"name":"a"}}"#).await;
        assert_eq!(reply.status, 504, "{mode}: {}", reply.text());
        assert_eq!(server.get(&format!("{CONFIG_MAPS}/a")).await.status, 404, "{mode}");

        let labels = [("resource", "configmaps"), ("code", "504")];
        let terminations = Scrape::of(&server).await.sum("apiserver_request_terminations_total", &labels);
        assert_eq!(terminations, 1.0, "{mode}");
    }
}

#[tokio::test]
async fn log_is_written_in_batches_and_in_the_legacy_format() {
    let flags = ["--audit-log-mode=batch", "--audit-log-format=legacy"];
    let audited = Audited::start("- {level: Metadata, verbs: [list]}", &flags).await;
    assert_eq!(audited.send("legacy", "GET", CONFIG_MAPS, &[], "").await.status, 200);

    let log = || std::fs::read_to_string(audited.directory.path().join("audit.log")).unwrap();
    let line = "id=\"legacy\" stage=\"ResponseComplete\" ip=\"127.0.0.1\" method=\"list\" user=\"admin\"";
    eventually!(log().contains(line), "{}", log()).await;
    audited.server.stop().await;
}

#[tokio::test]
async fn server_exits_on_an_invalid_policy() {
    let directory = Directory::new();
    let policy = policy(&directory, "- {level: Everything}");
    let log = directory.flag("--audit-log-path", "audit.log");
    let ended = Apiserver::run(&[MEMORY, &policy, &log]).await;
    ended.assert_failure("loading audit policy file: rules[0].level: Unsupported value: \"Everything\"");
}
