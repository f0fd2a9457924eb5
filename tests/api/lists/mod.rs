//! Lists: pages, selectors and encodings of resources from the watch cache and from storage, and the memory
//! that slow clients take.
#![allow(clippy::print_stdout, reason = "tests print measurements")]

mod forms;
mod memory;
mod pages;
mod shards;

use pintle_meta::Value;
use pintle_tests::{Connection, Reply};

pub(crate) const EVENTS: &str = "/api/v1/namespaces/default/events";

/// Parses the list in a successful response.
pub(crate) fn list(reply: &Reply) -> Value {
    assert_eq!(reply.status, 200, "{}", reply.text());
    reply.json()
}

pub(crate) async fn get(connection: &mut Connection, path: &str) -> Value {
    list(&connection.list(path, &[]).await)
}
