//! Conversion of custom objects by the webhook of their CRD.
//!
//! All other code converts objects without I/O, so it gets what the webhook has returned before:
//!
//! - Stored bytes in another version than that of the request are replaced by the converted object.
//! - Field managers look up their conversions in a [`ConversionTable`].
//!
//! A write makes calls of its own: to the stored version and back, and two or more for each other version
//! that a field manager of the object uses.

mod converter;
mod entries;
mod metadata;
mod response;
mod review;
mod webhook;

pub use converter::Reads;

use crate::cluster_services::ClusterServices;
use crate::served::ServedResources;
use crate::storage_errors::stored_status;
use crate::work_size;
use bytes::Bytes;
use entries::ConversionCache;
use parking_lot::Mutex;
use pintle_flowcontrol::cpu::WorkPermit;
use pintle_flowcontrol::memory::RequestMemory;
use pintle_meta::{GroupResource, ObjectMut, Status, Str, Value};
use pintle_schema::decode::{self, DecodeError};
use pintle_schema::resource::Version;
use pintle_schema::{Resource, form};
use pintle_watchcache::{Caches, TtlCache};
use std::collections::HashSet;
use std::sync::Arc;
use webhook::WebhookClients;

/// Number of resources whose failed webhooks are remembered.
const FAILURES_MAX: usize = 1000;

/// Conversion webhooks of all CRDs. Clones share the clients and the results.
#[derive(Clone, Debug)]
pub struct Conversions {
    cache: ConversionCache,
    clients: Arc<WebhookClients>,
    /// Resources whose metadata is read without the webhook.
    paused: Arc<TtlCache<GroupResource, ()>>,
    /// The read that pays for the calls which this clone starts.
    payer: Option<Arc<RequestMemory>>,
}

impl Conversions {
    /// Calls webhooks through `services`. Their results become one of `caches`.
    pub fn new(services: &Arc<ClusterServices>, caches: &Caches) -> Conversions {
        Conversions {
            // Only the limit of all caches applies: a list that does not fit sends its objects to the webhook again.
            cache: ConversionCache::new(caches, "conversions", usize::MAX),
            clients: Arc::new(WebhookClients::new(services)),
            paused: Arc::new(TtlCache::new(&Caches::default(), "paused", FAILURES_MAX)),
            payer: None,
        }
    }

    /// A clone for a get, list or watch, whose conversions wait until `payer` has room for them.
    #[must_use]
    pub fn paid_by(&self, payer: Option<Arc<RequestMemory>>) -> Conversions {
        Conversions { payer, ..self.clone() }
    }

    /// Drops the clients and results of CRDs that have changed or were deleted.
    pub fn forget_replaced(&self, served: &ServedResources) {
        let mut prefixes = HashSet::new();
        let mut generations = HashSet::new();
        for (prefix, endpoint) in served.stored() {
            if endpoint.resource.strategy.conversion_webhook().is_some() {
                prefixes.insert(prefix);
                generations.insert(endpoint.resource.generation);
            }
        }

        self.clients.keep_prefixes(&prefixes);
        self.cache.retain(|key| generations.contains(&key.generation));
    }

    /// Stored bytes that can be read in `version` without the webhook. `reserve` gets the memory of the object that
    /// waits for the webhook.
    ///
    /// # Errors
    /// 500 if the webhook fails, or the error of `reserve`.
    pub async fn stored(
        &self,
        resource: &Resource,
        version: &Version,
        bytes: Bytes,
        reserve: impl FnOnce(usize) -> Result<(), Status>,
    ) -> Result<Bytes, Status> {
        let Some(from) = version_to_convert(resource, version, &bytes) else { return Ok(bytes) };

        let original = decode_original(resource, from, &bytes).await?;
        reserve(work_size::of_document(&original))?;
        let converted = self.convert(resource, from, version, original).await?;
        Ok(form::converted_bytes(&converted))
    }

