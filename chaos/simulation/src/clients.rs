//! Simulated clients: each sends one request after the other to random members, and records the outcome.

use crate::host::MEMBERS;
use crate::network::{Address, CLIENTS, Network, RequestOptions};
use crate::observations::{Keys, Leased, Read, Version, Written};
use crate::random::Random;
use crate::simulation::{HOSTS, SECOND};
use crate::users::Access;
use bytes::Bytes;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;
use pintle_chaos::history::{CallOutcome, History, KeyRequest};
use pintle_chaos::keys::{PREFIX, name, value_of, write_txn};
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::node::NodeError;
use pintle_raftstore::raft::PeerError;
use pintle_storage::{
    Error, KeyRange, LeaseId, Op, OpResponse, RangeRequest, RangeResponse, Reason, Revision, Storage,
    StorageFuture, Txn, TxnResponse,
};
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{PutRequest, RequestOp, TxnRequest};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::interval;

/// Number of keys that are written individually.
const KEYS: u64 = 6;
/// Prefix of keys that are written in one transaction.
const TOGETHER: &str = "/together/";
/// Prefix of keys with leases.
pub(crate) const LEASED: &str = "/leased/";
/// Timeout of client requests.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(9);
/// Key that the probes of progress write.
const PROBE_KEY: &str = "/probe";
/// Time without an acknowledged write after which all members are probed, and interval of probes.
const PROBED_EVERY: u64 = SECOND / 2;

/// Observations of all clients.
#[derive(Debug, Default)]
pub(crate) struct Records {
    pub(crate) history: History,
    pub(crate) reads: Mutex<Vec<Read>>,
    pub(crate) written: Mutex<Vec<Written>>,
    pub(crate) leases: Mutex<Vec<Leased>>,
    /// Keys that were found after a client had received "lease not found" for their lease.
    pub(crate) outlived: Mutex<Vec<Bytes>>,
    pub(crate) accesses: Mutex<Vec<Access>>,
    pub(crate) counts: Counts,
    /// Highest revision of any acknowledged write or linearizable read.
    acknowledged: AtomicU64,
    /// Revision up to which the complete watch has received all events; later revisions must not be compacted.
    pub(crate) watched: AtomicU64,
    /// Time at which the last put was acknowledged.
    pub(crate) last_write: AtomicU64,
    values: AtomicU64,
    pub(crate) is_stopped: AtomicBool,
    /// Number of running clients; their last operations are not recorded yet.
    pub(crate) running_clients: AtomicU64,
}

/// Number of requests by outcome.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    done: AtomicU64,
    rejected: AtomicU64,
    unknown: AtomicU64,
}

impl Counts {
    /// Number of successful, rejected and unknown requests.
    pub(crate) fn all(&self) -> [u64; 3] {
        [&self.done, &self.rejected, &self.unknown].map(|count| count.load(Ordering::Relaxed))
    }
}

/// Simulated client.
pub(crate) struct Client {
    pub(crate) number: u32,
    pub(crate) net: Network,
    pub(crate) random: Random,
    pub(crate) records: Arc<Records>,
    /// Maximum delay between two operations, in milliseconds.
    pub(crate) pause: u64,
}

impl Client {
    /// Sends requests until the run is over.
    pub(crate) async fn work(mut self) {
        while !self.records.is_stopped.load(Ordering::Relaxed) {
            match self.random.below(100) {
                0..66 => self.one_key().await,
                66..78 => self.read().await,
                78..88 => self.together().await,
                88..91 => self.compact().await,
                91 => self.nested().await,
                _ => self.lease().await,
            }
            tokio::time::sleep(Duration::from_millis(self.random.below(self.pause) + 1)).await;
        }
        self.records.running_clients.fetch_sub(1, Ordering::Relaxed);
    }

