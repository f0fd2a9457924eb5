//! One request for history. The parameters are those of `/debug/history`.
//!
//! ```text
//! ?resource=&namespace=&name=[&limit=]                          changes of an object
//! ?namespace=|allNamespaces=true&since=[&resource=]             changes in a namespace or the cluster, in pages
//! ?view=object&resource=&namespace=&name=&at=                   an object as it was
//! ?view=deleted&resource=&namespace=&name=[&at=]                a deleted object and what went with it, in pages
//! ```
//! Times are milliseconds since 1970; `sinceRevision` and `atRevision` take their place.
//! `continue` asks for the next page. `status=true` adds changes of the status, and `secrets=true` the values of
//! Secrets. `user=` keeps only the changes of one user, and `objects=true` returns whole objects in place of diffs.
//! In a list, `clusterScoped=true` adds the objects without a namespace, or selects only those if no namespace is named.
//! `createdUntilRevision=` leaves out the objects that were created later.

use crate::objects::{Location, Objects};
use crate::source::Source;
use crate::viewer::{Action, Viewer};
use crate::{changes, deleted};
use futures_util::future::BoxFuture;
use pintle_archive::{Record, Timestamp};
use pintle_context::{Query, mask_secret};
use pintle_meta::value::to_json;
use pintle_meta::{Status, Value};
use pintle_reports::history::When;
use pintle_resources::ResourceEndpoint;
use pintle_storage::ClusterIndex;
use serde::Serialize;
use std::ops::ControlFlow;

/// Size of stored values at which a page is full, in bytes.
pub(crate) const PAGE_BYTES: usize = 16 << 20;

/// What a request needs from the program that runs it.
///
/// The futures are boxed by hand. With the lifetime bounds that `async_trait` adds, the compiler proves again for each method
/// that the whole server is `Sync`, which doubles the time to build its crate.
pub trait Host: Send + Sync {
    /// The storage cluster of the resource with this prefix.
    fn cluster_of(&self, prefix: &str, is_served: bool) -> ClusterIndex;

    /// The records of a storage cluster.
    ///
    /// # Errors
    /// Those of storage.
    fn open(&self, cluster: ClusterIndex) -> BoxFuture<'_, Result<Source<'_>, Status>>;

    /// The first revision of a cluster from which the caller may read something; `None` if there is none.
    ///
    /// # Errors
    /// Those of storage.
    fn first_allowed<'a>(
        &'a self,
        action: Action<'a>,
        cluster: ClusterIndex,
    ) -> BoxFuture<'a, Result<Option<u64>, Status>>;

    /// Reserves the memory to decode stored values of this size.
    ///
    /// # Errors
    /// 429 if there is none.
    fn reserve(&self, bytes: usize) -> Result<(), Status>;

    /// A stored custom object in a version that is served, if it can be converted.
    ///
    /// # Errors
    /// 429 if there is no memory for the conversion.
    fn in_served_version<'a>(
        &'a self,
        endpoint: &'a ResourceEndpoint,
        object: Value,
    ) -> BoxFuture<'a, Result<Value, Status>>;
}

pub(crate) struct HistoryRequest<'a> {
    pub(crate) host: &'a dyn Host,
    pub(crate) query: &'a Query,
    pub(crate) objects: Objects<'a>,
    pub(crate) viewer: Viewer<'a>,
}

/// The document for a query, in JSON.
///
/// # Errors
/// 400 for an invalid query, 403 without the right to the object, 410 if history lacks it, and those of the host.
pub async fn report(host: &dyn Host, objects: Objects<'_>, query: &Query) -> Result<Vec<u8>, Status> {
    let request = HistoryRequest { host, query, objects, viewer: Viewer::new(host) };
    let is_list =
        query.first("resource").is_none() || (query.first("name").is_none() && request.has("since"));

    match query.first("view").unwrap_or("changes") {
        "changes" if is_list => json(&changes::of_scope(&request).await?),
        "changes" => json(&changes::of_object(&request).await?),
        "object" => json(&deleted::object(&request).await?),
        "deleted" => json(&deleted::report(&request).await?),
        _ => Err(Status::bad_request("view must be changes, object or deleted")),
    }
}

