//! `Encryption`: the keys of one API server, and the storage clusters that it uses them for.

use crate::configuration::{ConfigError, ConfigFile};
use crate::error::DecryptError;
use crate::key_name::KeyName;
use crate::keyring::{BUILT_IN, Keyring, covers, parse};
use crate::measure::sha256;
use crate::reload::PlainWrites;
use crate::storage::EncryptedStorage;
use crate::transformer::Decrypted;
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use pintle_config::{Config, EncryptionConfig};
use pintle_meta::GroupResource;
use pintle_storage::{ClusterIndex, Storage};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Notify;

/// Encryption at rest of one API server. Without a configuration file it encrypts nothing, but still names the
/// key of each encrypted value that it finds.
pub struct Encryption {
    /// Held while a value is encrypted, so that a reload knows of all uses of a key.
    pub(crate) keyring: RwLock<Arc<Keyring>>,
    /// Empty without a configuration file.
    pub(crate) plain_writes: PlainWrites,
    /// Without the layer, in the order of their indexes.
    pub(crate) clusters: Mutex<Vec<Arc<dyn Storage>>>,
    pub(crate) retries: Arc<Retries>,
    /// Notified when many values have changed their state.
    pub(crate) counts_outdated: Notify,
    server_id_hash: String,
    reloads: bool,
}

impl Encryption {
    /// Reads the configuration file, if there is one, and probes each KMS plugin once. The plugins need not be
    /// healthy. Nothing is written.
    ///
    /// # Errors
    /// If the file is missing or invalid.
    pub async fn start(config: &Config) -> Result<Arc<Encryption>, ConfigError> {
        Encryption::load(&config.encryption, &config.storage_prefix, &config.membership.server_id()).await
    }

    /// Encryption for a command that only decrypts, with the configuration file of the API servers if they have one.
    ///
    /// # Errors
    /// If the file is missing or invalid.
    pub async fn for_reading(
        file: Option<PathBuf>,
        storage_prefix: &str,
    ) -> Result<Arc<Encryption>, ConfigError> {
        Encryption::load(&EncryptionConfig { file, automatic_reload: false }, storage_prefix, "").await
    }

    /// Encryption without a configuration file, for the keys below `storage_prefix`.
    pub fn without_keys(storage_prefix: &str) -> Encryption {
        Encryption {
            keyring: RwLock::new(Arc::new(Keyring::empty(storage_prefix))),
            plain_writes: PlainWrites::default(),
            clusters: Mutex::default(),
            retries: Arc::default(),
            counts_outdated: Notify::new(),
            server_id_hash: String::new(),
            reloads: false,
        }
    }

    pub(crate) async fn load(
        settings: &EncryptionConfig,
        storage_prefix: &str,
        server_id: &str,
    ) -> Result<Arc<Encryption>, ConfigError> {
        let encryption = Encryption {
            server_id_hash: sha256(server_id.as_bytes()),
            reloads: settings.automatic_reload,
            ..Encryption::without_keys(storage_prefix)
        };
        if let Some(path) = &settings.file {
            let keyring = encryption.keyring_of(&ConfigFile::read(path).await?).await?;
            *encryption.keyring.write() = Arc::new(keyring);
        }
        Ok(Arc::new(encryption))
    }

    /// `storage` with plain values. Call it once for each storage cluster, in their order: counts and reloads
    /// cover all of them. Transactions can't compare encrypted values.
    pub fn wrap(self: &Arc<Self>, storage: Arc<dyn Storage>) -> Arc<dyn Storage> {
        self.clusters.lock().push(Arc::clone(&storage));
        Arc::new(EncryptedStorage::new(storage, Arc::clone(self)))
    }

    /// A [wrapped](Self::wrap) cluster without the layer, for a reader that decrypts few of the values that it gets.
    pub fn unwrapped(&self, cluster: ClusterIndex) -> Option<Arc<dyn Storage>> {
        self.clusters.lock().get(cluster.get()).cloned()
    }

    /// Decrypts the stored value of a key, which includes the storage prefix.
    ///
    /// # Errors
    /// If no provider of its resource can.
    pub async fn decrypt(&self, key: &[u8], stored: Bytes) -> Result<Decrypted, DecryptError> {
        let keyring = self.keyring();
        let transformer = keyring.configured(key).unwrap_or_else(|| keyring.plain());
        transformer.decrypt(key, &stored).await
    }

