//! Conversion of the entries of the watch cache: each is converted once for each version, however many
//! requests and watches need it.
//!
//! Until a result is in the cache, all callers wait for the same call. Each of them drives it, so a client that
//! stalls or disconnects does not affect the others.
//!
//! A result in the cache depends on the stored object, the CRD and the version, which are in its key, and on the code
//! of the webhook. That changes without notice, so results expire, and consistent gets and writes don't use them. An
//! expired result stays as long as its object does, because lists need it while the webhook is down.

use super::originals::Originals;
use super::{Conversions, version_to_convert, webhook};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared, WeakShared};
use parking_lot::Mutex;
use pintle_meta::{Status, Str};
use pintle_schema::resource::Version;
use pintle_schema::{Resource, form};
use pintle_watchcache::{Cache, CacheSize, ClockMap, Entry};
use std::cell::Cell;
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Longest wait for the refresh of expired results.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(5);

/// Call of a webhook, which returns the converted entries.
type Call = BoxFuture<'static, Result<Arc<[Arc<Entry>]>, Status>>;

/// Calls in progress, by the key of each entry that they convert. A call ends with its last caller.
#[derive(Debug, Default)]
pub(super) struct Calls(Mutex<HashMap<Key, (WeakShared<Call>, Position)>>);

/// Position of an entry in a call.
#[derive(Clone, Copy, Debug)]
struct Position {
    index: usize,
    /// Whether the call has no other entry.
    is_alone: bool,
    /// Whether this caller has started the call, and pays for it.
    is_own: bool,
}

/// State of the conversion of one entry.
enum Progress {
    NotNeeded,
    Done(Arc<Entry>),
    Pending(Shared<Call>, Position),
}

/// Keys of a call in [`Calls`], which are removed when it completes or is cancelled.
struct Registration {
    calls: Arc<Calls>,
    keys: Vec<Option<Key>>,
}

impl Conversions {
    /// The entry in a form that the webhook converts again, for a client that may write the result back.
    pub fn bypassing_cache(resource: &Resource, version: &Version, entry: Arc<Entry>) -> Arc<Entry> {
        let needs_webhook =
            entry.value().is_ok_and(|stored| version_to_convert(resource, version, stored).is_some());
        if needs_webhook { entry.to_transient() } else { entry }
    }

    /// Entry that can be read in `version` without the webhook.
    ///
    /// # Errors
    /// 500 if the webhook fails.
    pub async fn entry(
        &self,
        resource: &Arc<Resource>,
        version: &Version,
        entry: Arc<Entry>,
    ) -> Result<Arc<Entry>, Status> {
        if resource.strategy.conversion_webhook().is_none() {
            return Ok(entry);
        }

        let mut converted = Box::pin(self.entries(resource, version, vec![entry])).await?;
        converted.pop().ok_or_else(|| Status::internal("a conversion returned no object"))
    }

    /// [`Conversions::entry`] of several objects, with one request to the webhook.
    ///
    /// kube-apiserver sends each object in a request of its own, and some webhooks can handle no more. So if
    /// the request fails, the objects are sent one at a time. That also finds the error of the right object.
    ///
    /// # Errors
    /// 500 if the webhook fails.
    pub async fn entries(
        &self,
        resource: &Arc<Resource>,
        version: &Version,
        entries: Vec<Arc<Entry>>,
    ) -> Result<Vec<Arc<Entry>>, Status> {
        self.refresh_expired(resource, version, &entries).await;
        self.cached_or_converted(resource, version, entries).await
    }

    /// Converts the entries again whose results have expired. If that fails, the old results stay: kube-apiserver
    /// also serves lists and watches from its cache while a webhook is down.
    async fn refresh_expired(&self, resource: &Arc<Resource>, version: &Version, entries: &[Arc<Entry>]) {
        let name = resource.group_resource();
        if self.failed_refreshes.peek(&name).is_some() {
            return;
        }

        let keyed = entries.iter().filter_map(|entry| Some((Key::of(resource, version, entry)?, entry)));
        let expired: Vec<(Key, &Arc<Entry>)> =
            keyed.filter(|(key, _)| self.cache.claim_refresh(key)).collect();
        if expired.is_empty() {
            return;
        }

        let transient = expired.iter().map(|(_, entry)| entry.to_transient()).collect();
        let conversion = self.cached_or_converted(resource, version, transient);
        let Ok(Ok(converted)) = timeout(REFRESH_TIMEOUT, conversion).await else {
            tracing::warn!(resource = %name, "conversion webhook failed; lists and watches keep its earlier results");
            self.failed_refreshes.insert(name, (), TTL);
            return;
        };

        for ((key, stored), new) in expired.into_iter().zip(converted) {
            // An unchanged result keeps its ID, and so its encodings.
            if let Ok(value) = new.value()
                && self.cache.get(&key).is_none_or(|old| old.value() != Ok(value))
            {
                self.cache.put(key, stored, new.size(), stored.with_value(value.clone()));
            }
        }
    }