impl HistoryRequest<'_> {
    /// A parameter that becomes a part of a key.
    pub(crate) fn segment(&self, parameter: &str) -> Result<&str, Status> {
        match self.query.first(parameter) {
            Some(text) if !text.is_empty() && !text.contains('/') => Ok(text),
            _ => Err(Status::bad_request(format!("the {parameter} is missing, or has a slash"))),
        }
    }

    pub(crate) fn number(&self, parameter: &str) -> Result<Option<i64>, Status> {
        self.query.integer(parameter).map_err(|error| Status::bad_request(format!("{parameter}: {error}")))
    }

    fn has(&self, moment: &str) -> bool {
        !matches!(self.when(moment), Ok(None))
    }

    /// A parameter with a time, or its twin with a revision.
    pub(crate) fn when(&self, parameter: &str) -> Result<Option<When>, Status> {
        if let Some(revision) = self.number(&format!("{parameter}Revision"))? {
            return Ok(Some(When::Revision(revision.unsigned_abs())));
        }
        Ok(self.number(parameter)?.map(|time| When::Time(Timestamp(time))))
    }

    /// Storage key of the object that the query names.
    pub(crate) fn key(&self) -> Result<String, Status> {
        let (prefix, is_namespaced) = self.objects.prefix_of(self.segment("resource")?)?;
        let has_namespace = self.query.first("namespace").is_some_and(|namespace| !namespace.is_empty());
        let name = self.segment("name")?;

        let start = self.objects.storage_prefix;
        if is_namespaced.unwrap_or(has_namespace) {
            return Ok(format!("{start}{prefix}/{}/{name}", self.segment("namespace")?));
        }
        Ok(format!("{start}{prefix}/{name}"))
    }

    /// The storage cluster of a resource.
    pub(crate) fn cluster_of(&self, prefix: &str) -> ClusterIndex {
        self.host.cluster_of(prefix, self.objects.is_served(prefix))
    }

    /// A note that names those of the resources that are not in this storage cluster.
    pub(crate) fn note_on_other_clusters(
        &self,
        prefixes: &[String],
        cluster: ClusterIndex,
    ) -> Option<String> {
        let mut others = prefixes.to_vec();
        others.retain(|prefix| self.cluster_of(prefix) != cluster);
        if others.is_empty() {
            return None;
        }

        others.sort();
        Some(format!(
            "Objects in other storage clusters are left out, unless you name one: {}.",
            others.join(", ")
        ))
    }

    /// Reserves the memory to decode these records.
    pub(crate) fn reserve<'r>(&self, records: impl IntoIterator<Item = &'r Record>) -> Result<(), Status> {
        self.host.reserve(records.into_iter().map(Record::size).sum())
    }

    /// A whole object in JSON, in a form that a client can send back to the server.
    pub(crate) async fn whole(&self, location: Location<'_>, mut object: Value) -> Result<String, Status> {
        if location.is_secret() && !self.query.flag("secrets") {
            mask_secret(&mut object, "(hidden)");
        }
        if let Some(endpoint) = location.endpoint
            && location.is_custom()
        {
            object = self.host.in_served_version(endpoint, object).await?;
        }
        Ok(String::from_utf8_lossy(&to_json(&object)).into_owned())
    }
}

fn json(report: &impl Serialize) -> Result<Vec<u8>, Status> {
    serde_json::to_vec(report).map_err(|error| Status::internal(error.to_string()))
}

/// Reserves the memory of a page while a scan fills it. A scan can only be stopped, so the error waits here.
pub(crate) struct Room<'a> {
    host: &'a dyn Host,
    reserved: Result<(), Status>,
}

impl<'a> Room<'a> {
    pub(crate) fn of(request: &HistoryRequest<'a>) -> Room<'a> {
        Room { host: request.host, reserved: Ok(()) }
    }

    /// Breaks once there has been no room.
    pub(crate) fn grow_to(&mut self, bytes: usize) -> ControlFlow<()> {
        if self.reserved.is_ok() {
            self.reserved = self.host.reserve(bytes);
        }
        if self.reserved.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    /// Fails if the page is incomplete for lack of memory.
    pub(crate) fn finish(self) -> Result<(), Status> {
        self.reserved
    }
}
