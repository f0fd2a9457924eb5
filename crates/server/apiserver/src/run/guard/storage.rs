//! Storage whose requests obey the server's `DataChecks`. Those of health checks pass, because they don't read or change keys.

use futures_util::future::BoxFuture;
use pintle_handlers::DataChecks;
use pintle_storage::{
    AuthReport, ClusterIndex, KeyRange, Lease, LeaseId, LeaseTimeToLive, MemberStatus, RangeRequest,
    RangeResponse, Revision, ScanStream, Status, Storage, StorageClusters, StorageFuture, Txn, TxnResponse,
    WatchRequest, WatchStream,
};
use pintle_wire::pintle::history;
use std::sync::Arc;
use std::time::Duration;

pub(in crate::run) struct CheckedStorage {
    inner: Arc<dyn Storage>,
    cluster: ClusterIndex,
    checks: Arc<DataChecks>,
}

impl CheckedStorage {
    /// Puts the layer in front of each cluster.
    pub(in crate::run) fn wrap(clusters: StorageClusters, checks: &Arc<DataChecks>) -> StorageClusters {
        let mut indexes = clusters.indexes();
        clusters.map(|inner| {
            let cluster = indexes.next().expect("each cluster has an index");
            Arc::new(CheckedStorage { inner, cluster, checks: Arc::clone(checks) })
        })
    }

    fn read<'a, T: 'a>(&'a self, request: StorageFuture<'a, T>) -> StorageFuture<'a, T> {
        if !self.checks.is_undecided(self.cluster) {
            return request;
        }
        Box::pin(async move {
            self.checks.allow_read(self.cluster).await?;
            request.await
        })
    }

    fn write<'a, T: 'a>(&'a self, request: StorageFuture<'a, T>) -> StorageFuture<'a, T> {
        if !self.checks.is_undecided(self.cluster) && self.checks.refusal().is_none() {
            return request;
        }
        Box::pin(async move {
            self.checks.allow_write(self.cluster).await?;
            request.await
        })
    }
}

// The future of a request does nothing before it is polled, so one that is refused has no effect.
impl Storage for CheckedStorage {
    fn range(&self, request: RangeRequest) -> StorageFuture<'_, RangeResponse> {
        self.read(self.inner.range(request))
    }

    fn scan(&self, range: KeyRange, revision: Revision) -> StorageFuture<'_, Option<ScanStream>> {
        self.read(self.inner.scan(range, revision))
    }

    fn watch(&self, request: WatchRequest) -> StorageFuture<'_, WatchStream> {
        self.read(self.inner.watch(request))
    }

    fn txn(&self, txn: Txn) -> StorageFuture<'_, TxnResponse> {
        self.write(self.inner.txn(txn))
    }

    fn compact(&self, revision: Revision) -> StorageFuture<'_, Revision> {
        self.write(self.inner.compact(revision))
    }

    fn lease_grant(&self, ttl: Duration, id: Option<LeaseId>) -> StorageFuture<'_, Lease> {
        self.write(self.inner.lease_grant(ttl, id))
    }

    fn lease_revoke(&self, id: LeaseId) -> StorageFuture<'_, Revision> {
        self.write(self.inner.lease_revoke(id))
    }

    fn lease_keep_alive(&self, id: LeaseId) -> StorageFuture<'_, Lease> {
        self.inner.lease_keep_alive(id)
    }

    fn lease_time_to_live(&self, id: LeaseId, keys: bool) -> StorageFuture<'_, LeaseTimeToLive> {
        self.inner.lease_time_to_live(id, keys)
    }

    fn revision(&self) -> StorageFuture<'_, Revision> {
        self.inner.revision()
    }

    fn revision_now(&self) -> Option<Revision> {
        self.inner.revision_now()
    }

    fn request_progress(&self) -> StorageFuture<'_, ()> {
        self.inner.request_progress()
    }

    fn reports_progress(&self) -> bool {
        self.inner.reports_progress()
    }

    fn write_refusal(&self) -> Option<String> {
        self.inner.write_refusal()
    }

    fn status(&self) -> StorageFuture<'_, Status> {
        self.inner.status()
    }

    fn auth(&self) -> StorageFuture<'_, AuthReport> {
        self.inner.auth()
    }

    fn read_history(&self, request: history::ReadRequest) -> StorageFuture<'_, history::ReadResponse> {
        self.inner.read_history(request)
    }

    fn replaced(&self) -> BoxFuture<'_, Arc<dyn Storage>> {
        self.inner.replaced()
    }

    fn members(&self) -> StorageFuture<'_, Vec<MemberStatus>> {
        self.inner.members()
    }
}
