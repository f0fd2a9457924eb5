//! Lists: pages, selectors and encodings of resources from the watch cache and from storage, and the memory
//! that slow clients take.
#![allow(clippy::print_stdout, reason = "tests print measurements")]

mod forms;
mod memory;
mod pages;

use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_tests::{Connection, Protocol, Reply, Server, Who};

pub(crate) const MAPS: &str = "/api/v1/namespaces/default/configmaps";
pub(crate) const EVENTS: &str = "/api/v1/namespaces/default/events";

pub(crate) async fn started() -> (Server, Connection) {
    let server = Server::start();
    let connection = server.connect(Who::Admin, Protocol::H2).await;
    (server, connection)
}

pub(crate) async fn create(connection: &mut Connection, path: &str, body: String) {
    let created = connection.post(path, body).await;
    assert_eq!(created.status, 201, "{path}: {}", created.text());
}

/// Parses the list in a successful response.
pub(crate) fn list(reply: &Reply) -> Value {
    assert_eq!(reply.status, 200, "{}", reply.text());
    parse(&reply.body).unwrap()
}

pub(crate) async fn get(connection: &mut Connection, path: &str) -> Value {
    list(&connection.get(path, &[]).await)
}
