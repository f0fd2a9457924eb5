//! Replaces the keys while the server runs. Unlike in kube-apiserver, a file is rejected if a stored value would
//! become unreadable by it.

use crate::configuration::{ConfigError, ConfigFile};
use crate::encryption::Encryption;
use crate::error::Cause;
use crate::key_name::KeyName;
use crate::keyring::Keyring;
use crate::provider::Provider;
use crate::scan::Scan;
use parking_lot::Mutex;
use pintle_meta::GroupResource;
use pintle_storage::KeyValue;
use std::collections::HashMap;
use std::sync::{Arc, Weak};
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

/// Recent writes of resources that the configuration does not list. No provider knows of them, and a reload that
/// adds such a resource must not make them unreadable.
///
/// Resources with a recent plain write.
#[derive(Default)]
pub(crate) struct PlainWrites(Mutex<State>);

#[derive(Default)]
struct State {
    /// Time of the last plain write of each resource.
    last: HashMap<GroupResource, Instant>,
    /// Beginning of the scan that is running.
    scan: Weak<Instant>,
}

impl PlainWrites {
    pub(crate) fn record(&self, resource: GroupResource) {
        let now = Instant::now();
        let mut state = self.0.lock();

        // CRDs bring ever new names, and there may never be a reload.
        let is_new = state.last.insert(resource, now).is_none();
        if is_new {
            let begun = state.scan.upgrade().map_or(now, |begun| *begun);
            state.keep_missed(begun);
        }
    }

    /// Returns the current time. Until it is dropped, the writes are kept that a scan from then on may miss.
    pub(crate) fn begin_scan(&self) -> Arc<Instant> {
        let mut state = self.0.lock();
        let begun = Arc::new(Instant::now());
        state.scan = Arc::downgrade(&begun);
        begun
    }

    /// Resources with a write that a scan from `begun` on may have missed. Earlier writes are forgotten.
    pub(crate) fn missed_by_scan(&self, begun: Instant) -> Vec<GroupResource> {
        let mut state = self.0.lock();
        state.keep_missed(begun);
        state.last.keys().cloned().collect()
    }
}

impl State {
    fn keep_missed(&mut self, scan_begun: Instant) {
        self.last.retain(|_, last| *last + WRITE_TIMEOUT > scan_begun);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn old_writes_are_forgotten_unless_a_running_scan_may_miss_them() {
        let writes = PlainWrites::default();
        let write_later = async |plural: &str| {
            tokio::time::advance(WRITE_TIMEOUT).await;
            writes.record(GroupResource::new("example.com", plural));
        };

        write_later("a").await;
        let begun = writes.begin_scan();
        write_later("b").await;
        write_later("c").await;
        assert_eq!(writes.missed_by_scan(*begun).len(), 3);

        drop(begun);
        write_later("d").await;
        assert_eq!(writes.0.lock().last.len(), 1);
    }
}
