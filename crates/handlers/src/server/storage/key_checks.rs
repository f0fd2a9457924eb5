//! Whether the server has the encryption keys of what is stored. A check that has passed never runs again: a
//! value that is written later must not make all servers unready at once.

use pintle_encryption::MissingKey;
use pintle_storage::{ClusterIndex, StorageClusters};
use tokio::sync::watch;

/// State of the check of one storage cluster.
#[derive(Clone, Debug)]
pub enum KeyCheck {
    /// The values have not been read yet.
    Pending,
    /// These keys are missing. The check is repeated.
    Failed(Vec<MissingKey>),
    /// All values can be decrypted, except for damaged ones.
    Passed,
}

impl KeyCheck {
    /// Whether it is [`KeyCheck::Passed`].
    pub fn has_passed(&self) -> bool {
        matches!(self, KeyCheck::Passed)
    }

    /// Outcome for a health check. An error has the reason.
    pub(crate) fn readiness(&self) -> Result<(), String> {
        match self {
            KeyCheck::Pending => Err("the encryption keys are not checked yet".to_owned()),
            KeyCheck::Failed(missing) => Err(missing.first().map(ToString::to_string).unwrap_or_default()),
            KeyCheck::Passed => Ok(()),
        }
    }
}

/// The checks of all storage clusters. As with start hooks, the task that runs one sets it to pending before
/// the first request.
#[derive(Debug)]
pub struct KeyChecks(Vec<watch::Sender<KeyCheck>>);

impl KeyChecks {
    pub(super) fn new(storage: &StorageClusters) -> KeyChecks {
        KeyChecks(storage.indexes().map(|_| watch::Sender::new(KeyCheck::Passed)).collect())
    }

    /// State of the check of a cluster.
    pub fn get(&self, cluster: ClusterIndex) -> KeyCheck {
        self.0[cluster.get()].borrow().clone()
    }

    /// Sets the state of the check of a cluster.
    pub fn set(&self, cluster: ClusterIndex, check: KeyCheck) {
        self.0[cluster.get()].send_replace(check);
    }

    /// Whether a key is known to be missing in any cluster.
    pub fn has_failure(&self) -> bool {
        self.0.iter().any(|check| matches!(*check.borrow(), KeyCheck::Failed(_)))
    }

    /// Waits until the check of a cluster meets a condition.
    pub async fn wait_for(&self, cluster: ClusterIndex, condition: impl FnMut(&KeyCheck) -> bool) {
        self.0[cluster.get()].subscribe().wait_for(condition).await.expect("`self` has the sender");
    }
}
