//! Tests of the layer on storage in memory.

mod formats;
mod inventory;
mod kms;
mod layer;
mod reload;
mod unreadable;

use crate::{ConfigFile, Encryption, ReloadError};
use bytes::Bytes;
use pintle_config::EncryptionConfig;
use pintle_meta::base64;
use pintle_storage::memory::Memory;
use pintle_storage::{KeyRange, KeyValue, Op, RangeRequest, Storage, Txn};
use std::sync::Arc;
use tempfile::TempDir;

const SECRET: &str = "/registry/secrets/default/a";
const VALUE: &str = r#"{"data":"plain"}"#;
const IDENTITY: &str = "identity: {}";

/// The layer of one API server.
struct Server {
    encryption: Arc<Encryption>,
    storage: Arc<dyn Storage>,
    /// The storage below the layer.
    raw: Arc<dyn Storage>,
    directory: TempDir,
}

impl Server {
    /// Server on empty storage, with the text of its configuration file.
    async fn new(config: &str) -> Server {
        Server::on(Arc::new(Memory::new()), config).await
    }

    /// Another server on the same storage.
    async fn peer(&self, config: &str) -> Server {
        Server::on(Arc::clone(&self.raw), config).await
    }

    async fn on(raw: Arc<dyn Storage>, config: &str) -> Server {
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("keys.yaml");
        std::fs::write(&path, config).unwrap();

        let settings = EncryptionConfig { file: Some(path), automatic_reload: false };
        let encryption = Encryption::load(&settings, "/registry/", "server").await.unwrap();
        Server { storage: encryption.wrap(Arc::clone(&raw)), encryption, raw, directory }
    }

    async fn reload(&self, config: &str) -> Result<(), ReloadError> {
        let path = self.directory.path().join("keys.yaml");
        std::fs::write(&path, config).unwrap();
        self.encryption.reload(&ConfigFile::read(&path).await?).await
    }

    async fn put(&self, key: &str) {
        put(&*self.storage, key, VALUE).await;
    }

    /// Whether the value is stale, or why it can't be read.
    async fn is_stale(&self, key: &str) -> Result<bool, String> {
        let kv = get(&*self.storage, key).await;
        assert_eq!(kv.bytes().map_err(str::to_owned)?, VALUE);
        Ok(kv.stale)
    }

    async fn stored(&self, key: &str) -> Bytes {
        get(&*self.raw, key).await.bytes().unwrap().clone()
    }
}

async fn put(storage: &dyn Storage, key: &str, value: impl Into<Bytes>) {
    storage.txn(Txn::new().then(Op::put(key.to_owned(), value))).await.unwrap();
}

async fn get(storage: &dyn Storage, key: &str) -> KeyValue {
    storage.range(RangeRequest::new(KeyRange::key(key.to_owned()))).await.unwrap().kvs.remove(0)
}

/// Configuration file. Each rule has resources and providers.
fn config(rules: &[(&str, &[&str])]) -> String {
    let mut text =
        "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n".to_owned();
    for (resources, providers) in rules {
        text += &format!("- {{resources: [{resources}], providers: [{}]}}\n", providers.join(", "));
    }
    text
}

fn for_secrets(providers: &[&str]) -> String {
    config(&[("secrets", providers)])
}

/// Provider with one key, whose secret has 32 times this byte.
fn key(provider: &str, name: &str, byte: u8) -> String {
    format!("{provider}: {{keys: [{{name: '{name}', secret: '{}'}}]}}", base64::encode(&[byte; 32]))
}

#[track_caller]
fn assert_fails<T: std::fmt::Debug>(result: Result<T, impl ToString>, part: &str) {
    let error = result.map_err(|error| error.to_string()).unwrap_err();
    assert!(error.contains(part), "{error}");
}
