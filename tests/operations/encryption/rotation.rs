//! Rotation of a key on three API servers under load.

use super::{ConfigFile, RELOAD, SECRETS, TIMEOUT, encryption, key, object, rows};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_testkit::eventually;
use pintle_tests::member;
use pintle_tests::{Apiserver, Cluster, Directory, Protocol, TOKEN, request};
use std::cell::Cell;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const RELOADED: &str = "encryption config reloaded";

/// Pause of the load after each round of requests.
const PAUSE: Duration = Duration::from_millis(250);

struct Node {
    server: Apiserver,
    config: ConfigFile,
}

#[tokio::test]
async fn key_is_rotated_without_a_failed_request() {
    let directory = Directory::new();
    let (plan, _storage) = member::start_single(&directory).await;
    let servers = format!("--etcd-servers={}", plan.clients[0]);

    // One at a time, so that only the first creates the default objects.
    let mut nodes = Vec::new();
    let mut clients = Vec::new();
    for name in ["a", "b", "c"] {
        let config = ConfigFile::new(directory.path().join(format!("{name}.yaml")), &[&key("aescbc", "old")]);
        let Cluster { server, client } = Cluster::start_with(&[&servers, &config.flag(), RELOAD]).await;
        nodes.push(Node { server, config });
        clients.push(Cluster { server: (), client });
    }
    clients[0].ok("POST", SECRETS, &object("untouched")).await;

    let mut watcher = nodes[2].server.connect(Protocol::H2).await;
    let watch = request("GET", &format!("{SECRETS}?watch=true"), &[("authorization", TOKEN)], "");
    let events = watcher.open(watch).await.unwrap().into_body();

    let is_done = Cell::new(false);
    let rotation = async {
        rotate(&nodes).await;
        is_done.set(true);
    };
    tokio::join!(rotation, load(&mut clients, &is_done), watch_until_last(events));

    let status = encryption(&nodes[0].server, "status").await.assert_success();
    assert_eq!(rows(&status), ["secrets aesgcm new current 2"]);
    only_the_new_key_is_in_the_metric(&mut clients[0]).await;

    // Only the first server had a file that came too early. The others have just waited for their writes.
    for (node, has_failed) in nodes.iter().zip([true, false, false]) {
        let is_failure =
            |line: &str| line.starts_with("apiserver_encryption_config") && line.contains("failure");
        assert_eq!(node.server.get("/metrics").await.text().lines().any(is_failure), has_failed);
    }
}

/// The servers change at different times: the first one a second before the others.
async fn rotate(nodes: &[Node]) {
    let old = key("aescbc", "old");
    let new = key("aesgcm", "new");
    for (step, providers) in [[old.as_str(), new.as_str()], [new.as_str(), old.as_str()]].iter().enumerate() {
        for group in [&nodes[..1], &nodes[1..]] {
            set(group, providers, step + 1).await;
        }
    }

    // Too early: `untouched` still has the old key.
    nodes[0].config.set(&[&new]);
    nodes[0].server.until_logged("lacks the aescbc key", 1).await;
    assert_eq!(nodes[0].server.log().matches(RELOADED).count(), 2);

    encryption(&nodes[1].server, "rewrite").await.assert_success();
    set(nodes, &[&new], 3).await;
}

/// Changes the files, and waits for the reload with this number.
async fn set(nodes: &[Node], providers: &[&str], reload: usize) {
    for node in nodes {
        node.config.set(providers);
    }
    for node in nodes {
        node.server.until_logged(RELOADED, reload).await;
    }
}

/// Each server uses what the others have written. Ends with the Secret `last`.
async fn load(clients: &mut [Cluster<()>], is_done: &Cell<bool>) {
    let path = format!("{SECRETS}/load");
    while !is_done.get() {
        clients[0].ok("POST", SECRETS, &object("load")).await;
        clients[1].ok("PATCH", &path, r#"{"stringData": {"a": "b"}}"#).await;
        assert_eq!(clients[2].names(SECRETS).await, ["load", "untouched"]);
        clients[2].ok("DELETE", &path, "").await;

        clients.rotate_left(1);
        sleep(PAUSE).await;
    }
    clients[0].ok("POST", SECRETS, &object("last")).await;
}

async fn watch_until_last(mut events: Incoming) {
    let mut text = String::new();
    while !text.contains(r#""name":"last""#) {
        let frame = timeout(TIMEOUT, events.frame()).await.expect("an event in time");
        let frame = frame.expect("the watch is still open").unwrap();

        // A frame may end within an event.
        text.drain(..text.rfind('\n').unwrap_or_default());
        text.push_str(std::str::from_utf8(frame.data_ref().unwrap()).unwrap());
        assert!(!text.contains(r#""type":"ERROR""#), "{text}");
    }
}

async fn only_the_new_key_is_in_the_metric(client: &mut Cluster<()>) {
    eventually!(every = PAUSE, {
        let metrics = client.send("GET", "/metrics", "").await;
        let lines = metrics.text().lines();
        let series: Vec<&str> =
            lines.filter(|line| line.starts_with("pintle_encryption_stored_values")).collect();
        matches!(series[..], [only] if only.contains(r#"key="new""#) && only.contains(r#"state="current""#))
    })
    .await;
}
