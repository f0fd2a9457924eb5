//! Leases in the replicated state. Their deadlines are known only to the leader.

use super::Store;
use crate::state_machine::GrantedLease;

impl Store {
    /// Returns a lease without its keys.
    pub fn granted(&self, id: i64) -> Option<GrantedLease> {
        self.shared.state.read().state.leases.granted(id)
    }

    /// Number of leases.
    pub fn lease_count(&self) -> usize {
        self.shared.state.read().state.leases.count()
    }

    /// Returns all leases without their keys, ordered by ID.
    pub fn all_granted(&self) -> Vec<GrantedLease> {
        self.shared.state.read().state.leases.all_granted().collect()
    }
}
