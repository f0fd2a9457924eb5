//! `--egress-selector-config-file`: each kind of server is reached through the proxy of its network.

mod proxy;

use crate::fixtures::{
    API_SERVICES, PODS, SERVICES, WEBHOOKS, ca_bundle, named, pod_spec, webhook_configuration, webhook_for,
    with,
};
use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Cluster, Directory, MEMORY, Planned, Protocol, Scrape, WebhookServer};
use proxy::{HIDDEN_PORT, Kind, Proxy};
use serde_json::{Value as Json, json};
use tokio::net::UnixListener;

const LOG: &str = "/api/v1/namespaces/default/pods/p/log";
/// The default of 5 s is too short for a busy machine.
const KUBELET_TIMEOUT: &str = "--kubelet-timeout=60s";
const NO_ACCOUNTS: &str = "--disable-admission-plugins=ServiceAccount";
const FAILURES: &str = "apiserver_egress_dialer_dial_failure_count";

/// Writes a configuration with these networks and connections, and returns its flag.
fn selector(directory: &Directory, selections: &[(&str, &str)]) -> String {
    let mut text =
        "apiVersion: apiserver.k8s.io/v1beta1\nkind: EgressSelectorConfiguration\negressSelections:\n"
            .to_owned();
    for (name, connection) in selections {
        text.push_str(&format!("- {{name: {name}, connection: {connection}}}\n"));
    }
    directory.write_flag("--egress-selector-config-file", "egress.yaml", &text)
}

/// Creates the pod `p` on a node.
async fn create_pod(cluster: &mut Cluster) {
    let address = json!({"status": {"addresses": [{"type": "InternalIP", "address": "127.0.0.1"}]}});
    cluster.ok("POST", "/api/v1/nodes", &named("n")).await;
    cluster.ok("PATCH", "/api/v1/nodes/n/status", &address).await;

    let spec = with(pod_spec(), &json!({"nodeName": "n"}));
    cluster.ok("POST", PODS, &json!({"metadata": {"name": "p"}, "spec": spec})).await;
}

async fn set_kubelet_port(cluster: &mut Cluster, port: u16) {
    let status = json!({"status": {"daemonEndpoints": {"kubeletEndpoint": {"Port": port}}}});
    cluster.ok("PATCH", "/api/v1/nodes/n/status", &status).await;
}

