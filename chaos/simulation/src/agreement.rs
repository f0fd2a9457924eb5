//! Invariants across all nodes: one leader per term, and the same state after each log entry.

use crate::network::Address;
use pintle_raftstore::key_index::LeaseRecord;
use pintle_raftstore::node::Node;
use pintle_raftstore::state_machine::auth::Rights;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Observed leaders and states.
#[derive(Debug, Default)]
pub(crate) struct Agreement {
    leaders: BTreeMap<u64, u64>,
    applied: BTreeMap<u64, State>,
    /// Last applied index of each member, to skip unchanged ones.
    last: BTreeMap<Address, u64>,
    is_disabled: bool,
}

/// State after a log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
struct State {
    term: u64,
    revision: u64,
    compacted: u64,
    hash: Option<u32>,
    leases: Vec<LeaseRecord>,
    rights: Arc<Rights>,
}

impl Agreement {
    /// Checks nothing. This is for a cluster whose disks have gone back in time.
    pub(crate) fn disabled() -> Agreement {
        Agreement { is_disabled: true, ..Agreement::default() }
    }

    /// Compares a member with the others. Returns a violation, if any. With `hash`, the contents are compared as well,
    /// which is slower.
    pub(crate) fn check(&mut self, address: Address, node: &Node, hash: bool) -> Option<String> {
        if self.is_disabled {
            return None;
        }

        let leadership = node.leadership();
        let id = node.identity().member;
        if leadership.is_leader {
            let known = *self.leaders.entry(leadership.term).or_insert(id);
            if known != id {
                return Some(format!("two leaders in term {}: {known:x} and {id:x}", leadership.term));
            }
        }

        let store = node.store();
        let applied = store.applied()?;
        let last_index = self.last.insert(address, applied.index);
        if last_index == Some(applied.index) && !hash {
            return None;
        }

        let state = State {
            term: applied.term,
            revision: store.revision(),
            compacted: store.compacted(),
            hash: if hash { node.hash_kv(0).ok().map(|hash| hash.hash) } else { None },
            leases: store.leases(),
            rights: node.rights(),
        };
        let known = self.applied.entry(applied.index).or_insert_with(|| state.clone());
        let has_same_state = State { hash: known.hash, ..state.clone() } == *known;
        let hashes_differ = known.hash.is_some() && state.hash.is_some() && known.hash != state.hash;
        if !has_same_state || hashes_differ {
            let index = applied.index;
            return Some(format!(
                "after entry {index} node {address} has {state:?}, another node had {known:?}"
            ));
        }

        known.hash = known.hash.or(state.hash);
        None
    }

    /// Must be called when a member gets another disk or process.
    pub(crate) fn forget(&mut self, address: Address) {
        self.last.remove(&address);
    }
}
