//! Counts stored values by resource and key, and rewrites those that are stale.
//!
//! A rewrite stores the same plain value again, if the key has not changed since it was read. It passes no
//! admission and no conversion, so nothing can reject or alter it.

use crate::encryption::Encryption;
use crate::key_name::KeyName;
use crate::keyring::Keyring;
use crate::scan::{PAGE_SIZE, Scan};
use crate::transformer::Decrypted;
use bytes::Bytes;
use futures_util::future::{join_all, try_join_all};
use pintle_storage::{Compare, Error as StorageError, KeyValue, Op, Storage, Txn};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::task::coop::consume_budget;

/// Most failures of each kind that an inventory describes.
const FAILURES_MAX: usize = 20;

/// Most writes at a time, so that a rewrite leaves room for requests.
const WRITES_MAX: usize = 8;

/// Greatest age of the key ID of a KMS plugin, for the pages after the first.
const KEY_ID_MAX_AGE: Duration = Duration::from_secs(5);

/// State of a stored value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ValueState {
    /// It has the key that new values get.
    Current,
    /// It has another key of the configuration.
    Stale,
    /// It can't be decrypted.
    Unreadable,
    /// Its KMS plugin does not say which key ID is current.
    Unknown,
}

impl ValueState {
    /// Name in tables and metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            ValueState::Current => "current",
            ValueState::Stale => "stale",
            ValueState::Unreadable => "unreadable",
            ValueState::Unknown => "unknown",
        }
    }
}

/// Number of values of one resource with the same key and state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Count {
    /// The resource, as the configuration names it.
    pub resource: String,
    /// The key.
    pub key: KeyName,
    /// The state.
    pub state: ValueState,
    /// The number.
    pub values: u64,
}

/// Values of the resources that the configuration lists, and unreadable values of all others.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Inventory {
    /// Sorted by resource, key and state. A rewrite counts values as it has found them.
    pub counts: Vec<Count>,
    /// Number of rewritten values.
    pub rewritten: u64,
    /// Why the first unreadable values can't be decrypted.
    pub read_failures: Vec<String>,
    /// Why the first stale values can't be rewritten.
    pub write_failures: Vec<String>,
    /// What the counts don't show.
    #[serde(default)]
    pub warnings: Vec<String>,
}

impl Inventory {
    /// Adds the inventory of other keys.
    pub fn merge(&mut self, other: Inventory) {
        for count in other.counts {
            self.add(count);
        }
        add_failures(&mut self.read_failures, other.read_failures);
        add_failures(&mut self.write_failures, other.write_failures);
        add_failures(&mut self.warnings, other.warnings);
        self.rewritten += other.rewritten;
    }

    /// Number of values in a state.
    pub fn total(&self, state: ValueState) -> u64 {
        self.counts.iter().filter(|count| count.state == state).map(|count| count.values).sum()
    }

    fn add(&mut self, count: Count) {
        let group = (&count.resource, &count.key, count.state);
        match self.counts.binary_search_by(|other| (&other.resource, &other.key, other.state).cmp(&group)) {
            Ok(index) => self.counts[index].values += count.values,
            Err(index) => self.counts.insert(index, count),
        }
    }
}

fn add_failures(failures: &mut Vec<String>, more: impl IntoIterator<Item = String>) {
    for failure in more {
        if failures.len() < FAILURES_MAX && !failures.contains(&failure) {
            failures.push(failure);
        }
    }
}

/// Result of one step through all stored values.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct InventoryPage {
    /// Hash of the configuration file in use; empty without one.
    pub config_hash: String,
    /// The values of this page.
    pub inventory: Inventory,
    /// Number of keys in this page.
    pub read: u64,
    /// Number of further keys in the same storage cluster.
    pub remaining: u64,
    /// Token of the next page; `None` after the last.
    #[serde(rename = "continue")]
    pub next: Option<String>,
}

/// What is done with the values of a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScanAction {
    /// They are only counted.
    Count,
    /// Stale ones are rewritten, too.
    Rewrite,
}

/// Why a page failed. It can be repeated.
#[derive(Debug, thiserror::Error)]
pub enum InventoryError {
    /// The token is not that of a page.
    #[error("the continue token is not valid")]
    InvalidToken,
    /// A read or write failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// A stale value, decrypted.
struct Stale<'a> {
    kv: &'a KeyValue,
    value: Bytes,
}

enum Rewrite {
    Done,
    /// The key was written or deleted in the meantime.
    Changed,
    Failed(String),
}

impl Encryption {
    /// Counts the values of all resources that the configuration lists, or that had unreadable ones.
    ///
    /// # Errors
    /// Those of storage.
    pub async fn count(&self) -> Result<Inventory, StorageError> {
        let keyring = self.keyring();

        let mut inventory = Inventory::default();
        let mut scan = Scan::new(self, keyring.encrypted_prefixes());
        while let Some(page) = scan.next_page().await? {
            classify(&keyring, &page.kvs, &mut inventory).await;
        }
        Ok(inventory)
    }

    /// Waits until the result of [`count`](Self::count) is outdated by a reload or a rewrite.
    pub async fn counts_outdated(&self) {
        self.counts_outdated.notified().await;
    }

