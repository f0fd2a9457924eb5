//! Whether each storage cluster has the data that this server expects. Unknown is not empty: an empty list makes kubelets
//! stop their Pods, and the garbage collector delete dependents.

use pintle_storage::{ClusterIndex, Error, Reason, StorageClusters};
use std::sync::Arc;
use tokio::sync::watch;

/// State of the check of one storage cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DataCheck {
    /// The first attempt runs.
    Pending,
    /// No attempt has got a response yet. The last one has failed with this error.
    Unreachable(Error),
    /// The data is not the expected one. The text says why, and what to do.
    Refused(Arc<str>),
    /// The server may use the cluster.
    Passed,
}

/// The checks of all storage clusters. While any of them refuses, the server serves no object and writes nothing. It still
/// reads, so that it can authorize probes and tell clients the reason.
#[derive(Debug)]
pub struct DataChecks(Vec<watch::Sender<DataCheck>>);

impl DataChecks {
    /// All clusters start in the same state.
    pub fn new(clusters: &StorageClusters, state: &DataCheck) -> DataChecks {
        DataChecks(clusters.indexes().map(|_| watch::Sender::new(state.clone())).collect())
    }

    /// State of the check of a cluster.
    pub fn get(&self, cluster: ClusterIndex) -> DataCheck {
        self.0[cluster.get()].borrow().clone()
    }

    /// Publishes the outcome of an attempt. Returns the earlier state.
    pub fn set(&self, cluster: ClusterIndex, state: DataCheck) -> DataCheck {
        self.0[cluster.get()].send_replace(state)
    }

    /// Why the server serves no object.
    pub fn refusal(&self) -> Option<Arc<str>> {
        self.0.iter().find_map(|check| match &*check.borrow() {
            DataCheck::Refused(reason) => Some(Arc::clone(reason)),
            _ => None,
        })
    }

    /// Whether a request to the cluster has to call [`allow_read`](Self::allow_read) first.
    pub fn is_undecided(&self, cluster: ClusterIndex) -> bool {
        matches!(*self.0[cluster.get()].borrow(), DataCheck::Pending | DataCheck::Unreachable(_))
    }

    /// Waits for the next attempt, unless the check has had an outcome. So a request waits for storage about as long as it
    /// would without the check.
    ///
    /// # Errors
    /// That of the attempt.
    pub async fn allow_read(&self, cluster: ClusterIndex) -> Result<(), Error> {
        let mut attempts = self.0[cluster.get()].subscribe();
        if self.is_undecided(cluster) {
            attempts.changed().await.expect("`self` has the sender");
        }

        match self.get(cluster) {
            DataCheck::Unreachable(error) => Err(error),
            DataCheck::Refused(_) | DataCheck::Passed => Ok(()),
            DataCheck::Pending => unreachable!("no attempt ends with this state"),
        }
    }

    /// Like [`allow_read`](Self::allow_read).
    ///
    /// # Errors
    /// Also the [refusal](Self::refusal) of any cluster.
    pub async fn allow_write(&self, cluster: ClusterIndex) -> Result<(), Error> {
        self.allow_read(cluster).await?;
        match self.refusal() {
            Some(reason) => Err(Error::NotApplied(Reason::Unavailable((*reason).into()))),
            None => Ok(()),
        }
    }
}
