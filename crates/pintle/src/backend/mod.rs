//! Storage backend of an API server: opened before the server starts, closed after its last request.
//!
//! ```text
//! StorageBackend::Memory --> Memory          lost with the process
//! StorageBackend::Directory --> EmbeddedNode    durable storage node in this process, which also serves the etcd API
//! StorageBackend::Etcd   --> Etcd            client of etcd or `pintle storage`
//! ```
//! The API server does not know which one it uses.

mod embedded;
mod etcd;

use crate::failure::Failure;
use crate::options::StorageBackend;
use embedded::EmbeddedNode;
use pintle_storage::Storage;
use pintle_storage::memory::Memory;
use std::sync::Arc;

/// Open storage backend.
pub(crate) struct Backend {
    storage: Arc<dyn Storage>,
    node: Option<EmbeddedNode>,
}

impl Backend {
    /// Opens the backend, on the current runtime. Remote servers need not respond yet. `prefix` is that of
    /// all keys of objects.
    ///
    /// # Errors
    /// If the data directory can't be opened, or a URL or TLS file is invalid.
    pub(crate) async fn open(backend: &StorageBackend, prefix: &str) -> Result<Backend, Failure> {
        Ok(match backend {
            StorageBackend::Memory => Backend { storage: Arc::new(Memory::new()), node: None },
            StorageBackend::Etcd(servers) => {
                Backend { storage: Arc::new(etcd::client(servers, prefix)?), node: None }
            }
            StorageBackend::Directory(embedded) => {
                let node = EmbeddedNode::open(embedded).await?;
                Backend { storage: node.storage(), node: Some(node) }
            }
        })
    }

    /// Storage interface for the API server.
    pub(crate) fn storage(&self) -> Arc<dyn Storage> {
        Arc::clone(&self.storage)
    }

    /// Waits until the embedded storage has failed; for ever with other backends.
    pub(crate) async fn failure(&self) -> Failure {
        match &self.node {
            Some(node) => node.failure().await,
            None => std::future::pending().await,
        }
    }

    /// Closes the backend, which must not be in use anymore.
    pub(crate) async fn close(self) {
        if let Some(node) = self.node {
            node.close().await;
        }
    }
}
