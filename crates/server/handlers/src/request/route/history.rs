//! `/debug/history`, for `pintle history`, `undelete` and `revert`, and for `/ui`. The crate `history` makes the
//! reports. The right to this path shows nothing by itself: each object also needs the right to read it.

use crate::request::receive::{reserve_for_object, reserve_for_values};
use crate::server::Server;
use pintle_archive::Reader;
use pintle_auth::{Attributes, Authorized, Decision};
use pintle_history::{Action, Host, NoArchive, Objects, Recent, Source, storage_failure};
use pintle_identity::User;
use pintle_meta::value::to_json;
use pintle_meta::{Object, Status, Value};
use pintle_resources::{ResourceEndpoint, stored_status};
use pintle_schema::form;
use pintle_storage::{ClusterIndex, KeyRange, RangeRequest};
use pintle_transport::{Response, response};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Time for the bucket to return the newest segment.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);
const NAMESPACES: &str = "namespaces";

/// This server, as one request sees it.
struct ServerHost<'a> {
    server: &'a Server,
    head: &'a http::request::Parts,
    user: &'a User,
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
    let host = ServerHost { server: &server, head: &head, user: &user };
    let objects = Objects::new(&server.config.storage_prefix, &server.storage.encryption, &server.served());

    let body = pintle_history::report(&host, objects, &query).await?;
    Ok(response::bytes(200, "application/json", body))
}

#[async_trait::async_trait]
impl Host for ServerHost<'_> {
    fn cluster_of(&self, prefix: &str, is_served: bool) -> ClusterIndex {
        // The cache knows where a custom resource is placed, but would register an unknown one.
        if is_served {
            return self.server.storage.cache.resource(prefix).cluster();
        }
        self.server.storage.clusters.index_of(prefix)
    }

    async fn open(&self, cluster: ClusterIndex) -> Result<Source<'_>, Status> {
        let storage = &self.server.storage;
        let recent = Recent {
            storage: storage
                .encryption
                .unwrapped(cluster)
                .unwrap_or_else(|| Arc::clone(storage.clusters.get(cluster))),
            marks: storage.history.marks(cluster),
            authors: storage.history.authors(cluster),
        };

        let archive =
            timeout(OPEN_TIMEOUT, self.read_archive(cluster)).await.unwrap_or(Err(NoArchive::TimedOut));
        Source::of_server(&self.server.config.storage_prefix, cluster, recent, archive).await
    }

    async fn first_allowed(&self, action: Action<'_>, cluster: ClusterIndex) -> Result<Option<u64>, Status> {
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

    fn reserve(&self, bytes: usize) -> Result<(), Status> {
        reserve_for_values(self.head, bytes)
    }

    async fn in_served_version(&self, endpoint: &ResourceEndpoint, object: Value) -> Value {
        let is_served =
            object.group_version_kind().is_some_and(|kind| self.server.served().of_kind(&kind).is_some());
        if is_served {
            return object;
        }

        // The client sees that the version is not served, and reports that.
        self.convert(endpoint, &object).await.unwrap_or_else(|status| {
            tracing::debug!(error = %status.message, "converting an object of history failed");
            object
        })
    }
}

impl ServerHost<'_> {
    async fn read_archive(&self, cluster: ClusterIndex) -> Result<Reader, NoArchive> {
        let config = self.server.config.archive.as_ref().ok_or(NoArchive::NotConfigured)?;
        if cluster != ClusterIndex::MAIN {
            return Err(NoArchive::OtherCluster);
        }

        let archive = self.server.storage.history.open_archive(config).await?;
        Ok(archive.quick_reader().await?)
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
