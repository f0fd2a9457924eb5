//! `/debug/history`, for `pintle history`, `undelete` and `revert`, and for `/ui`. The crate `history` makes the
//! reports. The right to this path shows nothing by itself: each object also needs the right to read it.
//! Each get or list whose right is used is also audited as such, so that the rules for Secrets cover their history.

use crate::request::receive::{reserve_for_object, reserve_for_values};
use crate::server::Server;
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use pintle_audit::NotStored;
use pintle_auth::{Attributes, Authorized, Decision};
use pintle_context::{Query, Received, RequestInfo};
use pintle_history::{Action, Host, Objects, Source, storage_failure};
use pintle_identity::User;
use pintle_meta::value::to_json;
use pintle_meta::{Object, Reason, Status, Str, Value};
use pintle_resources::{ResourceEndpoint, stored_status};
use pintle_schema::form;
use pintle_storage::{ClusterIndex, KeyRange, RangeRequest};
use pintle_transport::{Response, response};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

const NAMESPACES: &str = "namespaces";

/// This server, as one request sees it.
struct ServerHost<'a> {
    server: &'a Server,
    head: &'a http::request::Parts,
    user: &'a User,
    /// The position of the archive that this attempt does not read.
    left_out: Option<usize>,
    /// The number of archives that it has opened.
    archives: AtomicUsize,
    /// Whether the user is allowed each read that the report has asked for; empty without audit logging.
    reads: Mutex<BTreeMap<Read, bool>>,
}

/// An [`Action`] that outlives the report.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Read {
    verb: Str,
    group: Str,
    version: Str,
    resource: Str,
    namespace: Str,
    name: Str,
}

pub(super) async fn respond(server: Arc<Server>, request: Authorized) -> Result<Response, Status> {
    let Authorized { received, user, .. } = request;
    super::only_get(&received.head)?;

    // A request that waited here would hold its seat of flow control.
    let Ok(_permit) = server.storage.history.requests.try_acquire() else {
        return Err(Status::too_many_requests("too many requests for history are running", 1));
    };

    let head = Arc::clone(&received.head);
    let query = received.query.clone();
    let mut host = ServerHost {
        server: &server,
        head: &head,
        user: &user,
        left_out: None,
        archives: 0.into(),
        reads: Mutex::default(),
    };
    let mut outcome = host.report(&query).await;

    // A damaged file of one member must not hide the copies of the others.
    let archives = *host.archives.get_mut();
    for position in 0..archives {
        if archives > 1 && outcome.as_ref().is_err_and(|status| status.reason == Reason::ServiceUnavailable) {
            host.left_out = Some(position);
            outcome = host.report(&query).await;
        }
    }

    let audited = host.audit_reads(&received, outcome.as_ref().err());
    audited.await.map_err(|error| Status::internal(error.to_string()))?;
    Ok(response::bytes(200, "application/json", outcome?))
}

impl Host for ServerHost<'_> {
    fn cluster_of(&self, prefix: &str, is_served: bool) -> ClusterIndex {
        // The cache knows where a custom resource is placed, but would register an unknown one.
        if is_served {
            return self.server.storage.cache.resource(prefix).cluster();
        }
        self.server.storage.clusters.index_of(prefix)
    }

    fn open(&self, cluster: ClusterIndex) -> BoxFuture<'_, Result<Source<'_>, Status>> {
        Box::pin(async move {
            let source = self.server.open_history(cluster, self.left_out).await?;
            self.archives.store(source.archive_count(), Ordering::Relaxed);
            Ok(source)
        })
    }

    fn first_allowed<'a>(
        &'a self,
        action: Action<'a>,
        cluster: ClusterIndex,
    ) -> BoxFuture<'a, Result<Option<u64>, Status>> {
        Box::pin(async move {
            let first = self.first_visible(action, cluster).await?;

            // The question about all resources only decides about a note.
            if self.server.access.audit.is_enabled() && action.resource != "*" {
                self.reads.lock().insert(Read::of(action), first.is_some());
            }
            Ok(first)
        })
    }

    fn reserve(&self, bytes: usize) -> Result<(), Status> {
        reserve_for_values(self.head, bytes)
    }

    fn in_served_version<'a>(
        &'a self,
        endpoint: &'a ResourceEndpoint,
        object: Value,
    ) -> BoxFuture<'a, Result<Value, Status>> {
        Box::pin(async move {
            let is_served =
                object.group_version_kind().is_some_and(|kind| self.server.served().of_kind(&kind).is_some());
            if is_served {
                return Ok(object);
            }

            match self.convert(endpoint, &object).await {
                // The client sees that the version is not served, and reports that. A lack of memory passes.
                Err(status) if status.code != 429 => {
                    tracing::debug!(error = %status.message, "converting an object of history failed");
                    Ok(object)
                }
                converted => converted,
            }
        })
    }
}

