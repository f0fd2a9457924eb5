//! Directory of embedded storage: one server at a time, whose etcd API others may use.

use super::{CONFIG_MAPS, config_map, resource_version};
use pintle_tests::{Apiserver, Directory, pintle, program};
use std::time::Duration;

#[tokio::test]
async fn server_exits_when_its_storage_directory_is_in_use() {
    let directory = Directory::new();
    let flag = format!("--embedded-storage={}", directory.path().join("data").display());
    let first = Apiserver::start(&[&flag]);
    let second = Apiserver::run(&[&flag]).await;
    assert_eq!(second.code, Some(1), "{second:?}");
    let last = second.stderr.lines().skip_while(|line| !line.starts_with("error: ")).collect::<Vec<_>>();
    assert_eq!(
        last,
        [
            format!("error: {} is in use by another process", directory.path().join("data").display())
                .as_str(),
            "help: stop that process, or use another directory; API servers that share objects need --etcd-servers",
        ]
    );
    // The first server is not affected.
    first.until("/readyz", 200).await;
    assert_eq!(first.post(CONFIG_MAPS, config_map("one")).await.status, 201);
    first.stop().await;
    // After the stop, the directory can be used again.
    let next = Apiserver::start(&[&flag]);
    next.until("/readyz", 200).await;
    assert_eq!(next.get(&format!("{CONFIG_MAPS}/one")).await.status, 200);
    next.stop().await;
}

#[cfg(unix)]
#[tokio::test]
async fn etcd_socket_is_private_and_serves_the_same_objects() {
    use std::os::unix::fs::PermissionsExt;
    let directory = Directory::new();
    let data = directory.path().join("data");
    let owner = Apiserver::start(&[
        &format!("--embedded-storage={}", data.display()),
        "--embedded-storage-listen-client-urls=http://127.0.0.1:0",
    ]);
    owner.until("/readyz", 200).await;
    let mode = |path: &std::path::Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!((mode(&data), mode(&data.join("etcd.sock"))), (0o700, 0o600));
    let written = resource_version(owner.post(CONFIG_MAPS, config_map("one")).await.text());
    // A second API server, as with any etcd.
    let servers = format!("--etcd-servers=unix://{}", data.join("etcd.sock").display());
    let guest = Apiserver::start(&[&servers]);
    guest.until("/readyz", 200).await;
    let read = guest.get(&format!("{CONFIG_MAPS}/one")).await;
    assert_eq!((read.status, resource_version(read.text())), (200, written));
    guest.stop().await;
    owner.stop().await;
    assert!(!data.join("etcd.sock").exists(), "the socket remains after the stop");
}

#[cfg(unix)]
#[tokio::test]
async fn etcd_socket_serves_health_probes() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let directory = Directory::new();
    let data = directory.path().join("data");
    let owner = Apiserver::start(&[&format!("--embedded-storage={}", data.display())]);
    owner.until("/readyz", 200).await;
    for (path, status, text) in [
        ("/health", "200 OK", r#"{"health":"true","reason":""}"#),
        ("/readyz", "200 OK", "ok"),
        ("/healthy", "404 Not Found", "404 page not found"),
    ] {
        let mut socket = tokio::net::UnixStream::connect(data.join("etcd.sock")).await.unwrap();
        let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
        socket.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        socket.read_to_string(&mut response).await.unwrap();
        assert!(response.starts_with(&format!("HTTP/1.1 {status}\r\n")), "{path}: {response}");
        assert_eq!(response.trim_end().lines().last(), Some(text), "{path}");
    }
    owner.stop().await;
}

#[cfg(unix)]
#[tokio::test]
async fn embedded_storage_is_the_whole_cluster_for_ctl() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let owner = Apiserver::start(&[&format!("--embedded-storage={}", data.display())]);
    owner.until("/readyz", 200).await;

    let mut command = tokio::process::Command::new(pintle());
    command.args(["ctl", "--endpoints"]).arg(format!("unix://{}", data.join("etcd.sock").display()));
    command.args(["defrag", "--cluster"]);
    let output = program::run(command, "", Duration::from_secs(60)).await;

    assert_eq!(output.code, Some(0), "{output:?}");
    owner.stop().await;
}

/// A second voting member that the node can't reach would cost it the quorum for ever.
#[cfg(unix)]
#[tokio::test]
async fn embedded_storage_rejects_member_add() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let owner = Apiserver::start(&[
        &format!("--embedded-storage={}", data.display()),
        "--embedded-storage-state-cache-bytes=16777216",
    ]);
    owner.until("/readyz", 200).await;
    for more in [&[][..], &["--learner"]] {
        let mut command = tokio::process::Command::new(pintle());
        command.args(["ctl", "--endpoints"]).arg(format!("unix://{}", data.join("etcd.sock").display()));
        command.args(["member", "add", "b", "--peer-urls", "http://127.0.0.1:1"]).args(more);
        let output = program::run(command, "", Duration::from_secs(60)).await;
        assert_eq!(output.code, Some(1), "{output:?}");
        assert!(output.stderr.contains("start `pintle storage` on its data directory"), "{output:?}");
    }
    assert_eq!(owner.post(CONFIG_MAPS, config_map("one")).await.status, 201);
    owner.stop().await;
}
