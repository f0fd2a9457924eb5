//! Conversion of the entries of the watch cache: all requests and watches that need an entry in a version share one
//! result, and many entries are converted in one call.
//!
//! The code of a webhook changes without notice, and a client may write a wrong result back. So a result is used for
//! [`RESULT_TTL`] at most, and consistent gets and writes use none.

use super::{Conversions, decode_original, version_to_convert, webhook};
use crate::{no_memory_status, work_size};
use pintle_cache::{Cache, CacheValue, Claim, Lookup, Pending};
use pintle_flowcontrol::memory::{Part, RequestMemory};
use pintle_meta::{Status, Str, Value};
use pintle_schema::resource::Version;
use pintle_schema::{Resource, form};
use pintle_watchcache::Entry;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Time from the start of a call for which its results are reused.
const RESULT_TTL: Duration = Duration::from_secs(60);
/// Memory for the work on the objects of one call, in bytes. The last object may exceed this.
const CALL_BYTES: usize = 8 << 20;
/// Bytes of the cached results that a caller gets at once. The last one may exceed this. Defaults and the webhook can make
/// them any number of times as large as the stored objects.
const RESULT_BYTES: usize = 2 << 20;
/// Bytes of a result in the cache besides its entry.
const OVERHEAD: usize = 160;
/// A call ends with the request that has begun it. After this many have ended so, a request that has waited for them makes its
/// own. Otherwise clients with short timeouts could keep it waiting for ever.
const ABANDONED_WAITS_MAX: usize = 2;

pub(super) type ConversionCache = Cache<Key, Converted, Status>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Key {
    entry: u64,
    /// Generation of the CRD.
    pub(super) generation: u64,
    version: Str,
}

#[derive(Clone, Debug)]
pub(super) struct Converted {
    result: Arc<Entry>,
    expires: Instant,
}

impl CacheValue for Converted {
    fn is_held(&self) -> bool {
        self.result.is_held()
    }

    fn is_obsolete(&self) -> bool {
        Instant::now() >= self.expires
    }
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
        resource: &Resource,
        version: &Version,
        entry: Arc<Entry>,
    ) -> Result<Arc<Entry>, Status> {
        if resource.strategy.conversion_webhook().is_none() {
            return Ok(entry);
        }
        Ok(Box::pin(self.entries(resource, version, &[entry])).await?.remove(0))
    }

    /// [`Conversions::entry`] of the first of `entries`, and of those after it that fit into the same call.
    ///
    /// # Errors
    /// 500 if the webhook fails for the first entry, and 429 if the wait for memory is over.
    pub(super) async fn entries(
        &self,
        resource: &Resource,
        version: &Version,
        entries: &[Arc<Entry>],
    ) -> Result<Vec<Arc<Entry>>, Status> {
        assert!(!entries.is_empty(), "a batch has an entry");
        let mut bytes_min = 0;
        let mut abandoned_waits = 0;
        loop {
            let waits_for_others = abandoned_waits < ABANDONED_WAITS_MAX;
            let batch = Batch { conversions: self, resource, to: version, waits_for_others };
            let (count, estimate) = batch.measure(entries);

            // Before any key is claimed, so that no other request waits for the memory of this one.
            let memory = CallMemory::reserve(self.payer.as_deref(), estimate.max(bytes_min)).await?;
            let mut slots: Vec<Slot<'_>> = entries[..count].iter().map(|entry| batch.slot(entry)).collect();

            let originals = match batch.decode(&mut slots, &memory).await {
                Decoded::Objects(originals) => originals,
                Decoded::FirstNeeds(bytes) => {
                    bytes_min = bytes;
                    continue;
                }
            };
            batch.call(&mut slots, originals).await;
            drop(memory);

            let results = results_of(slots).await?;
            if !results.is_empty() {
                return Ok(results);
            }
            abandoned_waits += 1;
        }
    }
}

/// The conversion of some entries to one version.
struct Batch<'a> {
    conversions: &'a Conversions,
    resource: &'a Resource,
    to: &'a Version,
    /// Whether it leaves an entry to another request that is converting it.
    waits_for_others: bool,
}

