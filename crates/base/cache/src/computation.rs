//! The computation of a missing value. The first caller claims its key, and the others wait for the outcome. If that
//! caller goes away, one of them takes over.

use crate::cache::Cache;
use crate::value::{CacheKey, CacheValue};
use event_listener::{Event, Listener};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, OnceLock};

/// The computations in progress, by key.
pub(crate) type Computations<K, V, E> = Mutex<HashMap<K, Arc<Computation<V, E>>>>;

pub(crate) struct Computation<V, E> {
    /// `None` if the claim was dropped without an outcome.
    outcome: OnceLock<Option<Result<V, E>>>,
    ended: Event,
}

/// What a cache has for a key.
#[derive(Debug)]
pub enum Lookup<'a, K: CacheKey, V, E> {
    /// The value.
    Found(V),
    /// Nothing. The caller computes the value.
    Claimed(Claim<'a, K, V, E>),
    /// Another caller computes the value.
    Pending(Pending<V, E>),
}

/// The duty to compute the value of a key. Its holder must not wait for a [`Pending`], whose holder may wait for it.
pub struct Claim<'a, K: CacheKey, V, E> {
    cache: &'a Cache<K, V, E>,
    key: K,
    computation: Arc<Computation<V, E>>,
}

/// A value that another caller computes.
pub struct Pending<V, E>(Arc<Computation<V, E>>);

impl<K: CacheKey, V: CacheValue, E> Cache<K, V, E> {
    /// Whether a caller is computing the value of a key.
    pub fn is_pending(&self, key: &K) -> bool {
        self.computations.lock().contains_key(key)
    }

    /// The value of a key, or else a part in its computation.
    pub fn lookup(&self, key: K) -> Lookup<'_, K, V, E> {
        if let Some(value) = self.get(&key) {
            return Lookup::Found(value);
        }

        let mut computations = self.computations.lock();
        if let Some(computation) = computations.get(&key) {
            return Lookup::Pending(Pending(Arc::clone(computation)));
        }
        // A computation may have ended since the first look.
        if let Some(value) = self.get(&key) {
            return Lookup::Found(value);
        }

        let computation = Arc::new(Computation { outcome: OnceLock::new(), ended: Event::new() });
        computations.insert(key.clone(), Arc::clone(&computation));
        Lookup::Claimed(Claim { cache: self, key, computation })
    }
}

impl<K: CacheKey, V: CacheValue> Cache<K, V> {
    /// The value of a key. If it is missing, `compute` returns it with its memory in bytes.
    pub async fn get_or_compute(&self, key: K, compute: impl Future<Output = (V, usize)>) -> V {
        loop {
            let pending = match self.lookup(key.clone()) {
                Lookup::Found(value) => return value,
                Lookup::Pending(pending) => pending,
                Lookup::Claimed(claim) => {
                    let (value, bytes) = compute.await;
                    return claim.fill(bytes, value);
                }
            };
            if let Some(Ok(value)) = pending.outcome().await {
                return value;
            }
        }
    }

    /// Like [`get_or_compute`](Self::get_or_compute), but blocks the thread while another one computes the value.
    pub fn get_or_compute_blocking(&self, key: K, compute: impl FnOnce() -> (V, usize)) -> V {
        loop {
            let pending = match self.lookup(key.clone()) {
                Lookup::Found(value) => return value,
                Lookup::Pending(pending) => pending,
                Lookup::Claimed(claim) => {
                    let (value, bytes) = compute();
                    return claim.fill(bytes, value);
                }
            };
            if let Some(Ok(value)) = pending.outcome_blocking() {
                return value;
            }
        }
    }
}

impl<K: CacheKey, V: CacheValue, E> Claim<'_, K, V, E> {
    /// Gives the value to the cache and to those that wait for it, and returns it. `bytes` is its memory.
    pub fn fill(self, bytes: usize, value: V) -> V {
        self.cache.insert(self.key.clone(), bytes, value.clone());
        self.computation.outcome.get_or_init(|| Some(Ok(value.clone())));
        value
    }

    /// Gives an error to those that wait. The cache does not keep it.
    pub fn fail(self, error: E) {
        self.computation.outcome.get_or_init(|| Some(Err(error)));
    }
}

impl<K: CacheKey, V, E> Drop for Claim<'_, K, V, E> {
    fn drop(&mut self) {
        self.cache.computations.lock().remove(&self.key);
        self.computation.outcome.get_or_init(|| None);
        self.computation.ended.notify(usize::MAX);
    }
}

impl<V: Clone, E: Clone> Pending<V, E> {
    /// Waits for the computation. `None` if its caller has gone away: then look the key up again.
    pub async fn outcome(self) -> Option<Result<V, E>> {
        loop {
            // Before the check, so that an end in between is not missed.
            let ended = self.0.ended.listen();
            if let Some(outcome) = self.0.outcome.get() {
                return outcome.clone();
            }
            ended.await;
        }
    }

    fn outcome_blocking(self) -> Option<Result<V, E>> {
        loop {
            let ended = self.0.ended.listen();
            if let Some(outcome) = self.0.outcome.get() {
                return outcome.clone();
            }
            ended.wait();
        }
    }
}

impl<K: CacheKey, V, E> fmt::Debug for Claim<'_, K, V, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Claim")
    }
}

impl<V, E> fmt::Debug for Pending<V, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pending")
    }
}
