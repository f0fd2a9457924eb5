//! Model of the store: the whole content at every revision, and random commands.

use bytes::Bytes;
use pintle_raftstore::key_index::{Checkpoint, LeaseRecord, Span};
use pintle_testkit::random::Rng;
use pintle_wire::etcdserverpb::request_op::Request;
use pintle_wire::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, PutRequest, RequestOp, TxnRequest,
};
use pintle_wire::mvccpb::KeyValue;
use pintle_wire::pintle::command::command::Command as Body;
use pintle_wire::pintle::command::{CheckpointedLease, Command, LeaseCheckpoint, LeaseRevoke};
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(crate) const KEYS: u64 = 12;

/// All keys at one revision.
pub(crate) type Keys = BTreeMap<Bytes, KeyValue>;

/// The expected content of a store.
#[derive(Clone, Debug)]
pub(crate) struct Model {
    /// Indexed by revision. Revisions below 1 are empty.
    pub(crate) revisions: Vec<Arc<Keys>>,
    pub(crate) compacted: u64,
    pub(crate) leases: BTreeMap<i64, LeaseRecord>,
    checkpoints: u64,
}

/// A change as a watch reports it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ObservedEvent {
    pub(crate) revision: u64,
    pub(crate) key: Bytes,
    /// `None` for a deletion.
    pub(crate) kv: Option<KeyValue>,
    pub(crate) prev: Option<KeyValue>,
}

/// Operation on a key.
#[derive(Clone, Debug)]
enum Step {
    Put(Bytes, Bytes, i64),
    Delete(Bytes, Bytes),
}

impl Model {
    pub(crate) fn new() -> Model {
        Model {
            revisions: vec![Arc::default(), Arc::default()],
            compacted: 0,
            leases: BTreeMap::new(),
            checkpoints: 0,
        }
    }

    pub(crate) fn revision(&self) -> u64 {
        self.revisions.len() as u64 - 1
    }

    pub(crate) fn now(&self) -> &Keys {
        self.revisions.last().unwrap()
    }

    /// Applies a random command to the model and returns its encoding for the store.
    pub(crate) fn random_command(&mut self, rng: &mut Rng) -> Bytes {
        match rng.below(40) {
            0 => self.compact(rng),
            1 | 2 => self.grant(rng.below(6) as i64 + 1, rng.below(100) as i64 + 1),
            3 => self.revoke(rng.below(6) as i64 + 1),
            4 | 5 => self.checkpoint(rng),
            _ => self.write(rng),
        }
    }

    pub(crate) fn put(&mut self, key: Bytes, value: Bytes) -> Bytes {
        self.txn(vec![Step::Put(key, value, 0)])
    }

    pub(crate) fn put_all(&mut self) -> Bytes {
        let steps = (0..KEYS).map(|n| Step::Put(key(n), Bytes::from_static(b"end"), 0));
        self.txn(steps.collect())
    }

    pub(crate) fn delete_all(&mut self) -> Bytes {
        self.txn(vec![Step::Delete(Bytes::from_static(b"k"), Bytes::from_static(b"l"))])
    }

    pub(crate) fn compact_at(&mut self, revision: u64) -> Bytes {
        if revision > self.compacted && revision <= self.revision() {
            self.compacted = revision;
        }
        encode(Body::Compact(CompactionRequest { revision: revision as i64, physical: false }))
    }

    fn compact(&mut self, rng: &mut Rng) -> Bytes {
        let revision = self.revision().saturating_sub(rng.below(12)).max(1);
        self.compact_at(revision)
    }

    fn grant(&mut self, id: i64, ttl: i64) -> Bytes {
        self.leases.entry(id).or_insert(LeaseRecord::new(id, ttl));
        encode(Body::LeaseGrant(LeaseGrantRequest { id, ttl }))
    }

    /// Sets the remaining TTL of some leases, or of one that was renewed meanwhile, which has no effect.
    fn checkpoint(&mut self, rng: &mut Rng) -> Bytes {
        self.checkpoints += 1;
        let number = self.checkpoints;
        let mut leases = Vec::new();
        for (id, lease) in &mut self.leases {
            let previous = lease.checkpoint.map_or(0, |last| last.number);
            let is_outdated = previous == 0 || rng.one_in(4);
            let remaining_millis = if rng.one_in(3) { 0 } else { rng.below(99_000) + 1 };
            let named = if is_outdated { previous + 1_000_000 } else { previous };
            leases.push(CheckpointedLease { id: *id, remaining_millis, previous: named });
            if remaining_millis == 0 || !is_outdated {
                lease.checkpoint = Some(Checkpoint { number, remaining_millis });
            }
        }

        encode(Body::LeaseCheckpoint(LeaseCheckpoint { number, leases }))
    }

