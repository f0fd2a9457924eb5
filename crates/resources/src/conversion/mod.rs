//! Conversion of custom objects by the webhook of their CRD.
//!
//! All other code converts objects without I/O. So the objects of such a resource are converted before: stored bytes in
//! another version than that of the request are replaced by the converted object. The webhook gets several objects at once,
//! and what it returns is cached.

mod client;
mod review;

use crate::cluster_services::ClusterServices;
use bytes::Bytes;
use client::WebhookClients;
use metrics::{counter, histogram};
use pintle_config::Sources;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Object, ObjectMut, Status, Str, Value};
use pintle_schema::resource::{Storage, Version};
use pintle_schema::{ConversionWebhook, Resource, decode, form, yaml};
use pintle_watchcache::{EncodingKey, Entry, WatchCache};
use review::Review;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout of a webhook call.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Number of converted objects in the keys of the cache of encodings.
const CONVERTED: u32 = 1 << 16;

/// Conversion webhooks of all CRDs.
#[derive(Debug)]
pub struct Conversions {
    cache: Arc<WatchCache>,
    clients: WebhookClients,
}

/// What has to be converted: objects of a resource whose CRD has a webhook.
struct Conversion<'a> {
    resource: &'a Resource,
    storage: &'a Storage,
    webhook: &'a ConversionWebhook,
    to: &'a Version,
}

impl<'a> Conversion<'a> {
    /// `None` if the resource has no webhook.
    fn new(resource: &'a Resource, to: &'a Version) -> Option<Conversion<'a>> {
        let webhook = resource.strategy.conversion_webhook()?;
        Some(Conversion { resource, storage: resource.storage.as_ref()?, webhook, to })
    }

    fn record(&self, from: &str, failure: Option<&'static str>, took: Duration) {
        let outcome = [
            ("failure_type", failure.unwrap_or_default()),
            ("result", if failure.is_some() { "failure" } else { "success" }),
        ];
        counter!("apiserver_conversion_webhook_request_total", &outcome).increment(1);
        histogram!("apiserver_conversion_webhook_duration_seconds", &outcome).record(took);
        let labels = [
            ("crd_name", self.resource.group_resource().to_string()),
            ("from_version", from.to_owned()),
            ("succeeded", failure.is_none().to_string()),
            ("to_version", self.to.name.to_string()),
        ];
        histogram!("apiserver_crd_conversion_webhook_duration_seconds", &labels).record(took);
    }

    /// The stored object as the webhook gets it; `None` if it is in the right version already, or in an unknown one, which
    /// is an error that reading reports.
    fn original(&self, stored: &[u8]) -> Option<Value> {
        let from = self.resource.version_of(parse(stored).ok()?.api_version())?;
        if from.kind == self.to.kind {
            return None;
        }
        form::from_stored(self.resource, self.storage, from, stored, 0).ok()
    }
}

impl Conversions {
    /// Client of the conversion webhooks of all CRDs in `cache`.
    pub fn new(cache: &Arc<WatchCache>, services: &Arc<ClusterServices>) -> Conversions {
        Conversions { cache: Arc::clone(cache), clients: WebhookClients::new(services) }
    }

    /// Stored bytes that can be read in `version` without the webhook.
    ///
    /// # Errors
    /// 500 if the webhook fails.
    pub async fn stored(
        &self,
        resource: &Resource,
        version: &Version,
        bytes: Bytes,
    ) -> Result<Bytes, Status> {
        let Some(conversion) = Conversion::new(resource, version) else { return Ok(bytes) };
        let Some(original) = conversion.original(&bytes) else { return Ok(bytes) };
        let converted = Box::pin(self.call(&conversion, &[original])).await?;
        Ok(converted.first().map_or(bytes, form::converted_bytes))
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
        let mut converted = self.entries(resource, version, vec![entry]).await?;
        converted.pop().ok_or_else(|| Status::internal("a conversion returned no object"))
    }

