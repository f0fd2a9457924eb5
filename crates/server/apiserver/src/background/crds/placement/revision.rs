//! Raises the revision of a storage cluster before a resource that clients know moves there.
//!
//! A client may still have a resourceVersion of the main cluster. If the other cluster reached that number later, the
//! client's watch would resume there, and miss the changes before it. So the fence gets a higher revision than any that
//! the main cluster has given out for the resource, and a watch from before the fence gets 410.

use super::{Obstacle, outage};
use futures_util::{StreamExt, TryStreamExt, stream};
use pintle_catalog::storage_keys::placement_keys::FENCES;
use pintle_handlers::Server;
use pintle_storage::{ClusterIndex, Op, Txn};

/// Least distance between the revisions of the clusters. The main one advances until all servers have seen the move.
const LEAD_MIN: u64 = 1000;
/// A busy main cluster advances faster, so the distance grows by this fraction (1/n) of its revision.
const LEAD_FRACTION: u64 = 100;
/// Revisions by which the main cluster may advance between a raise and the move.
const SPARE: u64 = 100;
/// Most writes that a server spends on raising revisions. Beyond that, an operator has to move the resource.
const WRITES_MAX: u64 = 20_000;
const CONCURRENT_WRITES: usize = 64;

/// Raises revisions, and counts its writes.
#[derive(Default)]
pub(super) struct RevisionRaiser {
    writes: u64,
}

impl RevisionRaiser {
    /// Checks that `cluster` is far enough ahead of the main one.
    pub(super) async fn check(&self, server: &Server, cluster: ClusterIndex) -> Result<(), Obstacle> {
        match missing_revisions(server, cluster).await? {
            0 => Ok(()),
            missing if self.writes + missing <= WRITES_MAX => Err(Obstacle::Behind),
            _ => Err(Obstacle::FarBehind),
        }
    }

    /// Writes to `cluster` until it is far enough ahead. If it is cancelled, the next call continues.
    pub(super) async fn raise(&mut self, server: &Server, cluster: ClusterIndex) -> Result<(), Obstacle> {
        let missing = missing_revisions(server, cluster).await?;
        let count = (missing + SPARE).min(WRITES_MAX.saturating_sub(self.writes));

        // No fence has this key, because their groups contain a dot.
        let key = format!("{}{FENCES}/revision", server.config.storage_prefix);
        let storage = server.storage.clusters.get(cluster);
        let mut writes = stream::iter(0..count)
            .map(|_| storage.txn(Txn::new().then(Op::put(key.clone(), ""))))
            .buffer_unordered(CONCURRENT_WRITES);
        while writes.try_next().await.map_err(outage)?.is_some() {
            self.writes += 1;
        }

        storage.txn(Txn::new().then(Op::delete(key.clone()))).await.map_err(outage)?;
        Ok(())
    }
}

async fn missing_revisions(server: &Server, cluster: ClusterIndex) -> Result<u64, Obstacle> {
    let other = server.storage.clusters.get(cluster).revision().await.map_err(outage)?.get();
    let main = server.storage.clusters.main().revision().await.map_err(outage)?.get();

    let required = main + LEAD_MIN + main / LEAD_FRACTION;
    Ok(required.saturating_sub(other))
}