/// State of one entry of a batch.
enum Slot<'a> {
    Ended(Result<Arc<Entry>, Status>),
    /// This request converts it.
    Own(Own<'a>),
    /// Another request converts it.
    Pending(Pending<Converted, Status>),
}

struct Own<'a> {
    stored: &'a Arc<Entry>,
    from: &'a Version,
    destination: Destination<'a>,
}

/// Who else gets a result.
enum Destination<'a> {
    /// Nobody, because its entry was read for a single response.
    Nobody,
    /// The cache, and the requests that wait for it.
    Claim(Claim<'a, Key, Converted, Status>),
    /// Only the cache, because another request has the claim.
    Cache(&'a ConversionCache, Key),
}

enum Decoded {
    /// The objects of all [`Slot::Own`].
    Objects(Vec<Value>),
    /// The first one has no room. It needs this many bytes.
    FirstNeeds(usize),
}

impl<'a> Batch<'a> {
    /// How many of `entries` to take, and the memory for those of them that the webhook has to convert.
    fn measure(&self, entries: &[Arc<Entry>]) -> (usize, usize) {
        let mut call_bytes = 0;
        let mut result_bytes = 0;
        let mut count = 0;
        for entry in entries {
            if call_bytes >= CALL_BYTES || result_bytes >= RESULT_BYTES {
                break;
            }

            count += 1;
            let Some((_, stored)) = self.source(entry) else { continue };
            let cache = &self.conversions.cache;
            let key = self.key(entry);
            if let Some(converted) = key.as_ref().and_then(|key| cache.get(key)) {
                result_bytes += converted.result.size();
            } else if self.waits_for_others && key.is_some_and(|key| cache.is_pending(&key)) {
                // The request that converts it has reserved the memory for that.
                result_bytes += stored.len();
            } else {
                call_bytes += work_size::of_encoded(stored);
            }
        }
        (count, call_bytes)
    }

    fn slot(&self, stored: &'a Arc<Entry>) -> Slot<'a> {
        let Some((from, _)) = self.source(stored) else { return Slot::Ended(Ok(Arc::clone(stored))) };
        let own = |destination| Slot::Own(Own { stored, from, destination });
        let Some(key) = self.key(stored) else { return own(Destination::Nobody) };

        let cache = &self.conversions.cache;
        match cache.lookup(key.clone()) {
            Lookup::Found(converted) => Slot::Ended(Ok(converted.result)),
            Lookup::Claimed(claim) => own(Destination::Claim(claim)),
            Lookup::Pending(pending) if self.waits_for_others => Slot::Pending(pending),
            Lookup::Pending(_) => own(Destination::Cache(cache, key)),
        }
    }

    /// The version and the bytes of an entry; `None` if it needs no webhook.
    fn source<'e>(&self, entry: &'e Entry) -> Option<(&'a Version, &'e [u8])> {
        let stored = entry.value().ok()?;
        Some((version_to_convert(self.resource, self.to, stored)?, stored))
    }

    /// `None` for an entry that was read for a single response.
    fn key(&self, stored: &Entry) -> Option<Key> {
        Some(Key { entry: stored.id()?, generation: self.resource.generation, version: self.to.name.clone() })
    }

    /// Decodes the own entries. Only now is their size with defaults known, so this may cut the batch short.
    async fn decode(&self, slots: &mut Vec<Slot<'a>>, memory: &CallMemory<'_>) -> Decoded {
        let mut originals = Vec::new();
        let mut bytes = 0;
        for at in 0..slots.len() {
            let Slot::Own(own) = &slots[at] else { continue };
            let stored = own.stored.value().expect("only an entry with a value needs the webhook");
            let original = match decode_original(self.resource, own.from, stored).await {
                Ok(original) => original,
                Err(status) => {
                    slots.truncate(at + 1);
                    slots[at].end(Err(status));
                    break;
                }
            };

            bytes += work_size::of_document(&original);
            if originals.is_empty() {
                if !memory.try_raise(bytes) {
                    return Decoded::FirstNeeds(bytes);
                }
            } else if bytes > memory.bytes.max(CALL_BYTES) || !memory.try_raise(bytes) {
                slots.truncate(at);
                break;
            }
            originals.push(original);
        }
        Decoded::Objects(originals)
    }

    /// Ends the own slots, or removes those after a failure.
    ///
    /// kube-apiserver sends each object in a request of its own, and some webhooks can handle no more. So if a call
    /// fails, its objects are sent one at a time. That also finds the error of the right object.
    async fn call(&self, slots: &mut Vec<Slot<'a>>, originals: Vec<Value>) {
        let call = |objects| webhook::call(&self.conversions.clients, self.resource, self.to, objects);
        let own: Vec<usize> = (0..slots.len()).filter(|at| matches!(slots[*at], Slot::Own(_))).collect();
        assert_eq!(own.len(), originals.len(), "each own entry is decoded");

        let expires = Instant::now() + RESULT_TTL;
        if originals.len() > 1
            && let Ok(converted) = call(&originals).await
        {
            for (at, object) in own.into_iter().zip(&converted) {
                slots[at].end(Ok((object, expires)));
            }
            return;
        }

        for (at, original) in own.into_iter().zip(&originals) {
            let expires = Instant::now() + RESULT_TTL;
            match call(std::slice::from_ref(original)).await {
                Ok(converted) => slots[at].end(Ok((&converted[0], expires))),
                Err(status) => {
                    slots.truncate(at + 1);
                    slots[at].end(Err(status));
                    return;
                }
            }
        }
    }
}

impl Slot<'_> {
    /// Ends an own slot with an object and its expiry, and tells the requests that wait for it.
    fn end(&mut self, outcome: Result<(&Value, Instant), Status>) {
        let Slot::Own(Own { stored, destination, .. }) = self else {
            unreachable!("only an own slot is converted")
        };
        let outcome = outcome.map(|(object, expires)| Converted {
            result: stored.with_value(form::converted_bytes(object)),
            expires,
        });

        let cached = outcome.clone().map(|converted| (OVERHEAD + converted.result.size(), converted));
        match (std::mem::replace(destination, Destination::Nobody), cached) {
            (Destination::Claim(claim), Ok((bytes, converted))) => drop(claim.fill(bytes, converted)),
            (Destination::Claim(claim), Err(status)) => claim.fail(status),
            (Destination::Cache(cache, key), Ok((bytes, converted))) => cache.insert(key, bytes, converted),
            (Destination::Cache(..), Err(_)) | (Destination::Nobody, _) => {}
        }
        *self = Slot::Ended(outcome.map(|converted| converted.result));
    }
}

