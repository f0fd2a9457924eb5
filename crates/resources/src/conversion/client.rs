//! Clients of conversion webhooks, kept for their connections.

use crate::cluster_services::{ClientConfigError, ClusterServices};
use parking_lot::Mutex;
use pintle_meta::{Str, Value};
use pintle_transport::{KubeconfigUsers, WebhookClient};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// Number of clients that are kept.
const CLIENTS_MAX: usize = 200;

/// Clients by the storage prefix of their resource.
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
