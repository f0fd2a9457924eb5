//! Why values can't be decrypted: they are damaged, this server lacks their key, or a KMS plugin is down.
//!
//! A cipher fails in the same way for a damaged value and for a wrong secret. So the other values of the same
//! key decide: damage is rare, and a wrong secret reads only what it has written itself.

use crate::cipher::looks_like_an_object;
use crate::encryption::Encryption;
use crate::error::{Cause, DecryptError};
use crate::key_name::KeyName;
use crate::keyring::Keyring;
use crate::provider::{Provider, is_encrypted};
use crate::scan::Scan;
use bytes::Bytes;
use pintle_meta::GroupResource;
use pintle_storage::{ClusterIndex, KeyRange, KeyValue, RangeRequest, Result, Revision};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::task::coop::consume_budget;

/// Every encrypted object is longer, in bytes: it has a header, a nonce, a kind, a UID and a time of creation.
const ENCRYPTED_OBJECT_MIN: usize = 100;

/// A key that stored values need, and that this server lacks or can't use.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{values} stored {resource} need a key that this server lacks: {first}")]
pub struct MissingKey {
    /// Resource of the values.
    pub resource: GroupResource,
    values: u64,
    first: DecryptError,
}

/// What the values of a [`Tally`] have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    resource: GroupResource,
    key: KeyName,
    /// Empty except for KMS.
    key_id: String,
}

#[derive(Default)]
struct Tally {
    /// `None` if the file does not list the key for the resource.
    provider: Option<Arc<Provider>>,
    readable: u64,
    unreadable: u64,
    has_outage: bool,
    first_failure: Option<DecryptError>,
}

#[derive(Default)]
struct Tallies(BTreeMap<Group, Tally>);

impl Encryption {
    /// Whether any read since the start had a value that could not be decrypted.
    pub fn has_met_undecryptable(&self) -> bool {
        !self.keyring().failed_resources.lock().is_empty()
    }

    /// Reads all encrypted values of a cluster, and returns the keys that are missing for them. Values after
    /// the revision `started` prove no key, because this server may have written them.
    ///
    /// # Errors
    /// Those of storage.
    pub async fn missing_keys(&self, cluster: ClusterIndex, started: Revision) -> Result<Vec<MissingKey>> {
        let keyring = self.keyring();
        let mut tallies = Tallies::default();

        let mut scan = Scan::new(self, keyring.encrypted_prefixes()).in_cluster(cluster);
        while let Some(page) = scan.next_page().await? {
            for kv in &page.kvs {
                tallies.add(&keyring, kv, started).await;
                consume_budget().await;
            }
        }
        Ok(tallies.missing_keys())
    }

    /// Whether this version of a value can't be decrypted, and no outage of a KMS plugin can be the cause.
    ///
    /// # Errors
    /// Those of storage.
    pub async fn stays_undecryptable(&self, cluster: ClusterIndex, kv: &KeyValue) -> Result<bool> {
        // `kv` has passed the layer, so it lacks the stored bytes.
        let storage = self.clusters.lock().get(cluster.get()).cloned();
        let Some(storage) = storage else { return Ok(false) };
        let response = storage.range(RangeRequest::new(KeyRange::key(kv.key.clone()))).await?;
        let unchanged = response.kvs.first().filter(|now| now.mod_revision == kv.mod_revision);
        let Some(Ok(stored)) = unchanged.map(KeyValue::bytes) else { return Ok(false) };

        let Err(error) = self.decrypt(&kv.key, stored.clone()).await else { return Ok(false) };
        let Cause::Kms(key, failure) = error.cause else { return Ok(true) };

        let keyring = self.keyring();
        let Some(kms) = keyring.plugin_named(&key.name) else { return Ok(false) };
        Ok(kms.is_fault_of_value(&failure).await)
    }
}

impl Tallies {
    async fn add(&mut self, keyring: &Keyring, kv: &KeyValue, started: Revision) {
        let Some(resource) = keyring.resource_of(&kv.key) else { return };
        let Ok(stored) = kv.bytes() else { return };
        if !may_be_an_object(stored) {
            return;
        }

        let transformer = keyring.unmeasured(&resource);
        let provider = transformer.providers.iter().find(|provider| provider.matches(stored));
        let group = match provider {
            Some(provider) => {
                let Some(key_id) = provider.key_id(stored) else { return };
                Group { resource, key: provider.name.clone(), key_id }
            }
            None => Group { resource, key: KeyName::of_stored(stored), key_id: String::new() },
        };

        let tally =
            self.0.entry(group).or_insert_with(|| Tally { provider: provider.cloned(), ..Tally::default() });
        match transformer.decrypt(&kv.key, stored).await {
            Ok(_) if kv.mod_revision > started => {}
            Ok(_) => tally.readable += 1,
            Err(error) => {
                tally.unreadable += 1;
                tally.has_outage |= error.is_outage();
                tally.first_failure.get_or_insert(error);
            }
        }
    }

    fn missing_keys(&self) -> Vec<MissingKey> {
        let mut missing = Vec::new();
        for (group, tally) in &self.0 {
            if let Some(first) = &tally.first_failure
                && !self.is_only_damage(group, tally)
            {
                let resource = group.resource.clone();
                missing.push(MissingKey { resource, values: tally.unreadable, first: first.clone() });
            }
        }
        missing
    }

    fn is_only_damage(&self, group: &Group, tally: &Tally) -> bool {
        let Some(provider) = &tally.provider else { return false };
        if tally.has_outage {
            return false;
        }
        if tally.unreadable <= tally.readable {
            return true;
        }

        // The only object of a resource is compared with those of other resources.
        let proves_key = |(other_group, other): (&Group, &Tally)| {
            let has_same_provider = other.provider.as_ref().is_some_and(|other| other.is_same(provider));
            has_same_provider && other_group.key_id == group.key_id && other.readable > 0
        };
        tally.unreadable == 1 && self.0.iter().any(proves_key)
    }
}

/// False if no key could make an object of these bytes.
fn may_be_an_object(stored: &Bytes) -> bool {
    if is_encrypted(stored) { stored.len() >= ENCRYPTED_OBJECT_MIN } else { looks_like_an_object(stored) }
}
