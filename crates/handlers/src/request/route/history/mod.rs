//! `/debug/history`, for `pintle history`, `pintle undelete` and `/ui`. The right to this path shows nothing by
//! itself: `viewer` also demands the right to read each object.
//!
//! ```text
//! ?resource=&namespace=&name=[&limit=]              changes of an object
//! ?namespace=&since=[&continue=]                    changes in a namespace, in pages
//! ?view=deleted&resource=&namespace=&name=[&at=]    a deleted object and what went with it, in pages
//! ```
//! Times are milliseconds since 1970. `status=true` adds changes of the status, `secrets=true` values of Secrets.

mod changes;
mod coverage;
mod deleted;
mod describe;
mod objects;
mod source;
mod viewer;

use crate::request::receive::reserve_for_values;
use crate::server::Server;
use objects::Objects;
use pintle_archive::Record;
use pintle_auth::Authorized;
use pintle_context::Query;
use pintle_flowcontrol::cpu::expect_long_polls;
use pintle_meta::Status;
use pintle_transport::{Response, response};
use serde::Serialize;
use std::sync::Arc;
use viewer::Viewer;

/// Size of stored values at which a page is full, in bytes.
const PAGE_BYTES: usize = 16 << 20;

/// One request for history.
struct HistoryRequest<'a> {
    server: &'a Server,
    head: &'a http::request::Parts,
    query: &'a Query,
    objects: Objects<'a>,
    viewer: Viewer<'a>,
}

pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    let Authorized { received, user, .. } = request;
    super::only_get(&received.head)?;

    // A request that waited here would hold its seat of flow control.
    let Ok(_permit) = server.storage.history.requests.try_acquire() else {
        return Err(Status::too_many_requests("too many requests for history are running", 1));
    };
    expect_long_polls().await;

    let head = Arc::clone(&received.head);
    let query = received.query.clone();
    let request = HistoryRequest {
        server: &server,
        head: &head,
        query: &query,
        objects: Objects::new(&server),
        viewer: Viewer::new(&server, &user),
    };

    match query.first("view").unwrap_or("changes") {
        "changes" if query.first("resource").is_none() => json(&changes::of_namespace(&request).await?),
        "changes" => json(&changes::of_object(&request).await?),
        "deleted" => json(&deleted::report(&request).await?),
        _ => Err(Status::bad_request("view must be changes or deleted")),
    }
}

impl HistoryRequest<'_> {
    /// A parameter that becomes a part of a key.
    fn segment(&self, parameter: &str) -> Result<&str, Status> {
        match self.query.first(parameter) {
            Some(text) if !text.is_empty() && !text.contains('/') => Ok(text),
            _ => Err(Status::bad_request(format!("the {parameter} is missing, or has a slash"))),
        }
    }

    fn number(&self, parameter: &str) -> Result<Option<i64>, Status> {
        self.query.integer(parameter).map_err(|error| Status::bad_request(format!("{parameter}: {error}")))
    }

    /// Storage key of the object that the query names.
    fn key(&self) -> Result<String, Status> {
        let (prefix, is_namespaced) = self.objects.prefix_of(self.segment("resource")?)?;
        let has_namespace = self.query.first("namespace").is_some_and(|namespace| !namespace.is_empty());
        let name = self.segment("name")?;

        let start = &self.server.config.storage_prefix;
        if is_namespaced.unwrap_or(has_namespace) {
            return Ok(format!("{start}{prefix}/{}/{name}", self.segment("namespace")?));
        }
        Ok(format!("{start}{prefix}/{name}"))
    }

    /// Reserves the memory to decode these records.
    fn reserve<'r>(&self, records: impl IntoIterator<Item = &'r Record>) -> Result<(), Status> {
        reserve_for_values(self.head, records.into_iter().map(Record::size).sum())
    }
}

fn json(report: &impl Serialize) -> Result<Response, Status> {
    let body = serde_json::to_vec(report).map_err(|error| Status::internal(error.to_string()))?;
    Ok(response::bytes(200, "application/json", body))
}
