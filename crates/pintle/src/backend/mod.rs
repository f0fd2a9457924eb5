//! Storage backend of an API server: opened before the server starts, closed after its last request.
//!
//! ```text
//! StorageBackend::Memory --> Memory          lost with the process
//! StorageBackend::Directory --> EmbeddedNode    durable storage member in this process, which also serves the etcd API
//! StorageBackend::Etcd   --> Etcd            client of etcd or `pintle storage`
//! ```
//! The API server does not know which one it uses. The clusters of `--etcd-servers-overrides` always have a
//! client.

pub(crate) mod embedded;
pub(crate) mod kine;

use crate::options::{StorageBackend, StorageOptions};
use embedded::EmbeddedNode;
use futures_util::FutureExt;
use futures_util::future::{pending, select_all};
use pintle_command::etcd;
use pintle_command::failure::Failure;
use pintle_storage::etcd::{ConfigError, Etcd};
use pintle_storage::memory::Memory;
use pintle_storage::{Storage, StorageClusters};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Open storage backend.
pub(crate) struct Backend {
    storage: StorageClusters,
    node: Option<EmbeddedNode>,
    /// Clients of the remote clusters that store objects, with their endpoints.
    clients: Vec<(Arc<Etcd>, Vec<String>)>,
}

impl Backend {
    /// Opens the backend, on the current runtime. Remote servers need not respond yet.
    ///
    /// # Errors
    /// If the data directory can't be opened, or a URL or TLS file is invalid.
    pub(crate) async fn open(options: &StorageOptions, stop: &CancellationToken) -> Result<Backend, Failure> {
        let mut clients = Vec::new();

        // First, so that no error follows the start of an embedded member.
        let mut overrides = Vec::new();
        for cluster in &options.overrides {
            let client =
                Etcd::new(etcd::options(&cluster.servers, &options.prefix)).map_err(invalid_override)?;
            overrides.push((Arc::new(client), cluster));
        }

        let mut node = None;
        let mut storage = match &options.backend {
            StorageBackend::Memory => StorageClusters::from(Arc::new(Memory::new())),
            StorageBackend::Etcd(servers) => {
                let client = Arc::new(etcd::client(servers, &options.prefix)?);
                clients.push((Arc::clone(&client), servers.servers.clone()));
                client.into()
            }
            StorageBackend::Directory(config) => {
                let embedded = node.insert(EmbeddedNode::open(config, stop).await?);
                embedded.storage().into()
            }
        };

        for (client, cluster) in overrides {
            storage = storage.with_override(Arc::clone(&client) as Arc<dyn Storage>, &cluster.prefixes);
            if !cluster.prefixes.is_empty() {
                clients.push((client, cluster.servers.servers.clone()));
            }
        }
        Ok(Backend { storage, node, clients })
    }

    /// Storage interface for the API server.
    pub(crate) fn storage(&self) -> StorageClusters {
        self.storage.clone()
    }

    /// Waits until the embedded storage has failed, or a remote one turns out to be kine.
    pub(crate) async fn failure(&self) -> Failure {
        let mut failures = match &self.node {
            Some(node) => vec![node.failure().boxed()],
            None => vec![pending().boxed()],
        };
        for (client, endpoints) in &self.clients {
            failures.push(kine::reject_kine(client, endpoints).boxed());
        }

        let (failure, ..) = select_all(failures).await;
        failure
    }

    /// Closes the backend, which must not be in use anymore.
    pub(crate) async fn close(self) {
        if let Some(node) = self.node {
            node.close().await;
        }
    }
}

fn invalid_override(error: ConfigError) -> Failure {
    let help = "check --etcd-servers-overrides, --etcd-cafile, --etcd-certfile and --etcd-keyfile";
    Failure::with_help(error, help)
}