/// Registers a webhook for new objects of `resource`, and waits until a create has reached it or has failed.
async fn call_webhook(cluster: &mut Cluster, resource: &str, client_config: Json) -> String {
    let webhook = webhook_for(resource, &json!({"timeoutSeconds": 30, "clientConfig": client_config}));
    cluster.ok("POST", WEBHOOKS, &webhook_configuration(resource, webhook)).await;

    let path = format!("/api/v1/namespaces/default/{resource}?dryRun=All");
    let rejection = eventually!({
        let reply = cluster.send("POST", &path, r#"{"metadata":{"name":"a"}}"#).await;
        if reply.status == 201 { Err("the webhook is not called") } else { Ok(reply) }
    })
    .await;
    rejection.message()
}

#[tokio::test]
async fn kubelets_are_reached_only_through_the_proxy() {
    // More than the buffers of a tunnel hold.
    let lines: String = (0..60_000).map(|line| format!("{line}\n")).collect();
    let directory = Directory::new();
    let kubelet = WebhookServer::start_with_tls(Planned::Body(200, lines.clone()), directory.path()).await;

    for (kind, protocol, transport, rejection) in [
        (Kind::Grpc, "grpc", "uds", "No agent available"),
        (Kind::ConnectOverTls, "http_connect", "tcp", "code 502: 502 Bad Gateway"),
        (Kind::ConnectOverUnix, "http_connect", "uds", "code 502: 502 Bad Gateway"),
    ] {
        let proxy = Proxy::start(kind, kubelet.address()).await;
        let flag = selector(&directory, &[("cluster", &proxy.connection)]);
        let mut cluster = Cluster::in_memory(&[NO_ACCOUNTS, KUBELET_TIMEOUT, &flag]).await;
        create_pod(&mut cluster).await;

        // A direct connection would succeed.
        set_kubelet_port(&mut cluster, kubelet.address().port()).await;
        let error = cluster.error(500, "GET", LOG, "").await;
        assert!(error.ends_with(rejection), "{kind:?}: {error}");

        set_kubelet_port(&mut cluster, HIDDEN_PORT).await;
        let log = cluster.send("GET", LOG, "").await;
        assert!(log.text() == lines, "{kind:?}: {} with {} bytes", log.status, log.body.len());

        let scrape = Scrape::of(&cluster.server).await;
        let labels = [("protocol", protocol), ("transport", transport)];
        assert_eq!(scrape.sum("apiserver_egress_dialer_dial_start_total", &labels), 2.0);
        assert_eq!(scrape.sum("apiserver_egress_dialer_dial_duration_seconds_count", &labels), 1.0);
        assert_eq!(scrape.sum(FAILURES, &[("stage", "proxy")]), 1.0);
    }
}

#[tokio::test]
async fn proxy_that_does_not_respond_counts_as_a_failure() {
    let directory = Directory::new();
    let socket = directory.path().join("silent.sock");
    let _never_accepts = UnixListener::bind(&socket).unwrap();
    let connection = format!("{{proxyProtocol: HTTPConnect, transport: {{uds: {{udsName: {socket:?}}}}}}}");
    let flag = selector(&directory, &[("cluster", &connection)]);
    let mut cluster = Cluster::in_memory(&[NO_ACCOUNTS, "--kubelet-timeout=100ms", &flag]).await;
    create_pod(&mut cluster).await;
    set_kubelet_port(&mut cluster, HIDDEN_PORT).await;

    let error = cluster.error(500, "GET", LOG, "").await;
    assert!(error.ends_with("i/o timeout"), "{error}");
    assert_eq!(Scrape::of(&cluster.server).await.sum(FAILURES, &[]), 1.0);
}

#[tokio::test]
async fn services_are_in_the_cluster_and_urls_in_the_control_plane() {
    let directory = Directory::new();
    let server = WebhookServer::start_with_tls(Planned::Body(200, "{}".to_owned()), directory.path()).await;
    let to_cluster = Proxy::start(Kind::Grpc, server.address()).await;
    let to_control_plane = Proxy::start(Kind::ConnectOverUnix, server.address()).await;
    let networks =
        [("cluster", to_cluster.connection.as_str()), ("controlplane", to_control_plane.connection.as_str())];
    let flag = selector(&directory, &networks);
    let mut cluster = Cluster::in_memory(&[&flag]).await;

    let bundle = ca_bundle(&directory);
    let by_url = json!({"url": format!("https://127.0.0.1:{HIDDEN_PORT}/"), "caBundle": bundle});
    call_webhook(&mut cluster, "configmaps", by_url).await;
    assert!(server.received()[0].contains("AdmissionReview"));
    assert_eq!(to_cluster.tunnels(), 0);

    // TLS ends in the API server, which finds that the certificate is not for the Service.
    let external_name =
        r#"{"metadata":{"name":"a"},"spec":{"type":"ExternalName","externalName":"127.0.0.1"}}"#;
    cluster.ok("POST", SERVICES, external_name).await;
    let service = json!({"namespace": "default", "name": "a", "port": HIDDEN_PORT});
    let error = call_webhook(&mut cluster, "secrets", json!({"service": service, "caBundle": bundle})).await;
    assert!(error.contains("certificate is valid for webhook.local, not a.default.svc"), "{error}");
    let of_webhook = to_cluster.tunnels();
    assert_ne!(of_webhook, 0);

    let spec = json!({
        "group": "a.io", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1,
        "insecureSkipTLSVerify": true, "service": service,
    });
    let api_service = json!({"metadata": {"name": "v1.a.io"}, "spec": spec});
    cluster.ok("POST", API_SERVICES, &api_service).await;
    assert_eq!(cluster.server.until("/apis/a.io/v1/things", 200).await.text(), "{}");
    assert!(to_cluster.tunnels() > of_webhook);

    // More than the buffers of a tunnel hold, in the other direction.
    let body = format!("{:?}", Vec::from_iter(0..60_000));
    // On a busy machine, a check of the APIService may time out in between.
    eventually!(cluster.status("POST", "/apis/a.io/v1/things", &body).await == 200).await;
    assert!(server.received().contains(&body));
}

#[tokio::test]
async fn webhooks_of_kubeconfig_files_are_in_the_control_plane() {
    let directory = Directory::new();
    let respond = |request: &str| {
        let review: Json = serde_json::from_str(request).unwrap();
        let status = json!({"authenticated": true, "user": {"username": "me"}, "allowed": true});
        json!({"apiVersion": review["apiVersion"], "kind": review["kind"], "status": status}).to_string()
    };
    let webhook = WebhookServer::start(Planned::Computed(respond)).await;
    let proxy = Proxy::start(Kind::Grpc, webhook.address()).await;

    let kubeconfig = std::fs::read_to_string(webhook.kubeconfig(directory.path(), "direct")).unwrap();
    let kubeconfig = kubeconfig.replace(&webhook.address().to_string(), &format!("127.0.0.1:{HIDDEN_PORT}"));
    let kubeconfig = directory.write("hidden", &kubeconfig);
    let policy = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata, users: [me]}]";
    let cluster = Cluster::in_memory(&[
        &selector(&directory, &[("controlplane", &proxy.connection)]),
        "--authorization-mode=RBAC,Webhook",
        &format!("--authorization-webhook-config-file={}", kubeconfig.display()),
        &format!("--authentication-token-webhook-config-file={}", kubeconfig.display()),
        &format!("--audit-webhook-config-file={}", kubeconfig.display()),
        &directory.write_flag("--audit-policy-file", "policy", policy),
        "--audit-webhook-mode=blocking-strict",
    ])
    .await;

    let mut client = cluster.server.connect(Protocol::H1).await;
    let reply = client.get("/api/v1/namespaces", &[("authorization", "Bearer unknown")]).await;
    assert_eq!(reply.status, 200, "{}", reply.text());
    let received = webhook.received().concat();
    for kind in ["TokenReview", "SubjectAccessReview", "EventList"] {
        assert!(received.contains(kind), "{kind}: {received}");
    }
}

