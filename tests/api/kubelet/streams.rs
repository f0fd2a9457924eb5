//! kubectl exec, attach and cp, and streaming requests without kubectl: single WebSocket messages, and errors.

use super::cluster::{Cluster, Storage, everywhere};
use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use pintle_tests::{Directory, Kubectl, Protocol, TOKEN, issue_clients, request, revoke};
use std::time::Duration;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

const EXEC: &str = "/api/v1/namespaces/default/pods/p/exec";

type Socket = WebSocketStream<pintle_tests::Tls>;

async fn open(cluster: &Cluster, path: &str, protocol: &str) -> Result<Socket, Error> {
    let mut request = format!("wss://{}{path}", cluster.server.address()).into_client_request().unwrap();
    let headers = request.headers_mut();
    headers.insert("authorization", TOKEN.parse().unwrap());
    headers.insert("sec-websocket-protocol", protocol.parse().unwrap());

    let (socket, response) = client_async(request, cluster.server.tls("http/1.1").await).await?;
    assert_eq!(response.headers()["sec-websocket-protocol"], protocol);
    Ok(socket)
}

/// Receives the next message; returns its channel and text.
async fn next(socket: &mut Socket) -> (u8, String) {
    match socket.next().await {
        Some(Ok(Message::Binary(bytes))) => (bytes[0], String::from_utf8(bytes[1..].to_vec()).unwrap()),
        other => panic!("{other:?}"),
    }
}

/// Receives the next message that is not empty.
async fn next_text(socket: &mut Socket) -> (u8, String) {
    loop {
        let (channel, text) = next(socket).await;
        if !text.is_empty() {
            return (channel, text);
        }
    }
}

