//! Snapshots that a leader must send, because it has purged the entries that a follower lacks.

use super::Nemesis;
use super::disks::within;
use crate::cluster::{Cluster, HEAL_TIMEOUT};
use crate::failure::Failure;
use crate::observations::check_hashes;
use pintle_storage::etcd::Etcd;
use pintle_storage::{Compare, Op, Relation, Storage, Target, Txn};
use rand::RngCore;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Size of a log entry that makes the log grow.
const BALLAST_BYTES: usize = 64 << 10;
/// Delay after a failed write.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// Attempts of a transfer. On a busy machine the leader can change during one.
const ATTEMPTS: usize = 5;

impl Nemesis {
    /// Makes one member send a snapshot to another. Afterwards all members must have the same contents.
    pub(crate) async fn send_snapshot(
        &mut self,
        cluster: &mut Cluster,
        from: usize,
        to: usize,
    ) -> Result<(), Failure> {
        for _ in 0..ATTEMPTS {
            if self.try_send_snapshot(cluster, from, to).await? {
                let revision = cluster.client()?.revision().await.map_err(Failure::Ended)?;
                cluster.heal().await?;
                return check_hashes(cluster, revision, &mut self.statistics.violations).await;
            }
        }
        Err(cluster.unhealthy(format!("m{from} did not lead for long enough to send a snapshot to m{to}")))
    }

    /// Returns whether `from` has led all the time, so that no other member can have sent entries.
    async fn try_send_snapshot(
        &mut self,
        cluster: &mut Cluster,
        from: usize,
        to: usize,
    ) -> Result<bool, Failure> {
        cluster.heal().await?;
        let admin = cluster.admin();

        let leads = async || {
            admin.leadership().await.is_some_and(|leader| leader.index == from)
                || admin.try_move_leader(from).await
        };
        if !within(HEAL_TIMEOUT, leads).await {
            return Err(cluster.unhealthy(format!("m{from} could not be made the leader")));
        }
        let Some(leadership) = admin.leadership().await.filter(|leader| leader.index == from) else {
            return Ok(false);
        };

        self.kill(cluster, to).await?;
        let storage = cluster.client_of(from)?;
        if timeout(HEAL_TIMEOUT, purge_log(&storage, &cluster.members[from].directory())).await.is_err() {
            return Err(cluster.unhealthy(format!("m{from} did not purge its log while m{to} was down")));
        }

        // A member responds to a linearizable read only when it has caught up.
        cluster.heal().await?;
        Ok(admin.leadership().await == Some(leadership))
    }
}

/// Makes the log grow until the member with this data directory has purged its current entries, and later ones.
pub(super) async fn purge_log(storage: &Etcd, directory: &Path) {
    let current = segments(directory).last().copied().unwrap_or_default();

    while segments(directory).first().is_none_or(|oldest| *oldest <= current + 1) {
        grow_log(storage).await;
    }
}

/// Numbers of the log segments in a data directory.
fn segments(directory: &Path) -> BTreeSet<u64> {
    let files = std::fs::read_dir(directory.join("log")).into_iter().flatten().flatten();
    let number = |name: &str| u64::from_str_radix(name.strip_suffix(".log")?, 16).ok();

    files.filter_map(|file| number(file.file_name().to_str()?)).collect()
}

/// Adds a large entry to the log that changes no key, because its condition is false.
pub(super) async fn grow_log(storage: &Etcd) {
    let never = Compare::new("/ballast", Relation::Equal, Target::Version(1));
    // Only half of it can be compressed, so that it fills segments.
    let mut value = vec![0; BALLAST_BYTES];
    rand::rng().fill_bytes(&mut value[..BALLAST_BYTES / 2]);
    let ballast = Txn::new().when(never).then(Op::put("/ballast", value));

    if storage.txn(ballast).await.is_err() {
        sleep(RETRY_INTERVAL).await;
    }
}