    fn revoke(&mut self, id: i64) -> Bytes {
        if self.leases.remove(&id).is_some() && self.now().values().any(|kv| kv.lease == id) {
            let mut keys = Keys::clone(self.now());
            keys.retain(|_, kv| kv.lease != id);
            self.revisions.push(Arc::new(keys));
        }
        encode(Body::LeaseRevoke(LeaseRevoke { id }))
    }

    fn write(&mut self, rng: &mut Rng) -> Bytes {
        let mut steps = Vec::new();
        let mut taken = BTreeSet::new();
        for _ in 0..1 + rng.below(3) {
            let name = key(rng.below(KEYS));
            if !taken.insert(name.clone()) {
                continue;
            }

            if rng.one_in(3) {
                if rng.one_in(8) && taken.len() == 1 {
                    // A further step could change a key of this range again, which a transaction must not.
                    steps.push(Step::Delete(name, Bytes::from_static(b"k07")));
                    break;
                }
                steps.push(Step::Delete(name, Bytes::new()));
            } else {
                let lease = self.leases.keys().nth(rng.below(8) as usize).copied().unwrap_or_default();
                let length = if rng.one_in(60) { 120_000 } else { rng.below(900) };
                steps.push(Step::Put(name, value(rng.next_u64(), length as usize), lease));
            }
        }
        self.txn(steps)
    }

    fn txn(&mut self, steps: Vec<Step>) -> Bytes {
        let revision = self.revision() + 1;
        let mut keys = Keys::clone(self.now());
        let mut changed = false;
        let mut operations = Vec::new();

        for step in steps {
            let request = match step {
                Step::Put(key, value, lease) => {
                    changed = true;
                    let before = keys.get(&key);
                    let kv = KeyValue {
                        key: key.clone(),
                        value: value.clone(),
                        lease,
                        mod_revision: revision as i64,
                        create_revision: before.map_or(revision as i64, |kv| kv.create_revision),
                        version: before.map_or(1, |kv| kv.version + 1),
                    };
                    keys.insert(key.clone(), kv);
                    Request::RequestPut(PutRequest { key, value, lease, ..PutRequest::default() })
                }
                Step::Delete(key, range_end) => {
                    let span = Span::of(&key, &range_end);
                    let before = keys.len();
                    keys.retain(|key, _| !span.contains(key));
                    changed |= keys.len() < before;
                    Request::RequestDeleteRange(DeleteRangeRequest { key, range_end, prev_kv: false })
                }
            };
            operations.push(RequestOp { request: Some(request) });
        }

        if changed {
            self.revisions.push(Arc::new(keys));
        }
        encode(Body::Txn(TxnRequest { success: operations, ..TxnRequest::default() }))
    }

    /// Returns the changes that a watch of `span` reports from revision `from` to `to`, both inclusive.
    pub(crate) fn observed(&self, span: &Span, from: u64, to: u64) -> Vec<ObservedEvent> {
        let mut observed = Vec::new();
        for revision in from.max(2)..=to {
            let before = &self.revisions[revision as usize - 1];
            let after = &self.revisions[revision as usize];
            let keys: BTreeSet<&Bytes> = before.keys().chain(after.keys()).collect();
            for key in keys.into_iter().filter(|key| span.contains(key)) {
                let kv = after.get(key);
                let prev = before.get(key);
                let put = kv.filter(|kv| kv.mod_revision == revision as i64);
                if put.is_some() || (kv.is_none() && prev.is_some()) {
                    observed.push(ObservedEvent {
                        revision,
                        key: key.clone(),
                        kv: kv.cloned(),
                        prev: prev.cloned(),
                    });
                }
            }
        }
        observed
    }
}

pub(crate) fn key(number: u64) -> Bytes {
    Bytes::from(format!("k{number:02}"))
}

fn encode(body: Body) -> Bytes {
    Command { command: Some(body), ..Command::default() }.encode_to_vec().into()
}

/// A value of which nothing, half or all can be compressed.
fn value(seed: u64, length: usize) -> Bytes {
    let random = length * (seed % 3) as usize / 2;
    let mut value = Vec::from(Rng::new(seed).bytes(random));
    value.resize(length, (seed % 251) as u8);
    value.into()
}
