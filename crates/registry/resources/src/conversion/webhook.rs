//! One call of a conversion webhook, with its errors and metrics.

use super::review::{FailureType, Review};
use crate::cluster_services::{ClientConfigError, ClusterServices};
use bytes::Bytes;
use metrics::{counter, histogram};
use parking_lot::Mutex;
use pintle_meta::value::to_json;
use pintle_meta::{Object, Status, Str, Value};
use pintle_schema::Resource;
use pintle_schema::resource::Version;
use pintle_sources::Sources;
use pintle_transport::{KubeconfigUsers, WebhookClient};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// Timeout of a call.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Converts `originals` to the version `to`. Returns as many objects as it gets.
///
/// Upstream: conversion.webhookConverter.Convert
///
/// # Errors
/// 500 if the webhook fails, or if `resource` has none.
pub(super) async fn call(
    clients: &WebhookClients,
    resource: &Resource,
    to: &Version,
    originals: &[Value],
) -> Result<Vec<Value>, Status> {
    let no_webhook = || Status::internal("the resource has no conversion webhook");
    let webhook = resource.strategy.conversion_webhook().ok_or_else(no_webhook)?;
    let storage = resource.storage.as_ref().ok_or_else(no_webhook)?;

    let uid = Sources.uuid();
    let group_version = to.group_version();
    let review = Review::new(&webhook.review_versions, &uid, &group_version, &to.schema, originals)?;
    let request = Bytes::from(to_json(&review.document()));

    let conversion = async {
        let response = match clients.get(&storage.prefix, &webhook.client_config) {
            Ok(client) => client.read_response(request, TIMEOUT).await.map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        match response {
            Ok(response) => review.converted(&response),
            Err(error) => Err(review.failure(FailureType::Call, &format!("failed: {error}"))),
        }
    };

    let from = originals.first().and_then(Object::group_version_kind);
    let from = from.as_ref().map_or("", |kind| kind.version.as_str());
    let converted = pintle_calls::measure(conversion, |converted, took| {
        let failure = match converted {
            Some(Ok(_)) => None,
            Some(Err(failure)) => Some(failure.ty),
            None => Some(FailureType::Call),
        };
        record_metrics(resource, from, to, failure, took);
    });
    converted.await.map_err(|failure| Status::unclassified(failure.message))
}

fn record_metrics(
    resource: &Resource,
    from: &str,
    to: &Version,
    failure: Option<FailureType>,
    took: Duration,
) {
    let outcome = [
        ("failure_type", failure.map_or("", FailureType::label)),
        ("result", if failure.is_some() { "failure" } else { "success" }),
    ];
    counter!("apiserver_conversion_webhook_request_total", &outcome).increment(1);
    histogram!("apiserver_conversion_webhook_duration_seconds", &outcome).record(took);

    let labels = [
        ("crd_name", resource.group_resource().to_string()),
        ("from_version", from.to_owned()),
        ("succeeded", failure.is_none().to_string()),
        ("to_version", to.name.to_string()),
    ];
    histogram!("apiserver_crd_conversion_webhook_duration_seconds", &labels).record(took);
}

/// Number of clients that are kept.
const CLIENTS_MAX: usize = 200;

/// Clients of conversion webhooks by the storage prefix of their resource. They are kept for their connections.
#[derive(Debug)]
pub(super) struct WebhookClients {
    services: Arc<ClusterServices>,
    clients: Mutex<HashMap<Str, CachedClient>>,
}

#[derive(Debug)]
struct CachedClient {
    /// The `clientConfig` that it was made of.
    config: Value,
    client: Arc<WebhookClient>,
}

impl WebhookClients {
    pub(super) fn new(services: &Arc<ClusterServices>) -> WebhookClients {
        WebhookClients { services: Arc::clone(services), clients: Mutex::default() }
    }

    /// Client for `config`, the `clientConfig` of the resource whose objects are stored below `prefix`.
    ///
    /// # Errors
    /// If the configuration is invalid.
    pub(super) fn get(&self, prefix: &Str, config: &Value) -> Result<Arc<WebhookClient>, ClientConfigError> {
        if let Some(cached) = self.clients.lock().get(prefix)
            && cached.config == *config
        {
            return Ok(Arc::clone(&cached.client));
        }

        let client = Arc::new(self.services.webhook_client(config, &KubeconfigUsers::default())?);

        let mut clients = self.clients.lock();
        if clients.len() >= CLIENTS_MAX {
            clients.clear();
        }
        clients.insert(prefix.clone(), CachedClient { config: config.clone(), client: Arc::clone(&client) });
        Ok(client)
    }

    /// Drops the clients of all other resources, with their connections.
    pub(super) fn keep_prefixes(&self, prefixes: &HashSet<Str>) {
        self.clients.lock().retain(|prefix, _| prefixes.contains(prefix));
    }
}
