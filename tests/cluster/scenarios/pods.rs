//! What users do with Pods, and a crash of the control plane. CI runs this, so it must stay short.

use crate::cluster::Cluster;
use crate::host::Host;
use crate::progress::step;
use crate::workload::Workload;
use pintle_meta::Value;
use serde_json::json;

pub(super) async fn run(cluster: &Cluster) {
    let gateway = &cluster.gateway;
    let workload = Workload::deploy(cluster).await;
    let pod = &workload.pods[0];

    step("Checking logs, exec and port-forward");
    assert_eq!(gateway.run(&format!("kubectl logs {pod}")).await, format!("{pod} has started"));
    // Without WebSockets, kubectl uses SPDY.
    for websockets in [true, false] {
        exec_carries_streams_and_status(gateway, pod, websockets).await;
        port_is_forwarded(gateway, pod, websockets).await;
    }

    step("Checking a projected token");
    token_is_bound_to_pod_and_audience(gateway, pod).await;

    step("Checking a changed ConfigMap, also through DNS and a Service");
    workload.publish("changed").await;
    let get = format!("timeout 20 kubectl exec {pod} -- wget -qO- http://web/message");
    assert_eq!(gateway.until(&get).await, "changed");

    cluster.kill_both_tiers().await;
    assert_eq!(gateway.until("kubectl get configmap web --output jsonpath={.data.message}").await, "changed");
    workload.assert_survived("crash").await;
}

async fn exec_carries_streams_and_status(gateway: &Host, pod: &str, websockets: bool) {
    let kubectl = format!("KUBECTL_REMOTE_COMMAND_WEBSOCKETS={websockets} kubectl --v=4");
    let script =
        format!("echo input | {kubectl} exec --stdin {pod} -- sh -c 'cat; echo problem >&2; exit 42'");

    let ended = gateway.try_run(&script).await;
    assert_eq!(ended.code, Some(42), "{ended:?}");
    assert_eq!(ended.stdout, "input\n");
    assert!(ended.stderr.lines().any(|line| line == "problem"), "{ended:?}");
    assert_no_fallback(&ended.stderr);
}

async fn port_is_forwarded(gateway: &Host, pod: &str, websockets: bool) {
    let kubectl = format!("KUBECTL_PORT_FORWARD_WEBSOCKETS={websockets} kubectl --v=4");
    let log = format!("/var/log/port-forward-websockets-{websockets}.log");
    let mut forward =
        gateway.follow(&format!("{kubectl} port-forward --address 127.0.0.1 {pod} :80 2>{log}"));

    // Forwarding from 127.0.0.1:40000 -> 80
    let line = forward.line().await;
    let address = line.split(' ').nth(2).expect(&line);
    assert_eq!(gateway.run(&format!("busybox wget -qO- http://{address}/message")).await, "hello");
    assert_no_fallback(&gateway.run(&format!("cat {log}")).await);
}

/// If the server rejects a WebSocket, kubectl succeeds with SPDY. Only its log at level 4 tells.
fn assert_no_fallback(log: &str) {
    for message in ["RemoteCommand fallback", "fallback to secondary dialer"] {
        assert!(!log.contains(message), "kubectl could not use a WebSocket:\n{log}");
    }
}

async fn token_is_bound_to_pod_and_audience(gateway: &Host, pod: &str) {
    let token = gateway.run(&format!("kubectl exec {pod} -- cat /tokens/vault")).await;

    let accepted = review(gateway, &token, "vault").await;
    assert_eq!(accepted.text_at(&["user", "username"]), "system:serviceaccount:default:default");
    let pods: Vec<_> =
        accepted.texts_at(&["user", "extra", "authentication.kubernetes.io/pod-name"]).collect();
    assert_eq!(pods, [pod]);

    let rejected = review(gateway, &token, "other").await;
    assert_eq!(rejected.get("authenticated"), None);
    assert!(rejected.text_at(&["error"]).contains("audiences"), "{rejected:?}");
}

/// Returns the status of a TokenReview.
#[allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "tests write JSON with `json!`")]
async fn review(gateway: &Host, token: &str, audience: &str) -> Value {
    let review = json!({
        "apiVersion": "authentication.k8s.io/v1",
        "kind": "TokenReview",
        "spec": {"token": token, "audiences": [audience]},
    });
    gateway.write("review.json", &review.to_string()).await;

    let status = gateway.run("kubectl create --filename review.json --output jsonpath={.status}").await;
    pintle_meta::value::parse(status.as_bytes()).unwrap()
}