    async fn cached_or_converted(
        &self,
        resource: &Arc<Resource>,
        version: &Version,
        mut entries: Vec<Arc<Entry>>,
    ) -> Result<Vec<Arc<Entry>>, Status> {
        let all_progress = self.start(resource, version, &entries);
        for (entry, mut progress) in entries.iter_mut().zip(all_progress) {
            while let Progress::Pending(call, position) = progress {
                progress = match call.await {
                    Ok(converted) => Progress::Done(Arc::clone(&converted[position.index])),
                    // Another request may have had no memory, while this one has.
                    Err(status) if position.is_alone && (position.is_own || status.code != 429) => {
                        return Err(status);
                    }
                    Err(_) => self.start(resource, version, std::slice::from_ref(entry)).remove(0),
                };
            }

            if let Progress::Done(converted) = progress {
                *entry = converted;
            }
        }
        Ok(entries)
    }

    /// Progress of each entry. One new call gets those that are neither cached nor part of another call.
    fn start(&self, resource: &Arc<Resource>, version: &Version, entries: &[Arc<Entry>]) -> Vec<Progress> {
        let cached = |key: &Option<Key>| self.cache.get(key.as_ref()?).map(Progress::Done);

        let mut progress: Vec<Progress> = entries.iter().map(|_| Progress::NotNeeded).collect();
        let mut uncached = Vec::new();
        for (at, entry) in entries.iter().enumerate() {
            let Ok(stored) = entry.value() else { continue };
            let Some(from) = version_to_convert(resource, version, stored) else { continue };

            let key = Key::of(resource, version, entry);
            match cached(&key) {
                Some(done) => progress[at] = done,
                None => {
                    uncached.push(Uncached { at, key, from: from.name.clone(), stored: Arc::clone(entry) })
                }
            }
        }
        if uncached.is_empty() {
            return progress;
        }

        // No call may be dropped under this lock, because its registration takes it.
        let mut calls = self.calls.0.lock();
        let mut missing = Vec::new();
        for entry in uncached {
            let running = entry.key.as_ref().and_then(|key| calls.get(key));
            let joined =
                running.and_then(|(call, position)| Some(Progress::Pending(call.upgrade()?, *position)));
            // A call may have completed since the first lookup.
            match joined.or_else(|| cached(&entry.key)) {
                Some(found) => progress[entry.at] = found,
                None => missing.push(entry),
            }
        }
        if missing.is_empty() {
            return progress;
        }

        let call = self.call(resource, version, missing.clone()).shared();
        let is_alone = missing.len() == 1;
        for (index, entry) in missing.into_iter().enumerate() {
            let position = Position { index, is_alone, is_own: true };
            if let Some(key) = entry.key
                && let Some(call) = call.downgrade()
            {
                calls.insert(key, (call, Position { is_own: false, ..position }));
            }
            progress[entry.at] = Progress::Pending(call.clone(), position);
        }
        progress
    }

    /// Call that converts `entries`, and caches the results.
    fn call(&self, resource: &Arc<Resource>, version: &Version, entries: Vec<Uncached>) -> Call {
        let keys = entries.iter().map(|entry| entry.key.clone()).collect();
        let registration = Registration { calls: Arc::clone(&self.calls), keys };
        let conversions = self.clone();
        let resource = Arc::clone(resource);
        let to = version.name.clone();

        Box::pin(async move {
            let _registration = registration;
            let version = |name: &str| resource.version(name).ok_or_else(Status::no_such_path);

            let mut originals = Originals::paid_by(conversions.payer.clone());
            for entry in &entries {
                let stored = entry.stored.value().map_err(Status::internal)?;
                originals.add(&resource, version(&entry.from)?, stored).await?;
            }

            let converted =
                webhook::call(&conversions.clients, &resource, version(&to)?, &originals.objects).await?;

            let mut results = Vec::with_capacity(entries.len());
            for (entry, object) in entries.into_iter().zip(&converted) {
                let result = entry.stored.with_value(form::converted_bytes(object));
                if let Some(key) = entry.key {
                    conversions.cache.put(key, &entry.stored, result.size(), Arc::clone(&result));
                }
                results.push(result);
            }
            Ok(results.into())
        })
    }
}

/// Entry that has to be converted, and is not in the cache.
#[derive(Clone)]
struct Uncached {
    /// Index among the entries of the caller.
    at: usize,
    /// `None` for an entry that was read for a single response.
    key: Option<Key>,
    /// Name of the version in which it is stored.
    from: Str,
    stored: Arc<Entry>,
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut calls = self.calls.0.lock();
        for key in self.keys.iter().flatten() {
            calls.remove(key);
        }
    }
}