impl ServerHost<'_> {
    async fn report(&self, query: &Query) -> Result<Vec<u8>, Status> {
        let server = self.server;
        let objects =
            Objects::new(&server.config.storage_prefix, &server.storage.encryption, &server.served());
        pintle_history::report(self, objects, query).await
    }

    /// Emits the events of the reads that were allowed. Those that were denied only count if they have failed the request:
    /// a list asks about every resource, and leaves these out.
    fn audit_reads(
        self,
        request: &Received,
        failure: Option<&Status>,
    ) -> impl Future<Output = Result<(), NotStored>> + use<> {
        let is_forbidden = failure.is_some_and(|status| status.reason == Reason::Forbidden);
        let audit = &self.server.access.audit;

        let reads = self.reads.into_inner().into_iter().filter(|(_, is_allowed)| *is_allowed || is_forbidden);
        let records = reads.filter_map(|(read, is_allowed)| {
            audit.open_read(request, self.user, &read.into_info(), is_allowed)
        });
        let stored = join_all(Vec::from_iter(records.map(|record| record.completed(failure.cloned()))));
        async move { stored.await.into_iter().collect() }
    }

    async fn first_visible(&self, action: Action<'_>, cluster: ClusterIndex) -> Result<Option<u64>, Status> {
        let Action { verb, group, version, resource, namespace, name } = action;
        let everywhere =
            Attributes { version, name, ..Attributes::of_resource(self.user, verb, group, resource) };

        // First, because an authorizer may deny one namespace, and allow all others.
        if !self.is_allowed(&Attributes { namespace, ..everywhere.clone() }).await {
            return Ok(None);
        }
        if namespace.is_empty() || self.is_allowed(&everywhere).await {
            return Ok(Some(0));
        }

        // The revisions of another cluster say nothing about the age of a namespace.
        if self.server.storage.clusters.index_of(NAMESPACES) != cluster {
            return Ok(None);
        }

        // After the decision, so that this is not an earlier namespace than that of the binding.
        let key = format!("{}{NAMESPACES}/{namespace}", self.server.config.storage_prefix);
        let request = RangeRequest::new(KeyRange::key(key)).keys_only();
        let found =
            self.server.storage.clusters.get(cluster).range(request).await.map_err(storage_failure)?;
        Ok(found.kvs.first().map(|kv| kv.create_revision.get()))
    }

    async fn is_allowed(&self, action: &Attributes<'_>) -> bool {
        self.server.access.authorization.evaluate(action).await.decision == Decision::Allow
    }

    async fn convert(&self, endpoint: &ResourceEndpoint, object: &Value) -> Result<Value, Status> {
        let resource = &endpoint.resource;
        let storage = resource.storage.as_ref().ok_or_else(Status::method_not_allowed)?;

        let stored = to_json(object).into();
        let reserve = |bytes| reserve_for_object(self.head, bytes, true);
        let readable =
            self.server.apis.conversions.stored(resource, endpoint.version(), stored, reserve).await?;
        form::from_stored(resource, storage, endpoint.version(), &readable, 1)
            .map_err(|error| stored_status(&error))
    }
}

impl Read {
    fn of(action: Action<'_>) -> Read {
        Read {
            verb: action.verb.into(),
            group: action.group.into(),
            version: action.version.into(),
            resource: action.resource.into(),
            namespace: action.namespace.into(),
            name: action.name.into(),
        }
    }

    fn into_info(self) -> RequestInfo {
        let Read { verb, group, version, resource, namespace, name } = self;
        RequestInfo {
            is_resource: true,
            verb,
            group,
            version,
            resource,
            namespace,
            name,
            ..RequestInfo::default()
        }
    }
}