async fn send(socket: &mut Socket, bytes: &[u8]) {
    socket.send(Message::Binary(Bytes::copy_from_slice(bytes))).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn exec_ends_when_its_certificate_is_revoked() {
    let pki = Directory::new();
    issue_clients(pki.path(), &[("alice", "alice", "system:masters")]);
    revoke(pki.path(), "ca", &[]).await.assert_success();
    let ca = pki.flag("--client-ca-file", "ca.crt");
    let crl = pki.flag("--client-crl-file", "crl.pem");
    let cluster = Cluster::start_with(Storage::Inside, false, &[&ca, &crl]).await;

    let url = format!("wss://{}{EXEC}?command=cat&stdin=true&stdout=true", cluster.server.address());
    let mut request = url.into_client_request().unwrap();
    request.headers_mut().insert("sec-websocket-protocol", "v5.channel.k8s.io".parse().unwrap());
    let tls = cluster.server.tls_as(&pki.path().join("alice.crt"), "http/1.1").await;
    let (mut socket, _) = client_async(request, tls).await.unwrap();
    send(&mut socket, b"\0some words").await;
    assert_eq!(next_text(&mut socket).await, (1, "some words".to_owned()));

    revoke(pki.path(), "ca", &["alice"]).await.assert_success();
    let end = async { while let Some(Ok(_)) = socket.next().await {} };
    timeout(Duration::from_secs(60), end).await.expect("the end of the session");
}

#[tokio::test(flavor = "multi_thread")]
async fn exec_forwards_end_of_stdin_and_terminal_sizes() {
    everywhere(end_of_stdin_and_terminal_sizes).await;
}

async fn end_of_stdin_and_terminal_sizes(cluster: Cluster) {
    const SUCCESS: &str = r#"{"metadata":{},"status":"Success"}"#;
    let path = format!("{EXEC}?command=cat&stdin=true&stdout=true");
    let mut socket = open(&cluster, &path, "v5.channel.k8s.io").await.unwrap();
    send(&mut socket, b"\0some words").await;
    assert_eq!(next_text(&mut socket).await, (1, "some words".to_owned()));
    send(&mut socket, &[255, 0]).await;
    assert_eq!(next_text(&mut socket).await, (3, SUCCESS.to_owned()));
    assert!(matches!(socket.next().await, Some(Ok(Message::Close(_)))));

    let path = format!("{EXEC}?command=sizes&command=2&stdin=true&stdout=true&tty=true");
    let mut socket = open(&cluster, &path, "v5.channel.k8s.io").await.unwrap();
    for size in [r#"{"Width":80,"Height":24}"#, r#"{"Width":100,"Height":30}"#] {
        send(&mut socket, format!("\u{4}{size}").as_bytes()).await;
        assert_eq!(next_text(&mut socket).await, (1, size.to_owned()));
    }
    assert_eq!(next_text(&mut socket).await, (3, SUCCESS.to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn websockets_close_cleanly_for_a_client_and_at_a_shutdown() {
    everywhere(clean_ends).await;
}

async fn clean_ends(cluster: Cluster) {
    let exec = format!("{EXEC}?command=cat&stdin=true&stdout=true");
    let mut open_sockets = Vec::new();
    for (path, protocol) in [
        (exec.as_str(), "v5.channel.k8s.io"),
        ("/api/v1/namespaces/default/pods/p/portforward", "SPDY/3.1+portforward.k8s.io"),
    ] {
        let mut socket = open(&cluster, path, protocol).await.unwrap();
        socket.close(None).await.unwrap();
        close_code(&mut socket).await;
        open_sockets.push(open(&cluster, path, protocol).await.unwrap());
    }

    let closed = async {
        for mut socket in open_sockets {
            assert_eq!(close_code(&mut socket).await, Some(1001));
        }
    };
    tokio::join!(cluster.server.stop(), closed);
}

/// Skips the messages before the Close frame.
async fn close_code(socket: &mut Socket) -> Option<u16> {
    loop {
        if let Message::Close(frame) = socket.next().await.unwrap().unwrap() {
            return frame.map(|frame| frame.code.into());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn gate_decides_whether_a_kubelet_gets_websockets() {
    for (is_enabled, upgrade) in
        [(true, "websocket v5.channel.k8s.io"), (false, "SPDY/3.1 v4.channel.k8s.io")]
    {
        let gate = format!("--feature-gates=ExtendWebSocketsToKubelet={is_enabled}");
        let cluster = Cluster::start_with(Storage::Inside, true, &[&gate]).await;

        let path = format!("{EXEC}?command=true&stdout=true");
        let mut socket = open(&cluster, &path, "v5.channel.k8s.io").await.unwrap();
        assert_eq!(next_text(&mut socket).await.0, 3);
        assert_eq!(cluster.kubelet.upgrades(), [upgrade]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn exec_uses_spdy_for_kubelets_without_websocket_support() {
    let cluster = Cluster::start().await;
    let path = format!("{EXEC}?command=true&stdout=true");
    let mut socket = open(&cluster, &path, "v5.channel.k8s.io").await.unwrap();
    assert_eq!(next(&mut socket).await, (1, String::new()), "an empty message confirms the connection");
    assert_eq!(next_text(&mut socket).await.0, 3);
    assert_eq!(cluster.kubelet.upgrades(), ["SPDY/3.1 v4.channel.k8s.io"]);

    let path = "/api/v1/namespaces/default/pods/two/exec?container=gone&command=true&stdout=true";
    let mut socket = open(&cluster, path, "v5.channel.k8s.io").await.unwrap();
    let error = r#"Internal error occurred: unable to upgrade connection: container not found (\"gone\")"#;
    let (channel, outcome) = next_text(&mut socket).await;
    assert!(channel == 3 && outcome.contains(error), "{outcome}");
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_streaming_requests_do_not_reach_the_kubelet() {
    let cluster = Cluster::start().await;
    let mut connection = cluster.server.connect(Protocol::H2).await;
    let headers = [("authorization", TOKEN)];
    for (method, path, status, error) in [
        ("POST", "p/exec?command=true", 400, "Upgrade request required"),
        ("POST", "p/exec?command=true&dryRun=All", 400, "dryRun is not supported"),
        ("POST", "p/portforward?ports=x", 400, "invalid syntax"),
        ("PUT", "p/exec", 405, "does not allow this method"),
        ("GET", "p/proxy/", 400, "address not allowed"),
        ("OPTIONS", "p:80:80:80/proxy/a/b", 400, "invalid pod request \\\"p:80:80:80\\\""),
        ("GET", "p/exec/more", 404, "could not find"),
    ] {
        let path = format!("/api/v1/namespaces/default/pods/{path}");
        let reply = connection.send(request(method, &path, &headers, "")).await.unwrap();
        assert!(reply.status == status && reply.text().contains(error), "{method} {path}: {}", reply.text());
    }
    assert!(cluster.kubelet.upgrades().is_empty());
}

/// CVE-2018-1002105, CVE-2020-8559: after a rejected upgrade, the client's next requests went to the kubelet
/// with the rights of the API server; a kubelet could redirect the API server to another one.
#[tokio::test(flavor = "multi_thread")]
async fn rejected_upgrades_give_no_access_to_kubelets() {
    let cluster = Cluster::start().await;
    let headers = [
        ("authorization", TOKEN),
        ("connection", "Upgrade"),
        ("upgrade", "SPDY/3.1"),
        ("x-stream-protocol-version", "v4.channel.k8s.io"),
    ];
    for (container, error) in
        [("gone", "container not found"), ("moved", "invalid upgrade response: status code 302")]
    {
        let path = format!(
            "/api/v1/namespaces/default/pods/two/exec?container={container}&command=true&stdout=true"
        );
        let mut connection = cluster.server.connect(Protocol::H1).await;
        let rejected = connection.send(request("POST", &path, &headers, "")).await.unwrap();
        assert!(
            rejected.status == 500 && rejected.text().contains(error),
            "{container}: {}",
            rejected.text()
        );

        // The server may also close the connection.
        if let Ok(reply) =
            connection.send(request("POST", "/exec/default/p/main?command=true", &headers, "")).await
        {
            assert_eq!(reply.status, 404, "{}", reply.text());
        }
    }
    assert!(cluster.kubelet.upgrades().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_exec_and_attach_run_commands() {
    if Kubectl::is_installed().await {
        everywhere(exec_and_attach).await;
    }
}

async fn exec_and_attach(cluster: Cluster) {
    for kubectl in cluster.kubectls() {
        kubectl.run("exec p -- echo hello").await.is("hello\n");
        let long = "a line of many\n".repeat(20_000);
        kubectl.run_with("exec -i p -- cat", &long).await.is(&long);

        let result =
            kubectl.words(&["exec", "p", "--", "sh", "-c", "echo out; echo err >&2; exit 3"], "").await;
        assert_eq!((result.ended.code, result.ended.stdout.as_str()), (Some(3), "out\n"), "{result:?}");
        let stderr = &result.ended.stderr;
        assert!(stderr.contains("err\n") && stderr.contains("exit code 3"), "{result:?}");

        kubectl.run("exec two -c gone -- true").await.assert_failure("container not found (\"gone\")");
        kubectl
            .run("exec two -c none -- true")
            .await
            .assert_failure("container none is not valid for pod two");
        let attached = kubectl.run_with("attach -i p", "come back\n").await;
        assert_eq!(attached.ended.stdout, "come back\n", "{attached:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_cp_copies_files_in_both_directions() {
    if Kubectl::is_installed().await {
        everywhere(copy_in_both_directions).await;
    }
}

async fn copy_in_both_directions(cluster: Cluster) {
    let container = cluster.kubelet.container();
    for (round, kubectl) in cluster.kubectls().enumerate() {
        let bytes: Vec<u8> = (0..1_000_000_u32).map(|n| (n.wrapping_mul(7919) >> 5) as u8).collect();
        let here = container.join("../here");
        let back = container.join("../back");
        std::fs::write(&here, &bytes).unwrap();

        let there = format!("there-{round}");
        kubectl.run(&format!("cp {} p:{there}", here.display())).await.assert_success();
        assert!(std::fs::read(container.join(&there)).unwrap() == bytes, "the copy in the container differs");

        kubectl.run(&format!("cp p:{there} {}", back.display())).await.assert_success();
        assert!(std::fs::read(&back).unwrap() == bytes, "the file copied back differs");
    }
}