    /// Handles one page of the values of all resources: the first, or that of `token`.
    ///
    /// # Errors
    /// [`InventoryError`].
    pub async fn scan_page(
        &self,
        action: ScanAction,
        token: Option<&str>,
    ) -> Result<InventoryPage, InventoryError> {
        let keyring = self.keyring();
        let mut scan = Scan::new(self, vec![keyring.storage_prefix.clone()]);
        if let Some(token) = token {
            scan = scan.resume(token).ok_or(InventoryError::InvalidToken)?;
        }

        // The key may have been rotated just before the command, and the last probe can be a minute old.
        let max_age = if token.is_none() { Duration::ZERO } else { KEY_ID_MAX_AGE };
        let probes: Vec<_> = keyring.plugins.iter().map(|kms| kms.refresh(max_age)).collect();
        join_all(probes).await;

        let inventory = Inventory { warnings: plugin_warnings(&keyring), ..Inventory::default() };
        let mut page =
            InventoryPage { config_hash: keyring.hash.clone(), inventory, ..InventoryPage::default() };

        // In batches, because the values of a whole page may not fit into memory.
        while let Some(batch) = scan.next_page().await? {
            let stale = classify(&keyring, &batch.kvs, &mut page.inventory).await;
            if action == ScanAction::Rewrite {
                self.rewrite_all(&*batch.storage, &stale, &mut page.inventory).await?;
            }

            page.read += batch.kvs.len() as u64;
            page.remaining = batch.remaining;
            if page.read >= PAGE_SIZE || page.remaining == 0 {
                break;
            }
            scan.limit_next_page(PAGE_SIZE - page.read);
        }

        page.next = scan.token();
        if action == ScanAction::Rewrite && page.next.is_none() {
            self.counts_outdated.notify_one();
        }
        Ok(page)
    }

    async fn rewrite_all(
        &self,
        storage: &dyn Storage,
        stale: &[Stale<'_>],
        inventory: &mut Inventory,
    ) -> Result<(), StorageError> {
        for batch in stale.chunks(WRITES_MAX) {
            let writes: Vec<_> = batch.iter().map(|stale| self.rewrite(storage, stale)).collect();
            for outcome in try_join_all(writes).await? {
                match outcome {
                    Rewrite::Done => inventory.rewritten += 1,
                    Rewrite::Changed => {}
                    Rewrite::Failed(failure) => add_failures(&mut inventory.write_failures, [failure]),
                }
            }
        }
        Ok(())
    }

    async fn rewrite(&self, storage: &dyn Storage, stale: &Stale<'_>) -> Result<Rewrite, StorageError> {
        let KeyValue { key, mod_revision, lease, .. } = stale.kv;

        // Its seed may still be that of the old key ID.
        if let Some(transformer) = self.keyring().configured(key)
            && let Some(kms) = transformer.providers[0].plugin()
            && kms.health().is_err()
        {
            let name = &kms.settings().name;
            return Ok(Rewrite::Failed(format!(
                "unable to rewrite while the kms provider {name:?} is not healthy"
            )));
        }

        let put = Op::Put { key: key.clone(), value: stale.value.clone(), lease: *lease };
        let txn = Txn::new().when(Compare::unchanged(key.clone(), *mod_revision)).then(put);

        match storage.txn(self.encrypt_txn(txn)?).await {
            Ok(response) if response.succeeded => Ok(Rewrite::Done),
            Ok(_) | Err(StorageError::LeaseNotFound) => Ok(Rewrite::Changed),
            // It would fail each time, and the keys after it would never be reached.
            Err(error @ StorageError::TooLarge) => {
                Ok(Rewrite::Failed(format!("unable to rewrite {}: {error}", String::from_utf8_lossy(key))))
            }
            Err(error) => Err(error),
        }
    }
}

/// Adds values to `inventory`, and returns the stale ones.
async fn classify<'a>(keyring: &Keyring, kvs: &'a [KeyValue], inventory: &mut Inventory) -> Vec<Stale<'a>> {
    let mut stale = Vec::new();
    for kv in kvs {
        consume_budget().await;
        let Some(resource) = keyring.resource_of(&kv.key) else { continue };
        let Ok(stored) = kv.bytes() else { continue };

        let decrypted = keyring.unmeasured(&resource).decrypt(&kv.key, stored).await;
        let (key, state) = match decrypted {
            Ok(_) if !keyring.lists(&resource) => continue,
            Ok(decrypted) => {
                let state = state_of(&decrypted, stored);
                if state == ValueState::Stale {
                    stale.push(Stale { kv, value: decrypted.value.clone() });
                }
                (decrypted.key(), state)
            }
            Err(error) => {
                add_failures(&mut inventory.read_failures, [error.to_string()]);
                (error.key(), ValueState::Unreadable)
            }
        };
        inventory.add(Count { resource: resource.to_string(), key, state, values: 1 });
    }
    stale
}

/// A value of a KMS provider is only current if the plugin says so.
fn state_of(decrypted: &Decrypted, stored: &Bytes) -> ValueState {
    if decrypted.stale {
        return ValueState::Stale;
    }
    let Some(kms) = decrypted.provider.plugin() else { return ValueState::Current };

    match kms.reported_key_id() {
        None => ValueState::Unknown,
        reported if reported == decrypted.provider.key_id(stored) => ValueState::Current,
        Some(_) => ValueState::Stale,
    }
}

fn plugin_warnings(keyring: &Keyring) -> Vec<String> {
    let mut warnings = Vec::new();
    for kms in &keyring.plugins {
        if let Err(reason) = kms.health() {
            warnings.push(reason);
        }
        if kms.is_rotating() {
            warnings.push(format!(
                "the kms provider {:?} has a new key ID, and other API servers may write with the old one for 3 \
                 minutes; rewrite again after that, before you disable the old key",
                kms.settings().name
            ));
        }
    }
    warnings
}