    /// [`Conversions::entry`] of several objects, with one request to the webhook.
    ///
    /// # Errors
    /// 500 if the webhook fails.
    pub async fn entries(
        &self,
        resource: &Resource,
        version: &Version,
        mut entries: Vec<Arc<Entry>>,
    ) -> Result<Vec<Arc<Entry>>, Status> {
        let Some(conversion) = Conversion::new(resource, version) else { return Ok(entries) };
        let name = Str::from(version.group_version().to_string());
        let key = |entry: &Entry| EncodingKey::current(entry, resource.generation, name.clone(), CONVERTED);
        let (mut places, mut originals) = (Vec::new(), Vec::new());
        for (at, entry) in entries.iter_mut().enumerate() {
            if let Some(known) = key(entry).and_then(|key| self.cache.encodings().get(&key)) {
                *entry = entry.with_value(known);
            } else if let Some(original) = entry.value().ok().and_then(|bytes| conversion.original(bytes)) {
                places.push(at);
                originals.push(original);
            }
        }
        if originals.is_empty() {
            return Ok(entries);
        }
        let converted = Box::pin(self.call(&conversion, &originals)).await?;
        for (at, object) in places.into_iter().zip(&converted) {
            let bytes = form::converted_bytes(object);
            if let Some(key) = key(&entries[at]) {
                self.cache.encodings().put(key, bytes.clone());
            }
            entries[at] = entries[at].with_value(bytes);
        }
        Ok(entries)
    }

    /// Object of a write in the version in which it is stored, and this version. Without a webhook, the object as it is.
    ///
    /// # Errors
    /// 500 if the webhook fails.
    pub async fn to_storage<'a>(
        &self,
        resource: &'a Resource,
        from: &'a Version,
        object: Value,
    ) -> Result<(&'a Version, Value), Status> {
        let stored = resource.storage.as_ref().and_then(|storage| resource.version(&storage.kind.version));
        let Some(stored) = stored.filter(|stored| stored.kind != from.kind) else {
            return Ok((from, object));
        };
        if resource.strategy.conversion_webhook().is_none() {
            return Ok((from, object));
        }
        Ok((stored, Box::pin(self.convert(resource, from, stored, object)).await?))
    }

    /// Converts an object to another version of its resource, without setting defaults.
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
        let Some(conversion) = Conversion::new(resource, to) else {
            let mut converted = form::convert(resource, from, to, object);
            converted.set_group_version_kind(&to.kind);
            return Ok(converted);
        };
        let converted = self.call(&conversion, &[object]).await?.into_iter().next().unwrap_or_default();
        let decoded = decode::value(converted, &to.schema);
        Ok(decoded.map_err(|error| Status::unclassified(error.to_string()))?.value)
    }

    /// Asks the webhook. Returns as many objects as it gets. Callers box the large future, because theirs are parts of all
    /// reads and writes.
    async fn call(&self, conversion: &Conversion<'_>, originals: &[Value]) -> Result<Vec<Value>, Status> {
        let kind = originals.first().and_then(Object::group_version_kind);
        let failed = |text: String| {
            let kind = kind.as_ref().map(ToString::to_string).unwrap_or_default();
            Status::unclassified(format!("conversion webhook for {kind} {text}"))
        };
        let (uid, to) = (Sources.uuid(), conversion.to.group_version());
        let accepted = &conversion.webhook.review_versions;
        let review = Review::new(accepted, &uid, (&to, &conversion.to.schema), originals);
        let review = review.map_err(Status::unclassified)?;
        let config = &conversion.webhook.client_config;
        let client = self.clients.get(&conversion.storage.prefix, config);
        let client = client.map_err(|error| failed(format!("failed: {error}")))?;
        let document = Bytes::from(to_json(&review.document()));
        let begun = Instant::now();
        // Each error has its `failure_type`.
        let response = client.read_response(document, TIMEOUT).await;
        let converted = response
            .map_err(|error| ("conversion_webhook_call_failure", format!("failed: {error}")))
            .and_then(|response| {
                // Like all documents, the response can be YAML.
                let response =
                    parse(&response).or_else(|_| yaml::parse(&response).map(|parsed| parsed.value));
                let converted = response
                    .map_err(|error| format!("failed: {error}"))
                    .and_then(|response| review.converted(&response));
                converted.map_err(|why| ("conversion_webhook_malformed_response_failure", why))
            });
        let from = kind.as_ref().map_or("", |kind| kind.version.as_str());
        conversion.record(from, converted.as_ref().err().map(|(failure, _)| *failure), begun.elapsed());
        converted.map_err(|(_, why)| failed(why))
    }
}
