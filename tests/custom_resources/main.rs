//! Custom resources: definitions and their objects, from the first create to the deletion of the definition.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod conversion;
mod documents;
mod life;
mod servers;

use pintle_meta::Value;
use pintle_meta::value::{parse, to_json};
use pintle_tests::{Apiserver, Connection, Protocol, Reply, TOKEN, request};
use std::time::Duration;
use tokio::time::sleep;

/// Interval between two polls.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/// Server, and a connection of its administrator.
struct Cluster {
    server: Apiserver,
    client: Connection,
}

impl Cluster {
    async fn start() -> Cluster {
        Cluster::start_with(&["--embedded-storage=memory"]).await
    }

    async fn start_with(flags: &[&str]) -> Cluster {
        let server = Apiserver::start(flags);
        server.until("/readyz", 200).await;
        let client = server.connect(Protocol::H2).await;
        Cluster { server, client }
    }

    /// Sends a request, again if the server asks for that, as client libraries do.
    async fn send(&mut self, method: &str, path: &str, body: &str) -> Reply {
        loop {
            let reply = self.send_once(method, path, body).await;
            if reply.status != 503 || reply.header("retry-after").is_empty() {
                return reply;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn send_once(&mut self, method: &str, path: &str, body: &str) -> Reply {
        let content_type =
            if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let headers = [("authorization", TOKEN), ("content-type", content_type)];
        self.client.send(request(method, path, &headers, body.to_owned())).await.unwrap()
    }

    /// Sends a request that has to succeed, and returns the document of the response.
    async fn ok(&mut self, method: &str, path: &str, body: &str) -> Value {
        let reply = self.send(method, path, body).await;
        assert!(reply.status < 300, "{method} {path}: {} {}", reply.status, reply.text());
        parse(&reply.body).unwrap()
    }

    async fn status(&mut self, method: &str, path: &str, body: &str) -> u16 {
        self.send(method, path, body).await.status
    }

    /// Names of the objects in a list.
    async fn names(&mut self, path: &str) -> Vec<String> {
        let list = self.ok("GET", path, "").await;
        let items = list["items"].as_list().unwrap().iter();
        items.map(|item| item.text_at(&["metadata", "name"]).to_owned()).collect()
    }
}

/// Definition of `PLURAL.example.com` with the version v1. `more` are further members of the specification.
fn definition(plural: &str, scope: &str, schema: &str, more: &str) -> String {
    let version =
        format!(r#"{{"name":"v1","served":true,"storage":true,"schema":{{"openAPIV3Schema":{schema}}}}}"#);
    defined(plural, scope, &kind(plural), &version, more)
}

/// Kind that [`definition`] gives to a resource: `Foos` for `foos`.
fn kind(plural: &str) -> String {
    format!("{}{}", plural[..1].to_uppercase(), &plural[1..])
}

/// Definition of `PLURAL.example.com` with these versions.
fn defined(plural: &str, scope: &str, kind: &str, versions: &str, more: &str) -> String {
    format!(
        r#"{{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{{"name":"{plural}.example.com"}},"spec":{{"group":"example.com","scope":"{scope}","names":{{"plural":"{plural}","kind":"{kind}"}},"versions":[{versions}]{more}}}}}"#
    )
}

fn text(value: &Value) -> String {
    String::from_utf8(to_json(value)).unwrap()
}
