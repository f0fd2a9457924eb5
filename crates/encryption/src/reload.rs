//! Replaces the keys while the server runs. Unlike in kube-apiserver, a file is rejected if a stored value would
//! become unreadable by it.

use crate::configuration::{ConfigError, ConfigFile};
use crate::encryption::Encryption;
use crate::error::Cause;
use crate::key_name::KeyName;
use crate::keyring::Keyring;
use crate::provider::Provider;
use crate::scan::Scan;
use pintle_meta::GroupResource;
use pintle_storage::KeyValue;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::coop::consume_budget;
use tokio::time::Instant;

/// Time after its encryption in which a value may still be on its way to storage, where no scan finds it.
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// Time for which a file that is written in place may be incomplete.
const FILE_WRITE_TIMEOUT: Duration = Duration::from_millis(500);

/// Why the previous keys stay in use.
#[derive(Debug, thiserror::Error)]
pub enum ReloadError {
    /// The file is missing or invalid.
    #[error(transparent)]
    File(#[from] ConfigError),
    /// A KMS plugin of the file is not healthy.
    #[error("{0}")]
    Unhealthy(String),
    /// The file drops or changes a key that is in use.
    #[error(
        "the new file lacks {key} for {resource}, or changes it, but {needed_by} needs it; list it after the new \
         key until `pintle encryption rewrite` has succeeded"
    )]
    KeyInUse {
        /// The key.
        key: KeyName,
        /// The resource, or a wildcard.
        resource: GroupResource,
        /// Storage key of a value that needs it.
        needed_by: String,
    },
    /// The file drops or changes a key with which a write may be on its way to storage.
    #[error(
        "the new file lacks {key} for {resource}, or changes it, but this server has written with it in the last \
         {WRITE_TIMEOUT:?}; the file is loaded after that, unless the key is still the first one"
    )]
    RecentlyUsed {
        /// The key.
        key: KeyName,
        /// The resource, or a wildcard.
        resource: GroupResource,
    },
    /// Storage does not say whether a key is in use.
    #[error("the new file drops a key, and stored values can't be checked for it: {0}")]
    Storage(#[from] pintle_storage::Error),
}

impl ReloadError {
    /// How long a correct change of the file may fail in this way.
    pub fn expected_for(&self) -> Duration {
        match self {
            ReloadError::RecentlyUsed { .. } => WRITE_TIMEOUT,
            ReloadError::File(_) => FILE_WRITE_TIMEOUT,
            ReloadError::Unhealthy(_) | ReloadError::KeyInUse { .. } | ReloadError::Storage(_) => {
                Duration::ZERO
            }
        }
    }
}

/// A provider that a resource or wildcard has in the old keyring, but not in the new one.
struct Dropped {
    resource: GroupResource,
    provider: Arc<Provider>,
}

impl Encryption {
    /// Uses the keys of `file` from now on. Only one task may call it.
    ///
    /// # Errors
    /// [`ReloadError`]. Nothing has changed then.
    pub async fn reload(&self, file: &ConfigFile) -> Result<(), ReloadError> {
        let old = self.keyring();
        let new = self.keyring_of(file).await?;
        new.health().map_err(ReloadError::Unhealthy)?;

        let begun = self.plain_writes.begin_scan();
        let dropped = dropped(&old, &new);
        let prefixes = dropped.iter().flat_map(|dropped| old.key_prefixes(&dropped.resource)).collect();
        let mut scan = Scan::new(self, prefixes);
        while let Some(page) = scan.next_page().await? {
            for kv in &page.kvs {
                check_value(&old, &new, kv).await?;
                consume_budget().await;
            }
        }

        self.replace_keyring(new, &dropped, *begun)?;
        self.retries.request();
        self.counts_outdated.notify_one();
        Ok(())
    }

    /// Fails if a dropped key has encrypted a value that the scan, which began at `begun`, may have missed.
    fn replace_keyring(&self, new: Keyring, dropped: &[Dropped], begun: Instant) -> Result<(), ReloadError> {
        let mut keyring = self.keyring.write();
        for Dropped { resource, provider } in dropped {
            // A KMS provider with other settings gets the same values. The scan has shown that it reads them.
            let has_moved =
                |other: &Arc<Provider>| other.name == provider.name && other.name.provider == "kms";
            let is_recent = provider.last_encryption().is_some_and(|last| last + WRITE_TIMEOUT > begun);

            if is_recent && !new.unmeasured(resource).providers.iter().any(has_moved) {
                return Err(ReloadError::RecentlyUsed {
                    key: provider.name.clone(),
                    resource: resource.clone(),
                });
            }
        }

        let identity = KeyName::identity();
        for resource in self.plain_writes.missed_by_scan(begun) {
            if !new.unmeasured(&resource).providers.iter().any(|provider| provider.name == identity) {
                return Err(ReloadError::RecentlyUsed { key: identity, resource });
            }
        }

        inherit_last_encryptions(&keyring, &new);
        *keyring = Arc::new(new);
        Ok(())
    }
}

fn dropped(old: &Keyring, new: &Keyring) -> Vec<Dropped> {
    let mut dropped = Vec::new();
    for resource in old.resources().chain(new.resources()) {
        let kept = new.unmeasured(resource).providers;
        for provider in old.unmeasured(resource).providers {
            if !kept.iter().any(|other| other.is_same(provider)) {
                dropped.push(Dropped { resource: resource.clone(), provider: Arc::clone(provider) });
            }
        }
    }
    dropped
}

/// A key is dropped by a later reload than the one that ends its writes, so that one must know of them.
fn inherit_last_encryptions(old: &Keyring, new: &Keyring) {
    for resource in new.resources() {
        let earlier = old.unmeasured(resource).providers;
        for provider in new.unmeasured(resource).providers {
            for same in earlier.iter().filter(|other| other.is_same(provider)) {
                provider.inherit_last_encryption(same);
            }
        }
    }
}

/// Fails if only the old keyring can read a value. One that is unreadable already does not count, because the
/// new file may bring back another key.
async fn check_value(old: &Keyring, new: &Keyring, kv: &KeyValue) -> Result<(), ReloadError> {
    let Some(resource) = old.resource_of(&kv.key) else { return Ok(()) };
    let Ok(stored) = kv.bytes() else { return Ok(()) };
    let Err(failure) = new.unmeasured(&resource).decrypt(&kv.key, stored).await else { return Ok(()) };

    let before = old.unmeasured(&resource).decrypt(&kv.key, stored).await;
    let key = match before {
        Ok(decrypted) => decrypted.key(),
        // A plugin that fails now may recover.
        Err(error) if matches!((&error.cause, &failure.cause), (Cause::Kms(..), Cause::UnknownKey(_))) => {
            error.key()
        }
        Err(error) if error.is_outage() && changes_plugin(old, new, &error.key().name) => error.key(),
        Err(_) => return Ok(()),
    };
    Err(ReloadError::KeyInUse { key, resource, needed_by: failure.storage_key })
}

fn changes_plugin(old: &Keyring, new: &Keyring, name: &str) -> bool {
    old.plugin_named(name).map(|kms| kms.settings()) != new.plugin_named(name).map(|kms| kms.settings())
}
