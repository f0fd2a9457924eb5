//! Storage health check. Runs at an interval, so that requests to `/healthz` and `/readyz` don't cause
//! storage requests.

use futures_util::future::join_all;
use pintle_handlers::{Server, StorageHealth};
use pintle_retry::{Outage, OutageChange, next_tick, tick_after};
use pintle_storage::{ClusterIndex, Error, Storage};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Checks each storage cluster, and that the changes of roles arrive, at each interval.
pub(super) async fn run(server: Arc<Server>) {
    let reads = server.storage.clusters.indexes().map(|cluster| check_reads(&server, cluster));
    tokio::join!(join_all(reads), check_watches(&server));
}

async fn check_watches(server: &Server) {
    loop {
        server.access.rbac.check_freshness().await;
        next_tick(CHECK_INTERVAL).await;
    }
}

async fn check_reads(server: &Server, cluster: ClusterIndex) {
    let health_timeout = server.config.storage_health_timeout;
    let ready_timeout = server.config.storage_ready_timeout;
    let mut outage = Outage::default();

    loop {
        // A check that has timed out is followed by the next one at once, so that the return of storage shows without a delay.
        let next_check = tick_after(Instant::now(), CHECK_INTERVAL);
        let storage = server.storage.clusters.get(cluster);
        let outcome = check(&**storage, health_timeout.max(ready_timeout)).await;
        let health = verdict(&outcome, health_timeout);
        // Only readiness fails for this reason. A restart could destroy the last copy of the data.
        let readiness = storage.write_refusal().map_or_else(|| verdict(&outcome, ready_timeout), Err);
        server.storage.set_health(cluster, StorageHealth { health, readiness });

        match outage.record(&outcome) {
            Some(OutageChange::Began(error)) if !server.storage.clusters.has_built_in_resources(cluster) => {
                tracing::warn!(%cluster, %error, "storage health check failed; only custom resources are affected");
            }
            Some(OutageChange::Began(error)) => {
                tracing::warn!(
                    %cluster,
                    %error,
                    "storage health check failed; the server is not ready until it succeeds"
                );
            }
            Some(OutageChange::Ended(after)) => {
                tracing::info!(%cluster, ?after, "storage health check succeeded again");
            }
            None => {}
        }

        sleep_until(next_check).await;
    }
}

/// Result of a check with the timeout `timeout`, as text for operators.
///
/// Upstream: factory.etcd3ProberMonitor.Probe
fn verdict(outcome: &Result<Duration, HealthError>, timeout: Duration) -> Result<(), String> {
    match outcome {
        Ok(took) if *took <= timeout => Ok(()),
        Ok(_) | Err(HealthError::Timeout(_)) => {
            Err("error getting data from etcd: context deadline exceeded".to_owned())
        }
        Err(HealthError::Failed(error)) => Err(format!("error getting data from etcd: {error}")),
    }
}

#[derive(Debug, thiserror::Error)]
enum HealthError {
    #[error("{0}")]
    Failed(#[from] Error),
    #[error("no response within {0:?}")]
    Timeout(Duration),
}

/// Duration of a read that needs a quorum.
async fn check(storage: &dyn Storage, timeout: Duration) -> Result<Duration, HealthError> {
    let started = Instant::now();
    let response =
        tokio::time::timeout(timeout, storage.revision()).await.map_err(|_| HealthError::Timeout(timeout))?;
    response?;
    Ok(started.elapsed())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_depends_on_the_timeout_of_the_check() {
        let second = Duration::from_secs(1);
        let late = Err("error getting data from etcd: context deadline exceeded".to_owned());

        assert_eq!(verdict(&Ok(second), second), Ok(()));
        assert_eq!(verdict(&Ok(2 * second), second), late);
        assert_eq!(verdict(&Err(HealthError::Timeout(second)), second), late);

        let failed = Err("error getting data from etcd: etcdserver: no leader".to_owned());
        assert_eq!(verdict(&Err(HealthError::Failed(Error::LeaderLost)), second), failed);
    }
}
