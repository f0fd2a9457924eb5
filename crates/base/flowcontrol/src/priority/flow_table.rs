//! One [`Flow`] for each FlowSchema and distinguisher that is in use, or was used lately.

use crate::Flow;
use foldhash::HashMap;
use foldhash::fast::FixedState;
use parking_lot::Mutex;
use std::hash::BuildHasher;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Bytes of a distinguisher that count. A namespace comes from the URL, and may be of any length.
const DISTINGUISHER_MAX: usize = 256;
/// Time after which a flow that nothing refers to may be forgotten.
const IDLE_MAX: Duration = Duration::from_secs(300);
/// Number of flows in a shard from which idle ones are looked for.
const SWEEP_MIN: usize = 32;
/// Number of flows in a shard from which all that nothing refers to are forgotten.
const SHARD_MAX: usize = 1024;

#[derive(Debug, Default)]
pub(super) struct FlowTable(Shards<Mutex<Shard>>);

/// What identifies a flow.
#[derive(Clone, Copy, Debug)]
pub(super) struct FlowKey<'a> {
    pub(super) schema: &'a str,
    pub(super) level: &'a str,
    pub(super) distinguisher: &'a str,
    pub(super) is_exempt: bool,
}

#[derive(Debug, Default)]
struct Shard {
    /// By distinguisher. One has a flow in few FlowSchemas.
    flows: HashMap<String, Vec<Entry>>,
    count: usize,
    /// Twice the count after the last sweep, so that a sweep costs a constant for each new flow.
    next_sweep: usize,
}

#[derive(Debug)]
struct Entry {
    flow: Arc<Flow>,
    last_used: Instant,
}

impl FlowTable {
    /// The flow with this key, whose level has `shares`.
    pub(super) fn get(&self, key: FlowKey<'_>, shares: u32, now: Instant) -> Arc<Flow> {
        let FlowKey { schema, level, distinguisher, is_exempt } = key;
        let distinguisher = &distinguisher[..distinguisher.floor_char_boundary(DISTINGUISHER_MAX)];
        let has_key =
            |flow: &Flow| flow.schema == schema && flow.level == level && flow.is_exempt == is_exempt;

        // All flows without a distinguisher would share one lock otherwise.
        let shard_name = if distinguisher.is_empty() { schema } else { distinguisher };
        let mut shard = self.0.of(shard_name).lock();
        let mut entries = shard.flows.get_mut(distinguisher).into_iter().flatten();
        if let Some(entry) = entries.find(|entry| has_key(&entry.flow)) {
            entry.last_used = now;
            entry.flow.set_shares(shares);
            return Arc::clone(&entry.flow);
        }

        let flow = Arc::new(Flow::new(schema, level, distinguisher, is_exempt, shares));
        shard.insert(Entry { flow: Arc::clone(&flow), last_used: now });
        flow
    }

    /// All flows, in no order.
    pub(super) fn all(&self) -> Vec<Arc<Flow>> {
        let mut flows = Vec::new();
        for shard in self.0.iter() {
            flows.extend(shard.lock().flows.values().flatten().map(|entry| Arc::clone(&entry.flow)));
        }
        flows
    }
}

impl Shard {
    fn insert(&mut self, entry: Entry) {
        if self.count >= self.next_sweep.max(SWEEP_MIN) {
            self.sweep(entry.last_used);
        }

        self.flows.entry(entry.flow.distinguisher.clone()).or_default().push(entry);
        self.count += 1;
    }

    fn sweep(&mut self, now: Instant) {
        let idle_max = if self.count >= SHARD_MAX { Duration::ZERO } else { IDLE_MAX };
        self.flows.retain(|_, entries| {
            entries.retain(|entry| Arc::strong_count(&entry.flow) > 1 || now - entry.last_used < idle_max);
            !entries.is_empty()
        });

        self.count = self.flows.values().map(Vec::len).sum();
        self.next_sweep = 2 * self.count;
    }
}

const SHARDS: usize = 16;

/// Several values of one type, of which a name chooses one, so that different clients take different locks.
#[derive(Debug, Default)]
pub(super) struct Shards<T>(Box<[Padded<T>; SHARDS]>);

/// A cache line of its own.
#[derive(Debug, Default)]
#[repr(align(64))]
struct Padded<T>(T);

impl<T> Shards<T> {
    /// The shard of a name. It is the same in each run, which simulations need.
    pub(super) fn of(&self, name: &str) -> &T {
        &self.0[FixedState::default().hash_one(name) as usize % SHARDS].0
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.iter().map(|padded| &padded.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(distinguisher: &str) -> FlowKey<'_> {
        FlowKey { schema: "schema", level: "level", distinguisher, is_exempt: false }
    }

    #[test]
    fn table_is_bounded_and_keeps_the_flows_in_use() {
        let table = FlowTable::default();
        let now = Instant::now();
        let in_use = table.get(key("ann"), 1, now);
        for number in 0..3 * SHARDS * SHARD_MAX {
            table.get(key(&number.to_string()), 1, now);
        }

        assert!(table.all().len() <= SHARDS * SHARD_MAX);
        assert!(Arc::ptr_eq(&in_use, &table.get(key("ann"), 7, now)));
        assert_eq!(in_use.shares(), 7);
    }

    #[test]
    fn long_distinguishers_are_cut() {
        let flow = FlowTable::default().get(key(&"€".repeat(1000)), 1, Instant::now());
        assert_eq!(flow.distinguisher.len(), 255);
    }
}
