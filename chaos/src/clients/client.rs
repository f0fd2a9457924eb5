//! A client that sends one request after the other, and records the outcomes.

use super::{Members, Method};
use crate::history::{CallOutcome, KeyRequest};
use crate::keys::{ALL, KeySpace, SINGLE, TOGETHER, name, number, without_padding};
use crate::observations::{Keys, Read, Written, keys_of, unsigned};
use crate::random::Random;
use crate::records::Records;
use bytes::Bytes;
use pintle_storage::{
    Error, KeyRange, Op, OpResponse, RangeRequest, Revision, Storage, StorageFuture, Txn, TxnResponse,
};
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{PutRequest, RequestOp, TxnRequest};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Key of the writes that only show whether the cluster accepts any.
const PROBE_KEY: &str = "/probe";

/// What a client does next.
#[derive(Clone, Copy, Debug)]
pub enum Operation {
    /// A get, put, compare-and-swap or delete of a single key.
    SingleKey,
    /// A read of a key or a prefix: linearizable, serializable, or at an earlier revision.
    Read,
    /// One value for several keys in a transaction; all of them must become visible at once.
    Together,
    /// A compaction of revisions that the complete watches have received, sometimes of all of them.
    Compact,
    /// A write in deeply nested transactions, close to the accepted depth: all members must be able to apply an
    /// accepted request.
    Nested,
    /// The life of a lease with a key, which takes seconds.
    Lease,
}

/// Client of a cluster.
#[derive(Debug)]
pub struct Client<M> {
    /// Its number in the history and the trace.
    pub number: u32,
    /// Its way to the cluster.
    pub members: M,
    /// Source of all its decisions.
    pub random: Random,
    /// Shared by all clients.
    pub records: Arc<Records>,
    /// The same for all clients.
    pub keys: KeySpace,
    /// Maximum delay between two operations, in milliseconds.
    pub pause: u64,
}

impl<M: Members> Client<M> {
    /// Chooses operations by these relative frequencies, until the records are [stopped](Records::stop).
    pub async fn work(mut self, operations: &'static [(Operation, u64)]) {
        self.records.running_clients.fetch_add(1, Ordering::Relaxed);
        while !self.records.is_stopped() {
            match self.random.choose_weighted(operations) {
                Operation::SingleKey => self.single_key().await,
                Operation::Read => self.read().await,
                Operation::Together => self.together().await,
                Operation::Compact => self.compact().await,
                Operation::Nested => self.nested().await,
                Operation::Lease => self.lease().await,
            }
            self.rest().await;
        }
        self.records.running_clients.fetch_sub(1, Ordering::Relaxed);
    }

    /// Waits between two operations.
    pub async fn rest(&mut self) {
        tokio::time::sleep(Duration::from_millis(self.random.below(self.pause) + 1)).await;
    }

    /// Chooses the target of a request.
    pub fn target(&mut self) -> M::Target {
        self.members.choose(&mut self.random)
    }

    /// Sends a write that no check needs. Returns whether it was acknowledged.
    pub async fn probe(&self, target: M::Target) -> bool {
        self.txn(target, Method::Txn, Txn::new().then(Op::put(PROBE_KEY, "probe"))).await.is_ok()
    }

    async fn single_key(&mut self) {
        let key = self.any_key();
        let request = match self.random.below(10) {
            0..4 => KeyRequest::Get,
            4..7 => KeyRequest::Put(self.records.next_value()),
            // The current value, which another client may replace in the meantime.
            7..9 => KeyRequest::Swap { from: self.get(key).await.flatten(), to: self.records.next_value() },
            _ => KeyRequest::Delete,
        };

        let begun = self.records.history.now();
        let outcome = match request {
            KeyRequest::Get => self.get(key).await.map(CallOutcome::Found),
            request => self.write(key, request).await,
        };

        // Operations that were certainly not applied are not part of the history.
        if let Some(outcome) = outcome {
            self.members.note(format_args!("client {} {key} {request:?} {outcome:?}", self.number));
            self.records.history.add(self.number, key, request, outcome, begun);
        }
    }

    fn any_key(&mut self) -> u32 {
        self.random.below(self.keys.keys.into()) as u32
    }

    /// The value of a key, if it exists; `None` if the read has failed.
    async fn get(&mut self, key: u32) -> Option<Option<u64>> {
        let found = self.range(Method::Read, RangeRequest::new(KeyRange::key(name(key)))).await?;
        Some(found.values().next().map(|version| number(&version.value)))
    }

    async fn write(&mut self, key: u32, request: KeyRequest) -> Option<CallOutcome> {
        let target = self.target();
        let sent = self.members.now();
        let outcome = match self.txn(target, Method::Txn, self.keys.txn(key, request)).await {
            Ok(response) => CallOutcome::of_write(&response),
            Err(error) if error.may_have_applied() => CallOutcome::Unknown,
            Err(_) => return None,
        };

        if let Some(revision) = outcome.revision() {
            self.members.on_write(sent);
            self.records.acknowledgements.lock().push((revision.get(), self.members.now()));
        }
        Some(outcome)
    }

