//! Files whose reads and writes never return, as on a network file system without its server.

use crate::fixtures::CONFIG_MAPS;
use pintle_testkit::eventually;
use pintle_tests::program::RunningProgram;
use pintle_tests::{
    Apiserver, Connection, Directory, MEMORY, Planned, Protocol, WebhookServer, issue, pintle,
};
use serde_json::json;
use std::path::Path;
use std::time::Duration;
use tokio::process::Command;
use tokio::time::timeout;

const HANG_TIMEOUT: Duration = Duration::from_secs(120);

/// Replaces a file with a named pipe that nobody writes to.
async fn make_reads_hang(path: &Path) {
    let pipe = path.with_extension("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().await.unwrap().success());
    std::fs::rename(pipe, path).unwrap();
}

#[tokio::test]
async fn handshakes_go_on_while_a_ca_file_hangs() {
    let directory = Directory::new();
    issue(directory.path(), &[]);
    let authority = directory.path().join("ca.crt");
    let server = Apiserver::in_memory(&[&format!("--client-ca-file={}", authority.display())]).await;

    make_reads_hang(&authority).await;

    eventually!(every = Duration::from_millis(200), {
        assert_eq!(server.get(CONFIG_MAPS).await.status, 200);
        server.log().contains("reading TLS files hangs")
    })
    .await;
}

#[tokio::test]
async fn webhook_is_called_while_its_token_file_hangs() {
    let user = json!({"username": "jane", "groups": ["system:masters"]});
    let review = json!({"status": {"authenticated": true, "user": user}});
    let directory = Directory::new();
    let webhook =
        WebhookServer::start_with_tls(Planned::Body(200, review.to_string()), directory.path()).await;

    let cluster =
        json!({"server": format!("https://{}", webhook.address()), "certificate-authority": "ca.crt"});
    let token = directory.write("token", "secret");
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "a", "user": "u"}}],
        "clusters": [{"name": "a", "cluster": cluster}],
        "users": [{"name": "u", "user": {"tokenFile": "token"}}],
    });
    let kubeconfig = directory.write("kubeconfig", &kubeconfig.to_string());
    let flag = format!("--authentication-token-webhook-config-file={}", kubeconfig.display());
    let server = Apiserver::in_memory(&[&flag]).await;
    let mut client = server.connect(Protocol::H2).await;
    assert_eq!(client.get(CONFIG_MAPS, &[("authorization", "Bearer first")]).await.status, 200);

    make_reads_hang(&token).await;

    for authorization in ["Bearer second", "Bearer third"] {
        assert_eq!(client.get(CONFIG_MAPS, &[("authorization", authorization)]).await.status, 200);
    }
}

#[tokio::test]
async fn requests_are_served_while_nobody_reads_a_split_log() {
    let directory = Directory::new();
    let mut command = Command::new(pintle());
    command.args(["apiserver", MEMORY, "--bind-address=127.0.0.1", "--secure-port=0", "--v=4"]);
    command.args(["--advertise-address=127.0.0.1", "--log-text-split-stream", "--authorization-mode=RBAC"]);
    command.arg(format!("--cert-dir={}", directory.path().display()));
    let mut log = RunningProgram::start(command);
    let address = loop {
        if let Some((_, address)) = log.line().await.split_once("serving address=") {
            break address.trim().parse().unwrap();
        }
    };
    let certificate = directory.path().join("apiserver.crt");
    let mut client = Connection::to(address, &certificate, Protocol::H1).await.unwrap();

    // Each request is logged with its path. A pipe holds 64 KiB.
    let path = format!("/{}", "x".repeat(200));
    let requests = async {
        for _ in 0..400 {
            assert_eq!(client.get(&path, &[]).await.status, 403);
        }
    };
    timeout(HANG_TIMEOUT, requests).await.unwrap();
}
