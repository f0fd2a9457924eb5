//! Pre-votes that cross on their way. Both members would grant the other's, become candidates, and split the vote. So
//! the one with the lower ID first waits for the response to its own, and rejects the other's if that is a grant.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use tokio::sync::watch;

/// The last pre-vote request of this member to each other one.
#[derive(Debug, Default)]
pub(super) struct PreVotes(Mutex<BTreeMap<u64, watch::Receiver<bool>>>);

impl PreVotes {
    /// Records a request, which is pending until the returned sender is dropped. Send on it whether it was granted.
    pub(super) fn begin(&self, voter: u64) -> watch::Sender<bool> {
        let (sender, receiver) = watch::channel(false);

        let mut requests = self.0.lock();
        requests.retain(|_, request| is_pending(request));
        requests.insert(voter, receiver);
        sender
    }

    /// Whether a request to this voter is pending now, and is then granted. Waits for its response.
    pub(super) async fn is_being_granted_by(&self, voter: u64) -> bool {
        let pending = self.0.lock().get(&voter).cloned().filter(is_pending);
        let Some(mut request) = pending else { return false };

        request.wait_for(|is_granted| *is_granted).await.is_ok()
    }
}

fn is_pending(request: &watch::Receiver<bool>) -> bool {
    request.has_changed().is_ok()
}