    async fn read(&mut self) {
        let range = match self.random.choose(&[None, Some(SINGLE), Some(TOGETHER), Some(ALL)]) {
            Some(prefix) => KeyRange::prefix(prefix),
            None => KeyRange::key(name(self.any_key())),
        };
        let request = RangeRequest::new(range);
        let acknowledged = self.records.acknowledged();

        let (method, request) = if self.random.one_in(3) {
            (Method::SerializableRead, request.serializable())
        } else if self.random.one_in(4) && acknowledged > 2 {
            let at = self.random.within(acknowledged.saturating_sub(20).max(2), acknowledged + 1);
            (Method::ReadOfPast, request.at(Revision::new(at)))
        } else {
            (Method::Read, request)
        };
        self.range(method, request).await;
    }

    async fn together(&mut self) {
        let value = self.keys.value(self.records.next_value());
        let keys: Vec<Bytes> =
            (0..self.random.within(2, 5)).map(|number| Bytes::from(format!("{TOGETHER}{number}"))).collect();
        let txn = keys.iter().fold(Txn::new(), |txn, key| txn.then(Op::put(key.clone(), value.clone())));

        let target = self.target();
        if let Ok(response) = self.txn(target, Method::Txn, txn).await {
            self.record_write(response.revision.get(), keys, &value);
        }
    }

    async fn compact(&mut self) {
        let kept = self.random.below(60);
        let revision = self.records.delivered().saturating_sub(kept);
        if revision <= 2 {
            return;
        }

        self.records.compacted.fetch_max(revision, Ordering::Relaxed);
        let target = self.target();
        let compacted =
            self.send(target, Method::Compact, move |storage| storage.compact(Revision::new(revision)));
        let is_ok = compacted.await.is_ok();
        self.members.note(format_args!("client {} compacts {revision}: {is_ok}", self.number));
    }

    async fn nested(&mut self) {
        let key = Bytes::from(format!("{TOGETHER}nested"));
        let value = self.keys.value(self.records.next_value());
        let put = PutRequest { key: key.clone(), value: value.clone(), ..PutRequest::default() };
        let nest = |request| TxnRequest {
            success: vec![RequestOp { request: Some(request) }],
            ..TxnRequest::default()
        };

        let levels = self.random.within(44, 52);
        let txn = (0..levels).fold(nest(Request::RequestPut(put)), |txn, _| nest(Request::RequestTxn(txn)));
        let target = self.target();
        let outcome = self.members.nested_txn(target, txn).await;
        self.count(Method::NestedTxn, &outcome);

        let is_ok = outcome.is_ok();
        self.members.note(format_args!("client {} sends {levels} nested transactions: {is_ok}", self.number));
        if let Some(header) = outcome.ok().and_then(|response| response.header) {
            self.records.acknowledge(unsigned(header.revision));
            self.record_write(unsigned(header.revision), vec![key], &value);
        }
    }

    fn record_write(&self, revision: u64, keys: Vec<Bytes>, value: &[u8]) {
        self.records.written.lock().push(Written { revision, keys, value: without_padding(value) });
    }

    /// Sends a read, and records its result.
    pub(super) async fn range(&mut self, method: Method, request: RangeRequest) -> Option<Keys> {
        let (range, at) = (request.range.clone(), request.revision);
        let target = self.target();
        let process = self.members.process(target);
        let floor = (method != Method::SerializableRead).then(|| self.records.acknowledged());

        let begun = self.records.history.now();
        let response = self.send(target, method, move |storage| storage.range(request)).await.ok()?;
        let ended = self.records.history.now();

        let header = response.revision.get();
        if floor.is_some() {
            self.records.acknowledge(header);
            self.members.on_read();
        }

        let revision = at.map_or(header, Revision::get);
        self.members.note(format_args!("client {} reads at {revision}", self.number));
        let process = process.filter(|before| self.members.process(target) == Some(*before));
        let keys = keys_of(&response);
        let read = Read { range, floor, header, revision, keys: keys.clone(), process, begun, ended };
        self.records.reads.lock().push(read);
        Some(keys)
    }

    pub(super) async fn txn(
        &self,
        target: M::Target,
        method: Method,
        txn: Txn,
    ) -> Result<TxnResponse, Error> {
        let response = self.send(target, method, move |storage| storage.txn(txn)).await?;
        self.records.acknowledge(response.revision.get());
        if matches!(response.responses.first(), Some(OpResponse::Put)) {
            self.records.last_write.store(self.members.now(), Ordering::Relaxed);
        }
        Ok(response)
    }

    pub(super) async fn send<T: Send + 'static>(
        &self,
        target: M::Target,
        method: Method,
        request: impl FnOnce(&dyn Storage) -> StorageFuture<'_, T> + Send + 'static,
    ) -> Result<T, Error> {
        let outcome = self.members.request(target, method, request).await;
        self.count(method, &outcome);
        outcome
    }

    fn count<T>(&self, method: Method, outcome: &Result<T, Error>) {
        self.records.counts.add(outcome);
        let Err(error) = outcome else { return };

        self.members.note(format_args!("client {} receives an error: {error}", self.number));
        if !method.may_fail_with(error) {
            self.records.errors.lock().push(format!("{method:?} failed with {error:?}"));
        }
    }
}
