//! Clients that keep leases alive for some time and then abandon them.

use crate::failure::Failure;
use bytes::Bytes;
use futures_util::StreamExt;
use parking_lot::Mutex;
use pintle_chaos::checks::LeasedKey;
use pintle_storage::etcd::Etcd;
use pintle_storage::{
    Error, Event, KeyRange, Lease, Op, RangeRequest, Revision, Storage, Txn, WatchRequest, WatchUpdate,
};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Prefix of the keys with leases.
const PREFIX: &str = "/leased/";
/// Number of clients.
const HOLDERS: u64 = 4;
/// TTL of the leases.
const TTL: Duration = Duration::from_secs(4);
/// Interval of keepalives.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_millis(700);
/// Timeout for abandoned leases to expire once the cluster is healthy.
const EXPIRY_TIMEOUT: Duration = Duration::from_secs(60);

/// Deleted keys, with the time at which the watch received the event.
type Deletions = Arc<Mutex<Vec<(Bytes, Instant)>>>;

/// Running clients.
#[derive(Debug)]
pub(crate) struct Holders {
    storage: Arc<Etcd>,
    holders: JoinSet<Result<(), Error>>,
    watching: JoinSet<Result<(), Error>>,
    is_stopped: Arc<AtomicBool>,
    leases: Arc<Mutex<Vec<LeasedKey>>>,
    deletions: Deletions,
    /// Revision up to which the watch has received events; later ones must not be compacted.
    revision: Arc<AtomicU64>,
}

impl Holders {
    pub(crate) fn start(storage: Arc<Etcd>, seed: u64) -> Holders {
        let mut started = Holders {
            storage: Arc::clone(&storage),
            holders: JoinSet::new(),
            watching: JoinSet::new(),
            is_stopped: Arc::default(),
            leases: Arc::default(),
            deletions: Arc::default(),
            revision: Arc::new(AtomicU64::new(Revision::FIRST.get())),
        };
        let watching =
            watch(Arc::clone(&storage), Arc::clone(&started.deletions), Arc::clone(&started.revision));
        started.watching.spawn(watching);

        for number in 0..HOLDERS {
            let mut random = StdRng::seed_from_u64(seed.wrapping_add(number));
            let storage = Arc::clone(&storage);
            let leases = Arc::clone(&started.leases);
            let is_stopped = Arc::clone(&started.is_stopped);

            started.holders.spawn(async move {
                for round in 0_u64.. {
                    if is_stopped.load(Ordering::Relaxed) {
                        break;
                    }

                    let key = Bytes::from(format!("{PREFIX}{number}-{round}"));
                    let keep_alives = random.random_range(0..12);
                    match hold(&storage, key, keep_alives).await {
                        Ok(lease) => leases.lock().extend(lease),
                        Err(error) if error.may_retry() || error.may_have_applied() => {}
                        Err(Error::NoSpace) => {}
                        Err(error) => return Err(error),
                    }
                    tokio::time::sleep(KEEP_ALIVE_INTERVAL).await;
                }
                Ok(())
            });
        }
        started
    }

    /// Revision up to which the watch has received events.
    pub(crate) fn revision(&self) -> Revision {
        Revision::new(self.revision.load(Ordering::SeqCst))
    }

    /// Stops the clients, and waits until all leases have expired. Returns the leases and the deletions that the watch
    /// received.
    pub(crate) async fn stop(mut self) -> Result<(Vec<LeasedKey>, Vec<(Bytes, Instant)>), Failure> {
        self.is_stopped.store(true, Ordering::Relaxed);
        while let Some(ended) = self.holders.join_next().await {
            if let Ok(Err(error)) = ended {
                return Err(Failure::Ended(error));
            }
        }

        let deadline = Instant::now() + EXPIRY_TIMEOUT;
        let leases = std::mem::take(&mut *self.leases.lock());
        // A lease that never expires is detected by the checks.
        while Instant::now() < deadline && !self.have_expired(&leases).await {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }

        if let Some(Ok(Err(error))) = self.watching.try_join_next() {
            return Err(Failure::Ended(error));
        }
        let deletions = self.deletions.lock().clone();
        Ok((leases, deletions))
    }

    /// Whether all keys with leases are deleted, and the watch has received the events.
    async fn have_expired(&self, leases: &[LeasedKey]) -> bool {
        let remaining = self.storage.range(RangeRequest::new(KeyRange::prefix(PREFIX)).count_only()).await;
        let deletions = self.deletions.lock();
        let has_event = |lease: &LeasedKey| deletions.iter().any(|(key, _)| *key == lease.key);

        remaining.is_ok_and(|remaining| remaining.count == 0) && leases.iter().all(has_event)
    }
}

/// Keeps one lease with one key alive, and then abandons it. `None` if it is unknown whether the key was written.
async fn hold(storage: &Etcd, key: Bytes, keep_alives: u32) -> Result<Option<LeasedKey>, Error> {
    let mut renewed = Instant::now();
    let Lease { id, ttl } = storage.lease_grant(TTL, None).await?;
    match storage.txn(Txn::new().then(Op::put_leased(key.clone(), "held", id))).await {
        // The lease expired before the write.
        Err(Error::LeaseNotFound) => return Ok(None),
        Err(error) => return Err(error),
        Ok(_) => {}
    }

    let mut not_found_at = None;
    for _ in 0..keep_alives {
        tokio::time::sleep(KEEP_ALIVE_INTERVAL).await;
        let begun = Instant::now();
        match storage.lease_keep_alive(id).await {
            Ok(_) => renewed = begun,
            Err(Error::LeaseNotFound) => {
                not_found_at = Some(Instant::now());
                break;
            }
            // The keepalive may not have been applied, so the last known one still counts.
            Err(error) if error.may_retry() || error.may_have_applied() => {}
            Err(error) => return Err(error),
        }
    }
    Ok(Some(LeasedKey { key, ttl, renewed, not_found_at }))
}

async fn watch(storage: Arc<Etcd>, deletions: Deletions, revision: Arc<AtomicU64>) -> Result<(), Error> {
    let mut next = Revision::FIRST;
    loop {
        match watch_once(&storage, &deletions, &revision, &mut next).await {
            Ok(()) | Err(Error::LeaderLost) => {}
            Err(error) if error.may_retry() => {}
            Err(error) => return Err(error),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn watch_once(
    storage: &Etcd,
    deletions: &Deletions,
    revision: &AtomicU64,
    next: &mut Revision,
) -> Result<(), Error> {
    let mut updates = storage.watch(WatchRequest::new(KeyRange::prefix(PREFIX)).from(*next)).await?;
    while let Some(update) = updates.next().await {
        let update = update?;
        *next = update.revision().next().max(*next);
        revision.store(next.get().saturating_sub(1), Ordering::SeqCst);

        let WatchUpdate::Events(events) = update else { continue };
        let now = Instant::now();
        let deleted = events.iter().filter(|event| matches!(event, Event::Delete { .. }));
        deletions.lock().extend(deleted.map(|event| (event.key().clone(), now)));
    }
    Ok(())
}