/// Age at which the next reader of a result asks the webhook again.
const TTL: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Key {
    entry: u64,
    generation: u64,
    version: Str,
}

impl Key {
    /// `None` for an entry that was read for a single response.
    fn of(resource: &Resource, version: &Version, stored: &Entry) -> Option<Key> {
        Some(Key { entry: stored.id()?, generation: resource.generation, version: version.name.clone() })
    }
}

#[derive(Debug)]
pub(super) struct ConversionCache<T = Entry>(Mutex<ClockMap<Key, Cached<T>>>);

#[derive(Debug)]
struct Cached<T> {
    /// What was converted. It is dropped when it leaves the history of the watch cache.
    stored: Weak<T>,
    result: Arc<T>,
    expires: Cell<Instant>,
}

impl<T> Default for ConversionCache<T> {
    fn default() -> ConversionCache<T> {
        // Only the memory budget limits it: a list that does not fit sends all of its objects to the webhook again.
        ConversionCache(Mutex::new(ClockMap::new(usize::MAX)))
    }
}

impl<T> ConversionCache<T> {
    /// The result, even if it has expired.
    pub(super) fn get(&self, key: &Key) -> Option<Arc<T>> {
        self.0.lock().get(key).map(|cached| Arc::clone(&cached.result))
    }

    fn put(&self, key: Key, stored: &Arc<T>, size: usize, result: Arc<T>) {
        let expires = Cell::new(Instant::now() + TTL);
        self.0.lock().replace(key, size, Cached { stored: Arc::downgrade(stored), result, expires });
    }

    /// Drops the results for all other generations of CRDs.
    pub(super) fn keep_generations(&self, generations: &HashSet<u64>) {
        self.0.lock().retain(|key, _| generations.contains(&key.generation));
    }

    /// Whether the result has expired. Only one caller learns that, and has to refresh it.
    fn claim_refresh(&self, key: &Key) -> bool {
        let now = Instant::now();
        let results = self.0.lock();
        let Some(expired) = results.get(key).filter(|cached| cached.expires.get() <= now) else {
            return false;
        };

        expired.expires.set(now + TTL);
        true
    }
}

impl<T: Send + Sync> Cache for ConversionCache<T> {
    fn size(&self) -> CacheSize {
        self.0.lock().size()
    }

    fn set_limit(&self, bytes: usize) {
        self.0.lock().set_limit(bytes);
    }

    fn drop_unused(&self) {
        self.0.lock().retain(|_, cached| cached.stored.strong_count() > 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn one_caller_refreshes_an_expired_result_while_others_use_it() {
        let cache = ConversionCache::default();
        let key = Key { entry: 1, generation: 1, version: "v2".into() };
        let stored = Arc::new("stored");
        cache.put(key.clone(), &stored, 1, Arc::new("old"));
        assert!(!cache.claim_refresh(&key));

        tokio::time::advance(TTL).await;
        assert!(cache.claim_refresh(&key));
        assert!(!cache.claim_refresh(&key));
        assert_eq!(cache.get(&key), Some(Arc::new("old")));

        let limit = 1 << 30;
        cache.set_limit(limit);
        cache.put(key.clone(), &stored, limit, Arc::new("new"));
        assert_eq!(cache.get(&key), Some(Arc::new("new")));
        cache.put(key.clone(), &stored, limit + 1, Arc::new("too large"));
        assert_eq!(cache.get(&key), None);
    }

    #[tokio::test(start_paused = true)]
    async fn result_stays_as_long_as_its_object() {
        let cache = ConversionCache::default();
        let stored = Arc::new("stored");
        cache.put(Key { entry: 1, generation: 1, version: "v2".into() }, &stored, 1, Arc::new("result"));

        for _ in 0..10 {
            tokio::time::advance(TTL).await;
            cache.drop_unused();
        }
        assert_eq!(cache.size().entries, 1);

        drop(stored);
        cache.drop_unused();
        assert_eq!(cache.size(), CacheSize::default());
    }

    #[tokio::test]
    async fn results_leave_with_the_generation_of_their_crd() {
        let cache = ConversionCache::default();
        let stored = Arc::new("stored");
        let keys = [1, 2].map(|generation| Key { entry: 1, generation, version: "v2".into() });
        for key in &keys {
            cache.put(key.clone(), &stored, 1, Arc::new("result"));
        }

        cache.keep_generations(&HashSet::from([2]));
        assert_eq!(keys.map(|key| cache.get(&key).is_some()), [false, true]);
    }
}
