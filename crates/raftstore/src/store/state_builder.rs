//! Builds the state from the records of a state database or a snapshot.

use super::MemoryLimits;
use super::shared::StoreState;
use crate::key_index::{KeyIndex, LeaseRecord, Record, Span};
use crate::records::{Records, StateMetadata};
use crate::state_machine::{Leases, State};
use bytes::Bytes;
use std::sync::Arc;

/// A state that is being built.
#[derive(Debug)]
pub(super) struct StateBuilder {
    state: State,
}

impl StateBuilder {
    pub(super) fn new(memory_limits: &MemoryLimits) -> StateBuilder {
        StateBuilder {
            state: State { index: KeyIndex::new(memory_limits.shares_values), ..State::default() },
        }
    }

    /// Adds the next record. Returns an error if it does not fit the records before.
    pub(super) fn add(&mut self, record: &Record) -> Result<(), String> {
        if self.state.index.push(record).is_some() {
            return Ok(());
        }

        let at = record.version.at;
        Err(format!("the record of revision {}.{} changes a key a second time", at.revision, at.sub))
    }

    /// Completes the state after all records were added.
    pub(super) fn finish(
        mut self,
        metadata: &StateMetadata,
        leases: &[LeaseRecord],
        records: Arc<Records>,
    ) -> StoreState {
        self.state.revision = metadata.revision;
        self.state.compacted = metadata.compacted;
        self.state.cluster_version = metadata.cluster_version;
        self.state.leases = self.leases(leases);

        StoreState {
            state: self.state,
            applied: metadata.applied,
            membership: metadata.membership.clone(),
            records,
        }
    }

    fn leases(&self, granted: &[LeaseRecord]) -> Leases {
        let mut leases = Leases::default();
        for lease in granted {
            leases.grant(*lease);
        }

        // The keys of a lease are not stored with it: each record names its lease.
        let all = Span::From(Bytes::new());
        for found in self.state.index.range(&all, None) {
            if found.version.lease != 0 {
                leases.reattach(&found.key.to_bytes(), 0, found.version.lease);
            }
        }
        leases
    }
}
