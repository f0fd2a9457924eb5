//! API server with a connection of its administrator, for tests that write objects and look at the results.

use crate::apiserver::{Apiserver, MEMORY, TOKEN};
use crate::http::{Connection, Protocol, Reply, request};
use pintle_meta::Value;
use pintle_testkit::eventually;
use std::fmt::Display;
use std::time::Duration;
use tokio::time::sleep;

/// Pause before a request is sent again.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// Server, and a connection of its administrator.
#[derive(Debug)]
pub struct Cluster<S = Apiserver> {
    /// The server.
    pub server: S,
    /// The connection.
    pub client: Connection,
}

impl Cluster {
    /// Starts a server with its storage in memory, and waits until it is ready.
    pub async fn start() -> Cluster {
        Cluster::in_memory(&[]).await
    }

    /// Like `start`, with these flags.
    pub async fn in_memory(flags: &[&str]) -> Cluster {
        Cluster::start_with(&[&[MEMORY], flags].concat()).await
    }

    /// Starts a server with these flags, and waits until it is ready.
    pub async fn start_with(flags: &[&str]) -> Cluster {
        let server = Apiserver::ready(flags).await;
        let client = server.connect(Protocol::H2).await;
        Cluster { server, client }
    }
}

impl<S> Cluster<S> {
    /// Sends a request, again if the server asks for that, as client libraries do.
    pub async fn send(&mut self, method: &str, path: &str, body: &(impl Display + ?Sized)) -> Reply {
        loop {
            let reply = self.send_once(method, path, body).await;
            if reply.status != 503 || reply.header("retry-after").is_empty() {
                return reply;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Sends a request with a body in JSON; that of a PATCH is a merge patch.
    pub async fn send_once(&mut self, method: &str, path: &str, body: &(impl Display + ?Sized)) -> Reply {
        self.client.send_as_admin(method, path, body).await
    }

    /// Sends a server-side apply. The query of `path` names the field manager.
    pub async fn apply(&mut self, path: &str, object: &(impl Display + ?Sized)) -> Reply {
        let headers = [("authorization", TOKEN), ("content-type", "application/apply-patch+yaml")];
        self.client.send(request("PATCH", path, &headers, object.to_string())).await.unwrap()
    }

    /// Sends a request that has to succeed, and returns the document of the response. A list is also read as a
    /// [streaming list](Connection::list); use [`send`](Self::send) where that would spoil a count.
    pub async fn ok(&mut self, method: &str, path: &str, body: &(impl Display + ?Sized)) -> Value {
        let reply = self.send(method, path, body).await;
        assert!(reply.status < 300, "{method} {path}: {} {}", reply.status, reply.text());
        if method == "GET" {
            self.client.compare_with_streaming_list(path, &[("authorization", TOKEN)], &reply).await;
        }
        reply.json()
    }

    /// Sends a request that has to fail with this status code, and returns the message.
    pub async fn error(
        &mut self,
        status: u16,
        method: &str,
        path: &str,
        body: &(impl Display + ?Sized),
    ) -> String {
        let reply = self.send(method, path, body).await;
        assert_eq!(reply.status, status, "{method} {path}: {}", reply.text());
        reply.message()
    }

    /// Sends a request, and returns the status code.
    pub async fn status(&mut self, method: &str, path: &str, body: &(impl Display + ?Sized)) -> u16 {
        self.send(method, path, body).await.status
    }

    /// Names of the objects in a list.
    pub async fn names(&mut self, path: &str) -> Vec<String> {
        let list = self.ok("GET", path, "").await;
        list.items_at(&["items"]).iter().map(|item| item.text_at(&["metadata", "name"]).to_owned()).collect()
    }

    /// Polls a path until the document of a response, which may be a Status, meets a condition, and returns it.
    pub async fn until(&mut self, path: &str, condition: impl Fn(&Value) -> bool) -> Value {
        eventually!({
            let reply = self.send("GET", path, "").await;
            let document = pintle_meta::value::parse(&reply.body).ok().filter(&condition);
            document.ok_or_else(|| format!("{path} does not change: {}", reply.text()))
        })
        .await
    }
}
