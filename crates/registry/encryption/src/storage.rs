//! The layer around a storage cluster. No read fails because of a value: one that can't be decrypted becomes
//! [`Payload::Undecryptable`], so that all others in the same list or watch are still served.

use crate::encryption::Encryption;
use crate::error::EncryptError;
use crate::keyring::Keyring;
use crate::provider::is_encrypted;
use futures_util::{StreamExt, TryStreamExt};
use pintle_storage::{
    Error, Event, KeyRange, KeyValue, Lease, LeaseId, LeaseTimeToLive, MemberStatus, Op, OpResponse, Payload,
    RangeRequest, RangeResponse, Reason, Result, Revision, ScanStream, Status, Storage, StorageFuture, Txn,
    TxnResponse, WatchRequest, WatchStream, WatchUpdate,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::task::coop::consume_budget;

/// Number of values that one task decrypts. Longer lists use all cores.
const VALUES_PER_TASK: usize = 256;

pub(crate) struct EncryptedStorage {
    inner: Arc<dyn Storage>,
    encryption: Arc<Encryption>,
}

impl EncryptedStorage {
    pub(crate) fn new(inner: Arc<dyn Storage>, encryption: Arc<Encryption>) -> EncryptedStorage {
        EncryptedStorage { inner, encryption }
    }
}

impl Encryption {
    /// Encrypts the values of all puts.
    pub(crate) fn encrypt_txn(&self, mut txn: Txn) -> Result<Txn> {
        match self.encrypt_puts(&self.keyring.read(), &mut txn) {
            Ok(()) => Ok(txn),
            Err(error) => Err(Error::NotApplied(Reason::Unavailable(error.to_string().into()))),
        }
    }

    fn encrypt_puts(&self, keyring: &Keyring, txn: &mut Txn) -> std::result::Result<(), EncryptError> {
        for op in txn.success.iter_mut().chain(&mut txn.failure) {
            match op {
                Op::Put { key, value, .. } => match keyring.configured(key) {
                    Some(transformer) => *value = transformer.encrypt(key, value)?,
                    None => self.record_plain_write(keyring, key),
                },
                Op::Txn(nested) => self.encrypt_puts(keyring, nested)?,
                Op::Delete { .. } | Op::Range(_) => {}
            }
        }
        Ok(())
    }

    fn record_plain_write(&self, keyring: &Keyring, key: &[u8]) {
        let has_file = !keyring.hash.is_empty();
        if has_file && let Some(resource) = keyring.resource_of(key) {
            self.plain_writes.record(resource);
        }
    }
}

async fn decrypt(keyring: &Keyring, kv: &mut KeyValue) {
    // A read of keys alone has empty values.
    let Some(stored) = kv.bytes().ok().filter(|stored| !stored.is_empty()) else { return };
    let transformer = match keyring.configured(&kv.key) {
        Some(transformer) => transformer,
        None if is_encrypted(stored) => keyring.plain(),
        None => return,
    };

    match transformer.decrypt(&kv.key, stored).await {
        Ok(decrypted) => {
            kv.stale = decrypted.stale;
            kv.payload = Payload::Bytes(decrypted.value);
        }
        Err(error) => {
            if let Some(resource) = keyring.resource_of(&kv.key) {
                keyring.failed_resources.lock().insert(resource);
            }
            kv.payload = Payload::Undecryptable(error.to_string().into());
        }
    }
    consume_budget().await;
}

async fn decrypt_in_order(keyring: Arc<Keyring>, mut kvs: Vec<KeyValue>) -> Vec<KeyValue> {
    for kv in &mut kvs {
        decrypt(&keyring, kv).await;
    }
    kvs
}

async fn decrypt_list(keyring: Arc<Keyring>, mut kvs: Vec<KeyValue>) -> Result<Vec<KeyValue>> {
    let count = kvs.len();
    if count <= VALUES_PER_TASK || !kvs.iter().any(|kv| kv.bytes().is_ok_and(|stored| is_encrypted(stored))) {
        return Ok(decrypt_in_order(keyring, kvs).await);
    }

    let mut tasks = JoinSet::new();
    while !kvs.is_empty() {
        let start = kvs.len().saturating_sub(VALUES_PER_TASK);
        let part = decrypt_in_order(Arc::clone(&keyring), kvs.split_off(start));
        tasks.spawn(async move { (start, part.await) });
    }

    let mut parts = Vec::new();
    while let Some(part) = tasks.join_next().await {
        parts.push(part.map_err(|error| Error::NotApplied(Reason::Unavailable(error.to_string().into())))?);
    }
    parts.sort_unstable_by_key(|(start, _)| *start);
    kvs.extend(parts.into_iter().flat_map(|(_, part)| part));
    Ok(kvs)
}

async fn decrypt_update(keyring: Arc<Keyring>, mut update: WatchUpdate) -> Result<WatchUpdate> {
    let WatchUpdate::Events(events) = &mut update else { return Ok(update) };
    for event in events {
        if let Event::Put { kv, .. } = event {
            decrypt(&keyring, kv).await;
        }
        if let Event::Put { prev: Some(prev), .. } | Event::Delete { prev: Some(prev), .. } = event {
            decrypt(&keyring, prev).await;
        }
    }
    Ok(update)
}

/// Adds the values that the operations of a transaction have read to `found`.
fn find_values<'a>(responses: &'a mut [OpResponse], found: &mut Vec<&'a mut KeyValue>) {
    for response in responses {
        match response {
            OpResponse::Range(range) => found.extend(range.kvs.iter_mut()),
            OpResponse::Txn { responses, .. } => find_values(responses, found),
            OpResponse::Put | OpResponse::Delete { .. } => {}
        }
    }
}