#[tokio::test]
async fn issuer_of_tokens_is_reached_through_the_network_that_it_names() {
    let directory = Directory::new();
    let issuer = WebhookServer::start_with_tls(Planned::Body(404, String::new()), directory.path()).await;
    let proxy = Proxy::start(Kind::ConnectOverUnix, issuer.address()).await;
    let authority = std::fs::read_to_string(directory.path().join("ca.crt")).unwrap();
    let text = format!(
        "apiVersion: apiserver.config.k8s.io/v1\nkind: AuthenticationConfiguration\njwt: [{{
           issuer: {{url: 'https://127.0.0.1:{HIDDEN_PORT}', audiences: [a], egressSelectorType: cluster,
                    certificateAuthority: {authority:?}}},
           claimMappings: {{username: {{claim: sub, prefix: ''}}}}}}]"
    );
    let authentication = directory.write_flag("--authentication-config", "issuers", &text);

    let other_network = selector(&directory, &[("controlplane", &proxy.connection)]);
    let ended = Apiserver::run(&[MEMORY, &authentication, &other_network]).await;
    assert!(ended.stderr.contains(r#"egress lookup for "cluster" is not configured"#), "{ended:#?}");

    let named_network = selector(&directory, &[("cluster", &proxy.connection)]);
    let _server = Apiserver::start(&[MEMORY, &authentication, &named_network]);
    eventually!(proxy.tunnels() != 0, "the issuer is not called").await;
}
