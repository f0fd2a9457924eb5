//! Rotation of the serving certificate and of the client CA while the server runs.

use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Connection, Directory, MEMORY, Protocol, issue};
use std::time::Duration;

/// Time limit for the server to load changed files.
const RELOAD_MAX: Duration = Duration::from_secs(30);

/// Two directories, each with a CA and the certificates `server` and `client` signed by it, with their keys.
fn authorities() -> [Directory; 2] {
    [0, 1].map(|_| {
        let directory = Directory::new();
        issue(directory.path(), &["server", "client"]);
        directory
    })
}

fn start(files: &Directory) -> Apiserver {
    let certificate = files.flag("--tls-cert-file", "server.crt");
    let key = files.flag("--tls-private-key-file", "server.key");
    Apiserver::start(&[MEMORY, &certificate, &key, &files.flag("--client-ca-file", "ca.crt")])
}

fn copy(from: &Directory, to: &Directory, names: &[&str]) {
    for name in names {
        std::fs::copy(from.path().join(name), to.path().join(name)).unwrap();
    }
}

#[tokio::test]
async fn serving_certificate_is_reloaded_without_a_restart() {
    let [used, next] = authorities();
    let server = start(&used);
    let old = used.path().join("trusted.crt");
    let new = next.path().join("ca.crt");
    std::fs::copy(used.path().join("ca.crt"), &old).unwrap();
    assert!(Connection::to(server.address(), &old, Protocol::H1).await.is_ok());
    assert!(Connection::to(server.address(), &new, Protocol::H1).await.is_err());

    copy(&next, &used, &["server.crt", "server.key"]);
    eventually!(within = RELOAD_MAX, Connection::to(server.address(), &new, Protocol::H1).await.is_ok())
        .await;
    assert!(Connection::to(server.address(), &old, Protocol::H1).await.is_err());
    server.stop().await;
}

#[tokio::test]
async fn client_ca_rotation_rejects_old_certificates_on_open_connections() {
    let [used, next] = authorities();
    let server = start(&used);
    let trusted = used.path().join("trusted.crt");
    std::fs::copy(used.path().join("ca.crt"), &trusted).unwrap();

    for protocol in Protocol::ALL {
        std::fs::copy(&trusted, used.path().join("ca.crt")).unwrap();
        let certificate = used.path().join("client.crt");
        let mut client = eventually!(within = RELOAD_MAX, {
            let mut client = server.connect_with(&trusted, &certificate, protocol).await;
            let status = client.get("/version", &[]).await.status;
            if status == 200 { Ok(client) } else { Err(status) }
        })
        .await;

        copy(&next, &used, &["ca.crt"]);
        eventually!(within = RELOAD_MAX, client.get("/version", &[]).await.status == 401).await;
    }
    server.stop().await;
}