    /// Result of the health check `kms-providers`. `None` if the server has no such check: it has no KMS
    /// provider, and no reload can add one.
    pub fn health(&self) -> Option<Result<(), String>> {
        let keyring = self.keyring();
        if !keyring.has_plugins() && !self.reloads {
            return None;
        }

        let health = keyring.health();
        if health.is_ok() && self.retries.is_pending() {
            return Some(Err("a KMS plugin has recovered, and its values are being decrypted".to_owned()));
        }
        Some(health)
    }

    /// Waits until values that could not be decrypted are worth another attempt: the keys have changed, or a
    /// KMS plugin has recovered.
    pub async fn retry_requested(&self) {
        self.retries.requested().await;
    }

    /// Runs such an attempt. After the outage of a KMS plugin, [`health`](Self::health) fails until one has
    /// ended.
    pub async fn retry<T>(&self, attempt: impl Future<Output = T>) -> T {
        self.retries.run(attempt).await
    }

    /// Resources and wildcards of the file that match no stored built-in resource, and none of these CRDs.
    pub fn unmatched_resources<'a>(&self, crd_names: impl Iterator<Item = &'a str>) -> Vec<GroupResource> {
        let mut unmatched: Vec<GroupResource> = self.keyring().resources().cloned().collect();
        for resource in BUILT_IN.values().cloned().chain(crd_names.map(parse)) {
            unmatched.retain(|rule| !covers(rule, &resource));
            if unmatched.is_empty() {
                break;
            }
        }

        unmatched.sort();
        unmatched
    }

    /// The resource of a storage key or of its directory, if new values of that resource are encrypted.
    pub fn encrypted_resource(&self, key: &[u8]) -> Option<GroupResource> {
        let keyring = self.keyring();
        let resource = keyring.resource_of(key)?;
        (keyring.unmeasured(&resource).providers[0].name != KeyName::identity()).then_some(resource)
    }

    /// Whether the file has a key with this name, for any resource.
    pub fn has_key(&self, key: &KeyName) -> bool {
        let keyring = self.keyring();
        let mut providers = keyring.resources().flat_map(|resource| keyring.unmeasured(resource).providers);
        providers.any(|provider| provider.name == *key)
    }

    /// Whether the file has this key in the first place for any resource, so that new values get it.
    pub fn writes_with(&self, key: &KeyName) -> bool {
        let keyring = self.keyring();
        keyring.resources().any(|resource| keyring.unmeasured(resource).providers[0].name == *key)
    }

    /// `sha256:` and the hash of the configuration file that is in use; empty without one.
    pub fn config_hash(&self) -> String {
        self.keyring().hash.clone()
    }

    /// Value of the label `apiserver_id_hash`.
    pub fn server_id_hash(&self) -> &str {
        &self.server_id_hash
    }

    pub(crate) fn keyring(&self) -> Arc<Keyring> {
        Arc::clone(&self.keyring.read())
    }

    pub(crate) async fn keyring_of(&self, file: &ConfigFile) -> Result<Keyring, ConfigError> {
        let rules = file.rules()?;
        Ok(self.keyring().successor(rules, file.hash(), &self.server_id_hash, &self.retries).await)
    }
}

impl std::fmt::Debug for Encryption {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Encryption").finish_non_exhaustive()
    }
}

/// Tells the owner of decrypted values when those that failed are worth another attempt.
#[derive(Default)]
pub(crate) struct Retries {
    requested: Notify,
    /// How often a KMS plugin has become healthy again.
    recoveries: AtomicU64,
    /// `recoveries` at the beginning of the last attempt that has ended.
    retried: AtomicU64,
}

impl Retries {
    pub(crate) fn request(&self) {
        self.requested.notify_one();
    }

    pub(crate) fn plugin_recovered(&self) {
        self.recoveries.fetch_add(1, Ordering::SeqCst);
        self.request();
    }

    pub(crate) async fn requested(&self) {
        self.requested.notified().await;
    }

    pub(crate) async fn run<T>(&self, attempt: impl Future<Output = T>) -> T {
        let recoveries = self.recoveries.load(Ordering::SeqCst);
        let outcome = attempt.await;
        self.retried.store(recoveries, Ordering::SeqCst);
        outcome
    }

    /// Whether values may still be missing because of an outage that is over.
    pub(crate) fn is_pending(&self) -> bool {
        self.retried.load(Ordering::SeqCst) < self.recoveries.load(Ordering::SeqCst)
    }
}
