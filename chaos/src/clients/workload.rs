//! Clients that read and write a small number of keys, one operation after the other.

use super::Outages;
use crate::cluster::Cluster;
use crate::failure::Failure;
use parking_lot::Mutex;
use pintle_chaos::history::{CallOutcome, History, KeyRequest};
use pintle_chaos::keys::{name, text, value_of, write_txn};
use pintle_storage::etcd::Etcd;
use pintle_storage::{Error, KeyRange, RangeRequest, Revision, Storage};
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
    is_stopped: Arc<AtomicBool>,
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
            is_stopped: Arc::default(),
            rejections: Arc::default(),
            acknowledged: Arc::default(),
            values: Arc::new(AtomicU64::new(1)),
        };

        for (index, number) in (0..clients).zip(0_u32..) {
            let member = (index / 2) % cluster.len();
            let storage = if index % 2 == 0 { cluster.client()? } else { cluster.client_of(member)? };
            let mut client = Client {
                number,
                keys,
                storage,
                history: Arc::clone(history),
                values: Arc::clone(&workload.values),
                random: StdRng::seed_from_u64(seed.wrapping_add(u64::from(number) + 1)),
                rejections: Arc::clone(&workload.rejections),
                outages: Arc::clone(outages),
                acknowledged: Arc::clone(&workload.acknowledged),
            };

            let is_stopped = Arc::clone(&workload.is_stopped);
            workload.clients.spawn(async move {
                while !is_stopped.load(Ordering::Relaxed) {
                    client.work().await;
                }
            });
        }
        Ok(workload)
    }

    /// Stops the clients after their current operation. Returns the times of acknowledged writes, and an unused value.
    pub(crate) async fn stop(mut self) -> (Vec<(Revision, Instant)>, u64) {
        self.is_stopped.store(true, Ordering::Relaxed);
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
        // Operations that were certainly not applied are not part of the history.
        if let Some(outcome) = outcome {
            self.history.add(self.number, key, request, outcome, begun);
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
        let Ok(response) = self.storage.range(RangeRequest::new(KeyRange::key(name(key)))).await else {
            self.rejections.others.fetch_add(1, Ordering::Relaxed);
            return None;
        };

        self.outages.read();
        Some(CallOutcome::Found(response.kvs.first().and_then(value_of)))
    }

    async fn write(&self, key: u32, request: KeyRequest) -> Option<CallOutcome> {
        let sent = Instant::now();
        match self.storage.txn(write_txn(key, request, text)).await {
            Ok(response) => {
                let outcome = CallOutcome::of_write(&response);
                if let CallOutcome::Written(revision) = outcome {
                    self.outages.written(sent);
                    self.acknowledged.lock().push((revision, Instant::now()));
                }
                Some(outcome)
            }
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

/// Whether the error is NOSPACE. With etcd, the write may have been applied nevertheless; `pintle storage` guarantees
/// that it was not.
pub(crate) fn is_full(error: &Error) -> bool {
    // For a write, the storage client reports it as `Error::Unknown`, with only etcd's text.
    error.to_string() == Error::NoSpace.to_string()
}

/// Writes values until one is acknowledged, as the last write of the history. Returns its revision.
pub(crate) async fn put_until_acknowledged(storage: &Etcd, history: &History, mut value: u64) -> Revision {
    loop {
        let begun = history.now();
        let request = KeyRequest::Put(value);
        let record = |outcome| history.add(u32::MAX, 0, request, outcome, begun);

        match storage.txn(write_txn(0, request, text)).await {
            Ok(response) => {
                record(CallOutcome::Written(response.revision));
                return response.revision;
            }
            Err(error) if error.may_have_applied() => record(CallOutcome::Unknown),
            Err(_) => {}
        }

        value += 1;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
