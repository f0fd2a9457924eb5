//! Key by which an API server tells others that it runs. It holds an Endpoints object, and a storage lease
//! that deletes it when the server no longer renews it. The format is that of kube-apiserver, so that both
//! can run in one cluster.

use bytes::Bytes;
use pintle_handlers::Server;
use pintle_meta::{Object, ObjectMut, Status, Value};
use pintle_resources::storage_status;
use pintle_schema::{decode, form};
use pintle_storage::{
    ClusterIndex, Compare, KeyRange, KeyValue, LeaseId, Op, OpResponse, RangeRequest, Relation, Revision,
    Storage, Target, Txn,
};
use std::time::Duration;

/// Time to live of a key that is not renewed.
///
/// Upstream: controlplane.DefaultEndpointReconcilerTTL, apiserver.DefaultPeerEndpointReconcilerTTL
const TTL: Duration = Duration::from_secs(15);

/// Key of this server.
#[derive(Debug)]
pub(super) struct ServerKey {
    key: Bytes,
    cluster: ClusterIndex,
    /// Endpoints object with the address of the server, without a generation.
    object: Value,
    /// Storage lease of the last renewal; `None` before the first one.
    lease: Option<LeaseId>,
    /// Whether the last renewal found no value of another server. Servers behind a load balancer share a key.
    is_exclusive: bool,
}

impl ServerKey {
    /// The key `name` below `prefix`, which is below the storage prefix.
    pub(super) fn new(server: &Server, prefix: &str, name: &str, object: Value) -> ServerKey {
        let key = format!("{}{prefix}/{name}", server.config.storage_prefix);
        ServerKey {
            key: key.into(),
            cluster: server.storage.clusters.index_of(prefix),
            object,
            lease: None,
            is_exclusive: false,
        }
    }

    /// Sets the object of later renewals.
    pub(super) fn set_object(&mut self, object: Value) {
        self.object = object;
    }

    /// Rewrites the key with a new storage lease and the next generation.
    ///
    /// Upstream: reconcilers.storageLeases.UpdateLease
    ///
    /// # Errors
    /// Those of storage.
    pub(super) async fn renew(&mut self, server: &Server) -> Result<(), Status> {
        let storage = &**server.storage.clusters.get(self.cluster);
        let lease = storage.lease_grant(TTL, None).await.map_err(|error| storage_status(&error))?.id;
        let mut found = self.read(storage).await?;

        loop {
            let generation = found.as_ref().map_or(0, |kv| generation(server, kv));
            let mut object = self.object.clone();
            object.set_meta("generation", generation + 1);

            let found_revision = found.as_ref().map_or(Revision::ZERO, |kv| kv.mod_revision);
            let txn = Txn::new()
                .when(Compare::unchanged(self.key.clone(), found_revision))
                .then(Op::put_leased(self.key.clone(), encode(server, object)?, lease))
                .otherwise(Op::get(self.key.clone()));
            let response = storage.txn(txn).await.map_err(|error| storage_status(&error))?;

            if response.succeeded {
                self.is_exclusive = match (found, self.lease) {
                    (Some(kv), Some(own)) => kv.lease == Some(own),
                    // No other server has renewed the key in the last seconds.
                    (None, None) => true,
                    // The value is that of another server, or of this one before it was killed; or the key
                    // has expired, perhaps for other servers too.
                    (Some(_), None) | (None, Some(_)) => false,
                };
                self.lease = Some(lease);
                return Ok(());
            }

            let read = response.responses.into_iter().find_map(OpResponse::into_range);
            found = read.and_then(|read| read.kvs.into_iter().next());
        }
    }

    /// Deletes the key, unless another server uses it too: then it stays, and expires if that server stops as
    /// well.
    ///
    /// Upstream: reconcilers.storageLeases.RemoveLease
    ///
    /// # Errors
    /// Those of storage.
    pub(super) async fn remove(&self, server: &Server) -> Result<(), Status> {
        if !self.is_exclusive {
            return Ok(());
        }
        let Some(lease) = self.lease else { return Ok(()) };

        let has_our_lease = Compare::new(self.key.clone(), Relation::Equal, Target::Lease(Some(lease)));
        let txn = Txn::new().when(has_our_lease).then(Op::delete(self.key.clone()));
        server.storage.clusters.get(self.cluster).txn(txn).await.map_err(|error| storage_status(&error))?;
        Ok(())
    }

    async fn read(&self, storage: &dyn Storage) -> Result<Option<KeyValue>, Status> {
        let request = RangeRequest::new(KeyRange::Key(self.key.clone()));
        let found = storage.range(request).await.map_err(|error| storage_status(&error))?;
        Ok(found.kvs.into_iter().next())
    }
}

/// The keys of all API servers below `prefix`, which is below the storage prefix.
pub(super) fn all(server: &Server, prefix: &str) -> KeyRange {
    KeyRange::prefix(format!("{}{prefix}/", server.config.storage_prefix))
}

/// Generation of a stored object. A value that is no Endpoints object is replaced.
fn generation(server: &Server, kv: &KeyValue) -> i64 {
    match decode(server, kv) {
        Ok(object) => object.generation(),
        Err(status) => {
            tracing::warn!(key = ?kv.key, %status, "key of an API server is invalid; replacing it");
            0
        }
    }
}

/// Encodes an Endpoints object as kube-apiserver stores it.
fn encode(server: &Server, object: Value) -> Result<Bytes, Status> {
    let internal = |error: &dyn std::fmt::Display| Status::internal(error.to_string());
    let endpoint = server.served().preferred("", "endpoints").ok_or_else(Status::method_not_allowed)?;
    let storage = endpoint.resource.storage.as_ref().ok_or_else(Status::method_not_allowed)?;

    let object = decode::value(object, &endpoint.version().schema).map_err(|error| internal(&error))?.value;
    let stored = form::to_stored(&endpoint.resource, storage, endpoint.version(), object);
    form::stored_bytes(storage, &stored, server.config.stored_as).map_err(|error| internal(&error))
}

/// Decodes an Endpoints object.
///
/// # Errors
/// 500 if the value is not an Endpoints object.
pub(super) fn decode(server: &Server, kv: &KeyValue) -> Result<Value, Status> {
    let endpoint = server.served().preferred("", "endpoints").ok_or_else(Status::method_not_allowed)?;
    let storage = endpoint.resource.storage.as_ref().ok_or_else(Status::method_not_allowed)?;

    let bytes = kv.bytes().map_err(Status::internal)?;
    form::from_stored(&endpoint.resource, storage, endpoint.version(), bytes, kv.mod_revision.get())
        .map_err(|error| Status::internal(error.to_string()))
}