/// The results before the first one that is missing. It is missing if its conversion has failed, or if the request that
/// was to convert it has gone away.
///
/// # Errors
/// If the very first conversion has failed.
async fn results_of(slots: Vec<Slot<'_>>) -> Result<Vec<Arc<Entry>>, Status> {
    let mut results = Vec::with_capacity(slots.len());
    for slot in slots {
        let outcome = match slot {
            Slot::Ended(outcome) => outcome,
            Slot::Own(_) => unreachable!("a request holds no claim while it waits for others"),
            Slot::Pending(pending) => {
                let Some(outcome) = pending.outcome().await else { break };
                outcome.map(|converted| converted.result)
            }
        };

        match outcome {
            Ok(result) => results.push(result),
            Err(status) if results.is_empty() => return Err(status),
            Err(_) => break,
        }
    }
    Ok(results)
}

/// The memory of the decoded objects of one call. They stay for as long as the webhook takes.
struct CallMemory<'a> {
    payer: Option<&'a RequestMemory>,
    /// What was reserved at first.
    bytes: usize,
}

impl<'a> CallMemory<'a> {
    async fn reserve(payer: Option<&'a RequestMemory>, bytes: usize) -> Result<CallMemory<'a>, Status> {
        if let Some(payer) = payer {
            payer.reserve(Part::Objects, bytes).await.map_err(no_memory_status)?;
        }
        Ok(CallMemory { payer, bytes })
    }

    fn try_raise(&self, bytes: usize) -> bool {
        self.payer.is_none_or(|payer| payer.raise_if_free(Part::Objects, bytes))
    }
}

impl Drop for CallMemory<'_> {
    fn drop(&mut self) {
        if let Some(payer) = self.payer {
            payer.set(Part::Objects, 0);
        }
    }
}
