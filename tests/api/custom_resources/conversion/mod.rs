//! Custom resources with several versions, and conversion by webhooks that are healthy, slow, dead or wrong.

mod admission;
mod calls;
mod managers;
mod metadata;
mod selectors;
mod versions;

use super::{CRDS, Cluster, crd_with_versions, text};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_tests::{Connection, Directory, Planned, Protocol, Reply, TOKEN, WebhookServer, request};

const V1: &str = "/apis/example.com/v1/namespaces/default/tabs";
const V2: &str = "/apis/example.com/v2/namespaces/default/tabs";

/// Version of `tabs` whose spec has the text fields `field`, `c` and `d`. Objects are stored in v1. `more` are
/// further members of the version.
fn version(name: &str, field: &str, more: &str) -> String {
    let texts = [field, "c", "d"].map(|name| format!(r#""{name}":{{"type":"string"}}"#)).join(",");
    let spec = format!(r#"{{"type":"object","properties":{{{texts}}}}}"#);
    let status = r#"{"type":"object","properties":{"phase":{"type":"string"}}}"#;
    version_with_schema(name, &format!(r#""spec":{spec},"status":{status}"#), more)
}

fn version_with_schema(name: &str, properties: &str, more: &str) -> String {
    let schema = format!(r#"{{"openAPIV3Schema":{{"type":"object","properties":{{{properties}}}}}}}"#);
    format!(r#"{{"name":"{name}","served":true,"storage":{},"schema":{schema}{more}}}"#, name == "v1")
}

/// Starts a server with the resource `tabs` in these versions, without a webhook.
async fn start_without_webhook(versions: &[String]) -> Cluster {
    let mut cluster = Cluster::start().await;
    cluster.ok("POST", CRDS, &crd_with_versions("tabs", "Namespaced", "Tab", &versions.join(","), "")).await;
    cluster
}

/// Starts a healthy webhook, and a server that uses it.
async fn start_with_webhook() -> (Cluster, WebhookServer) {
    let directory = Directory::new();
    let webhook = WebhookServer::start_with_tls(Planned::Made(converted), directory.path()).await;
    (start(&webhook, &directory).await, webhook)
}

/// Starts a server with the resource `tabs`: `spec.a` of v1, in which objects are stored, is `spec.b` in v2.
async fn start(webhook: &WebhookServer, directory: &Directory) -> Cluster {
    let mut cluster = Cluster::start().await;
    let versions = [("v1", "a"), ("v2", "b")].map(|(name, field)| {
        version(name, field, &format!(r#","selectableFields":[{{"jsonPath":".spec.{field}"}}]"#))
    });
    let versions = versions.join(",");
    let authorities = pintle_meta::base64::encode(&std::fs::read(directory.path().join("ca.crt")).unwrap());
    let conversion = format!(
        r#","conversion":{{"strategy":"Webhook","webhook":{{"conversionReviewVersions":["v1"],"clientConfig":{{"url":"https://{}/convert","caBundle":"{authorities}"}}}}}}"#,
        webhook.address()
    );
    cluster.ok("POST", CRDS, &crd_with_versions("tabs", "Namespaced", "Tab", &versions, &conversion)).await;
    cluster
}

fn tab(version: &str, name: &str, spec: &str) -> String {
    format!(
        r#"{{"apiVersion":"example.com/{version}","kind":"Tab","metadata":{{"name":"{name}"}},"spec":{spec}}}"#
    )
}

/// Applies this spec to the object `one`. `query` begins with the name of the manager.
async fn apply(cluster: &mut Cluster, version: &str, query: &str, spec: &str) -> Reply {
    let path = format!("/apis/example.com/{version}/namespaces/default/tabs/one?fieldManager={query}");
    let headers = [("authorization", TOKEN), ("content-type", "application/apply-patch+yaml")];
    cluster.client.send(request("PATCH", &path, &headers, tab(version, "one", spec))).await.unwrap()
}

/// Open watch.
struct Watch {
    body: Incoming,
    unread: Vec<u8>,
}

impl Watch {
    async fn open(connection: &mut Connection, path: &str) -> Watch {
        let response = connection.open(request("GET", path, &[("authorization", TOKEN)], "")).await.unwrap();
        assert_eq!(response.status(), 200);
        Watch { body: response.into_body(), unread: Vec::new() }
    }

    /// Type of the next event, and name and spec of its object.
    async fn next(&mut self) -> String {
        loop {
            if let Some(end) = self.unread.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.unread.drain(..=end).collect();
                let event = parse(&line).unwrap();
                let name = event.text_at(&["object", "metadata", "name"]);
                return format!("{} {name} {}", event.text_at(&["type"]), text(&event["object"]["spec"]));
            }
            let frame = self.body.frame().await.expect("another event").unwrap();
            self.unread.extend_from_slice(frame.data_ref().unwrap());
        }
    }
}

/// Response of a healthy webhook.
fn converted(question: &str) -> String {
    let question = parse(question.as_bytes()).unwrap();
    let request = &question["request"];
    let to = question.text_at(&["request", "desiredAPIVersion"]);
    let (old, new) = if to.ends_with("v2") { ("a", "b") } else { ("b", "a") };
    let objects = request["objects"].as_list().unwrap().iter().map(|object| {
        let mut object = object.clone();
        if let Some(value) = object.take_at(&["spec", old]) {
            *object.entry_at(&["spec", new]).unwrap() = value;
        }
        object.as_map_mut().unwrap().insert("apiVersion", to);
        object
    });
    let objects: Value = objects.collect();
    format!(
        r#"{{"apiVersion":"apiextensions.k8s.io/v1","kind":"ConversionReview","response":{{"uid":"{}","result":{{"status":"Success"}},"convertedObjects":{}}}}}"#,
        request.text_at(&["uid"]),
        text(&objects)
    )
}

#[tokio::test]
async fn healthy_webhook_converts_reads_writes_and_watches() {
    let directory = Directory::new();
    let webhook = WebhookServer::start_with_tls(Planned::Made(converted), directory.path()).await;
    let mut cluster = start(&webhook, &directory).await;
    cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"x"}"#)).await;
    assert!(webhook.received().is_empty(), "an object in the stored version needs no webhook");
    let one = cluster.ok("GET", &format!("{V2}/one"), "").await;
    assert_eq!(text(&one["spec"]), r#"{"b":"x"}"#);
    let created = cluster.ok("POST", V2, &tab("v2", "two", r#"{"b":"y"}"#)).await;
    assert_eq!(text(&created["spec"]), r#"{"b":"y"}"#);
    let patched = cluster.ok("PATCH", &format!("{V2}/two"), r#"{"spec":{"b":"z"}}"#).await;
    assert_eq!(text(&patched["spec"]), r#"{"b":"z"}"#);
    assert_eq!(text(&cluster.ok("GET", &format!("{V1}/two"), "").await["spec"]), r#"{"a":"z"}"#);
    // Each manager applies the same value in its own version.
    for (version, spec) in [("v1", r#"{"a":"z"}"#), ("v2", r#"{"b":"z"}"#), ("v1", r#"{"a":"z"}"#)] {
        let path = format!(
            "/apis/example.com/{version}/namespaces/default/tabs/two?fieldManager=by-{version}&force=true"
        );
        let headers = [("authorization", TOKEN), ("content-type", "application/apply-patch+yaml")];
        let applied = cluster.client.send(request("PATCH", &path, &headers, tab(version, "two", spec))).await;
        assert_eq!(applied.unwrap().status, 200, "{path}");
    }
    assert_eq!(text(&cluster.ok("GET", &format!("{V2}/two"), "").await["spec"]), r#"{"b":"z"}"#);
    let listed = text(&cluster.ok("GET", V2, "").await);
    assert!(listed.contains(r#"{"b":"x"}"#) && listed.contains(r#"{"b":"z"}"#), "{listed}");
    let _ = webhook.received();
    cluster.ok("GET", V2, "").await;
    assert!(webhook.received().is_empty(), "converted objects are cached");
    let mut watching = cluster.server.connect(Protocol::H2).await;
    let watch = format!("{V2}?watch=1&timeoutSeconds=1");
    let events = watching.open(request("GET", &watch, &[("authorization", TOKEN)], "")).await.unwrap();
    let events = events.into_body().collect().await.unwrap().to_bytes();
    assert!(std::str::from_utf8(&events).unwrap().contains(r#""spec":{"b":"z"}"#));
    cluster.ok("DELETE", &format!("{V2}/two"), "").await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn failure_of_a_webhook_is_the_error_of_the_request() {
    let directory = Directory::new();
    let webhook = WebhookServer::start_with_tls(Planned::Made(converted), directory.path()).await;
    let mut cluster = start(&webhook, &directory).await;
    cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"x"}"#)).await;
    let other_name = |question: &str| converted(question).replace(r#""name":"one""#, r#""name":"other""#);
    let nothing = |question: &str| {
        let response = converted(question);
        let (head, _) = response.split_once(r#","convertedObjects""#).unwrap();
        format!("{head}}}}}")
    };
    for (planned, problem) in [
        (Planned::Made(other_name), "must have the same name: one != other"),
        (Planned::Made(nothing), "returned 0 objects, expected 1"),
        (Planned::Body(200, "<html>".to_owned()), "failed"),
        (Planned::Body(200, "{}".to_owned()), "expected webhook response of"),
        (
            Planned::Body(503, "busy".to_owned()),
            "failed: the server is currently unable to handle the request",
        ),
        (
            Planned::Body(422, String::new()),
            "failed: the server rejected our request due to an error in our request",
        ),
    ] {
        webhook.plan(&[planned]);
        for path in [V2, &format!("{V2}/one")] {
            let reply = cluster.send("GET", path, "").await;
            assert!(reply.status == 500 && reply.text().contains(problem), "{path}: {}", reply.text());
            assert!(
                reply.text().contains("conversion webhook for example.com/v1, Kind=Tab "),
                "{}",
                reply.text()
            );
        }
        let rejected = cluster.status("POST", V2, &tab("v2", "one", "{}")).await;
        assert_eq!(rejected, 500);
        // Requests that need no conversion work.
        assert_eq!(cluster.names(V1).await, ["one"]);
    }
    drop(webhook);
    let dead = cluster.send("GET", &format!("{V2}/one"), "").await;
    assert!(dead.status == 500 && dead.text().contains("conversion webhook"), "{}", dead.text());
    // The garbage collector reads metadata.
    let accept = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
    let metadata = cluster.client.get(V2, &[("authorization", TOKEN), ("accept", accept)]).await;
    assert!(metadata.status == 200 && metadata.text().contains(r#""name":"one""#), "{}", metadata.text());
    // Without the webhook, the CRD and its objects can still be deleted.
    cluster.ok("DELETE", &format!("{CRDS}/tabs.example.com"), "").await;
    cluster.server.until(&format!("{CRDS}/tabs.example.com"), 404).await;
    cluster.server.stop().await;
}

#[tokio::test]
async fn slow_webhook_delays_only_requests_that_need_it() {
    let directory = Directory::new();
    let webhook = WebhookServer::start_with_tls(Planned::Never, directory.path()).await;
    let mut cluster = start(&webhook, &directory).await;
    cluster.ok("POST", V1, &tab("v1", "one", r#"{"a":"x"}"#)).await;
    let mut waiting = cluster.server.connect(Protocol::H2).await;
    let headers = [("authorization", TOKEN)];
    let path = format!("{V2}/one");
    let converted = waiting.get(&path, &headers);
    let others = async {
        for name in ["two", "three"] {
            cluster.ok("POST", V1, &tab("v1", name, "{}")).await;
        }
        cluster.names(V1).await.len()
    };
    tokio::select! {
        biased;
        reply = converted => panic!("a response without the webhook: {}", reply.text()),
        count = others => assert_eq!(count, 3),
    }
    drop(waiting);
    cluster.server.stop().await;
}
