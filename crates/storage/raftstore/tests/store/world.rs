//! A store with its disks and the log to apply.

use super::model::{Keys, Model};
use crate::fixtures::get_all;
use bytes::Bytes;
use pintle_raftstore::disk::MemoryVolume;
use pintle_raftstore::files::MemoryFiles;
use pintle_raftstore::log::EntryId;
use pintle_raftstore::state_machine::{ApplyError, CommandError};
use pintle_raftstore::store::{EntryContent, MemoryLimits, OpenError, Options, ReadError, Store};
use pintle_testkit::random::Rng;
use pintle_wire::etcdserverpb::RangeRequest;
use std::sync::Arc;
use std::time::Duration;

/// Small limits, so that all cases occur often.
pub(crate) const SMALL: MemoryLimits = MemoryLimits {
    recent_bytes: 3000,
    unwritten_bytes: 20_000,
    cached_bytes: 8000,
    write_after: Duration::from_millis(1),
    write_bytes: 1500,
    shares_values: false,
};

/// A store without consensus.
#[derive(Clone, Debug)]
pub(crate) struct World {
    pub(crate) volume: MemoryVolume,
    pub(crate) files: MemoryFiles,
    pub(crate) log: Vec<(EntryId, EntryContent)>,
    /// The model after each entry.
    pub(crate) models: Vec<Model>,
    /// The last entry that was purged from the log.
    pub(crate) needed: Option<u64>,
    pub(crate) memory_limits: MemoryLimits,
}

impl World {
    pub(crate) fn new() -> World {
        World {
            volume: MemoryVolume::new(),
            files: MemoryFiles::new(),
            log: Vec::new(),
            models: Vec::new(),
            needed: None,
            memory_limits: SMALL,
        }
    }

    pub(crate) fn options(&self) -> Options {
        Options {
            volume: Arc::new(self.volume.clone()),
            snapshots: Arc::new(self.files.clone()),
            memory_limits: self.memory_limits,
        }
    }

    pub(crate) fn open(&self) -> Result<Store, OpenError> {
        let store = Store::open(self.options())?;
        let applied = store.applied().map(|applied| applied.index);
        assert!(applied >= self.needed, "the state ends at {applied:?}, before the log begins");
        Ok(store)
    }

    pub(crate) fn model(&self) -> Model {
        self.models.last().cloned().unwrap_or_else(Model::new)
    }

    /// Adds a command to the log. `change` applies it to the model, and returns its encoding.
    pub(crate) fn log(&mut self, change: impl FnOnce(&mut Model) -> Bytes) {
        let mut model = self.model();
        let command = change(&mut model);
        self.push(model, EntryContent::Command(command));
    }

    fn push(&mut self, model: Model, content: EntryContent) {
        let index = self.log.len() as u64;
        self.log.push((EntryId { term: 1 + index / 50, index }, content));
        self.models.push(model);
    }

    /// Adds random entries.
    pub(crate) fn grow(&mut self, rng: &mut Rng, entries: u64) {
        for _ in 0..entries {
            match rng.below(20) {
                0 => self.push(self.model(), EntryContent::Blank),
                1 => {
                    let membership = Bytes::from(format!("members {}", rng.next_u64()));
                    self.push(self.model(), EntryContent::Membership(membership));
                }
                _ => self.log(|model| model.random_command(rng)),
            }
        }
    }

    /// Adds random entries, and applies them.
    pub(crate) fn advance(&mut self, store: &Store, rng: &mut Rng, entries: u64) {
        self.grow(rng, entries);
        self.catch_up(store, rng).unwrap();
    }

    /// Applies all entries that the store has not applied.
    pub(crate) fn catch_up(&self, store: &Store, rng: &mut Rng) -> Result<(), ApplyError> {
        let mut next = store.applied().map_or(0, |applied| applied.index + 1) as usize;
        while next < self.log.len() {
            let end = (next + 1 + rng.below(8) as usize).min(self.log.len());
            let replies = store.apply(self.log[next..end].to_vec())?;
            assert_eq!(replies.len(), end - next);
            next = end;
        }
        Ok(())
    }

    /// Checks that all readable revisions match the model after the last applied entry.
    pub(crate) fn check(&self, store: &Store, context: &str) {
        let Some(applied) = store.applied() else {
            assert_eq!(store.revision(), 1, "{context}");
            return;
        };

        let model = &self.models[applied.index as usize];
        assert_eq!(store.revision(), model.revision(), "{context}");
        assert_eq!(store.compacted(), model.compacted, "{context}");

        assert_eq!(store.leases(), model.leases.values().copied().collect::<Vec<_>>(), "{context}");
        for id in model.leases.keys() {
            let keys: Vec<Bytes> =
                model.now().values().filter(|kv| kv.lease == *id).map(|kv| kv.key.clone()).collect();
            assert_eq!(store.lease(*id).unwrap().attached(), keys, "{context}");
        }

        let membership = self.log[..=applied.index as usize].iter().rev().find_map(|(entry_id, content)| {
            if let EntryContent::Membership(bytes) = content {
                Some((*entry_id, bytes.clone()))
            } else {
                None
            }
        });
        assert_eq!(store.membership(), membership, "{context}");

        for revision in 1..=model.revision() {
            match everything(store, revision) {
                Ok(keys) => {
                    assert!(revision >= model.compacted, "{context}");
                    assert_eq!(keys, *model.revisions[revision as usize], "{context}, at {revision}");
                }
                Err(ReadError::Rejected(CommandError::Compacted)) => {
                    assert!(revision < model.compacted, "{context}");
                }
                Err(other) => panic!("{context}, at {revision}: {other}"),
            }
        }
    }
}

/// Opens a store whose log has all entries.
pub(crate) fn open_store(options: Options) -> Store {
    Store::open(options).unwrap()
}

/// Returns all keys at a revision. 0 is the current one.
pub(crate) fn everything(store: &Store, revision: u64) -> Result<Keys, ReadError> {
    let request = RangeRequest { revision: revision as i64, ..get_all() };
    Ok(store.range(&request)?.kvs.into_iter().map(|kv| (kv.key.clone(), kv)).collect())
}
