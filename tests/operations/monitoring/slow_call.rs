//! A request that waits for a webhook, in its trace and in its audit event.

use crate::support::CONFIG_MAPS;
use pintle_meta::time::Duration;
use pintle_meta::{base64, value};
use pintle_tests::{Apiserver, Directory, Planned, Protocol, TOKEN, WebhookServer, request};
use serde_json::json;
use tokio::net::TcpSocket;

const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const PARENT: &str = "00f067aa0ba902b7";

#[tokio::test]
async fn webhook_gets_the_trace_and_the_audit_event_its_time() {
    let directory = Directory::new();
    let webhook = WebhookServer::start_with_tls(Planned::Never, directory.path()).await;
    // The spans are not needed, and a port that is only bound refuses them.
    let collector = TcpSocket::new_v4().unwrap();
    collector.bind("127.0.0.1:0".parse().unwrap()).unwrap();

    let endpoint = collector.local_addr().unwrap();
    let tracing =
        format!("apiVersion: apiserver.config.k8s.io/v1\nkind: TracingConfiguration\nendpoint: {endpoint}\n");
    let tracing = directory.write_flag("--tracing-config-file", "tracing.yaml", &tracing);
    let policy = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]\n";
    let policy = directory.write_flag("--audit-policy-file", "policy.yaml", policy);
    let log = directory.path().join("audit.log");
    let server =
        Apiserver::in_memory(&[&tracing, &policy, &format!("--audit-log-path={}", log.display())]).await;

    let ca = base64::encode(&std::fs::read(directory.path().join("ca.crt")).unwrap());
    let configuration = json!({"metadata": {"name": "slow"}, "webhooks": [{
        "name": "slow.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"],
        "timeoutSeconds": 3, "failurePolicy": "Ignore",
        "clientConfig": {"url": format!("https://{}/", webhook.address()), "caBundle": ca},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}],
        "objectSelector": {"matchLabels": {"webhook": "slow"}},
    }]});
    server
        .create("/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations", &configuration)
        .await;

    let parent = format!("00-{TRACE}-{PARENT}-01");
    let headers = [
        ("authorization", TOKEN),
        ("content-type", "application/json"),
        ("traceparent", parent.as_str()),
        ("audit-id", "slow"),
    ];
    let object = r#"{"metadata": {"name": "a", "labels": {"webhook": "slow"}}}"#;
    let create = request("POST", CONFIG_MAPS, &headers, object);
    let reply = server.connect(Protocol::H2).await.send(create).await.unwrap();
    assert_eq!(reply.status, 201, "{}", reply.text());
    server.stop().await;

    let received = webhook.last_headers();
    let sent = received["traceparent"].to_str().unwrap();
    assert!(sent.starts_with(&format!("00-{TRACE}-")) && !sent.contains(PARENT), "{sent}");

    let events = std::fs::read_to_string(log).unwrap();
    let last = events.lines().rfind(|line| line.contains(r#""auditID":"slow""#)).unwrap();
    let event = value::parse(last.as_bytes()).unwrap();
    let nanos = |layer: &str| {
        let text = event.text_at(&["annotations", &format!("apiserver.latency.k8s.io/{layer}")]);
        Duration::parse(text).unwrap_or_else(|_| panic!("no {layer} in {last}")).nanos()
    };
    assert!(nanos("mutating-webhook") >= 3_000_000_000, "{last}");
    assert!(nanos("total") > nanos("mutating-webhook") + nanos("etcd"), "{last}");
    assert!(!last.contains("latency.k8s.io/validating-webhook"), "{last}");
}
