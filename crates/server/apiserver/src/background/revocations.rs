//! Keeps the newest revocation lists in storage, so that an older file readmits nobody after a restart. The lists
//! carry the signatures of their CAs, which are verified again when they are read.

use pintle_catalog::storage_keys::REVOCATIONS;
use pintle_handlers::Server;
use pintle_retry::{Outage, next_tick};
use pintle_storage::{ClusterIndex, Compare, KeyRange, Op, RangeRequest, Result, Revision, Storage, Txn};
use pintle_tls::ServerTls;
use std::sync::Arc;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(1);

/// Waits until the server knows the stored lists. Until then it must not accept a client.
pub(crate) async fn load(server: &Server, tls: &ServerTls) {
    let mut outage = Outage::default();
    while let Err(error) = recall(server, tls).await {
        if outage.begin() {
            tracing::warn!(%error, "reading the stored revocation lists failed; accepting no client until it succeeds");
        }
        next_tick(INTERVAL).await;
    }
}

/// Stores the lists whenever the file has newer ones.
pub(crate) async fn run(server: Arc<Server>, tls: ServerTls) {
    let mut outage = Outage::default();
    let mut stored = None;

    loop {
        if tls.newest_revocation_lists() != stored {
            match store(&server, &tls).await {
                Ok(lists) => {
                    outage.end();
                    stored = lists;
                }
                Err(error) if outage.begin() => {
                    tracing::warn!(%error, "storing the revocation lists failed; trying again");
                }
                Err(_) => {}
            }
        }
        next_tick(INTERVAL).await;
    }
}

/// Returns the stored lists, and the revision of their key.
async fn recall(server: &Server, tls: &ServerTls) -> Result<(Vec<u8>, Revision)> {
    let response = storage(server).range(RangeRequest::new(KeyRange::key(key(server)))).await?;
    let Some(found) = response.kvs.first() else { return Ok((Vec::new(), Revision::ZERO)) };

    let lists = found.bytes().map(|bytes| bytes.to_vec()).unwrap_or_default();
    tls.recall_revocation_lists(&lists).await;
    Ok((lists, found.mod_revision))
}

/// Returns what storage has afterwards; `None` if another server was faster. That one may have had a newer list.
async fn store(server: &Server, tls: &ServerTls) -> Result<Option<Vec<u8>>> {
    let (stored, revision) = recall(server, tls).await?;
    let newest = tls.newest_revocation_lists().unwrap_or_default();
    if newest == stored {
        return Ok(Some(newest));
    }

    let txn =
        Txn::new().when(Compare::unchanged(key(server), revision)).then(Op::put(key(server), newest.clone()));
    Ok(storage(server).txn(txn).await?.succeeded.then_some(newest))
}

fn key(server: &Server) -> String {
    format!("{}{REVOCATIONS}/clients", server.config.storage_prefix)
}

/// The key belongs to no resource, so it is never encrypted.
fn storage(server: &Server) -> Arc<dyn Storage> {
    let unwrapped = server.storage.encryption.unwrapped(ClusterIndex::MAIN);
    unwrapped.unwrap_or_else(|| Arc::clone(server.storage.clusters.get(ClusterIndex::MAIN)))
}
