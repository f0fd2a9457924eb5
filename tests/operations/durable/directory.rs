//! Directory of embedded storage: one server at a time, whose etcd API others may use.

use super::{config_map, resource_version};
use crate::support::{CONFIG_MAPS, run};
use pintle_testkit::eventually;
use pintle_tests::member::ctl;
use pintle_tests::{Apiserver, Directory, pintle};

#[tokio::test]
async fn server_exits_when_its_storage_directory_is_in_use() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let flag = format!("--embedded-storage={}", data.display());
    let first = Apiserver::start(&[&flag]);

    let second = Apiserver::run(&[&flag]).await;
    assert_eq!(second.code, Some(1), "{second:?}");
    let error: Vec<_> = second.stderr.lines().skip_while(|line| !line.starts_with("error: ")).collect();
    let in_use = format!("error: {} is in use by another process", data.display());
    let help = "help: stop that process, or use another directory; API servers that share objects need --etcd-servers";
    assert_eq!(error, [in_use.as_str(), help]);

    // The first server is not affected.
    first.until("/readyz", 200).await;
    assert_eq!(first.post(CONFIG_MAPS, config_map("one")).await.status, 201);
    first.stop().await;

    // After the stop, the directory can be used again.
    let next = Apiserver::ready(&[&flag]).await;
    assert_eq!(next.get(&format!("{CONFIG_MAPS}/one")).await.status, 200);
    next.stop().await;
}

#[cfg(unix)]
#[tokio::test]
async fn etcd_socket_is_private_and_serves_the_same_objects() {
    use std::os::unix::fs::PermissionsExt;

    let directory = Directory::new();
    let data = directory.path().join("data");
    let storage = format!("--embedded-storage={}", data.display());
    let owner =
        Apiserver::ready(&[&storage, "--embedded-storage-listen-client-urls=http://127.0.0.1:0"]).await;

    let mode = |path: &std::path::Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!((mode(&data), mode(&data.join("etcd.sock"))), (0o700, 0o600));
    let written = resource_version(owner.post(CONFIG_MAPS, config_map("one")).await.text());

    // A second API server, as with any etcd.
    let servers = format!("--etcd-servers=unix://{}", data.join("etcd.sock").display());
    let guest = Apiserver::ready(&[&servers]).await;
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
    let owner = Apiserver::ready(&[&format!("--embedded-storage={}", data.display())]).await;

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
    let owner = Apiserver::ready(&[&format!("--embedded-storage={}", data.display())]).await;

    let socket = format!("unix://{}", data.join("etcd.sock").display());
    run(pintle(), &["ctl", "--endpoints", &socket, "defrag", "--cluster"]).await.assert_success();

    owner.stop().await;
}

/// A second voting member that the node can't reach would cost it the quorum for ever.
#[cfg(unix)]
#[tokio::test]
async fn embedded_storage_rejects_member_add() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let storage = format!("--embedded-storage={}", data.display());
    let owner = Apiserver::ready(&[&storage, "--embedded-storage-state-cache-bytes=16777216"]).await;

    let socket = format!("unix://{}", data.join("etcd.sock").display());
    let add = ["ctl", "--endpoints", &socket, "member", "add", "b", "--peer-urls", "http://127.0.0.1:1"];
    for flags in [&[][..], &["--learner"]] {
        let ended = run(pintle(), &[&add[..], flags].concat()).await;
        ended.assert_failure("start `pintle storage` on its data directory");
    }

    assert_eq!(owner.post(CONFIG_MAPS, config_map("one")).await.status, 201);
    owner.stop().await;
}

#[cfg(unix)]
#[tokio::test]
async fn server_whose_directory_is_deleted_is_unready_and_gives_a_backup() {
    let directory = Directory::new();
    let data = directory.path().join("data");
    let backup = directory.path().join("backup");
    let flag = format!("--embedded-storage={}", data.display());
    let server = Apiserver::ready(&[&flag]).await;
    assert_eq!(server.post(CONFIG_MAPS, config_map("one")).await.status, 201);

    // The directory is moved first, so that the server can't add to it during the deletion.
    std::fs::rename(&data, data.with_file_name("trash")).unwrap();
    std::fs::remove_dir_all(data.with_file_name("trash")).unwrap();
    server.until("/readyz", 500).await;
    assert_ne!(server.post(CONFIG_MAPS, config_map("two")).await.status, 201);
    assert_eq!(server.get(&format!("{CONFIG_MAPS}/one")).await.status, 200);
    assert_eq!(server.get("/livez").await.status, 200, "a kubelet must not restart the server");

    let socket = || Some(server.log().split_once("--endpoints ")?.1.split_once(' ')?.0.to_owned());
    let socket = eventually!(socket()).await;
    ctl(&["--endpoints", &socket, "snapshot", "save", backup.to_str().unwrap()]).await.assert_success();
    server.stop().await;

    ctl(&["snapshot", "restore", backup.to_str().unwrap(), "--data-dir", data.to_str().unwrap()])
        .await
        .assert_success();
    let restored = Apiserver::ready(&[&flag]).await;
    assert_eq!(restored.get(&format!("{CONFIG_MAPS}/one")).await.status, 200);
}