    /// Object of a write in the version in which it is stored, and this version. Without a webhook, the
    /// object stays in its version. What a webhook returns is pruned.
    ///
    /// # Errors
    /// 500 if the webhook fails.
    pub async fn to_storage<'a>(
        &self,
        resource: &'a Resource,
        from: &'a Version,
        object: Value,
    ) -> Result<(&'a Version, Value), Status> {
        if !resource.is_custom() {
            return Ok((from, object));
        }

        let stored = resource.storage.as_ref().and_then(|storage| resource.version(&storage.kind.version));
        match stored {
            Some(stored) if stored.kind != from.kind && resource.strategy.conversion_webhook().is_some() => {
                let converted = self.convert(resource, from, stored, object).await?;
                let pruned = decode::value(converted, &stored.schema).map_err(invalid_object)?;
                Ok((stored, pruned.value))
            }
            _ => Ok((from, object)),
        }
    }

    /// Converts an object to another version of its resource. It gets no defaults, and is not pruned.
    ///
    /// # Errors
    /// 500 if the webhook fails.
    pub async fn convert(
        &self,
        resource: &Resource,
        from: &Version,
        to: &Version,
        object: Value,
    ) -> Result<Value, Status> {
        if resource.strategy.conversion_webhook().is_none() || has_only_type(&object) {
            let mut converted = form::convert(resource, from, to, object);
            converted.set_group_version_kind(&to.kind);
            return Ok(converted);
        }

        // Boxed, because the futures of the callers are parts of all reads and writes.
        let mut converted = Box::pin(webhook::call(&self.clients, resource, to, &[object])).await?;
        let decoded = decode::unstructured(converted.pop().unwrap_or_default(), &to.schema);
        Ok(decoded.map_err(invalid_object)?.value)
    }
}

/// Version of stored bytes that a webhook has to convert to `to`. `None` also for invalid bytes, whose error
/// comes when they are read.
fn version_to_convert<'a>(resource: &'a Resource, to: &Version, stored: &[u8]) -> Option<&'a Version> {
    resource.strategy.conversion_webhook()?;
    form::custom_version(resource, stored).filter(|from| from.kind != to.kind)
}

/// A stored object as the webhook gets it: pruned, and with the defaults of its version `from`.
async fn decode_original(resource: &Resource, from: &Version, stored: &[u8]) -> Result<Value, Status> {
    let mut permit = WorkPermit::acquire().await;
    permit.reserve(work_size::of_stored(resource, stored));

    let storage = resource.storage.as_ref().ok_or_else(Status::method_not_allowed)?;
    form::from_stored(resource, storage, from, stored, 0).map_err(|error| stored_status(&error))
}

/// Whether there is nothing to convert, as in the object that field managers compare a new one with.
///
/// Upstream: conversion.isEmptyUnstructuredObject
fn has_only_type(object: &Value) -> bool {
    let Some(members) = object.as_map() else { return false };
    members.iter().all(|(name, value)| match name.as_str() {
        "apiVersion" | "kind" => true,
        "metadata" => value.is_empty(),
        _ => false,
    })
}

fn invalid_object(error: DecodeError) -> Status {
    Status::unclassified(error.to_string())
}

/// The conversions by a webhook that one attempt of a write needs. Field managers cannot wait for a webhook, so they
/// look up each conversion in this table. If one is missing, they fail, and their caller asks the webhook and starts
/// them again.
#[derive(Debug, Default)]
pub struct ConversionTable(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    finished: Vec<(Conversion, Result<Value, String>)>,
    /// The conversion that was not found.
    missing: Option<Conversion>,
}

#[derive(Debug, PartialEq)]
struct Conversion {
    /// Group and version of the document.
    from: Str,
    /// Wanted group and version.
    to: Str,
    document: Value,
}

impl ConversionTable {
    /// `document`, converted from the group and version `from` to `to`.
    ///
    /// # Errors
    /// That of the webhook. If it was not asked yet, one that [`ConversionTable::complete`] makes obsolete.
    pub fn get(&self, document: Value, from: &str, to: &str) -> Result<Value, String> {
        if from == to {
            return Ok(document);
        }

        let wanted = Conversion { from: from.into(), to: to.into(), document };
        let mut state = self.0.lock();
        if let Some((_, result)) = state.finished.iter().find(|(conversion, _)| *conversion == wanted) {
            return result.clone();
        }

        state.missing.get_or_insert(wanted);
        Err(format!("the conversion from {from} to {to} has not finished"))
    }

    /// Repeats `compute` until it finds all conversions that it looks up, and returns its last result. It
    /// must look up the same documents each time. The table is empty afterwards.
    ///
    /// # Errors
    /// Those of `compute`.
    pub async fn complete<T>(
        &self,
        conversions: &Conversions,
        resource: &Resource,
        compute: impl Fn() -> Result<T, Status>,
    ) -> Result<T, Status> {
        loop {
            let result = compute();
            let missing = self.0.lock().missing.take();
            let Some(missing) = missing else {
                self.0.lock().finished.clear();
                return result;
            };

            let converted = Box::pin(missing.run(conversions, resource)).await;
            self.0.lock().finished.push((missing, converted.map_err(|status| status.message)));
        }
    }
}

impl Conversion {
    async fn run(&self, conversions: &Conversions, resource: &Resource) -> Result<Value, Status> {
        let version = |api_version: &str| resource.version_of(api_version).ok_or_else(Status::no_such_path);
        let from = version(&self.from)?;
        let to = version(&self.to)?;
        conversions.convert(resource, from, to, self.document.clone()).await
    }
}