    async fn one_key(&mut self) {
        let key = self.random.below(KEYS) as u32;
        let request = match self.random.below(10) {
            0..4 => KeyRequest::Get,
            4..7 => KeyRequest::Put(self.value()),
            7..9 => {
                let from = match self.get(key).await {
                    Some(CallOutcome::Found(found)) => found,
                    _ => None,
                };
                KeyRequest::Swap { from, to: self.value() }
            }
            _ => KeyRequest::Delete,
        };

        let begun = self.records.history.now();
        let outcome = match request {
            KeyRequest::Get => self.get(key).await,
            request => self.write(key, request).await,
        };

        // Operations that were certainly not applied are not part of the history.
        if let Some(outcome) = outcome {
            self.net.note(format_args!("client {} {key} {request:?} {outcome:?}", self.number));
            self.records.history.add(self.number, key, request, outcome, begun);
        }
    }

    async fn get(&mut self, key: u32) -> Option<CallOutcome> {
        let request = RangeRequest::new(KeyRange::key(name(key)));
        let found = self.range(request).await?;
        Some(CallOutcome::Found(found.kvs.first().and_then(value_of)))
    }

    async fn write(&mut self, key: u32, request: KeyRequest) -> Option<CallOutcome> {
        match self.txn(write_txn(key, request, |value| value.to_string().into())).await {
            Ok(response) => Some(CallOutcome::of_write(&response)),
            Err(error) if error.may_have_applied() => Some(CallOutcome::Unknown),
            Err(_) => None,
        }
    }

    /// Reads a prefix: linearizable, serializable, or at an older revision.
    async fn read(&mut self) {
        let range = KeyRange::prefix(self.random.choose(&[PREFIX, TOGETHER, "/"]));
        let mut request = RangeRequest::new(range.clone());
        let is_serializable = self.random.one_in(3);
        let acknowledged = self.records.acknowledged.load(Ordering::Relaxed);
        if is_serializable {
            request = request.serializable();
        } else if self.random.one_in(4) && acknowledged > 2 {
            let at = self.random.within(acknowledged.saturating_sub(20).max(2), acknowledged + 1);
            request = request.at(Revision::new(at));
        }

        let at = request.revision;
        let floor = if is_serializable { 0 } else { acknowledged };
        let host = self.host();
        let outcome = self.call(host, "range", move |storage| storage.range(request)).await;
        let Some(response) = self.count(outcome) else { return };
        if !is_serializable {
            self.acknowledge(response.revision);
        }

        let header = response.revision.get();
        let revision = at.unwrap_or(response.revision).get();
        self.net.note(format_args!("client {} reads at {revision}", self.number));
        let keys: Keys = response.kvs.iter().map(|kv| (kv.key.clone(), Version::of(kv))).collect();
        self.records.reads.lock().push(Read { range, floor, header, revision, keys, host });
    }

    /// Writes one value to several keys in a transaction; all of them must become visible at once.
    async fn together(&mut self) {
        let value = Bytes::from(self.value().to_string());
        let keys: Vec<Bytes> =
            (0..self.random.within(2, 5)).map(|number| Bytes::from(format!("{TOGETHER}{number}"))).collect();
        let put = |txn: Txn, key: &Bytes| txn.then(Op::put(key.clone(), value.clone()));
        let txn = keys.iter().fold(Txn::new(), put);

        if let Ok(response) = self.txn(txn).await {
            let revision = response.revision.get();
            self.records.written.lock().push(Written { revision, keys, value });
        }
    }

    /// Compacts revisions that the complete watch has received, sometimes nearly all of them.
    async fn compact(&mut self) {
        let watched = self.records.watched.load(Ordering::Relaxed);
        let keep = self.random.below(60);
        let Some(revision) = watched.checked_sub(keep).filter(|revision| *revision > 2) else { return };

        let host = self.host();
        let outcome =
            self.call(host, "compact", move |storage| storage.compact(Revision::new(revision))).await;
        self.net.note(format_args!("client {} compacts {revision}: {}", self.number, outcome.is_ok()));
        self.count(outcome);
    }

