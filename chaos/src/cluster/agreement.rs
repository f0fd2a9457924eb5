//! Checks of the members themselves, which no client could make.

use super::Cluster;
use crate::failure::Failure;
use crate::nemesis::Statistics;
use pintle_storage::Revision;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for members to converge after the last write.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(30);

/// A member must not lose log entries that it has acknowledged, unless a fault has removed them. A leader detects
/// and logs this.
pub(crate) fn check_reversions(cluster: &Cluster, statistics: &mut Statistics) {
    let times = cluster.reversions().saturating_sub(statistics.explained_reversions);
    if times > 0 {
        let violation = format!("leaders logged {times} times that a member lost acknowledged log entries");
        statistics.violations.push(violation);
    }
}

/// Checks that all members have the same contents at the last revision.
pub(crate) async fn check_hashes(
    cluster: &Cluster,
    last: Revision,
    violations: &mut Vec<String>,
) -> Result<(), Failure> {
    let admin = cluster.admin();
    let deadline = Instant::now() + CONVERGENCE_TIMEOUT;

    loop {
        let mut hashes = Vec::new();
        for index in 0..cluster.len() {
            hashes.push(admin.hash(index, last.get()).await?);
        }

        if hashes.windows(2).all(|pair| pair[0] == pair[1]) {
            return Ok(());
        }

        // A member that has not finished a compaction has another hash.
        if Instant::now() > deadline {
            violations.push(format!("members have different contents at {last:?}: {hashes:x?}"));
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}