impl Storage for EncryptedStorage {
    fn range(&self, request: RangeRequest) -> StorageFuture<'_, RangeResponse> {
        Box::pin(async move {
            let response = self.inner.range(request).await?;
            let kvs = decrypt_list(self.encryption.keyring(), response.kvs).await?;
            Ok(RangeResponse { kvs, ..response })
        })
    }

    fn scan(&self, range: KeyRange, revision: Revision) -> StorageFuture<'_, Option<ScanStream>> {
        Box::pin(async move {
            let Some(parts) = self.inner.scan(range, revision).await? else { return Ok(None) };
            let encryption = Arc::clone(&self.encryption);
            Ok(Some(parts.and_then(move |kvs| decrypt_list(encryption.keyring(), kvs)).boxed()))
        })
    }

    fn txn(&self, txn: Txn) -> StorageFuture<'_, TxnResponse> {
        Box::pin(async move {
            let txn = self.encryption.encrypt_txn(txn)?;
            let mut response = self.inner.txn(txn).await?;

            let mut read = Vec::new();
            find_values(&mut response.responses, &mut read);
            for kv in read {
                decrypt(&self.encryption.keyring(), kv).await;
            }
            Ok(response)
        })
    }

    fn watch(&self, request: WatchRequest) -> StorageFuture<'_, WatchStream> {
        Box::pin(async move {
            let updates = self.inner.watch(request).await?;
            let encryption = Arc::clone(&self.encryption);
            Ok(updates.and_then(move |update| decrypt_update(encryption.keyring(), update)).boxed())
        })
    }

    fn request_progress(&self) -> StorageFuture<'_, ()> {
        self.inner.request_progress()
    }

    fn reports_progress(&self) -> bool {
        self.inner.reports_progress()
    }

    fn revision(&self) -> StorageFuture<'_, Revision> {
        self.inner.revision()
    }

    fn write_refusal(&self) -> Option<String> {
        self.inner.write_refusal()
    }

    fn revision_now(&self) -> Option<Revision> {
        self.inner.revision_now()
    }

    fn compact(&self, revision: Revision) -> StorageFuture<'_, Revision> {
        self.inner.compact(revision)
    }

    fn lease_grant(&self, ttl: Duration, id: Option<LeaseId>) -> StorageFuture<'_, Lease> {
        self.inner.lease_grant(ttl, id)
    }

    fn lease_revoke(&self, id: LeaseId) -> StorageFuture<'_, Revision> {
        self.inner.lease_revoke(id)
    }

    fn lease_keep_alive(&self, id: LeaseId) -> StorageFuture<'_, Lease> {
        self.inner.lease_keep_alive(id)
    }

    fn lease_time_to_live(&self, id: LeaseId, keys: bool) -> StorageFuture<'_, LeaseTimeToLive> {
        self.inner.lease_time_to_live(id, keys)
    }

    fn status(&self) -> StorageFuture<'_, Status> {
        self.inner.status()
    }

    fn members(&self) -> StorageFuture<'_, Vec<MemberStatus>> {
        self.inner.members()
    }
}
