//! Two API servers on one storage: each serves the other's writes, and neither needs the other.

use super::{config_map, resource_version};
use crate::support::CONFIG_MAPS;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_meta::Object;
use pintle_meta::value::parse;
use pintle_tests::{Apiserver, Directory, Etcd, Protocol, TOKEN, request};

#[tokio::test]
async fn two_api_servers_share_etcd() {
    if !Etcd::is_installed() {
        return;
    }

    let etcd = Etcd::start();
    let servers = format!("--etcd-servers={}", etcd.url());
    share(&servers).await;
}

/// The same on the embedded storage of a third API server.
#[tokio::test]
async fn two_api_servers_share_embedded_storage() {
    let directory = Directory::new();
    let owner = Apiserver::start(&[&format!("--embedded-storage={}", directory.path().display())]);
    share(&format!("--etcd-servers=unix://{}", directory.path().join("etcd.sock").display())).await;
    owner.stop().await;
}

async fn share(servers: &str) {
    // Both start at the same time, and race to create the system objects.
    let server = Apiserver::start(&[servers]);
    let other = Apiserver::start(&[servers]);
    server.until("/readyz", 200).await;
    other.until("/readyz", 200).await;

    // A write through one server can be read through the other at once, with the same resource version.
    let written = resource_version(server.post(CONFIG_MAPS, config_map("first")).await.text());
    let read = other.get(&format!("{CONFIG_MAPS}/first")).await;
    assert_eq!((read.status, resource_version(read.text())), (200, written), "{}", read.text());
    let list = other.get(CONFIG_MAPS).await;
    assert!(list.text().contains(r#""name":"first""#) && resource_version(list.text()) >= written);

    // A watch on the other server starts from that version.
    let mut watcher = other.connect(Protocol::H2).await;
    let path = format!("{CONFIG_MAPS}?watch=true&timeoutSeconds=180&resourceVersion={written}");
    let watch = watcher.open(request("GET", &path, &[("authorization", TOKEN)], "")).await.unwrap();
    let second = server.post(CONFIG_MAPS, config_map("second")).await;
    assert_eq!(second.status, 201, "{}", second.text());

    // Both servers create the same name at the same time: one of the requests conflicts.
    let (mine, yours) = tokio::join!(
        server.post(CONFIG_MAPS, config_map("race")),
        other.post(CONFIG_MAPS, config_map("race"))
    );
    let mut outcomes = [mine.status, yours.status];
    outcomes.sort_unstable();
    assert_eq!(outcomes, [201, 409]);
    assert_eq!(first_events(watch.into_body(), 2).await, ["ADDED second", "ADDED race"]);

    server.kill();
    assert_eq!(other.post(CONFIG_MAPS, config_map("third")).await.status, 201);
    let list = other.get(CONFIG_MAPS).await;
    for name in ["first", "second", "race", "third"] {
        assert!(list.text().contains(&format!(r#""name":"{name}""#)), "{name}");
    }
    other.stop().await;
}

/// Waits for `count` events of a watch, and returns their types and the names of their objects.
async fn first_events(mut watch: Incoming, count: usize) -> Vec<String> {
    let mut text = String::new();
    while text.matches('\n').count() < count {
        let frame = watch.frame().await.expect("the watch is still open").unwrap();
        text.push_str(std::str::from_utf8(frame.data_ref().unwrap()).unwrap());
    }

    let events = text.lines().take(count).map(|line| parse(line.as_bytes()).unwrap());
    events.map(|event| format!("{} {}", event.text_at(&["type"]), event["object"].name())).collect()
}
