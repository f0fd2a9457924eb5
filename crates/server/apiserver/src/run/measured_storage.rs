//! The layer around a storage cluster that measures requests as the API server sees them, with the network and
//! all retries. Encryption is outside of it. Streams, leases and maintenance are not measured.
//!
//! Upstream: metrics.RecordEtcdRequest

use futures_util::future::BoxFuture;
use metrics::{Counter, Histogram, counter, histogram};
use pintle_flowcontrol::RequestUsage;
use pintle_meta::GroupResource;
use pintle_storage::{
    AuthReport, Compare, KeyRange, Lease, LeaseId, LeaseTimeToLive, MemberStatus, Op, RangeRequest,
    RangeResponse, Result, Revision, ScanStream, Select, Status, Storage, StorageFuture, Txn, TxnResponse,
    WatchRequest, WatchStream,
};
use pintle_wire::pintle::history;
use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Label `operation`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operation {
    Get,
    List,
    Count,
    ListKeys,
    Revision,
    Create,
    Update,
    Delete,
}

/// In the order of [`Operation`].
const OPERATIONS: [&str; 8] = [
    "get",
    "list",
    "listWithCount",
    "listOnlyKeys",
    "getCurrentResourceVersion",
    "create",
    "update",
    "delete",
];

/// Handles of one operation on one resource.
#[derive(Clone)]
struct Series {
    duration: Histogram,
    total: Counter,
    errors: Counter,
}

pub(super) struct MeasuredStorage {
    inner: Arc<dyn Storage>,
    storage_prefix: String,
    /// Custom resources are not here: a series can only end with its CRD if nobody keeps its handles.
    built_in: HashMap<GroupResource, [OnceLock<Series>; OPERATIONS.len()]>,
}

impl MeasuredStorage {
    pub(super) fn wrap(inner: Arc<dyn Storage>, storage_prefix: &str) -> Arc<dyn Storage> {
        let resources =
            pintle_catalog::catalog().resources().iter().map(|resource| resource.group_resource());
        let built_in = resources.chain([no_resource()]).map(|name| (name, Default::default())).collect();
        Arc::new(MeasuredStorage { inner, storage_prefix: storage_prefix.to_owned(), built_in })
    }

    /// Series of the resource that has this key. Other keys share one without a resource.
    fn series(&self, operation: Operation, key: &[u8]) -> Cow<'_, Series> {
        let key = key.strip_prefix(self.storage_prefix.as_bytes());
        let resource = key.and_then(pintle_encryption::resource_of).unwrap_or_else(no_resource);

        let new = || Series::new(operation, &resource);
        match self.built_in.get(&resource) {
            Some(series) => Cow::Borrowed(series[operation as usize].get_or_init(new)),
            None => Cow::Owned(new()),
        }
    }
}

fn no_resource() -> GroupResource {
    GroupResource::new("", "")
}

impl Series {
    fn new(operation: Operation, resource: &GroupResource) -> Series {
        let labels = [
            ("group", resource.group.to_string()),
            ("operation", OPERATIONS[operation as usize].to_owned()),
            ("resource", resource.resource.to_string()),
        ];
        Series {
            duration: histogram!("etcd_request_duration_seconds", &labels),
            total: counter!("etcd_requests_total", &labels),
            errors: counter!("etcd_request_errors_total", &labels),
        }
    }

    async fn measure<T>(&self, request: StorageFuture<'_, T>) -> Result<T> {
        let usage = RequestUsage::current();
        let _waiting = usage.as_ref().map(|usage| usage.storage.begin());

        pintle_calls::measure(request, |result, duration| {
            self.duration.record(duration);
            self.total.increment(1);
            if !matches!(result, Some(Ok(_))) {
                self.errors.increment(1);
            }
        })
        .await
    }
}

/// The operation of a read, and a key of its resource. A read of several resources has no such key.
fn describe_read(request: &RangeRequest) -> (Operation, Cow<'_, [u8]>) {
    let operation = match request.select {
        Select::Values => Operation::List,
        Select::Keys => Operation::ListKeys,
        Select::Count => Operation::Count,
    };

    match &request.range {
        KeyRange::Key(key) => (Operation::Get, Cow::Borrowed(key)),
        KeyRange::Between { start, end } => {
            // The range of `pods/` ends at `pods0`.
            let common = start.iter().zip(end).take_while(|(left, right)| left == right).count();
            (operation, Cow::Owned([&start[..common], b"/"].concat()))
        }
        KeyRange::From(_) => (operation, Cow::Borrowed(&[])),
    }
}

/// The operation of a transaction, and its key. The write of an object follows those of its quotas.
fn describe_write(txn: &Txn) -> (Operation, &[u8]) {
    let write = txn.success.iter().rev().find_map(|op| match op {
        Op::Put { key, .. } if txn.compares.contains(&Compare::absent(key.clone())) => {
            Some((Operation::Create, &key[..]))
        }
        Op::Put { key, .. } => Some((Operation::Update, &key[..])),
        Op::Delete { range } => Some((Operation::Delete, &range.start()[..])),
        Op::Range(_) | Op::Txn(_) => None,
    });
    write.unwrap_or((Operation::Get, &[]))
}

impl Storage for MeasuredStorage {
    fn range(&self, request: RangeRequest) -> StorageFuture<'_, RangeResponse> {
        let (operation, key) = describe_read(&request);
        let series = self.series(operation, &key);
        Box::pin(async move { series.measure(self.inner.range(request)).await })
    }

    fn txn(&self, txn: Txn) -> StorageFuture<'_, TxnResponse> {
        let (operation, key) = describe_write(&txn);
        let series = self.series(operation, key);
        Box::pin(async move { series.measure(self.inner.txn(txn)).await })
    }

    fn revision(&self) -> StorageFuture<'_, Revision> {
        let series = self.series(Operation::Revision, &[]);
        Box::pin(async move { series.measure(self.inner.revision()).await })
    }

    fn scan(&self, range: KeyRange, revision: Revision) -> StorageFuture<'_, Option<ScanStream>> {
        self.inner.scan(range, revision)
    }

    fn watch(&self, request: WatchRequest) -> StorageFuture<'_, WatchStream> {
        self.inner.watch(request)
    }

    fn request_progress(&self) -> StorageFuture<'_, ()> {
        self.inner.request_progress()
    }

    fn reports_progress(&self) -> bool {
        self.inner.reports_progress()
    }

    fn revision_now(&self) -> Option<Revision> {
        self.inner.revision_now()
    }

    fn write_refusal(&self) -> Option<String> {
        self.inner.write_refusal()
    }

    fn compact(&self, revision: Revision) -> StorageFuture<'_, Revision> {
        self.inner.compact(revision)
    }

    fn lease_grant(&self, ttl: Duration, id: Option<LeaseId>) -> StorageFuture<'_, Lease> {
        self.inner.lease_grant(ttl, id)
    }

    fn lease_revoke(&self, id: LeaseId) -> StorageFuture<'_, Revision> {
        self.inner.lease_revoke(id)
    }

    fn lease_keep_alive(&self, id: LeaseId) -> StorageFuture<'_, Lease> {
        self.inner.lease_keep_alive(id)
    }

    fn lease_time_to_live(&self, id: LeaseId, keys: bool) -> StorageFuture<'_, LeaseTimeToLive> {
        self.inner.lease_time_to_live(id, keys)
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
