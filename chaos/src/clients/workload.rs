//! Clients that read and write a small number of keys, one operation after the other.

use super::Outages;
use crate::cluster::Cluster;
use crate::failure::Failure;
use parking_lot::Mutex;
use pintle_chaos::history::{Call, CallOutcome, History, KeyRequest};
use pintle_chaos::keys::{name, text, value_of};
use pintle_storage::etcd::Etcd;
use pintle_storage::{
    Compare, Error, KeyRange, Op, OpResponse, RangeRequest, Relation, Revision, Storage, Target, Txn,
};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Maximum delay between two operations of a client, in milliseconds; denser histories can't be checked.
const PAUSE_MAX: u64 = 30;

/// Running clients.
#[derive(Debug)]
pub(crate) struct Workload {
    clients: JoinSet<()>,
    over: Arc<AtomicBool>,
    pub(crate) rejections: Arc<Rejections>,
    /// Real time of each acknowledged write, for the report.
    acknowledged: Arc<Mutex<Vec<(Revision, Instant)>>>,
    values: Arc<AtomicU64>,
}

/// Number of operations that were certainly not applied.
#[derive(Debug, Default)]
pub(crate) struct Rejections {
    /// Writes that were rejected because disks were full.
    pub(crate) no_space: AtomicU64,
    /// All others: no leader, or no connection.
    pub(crate) others: AtomicU64,
}

struct Client {
    number: u32,
    keys: u32,
    storage: Arc<Etcd>,
    history: Arc<History>,
    values: Arc<AtomicU64>,
    random: StdRng,
    rejections: Arc<Rejections>,
    outages: Arc<Outages>,
    acknowledged: Arc<Mutex<Vec<(Revision, Instant)>>>,
}

impl Workload {
    /// Half of the clients use all members, and the others one member each, so that each member gets requests.
    pub(crate) fn start(
        cluster: &Cluster,
        clients: usize,
        keys: u32,
        seed: u64,
        history: &Arc<History>,
        outages: &Arc<Outages>,
    ) -> Result<Workload, Failure> {
        let mut workload = Workload {
            clients: JoinSet::new(),
            over: Arc::default(),
            rejections: Arc::default(),
            acknowledged: Arc::default(),
            values: Arc::new(AtomicU64::new(1)),
        };
        for (number, index) in (0..clients).zip(0_u32..) {
            let one = (number / 2) % cluster.len();
            let storage = if number % 2 == 0 { cluster.client()? } else { cluster.client_of(one)? };
            let mut client = Client {
                number: index,
                keys,
                storage,
                history: Arc::clone(history),
                values: Arc::clone(&workload.values),
                random: StdRng::seed_from_u64(seed.wrapping_add(u64::from(index) + 1)),
                rejections: Arc::clone(&workload.rejections),
                outages: Arc::clone(outages),
                acknowledged: Arc::clone(&workload.acknowledged),
            };
            let over = Arc::clone(&workload.over);
            workload.clients.spawn(async move {
                while !over.load(Ordering::Relaxed) {
                    client.work().await;
                }
            });
        }
        Ok(workload)
    }

    /// Stops the clients after their current operation. Returns the times of acknowledged writes, and an unused value.
    pub(crate) async fn stop(mut self) -> (Vec<(Revision, Instant)>, u64) {
        self.over.store(true, Ordering::Relaxed);
        while self.clients.join_next().await.is_some() {}
        (std::mem::take(&mut *self.acknowledged.lock()), self.values.load(Ordering::Relaxed))
    }
}

impl Client {
    async fn work(&mut self) {
        let key = self.random.random_range(0..self.keys);
        let request = self.choose(key).await;
        let begun = self.history.now();
        let outcome = match request {
            KeyRequest::Get => self.get(key).await,
            request => self.write(key, request).await,
        };
        let ended = if outcome == Some(CallOutcome::Unknown) { i64::MAX } else { self.history.now() };
        // Operations that were certainly not applied are not part of the history.
        if let Some(outcome) = outcome {
            self.history.add(Call { client: self.number, key, request, outcome, begun, ended });
        }
        let pause = self.random.random_range(0..PAUSE_MAX);
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }

