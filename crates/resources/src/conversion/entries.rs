//! Conversion of the entries of the watch cache: each is converted once for each version, however many
//! requests and watches need it.
//!
//! Until a result is in the cache, all callers wait for the same call. Each of them drives it, so a client that
//! stalls or disconnects does not affect the others.

use super::cache::{Key, TTL};
use super::{Conversions, decode_original, version_to_convert, webhook};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared, WeakShared};
use parking_lot::Mutex;
use pintle_meta::{Status, Str};
use pintle_schema::resource::Version;
use pintle_schema::{Resource, form};
use pintle_watchcache::Entry;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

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
                    Err(status) if position.is_alone => return Err(status),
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
            let position = Position { index, is_alone };
            if let Some(key) = entry.key
                && let Some(call) = call.downgrade()
            {
                calls.insert(key, (call, position));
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

            let mut originals = Vec::with_capacity(entries.len());
            for entry in &entries {
                let stored = entry.stored.value().map_err(Status::internal)?;
                originals.push(decode_original(&resource, version(&entry.from)?, stored)?);
            }

            let converted = webhook::call(&conversions.clients, &resource, version(&to)?, &originals).await?;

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