    /// Writes a key in deeply nested transactions, close to the accepted depth: all members must be able to apply an
    /// accepted request.
    async fn nested(&mut self) {
        let key = Bytes::from(format!("{TOGETHER}nested"));
        let value = Bytes::from(self.value().to_string());
        let put = PutRequest { key: key.clone(), value: value.clone(), ..PutRequest::default() };
        let nest = |request| TxnRequest {
            success: vec![RequestOp { request: Some(request) }],
            ..TxnRequest::default()
        };

        let levels = self.random.within(44, 52);
        let txn = (0..levels).fold(nest(Request::RequestPut(put)), |txn, _| nest(Request::RequestTxn(txn)));
        let host = self.host();
        let outcome = self.call(host, "txn", move |storage| {
            Box::pin(async move {
                storage.node().txn(txn).await.map_err(|error| match error {
                    NodeError::Storage(error) => error,
                    error => Error::NotApplied(Reason::Unavailable(error.to_string().into())),
                })
            })
        });
        let outcome = outcome.await;

        let is_ok = outcome.is_ok();
        self.net.note(format_args!("client {} sends {levels} nested transactions: {is_ok}", self.number));

        let header = self.count(outcome).and_then(|response| response.header);
        if let Some(revision) = header.and_then(|header| u64::try_from(header.revision).ok()) {
            self.acknowledge(Revision::new(revision));
            self.records.written.lock().push(Written { revision, keys: vec![key], value });
        }
    }

    /// Grants a lease with a key; keeps it alive for some time, and then abandons it, revokes it, or grants it again
    /// with the same ID.
    async fn lease(&mut self) {
        let ttl = Duration::from_secs(self.random.within(1, 4));
        let Some((id, number)) = self.leased_key(ttl, None).await else { return };
        if self.random.one_in(4) {
            tokio::time::sleep(ttl * self.random.below(100) as u32 / 100).await;
            if self.revoke(id, number).await {
                self.leased_key(ttl, Some(id)).await;
            }
            return;
        }

        for _ in 0..self.random.below(4) {
            let pause = self.random.choose(&[900, 900, 3000]);
            tokio::time::sleep(Duration::from_millis(self.random.below(pause))).await;
            self.keep_alive(id, number).await;
        }
        if self.random.one_in(3) {
            self.revoke(id, number).await;
        }
    }

    /// Grants a lease and attaches a key. Returns the ID and the index of the lease.
    async fn leased_key(&mut self, ttl: Duration, id: Option<LeaseId>) -> Option<(LeaseId, usize)> {
        let begun = self.net.now();
        let host = self.host();
        let outcome = self.call(host, "grant", move |storage| storage.lease_grant(ttl, id)).await;
        let lease = self.count(outcome)?;

        let ttl = u64::try_from(lease.ttl.as_micros()).unwrap_or(u64::MAX);
        let (key, number) = {
            let mut leases = self.records.leases.lock();
            let key = Bytes::from(format!("{LEASED}{:x}/{}", lease.id.get(), leases.len()));
            leases.push(Leased { key: key.clone(), ttl, alive: begun, revoked: false });
            (key, leases.len() - 1)
        };

        let put = Txn::new().then(Op::put_leased(key, "here", lease.id));
        self.txn(put).await.ok()?;
        Some((lease.id, number))
    }

    async fn revoke(&mut self, id: LeaseId, number: usize) -> bool {
        self.records.leases.lock()[number].revoked = true;
        let host = self.host();
        let outcome = self.call(host, "revoke", move |storage| storage.lease_revoke(id)).await;
        self.count(outcome).is_some()
    }

    async fn keep_alive(&mut self, id: LeaseId, number: usize) {
        let begun = self.net.now();
        let host = self.host();
        let outcome = self.call(host, "keep alive", move |storage| storage.lease_keep_alive(id)).await;
        let is_not_found = matches!(outcome, Err(Error::LeaseNotFound));
        if self.count(outcome).is_some() {
            self.records.leases.lock()[number].alive = begun;
        }

        if is_not_found {
            let key = self.records.leases.lock()[number].key.clone();
            let found = self.range(RangeRequest::new(KeyRange::key(key.clone()))).await;
            if found.is_some_and(|found| !found.kvs.is_empty()) {
                self.records.outlived.lock().push(key);
            }
        }
    }