    async fn choose(&mut self, key: u32) -> KeyRequest {
        match self.random.random_range(0..10) {
            0..4 => KeyRequest::Get,
            4..7 => KeyRequest::Put(self.value()),
            7..9 => {
                // The current value, which another client may replace in the meantime.
                let from = match self.get(key).await {
                    Some(CallOutcome::Found(found)) => found,
                    _ => None,
                };
                KeyRequest::Swap { from, to: self.value() }
            }
            _ => KeyRequest::Delete,
        }
    }

    fn value(&self) -> u64 {
        self.values.fetch_add(1, Ordering::Relaxed)
    }

    async fn get(&self, key: u32) -> Option<CallOutcome> {
        let found = match self.storage.range(RangeRequest::new(KeyRange::key(name(key)))).await {
            Ok(found) => found,
            Err(_) => {
                self.rejections.others.fetch_add(1, Ordering::Relaxed);
                return None;
            }
        };
        self.outages.read();
        Some(CallOutcome::Found(found.kvs.first().and_then(value_of)))
    }

    async fn write(&self, key: u32, request: KeyRequest) -> Option<CallOutcome> {
        let sent = Instant::now();
        match self.storage.txn(txn(key, request)).await {
            Ok(response) if !response.succeeded => Some(CallOutcome::Rejected),
            Ok(response) => match response.responses.first() {
                Some(OpResponse::Delete { deleted: 0 }) => Some(CallOutcome::Rejected),
                _ => {
                    self.outages.written(sent);
                    self.acknowledged.lock().push((response.revision, Instant::now()));
                    Some(CallOutcome::Written(response.revision))
                }
            },
            Err(error) if is_full(&error) => {
                self.rejections.no_space.fetch_add(1, Ordering::Relaxed);
                None
            }
            Err(error) if error.may_have_applied() => Some(CallOutcome::Unknown),
            Err(_) => {
                self.rejections.others.fetch_add(1, Ordering::Relaxed);
                None
            }
        }
    }
}

fn txn(key: u32, request: KeyRequest) -> Txn {
    let put = |value: u64| Op::Put { key: name(key), value: text(value), lease: None };
    let (compares, op) = match request {
        KeyRequest::Put(value) => (Vec::new(), put(value)),
        KeyRequest::Swap { from, to } => {
            let target = match from {
                Some(value) => Target::Value(text(value)),
                None => Target::Version(0),
            };
            (vec![Compare::new(name(key), Relation::Equal, target)], put(to))
        }
        KeyRequest::Delete | KeyRequest::Get => (Vec::new(), Op::Delete { range: KeyRange::key(name(key)) }),
    };
    Txn { compares, success: vec![op], failure: Vec::new() }
}

/// Whether the error is NOSPACE. With etcd, the write may have been applied nevertheless; `pintle storage` guarantees
/// that it was not.
pub(crate) fn is_full(error: &Error) -> bool {
    error.to_string() == Error::NoSpace.to_string()
}

/// Writes values until one is acknowledged, as the last write of the history. Returns its revision.
pub(crate) async fn put_until_acknowledged(storage: &Etcd, history: &History, mut value: u64) -> Revision {
    loop {
        let begun = history.now();
        let request = KeyRequest::Put(value);
        let call = |outcome, ended| Call { client: u32::MAX, key: 0, request, outcome, begun, ended };
        match storage.txn(txn(0, request)).await {
            Ok(response) => {
                history.add(call(CallOutcome::Written(response.revision), history.now()));
                return response.revision;
            }
            Err(error) if error.may_have_applied() => history.add(call(CallOutcome::Unknown, i64::MAX)),
            Err(_) => {}
        }
        value += 1;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
