//! Checks that every API server must pass on every storage.

use super::{Api, config_map, exists};
use crate::support::CONFIG_MAPS;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Object, Value};
use pintle_testkit::process::Process;
use pintle_tests::{ControlPlane, Implementation, TOKEN, request};
use std::time::Duration;
use tokio::time::timeout;

/// Time limit for the next event of a watch.
const EVENT_TIMEOUT: Duration = Duration::from_secs(60);

/// Open watch request.
pub(super) struct Watch {
    body: Incoming,
    buffer: Vec<u8>,
}

impl Watch {
    /// Watches a collection from a resource version.
    pub(super) async fn open(api: &mut Api, collection: &str, version: &str) -> Watch {
        let path = format!("{collection}?watch=true&resourceVersion={version}");
        let response = api.client.open(request("GET", &path, &[("authorization", TOKEN)], "")).await.unwrap();
        assert_eq!(response.status(), 200, "{path}");
        Watch { body: response.into_body(), buffer: Vec::new() }
    }

    /// Asserts the type of the next event, and returns its object.
    pub(super) async fn next(&mut self, event_type: &str) -> Value {
        loop {
            if let Some(end) = self.buffer.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.buffer.drain(..=end).collect();
                let event = parse(&line).unwrap();
                assert_eq!(event.text_at(&["type"]), event_type, "{event:?}");
                return event.get("object").unwrap().clone();
            }

            let frame = timeout(EVENT_TIMEOUT, self.body.frame()).await.expect("an event in time");
            let frame = frame.expect("the watch is still open").unwrap();
            self.buffer.extend_from_slice(frame.data_ref().unwrap());
        }
    }
}

/// Creates, reads, updates and deletes an object. A watch reports each write, and no rejected one.
pub(super) async fn writes_are_stored_and_watched(api: &mut Api) {
    let path = format!("{CONFIG_MAPS}/written");
    let list = api.ok("GET", CONFIG_MAPS, "").await;
    let mut watch = Watch::open(api, CONFIG_MAPS, list.resource_version()).await;

    let created = api.ok("POST", CONFIG_MAPS, &config_map("written", "writes")).await;
    assert_eq!(api.ok("GET", &path, "").await, created);
    api.error(409, "POST", CONFIG_MAPS, &config_map("written", "writes")).await;

    let updated = api.ok("PATCH", &path, r#"{"data": {"a": "2"}}"#).await;
    assert_eq!(updated.text_at(&["data", "a"]), "2");
    assert_eq!(api.ok("GET", &path, "").await, updated);
    let stale = String::from_utf8(to_json(&created)).unwrap();
    api.error(409, "PUT", &path, &stale).await;

    api.ok("DELETE", &path, "").await;
    api.error(404, "GET", &path, "").await;

    assert_eq!(watch.next("ADDED").await, created);
    assert_eq!(watch.next("MODIFIED").await, updated);
    assert_eq!(watch.next("DELETED").await.get("data"), updated.get("data"));
}

/// All pages of a list show the revision of the first, whatever is written in between.
pub(super) async fn pages_are_one_snapshot(api: &mut Api) {
    for name in ["page-1", "page-2", "page-3"] {
        api.ok("POST", CONFIG_MAPS, &config_map(name, "pages")).await;
    }
    let path = format!("{CONFIG_MAPS}?labelSelector=group%3Dpages");

    let first = api.ok("GET", &format!("{path}&limit=2"), "").await;
    assert_eq!(names(&first), ["page-1", "page-2"]);

    api.ok("DELETE", &format!("{CONFIG_MAPS}/page-3"), "").await;
    api.ok("POST", CONFIG_MAPS, &config_map("page-4", "pages")).await;

    let token = first.text_at(&["metadata", "continue"]);
    let second = api.ok("GET", &format!("{path}&limit=2&continue={token}"), "").await;
    assert_eq!(names(&second), ["page-3"]);
    assert_eq!(second.resource_version(), first.resource_version());
    assert_eq!(api.names(&path).await, ["page-1", "page-2", "page-4"]);
}

fn names(list: &Value) -> Vec<&str> {
    list.items_at(&["items"]).iter().map(|item| item.name()).collect()
}

/// A list without a resource version includes every write that another server has acknowledged.
pub(super) async fn lists_are_consistent(writer: &mut Api, reader: &mut Api) {
    let path = format!("{CONFIG_MAPS}?labelSelector=group%3Dconsistent");
    for round in 0..5 {
        let name = format!("consistent-{round}");
        writer.ok("POST", CONFIG_MAPS, &config_map(&name, "consistent")).await;
        assert_eq!(reader.names(&path).await, [name.as_str()]);

        writer.ok("DELETE", &format!("{CONFIG_MAPS}/{name}"), "").await;
        // The latest revision then belongs to another resource, so no event of ConfigMaps announces it.
        let secret = r#"{"metadata": {"generateName": "s"}}"#;
        writer.ok("POST", "/api/v1/namespaces/default/secrets", secret).await;
        assert_eq!(reader.names(&path).await, [""; 0]);
    }
}

/// Kills the storage and starts it again. Objects are kept, and an open watch continues.
pub(super) async fn server_outlives_storage(
    plane: &ControlPlane,
    api: &mut Api,
    storage: Process,
    implementation: Implementation,
) -> Process {
    let before = api.ok("POST", CONFIG_MAPS, &config_map("before-outage", "outage")).await;
    let mut watch = Watch::open(api, CONFIG_MAPS, before.resource_version()).await;

    drop(storage);
    let storage = plane.start_storage(implementation).await;

    assert_eq!(api.until(&format!("{CONFIG_MAPS}/before-outage"), exists).await, before);
    let after = api.ok("POST", CONFIG_MAPS, &config_map("after-outage", "outage")).await;
    assert_eq!(watch.next("ADDED").await, after);
    storage
}

/// The storage responds only to a client with a certificate of its own CA.
pub(super) async fn storage_requires_client_certificate(plane: &ControlPlane) {
    // In TLS 1.3, a client may learn of the rejection only after its handshake.
    let responds = async |client: Option<&str>| match plane.connect_to_storage(client).await {
        Ok(mut connection) => connection.send(request("GET", "/version", &[], "")).await.is_ok(),
        Err(_) => false,
    };

    assert!(!responds(None).await);
    assert!(!responds(Some("pki/apiserver-kubelet-client")).await);
    assert!(responds(Some("pki/apiserver-etcd-client")).await);
}