    async fn range(&mut self, request: RangeRequest) -> Option<RangeResponse> {
        let host = self.host();
        let outcome = self.call(host, "range", move |storage| storage.range(request)).await;
        let response = self.count(outcome)?;
        self.acknowledge(response.revision);
        Some(response)
    }

    async fn txn(&mut self, txn: Txn) -> Result<TxnResponse, Error> {
        let host = self.host();
        self.txn_on(host, txn).await
    }

    async fn txn_on(&self, host: Address, txn: Txn) -> Result<TxnResponse, Error> {
        let outcome = self.call(host, "txn", move |storage| storage.txn(txn)).await;
        if let Ok(response) = &outcome {
            self.acknowledge(response.revision);
            if matches!(response.responses.first(), Some(OpResponse::Put)) {
                self.records.last_write.store(self.net.now(), Ordering::Relaxed);
            }
        }
        self.count(outcome.clone());
        outcome
    }

    /// Sends a request to the member at `host` over the simulated network.
    async fn call<T: Send + 'static>(
        &self,
        host: Address,
        kind: &'static str,
        call: impl FnOnce(&Embedded) -> StorageFuture<'_, T> + Send + 'static,
    ) -> Result<T, Error> {
        let options = RequestOptions { from: CLIENTS, to: host, time: REQUEST_TIMEOUT, kind };
        let response = self.net.call(options, move |node| {
            async move {
                let storage = Embedded::new(node);
                Ok(call(&storage).await)
            }
            .boxed()
        });

        match response.await {
            // etcd returns this text only where nothing was written, and its clients rely on that.
            Ok(Err(Error::Unknown(Reason::LeaderChanged))) => Err(Error::NotApplied(Reason::LeaderChanged)),
            Ok(outcome) => outcome,
            Err(PeerError::Unreachable(_) | PeerError::Rejected(_)) => {
                Err(Error::NotApplied(Reason::Unavailable("node not reachable".into())))
            }
            Err(_) => Err(Error::Unknown(Reason::TimedOutByConnectionLoss)),
        }
    }

    fn count<T>(&self, outcome: Result<T, Error>) -> Option<T> {
        let counts = &self.records.counts;
        let count = match &outcome {
            Ok(_) => &counts.done,
            Err(error) if error.may_have_applied() => &counts.unknown,
            Err(_) => &counts.rejected,
        };
        count.fetch_add(1, Ordering::Relaxed);

        if let Err(error) = &outcome {
            self.net.note(format_args!("client {} receives an error: {error}", self.number));
        }
        outcome.ok()
    }

    fn acknowledge(&self, revision: Revision) {
        self.records.acknowledged.fetch_max(revision.get(), Ordering::Relaxed);
    }

    /// Random address, mostly of an initial member.
    pub(crate) fn host(&mut self) -> Address {
        let hosts = if self.random.one_in(5) { HOSTS } else { MEMBERS };
        self.random.index(hosts)
    }

    pub(crate) fn value(&self) -> u64 {
        self.records.values.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Sends a write to every member while there is no progress, without waiting for earlier ones. The other clients
    /// can't show whether the cluster makes progress: all of them may be waiting for a member that does not respond.
    pub(crate) async fn probe(self) {
        let mut ticks = interval(Duration::from_micros(PROBED_EVERY));
        let mut probes = FuturesUnordered::new();
        while !self.records.is_stopped.load(Ordering::Relaxed) {
            tokio::select! {
                biased;
                Some(()) = probes.next() => continue,
                _ = ticks.tick() => {}
            }

            if self.records.last_write.load(Ordering::Relaxed) + PROBED_EVERY < self.net.now() {
                let hosts = (0..HOSTS).filter(|host| self.net.up(*host).is_some());
                probes.extend(hosts.map(|host| self.probe_node(host)));
            }
        }
    }

    async fn probe_node(&self, host: Address) {
        // `txn_on` records the outcome.
        let _ = self.txn_on(host, Txn::new().then(Op::put(PROBE_KEY, "probe"))).await;
    }
}
