//! Index of keys by their labels. Persistent, like the map that it belongs to.
//!
//! A label is indexed once a second list selects by it, so that writes and memory pay only for labels that are asked for
//! again. The first list visits all objects, which costs less than to index them.
//! The index has hashes of values: it finds all matching objects, and the reader's filter rejects any others.

use std::hash::BuildHasher;
use std::hint::black_box;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use foldhash::fast::FixedState;
use imbl::OrdSet;
use pintle_meta::Str;
use pintle_storage::KeyRange;

use super::entry_map::merged;
use crate::entry::Entry;
use crate::filter::{LabelHint, RequiredLabel};

/// Most labels of a resource that are indexed. A label counts once for each [`Question`].
const LABELS_MAX: usize = 16;

/// Lookups after which a label that none of them has used makes room for another.
const IDLE_LOOKUPS: u64 = 10_000;

/// Most values that are looked up one by one. For more, all objects with the label are read.
const VALUES_MAX: usize = 64;

/// Most keys that are counted to find the requirement that the fewest objects meet.
const COUNTED_MAX: usize = 1024;

/// Most objects that are indexed at a time, however small they are.
const STEP_OBJECTS: usize = 192;

/// Stands for a label that only objects without any labels have. No real one has this name.
const UNLABELED: &str = "";

type Key = Arc<[u8]>;

/// Keys by the values of some labels.
#[derive(Clone, Debug, Default)]
pub(super) struct LabelIndex {
    labels: Vec<IndexedLabel>,
    /// Insertions and removals by changes of objects.
    writes: usize,
}

#[derive(Clone, Debug)]
struct IndexedLabel {
    name: Str,
    question: Question,
    keys: OrdSet<(ValueHash, Key)>,
    progress: Progress,
    /// Number of the first lookup that asked for it.
    first_lookup: u64,
    /// Number of the last lookup that asked for it. Shared by all copies of the map.
    last_lookup: Arc<AtomicU64>,
}

/// How many of the objects are in the index of a label.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Progress {
    /// The index is empty, and changes of objects leave it so.
    NotStarted,
    /// Objects may be missing from this key on.
    MissingFrom(Key),
    Complete,
}

/// What the index of a label can answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Question {
    /// Which objects have a certain value, as for `app=web`.
    Value,
    /// Which objects have the label, as for `app`. They are all under [`ValueHash::ANY`].
    Presence,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ValueHash(u64);

impl ValueHash {
    const ANY: ValueHash = ValueHash(0);

    fn of(value: &str) -> ValueHash {
        ValueHash(FixedState::default().hash_one(value))
    }
}

/// Counts from which the memory of a checkpoint is estimated.
#[derive(Clone, Copy, Debug)]
pub(super) struct LabelIndexStats {
    pub(super) keys: usize,
    pub(super) writes: usize,
}

/// Parts of an index that together have all objects that a selector can match.
#[derive(Clone, Debug)]
pub(crate) struct LabelLookup(Vec<Part>);

/// The keys under one value of one label.
#[derive(Clone, Copy, Debug)]
struct Part {
    label: usize,
    value: ValueHash,
}

impl LabelIndex {
    /// Updates the index after the entry of a key has changed.
    pub(super) fn replace(&mut self, before: Option<&Entry>, after: Option<&Entry>) {
        for label in &mut self.labels {
            if label.progress == Progress::NotStarted {
                continue;
            }

            let old = before.and_then(|entry| label.value_of(entry));
            let new = after.and_then(|entry| label.value_of(entry));
            if old == new {
                continue;
            }

            if let Some((value, entry)) = old.zip(before) {
                label.keys.remove(&(value, Arc::clone(entry.shared_key())));
                self.writes += 1;
            }
            if let Some((value, entry)) = new.zip(after) {
                label.keys.insert((value, Arc::clone(entry.shared_key())));
                self.writes += 1;
            }
        }
    }

    /// Notes that lookup `number` asks for the labels of `hint`. Returns whether any of them can be added or completed.
    pub(super) fn note_lookup(&self, hint: &LabelHint, number: u64) -> bool {
        let mut is_absent = false;
        let mut is_incomplete = false;
        for (name, question) in questions(hint) {
            match self.find(name, question) {
                Some((_, label)) => {
                    label.last_lookup.fetch_max(number, Ordering::Relaxed);
                    if label.progress != Progress::Complete {
                        is_incomplete = true;
                    }
                }
                None => is_absent = true,
            }
        }

        let has_room =
            || self.labels.len() < LABELS_MAX || self.labels.iter().any(|label| label.is_idle(number));
        is_incomplete || (is_absent && has_room())
    }

    /// Adds the labels of `hint` as far as there is room. Returns one that lookup `number` has to complete, and the key from
    /// which [`extend`](Self::extend) has to be called for it.
    pub(super) fn add_labels(&mut self, hint: &LabelHint, number: u64) -> Option<(usize, Key)> {
        for (name, question) in questions(hint) {
            if self.find(name, question).is_some() {
                continue;
            }

            let added = IndexedLabel {
                name: name.into(),
                question,
                keys: OrdSet::new(),
                progress: Progress::NotStarted,
                first_lookup: number,
                last_lookup: Arc::new(AtomicU64::new(number)),
            };
            if self.labels.len() < LABELS_MAX {
                self.labels.push(added);
            } else if let Some(idle) = self.labels.iter_mut().find(|label| label.is_idle(number)) {
                *idle = added;
            }
        }

        let mut labels = questions(hint).filter_map(|(name, question)| self.find(name, question));
        labels.find_map(|(position, label)| Some((position, label.first_missing_key(number)?)))
    }

    /// Indexes the first of `entries`, which are all from the first missing key on, up to about `bytes` of them.
    pub(super) fn extend<'a>(
        &mut self,
        label: usize,
        mut entries: impl Iterator<Item = &'a Arc<Entry>>,
        bytes: usize,
    ) {
        let label = &mut self.labels[label];
        let mut step = Vec::new();
        let mut visited = 0;
        while visited < bytes
            && step.len() < STEP_OBJECTS
            && let Some(entry) = entries.next()
        {
            visited += entry.size();
            step.push(entry);
        }

        for entry in &step {
            entry.prefetch_labels();
            black_box(Arc::strong_count(entry.shared_key()));
        }
        for entry in step {
            if let Some(value) = label.value_of(entry) {
                label.keys.insert((value, Arc::clone(entry.shared_key())));
            }
        }

        label.progress = match entries.next() {
            Some(entry) => Progress::MissingFrom(Arc::clone(entry.shared_key())),
            None => Progress::Complete,
        };
    }

    /// Size of the index, and how often objects have changed it.
    pub(super) fn stats(&self) -> LabelIndexStats {
        LabelIndexStats { keys: self.labels.iter().map(|label| label.keys.len()).sum(), writes: self.writes }
    }

    /// The lookup with the fewest keys in `range`; `None` if no label of `hint` is indexed.
    pub(super) fn lookup(&self, hint: &LabelHint, range: &KeyRange) -> Option<LabelLookup> {
        let mut unlabeled = None;
        if hint.includes_unlabeled {
            unlabeled =
                Some(Part { label: self.complete(UNLABELED, Question::Presence)?, value: ValueHash::ANY });
        }

        let mut lookups = Vec::new();
        for required in &hint.required {
            // An incomplete index would miss objects. Any one requirement is enough, as selected objects meet all.
            let question = question_of(required);
            let Some(label) = self.complete(&required.key, question) else { continue };
            let values = match question {
                Question::Value => {
                    required.values.iter().flatten().map(|value| ValueHash::of(value)).collect()
                }
                Question::Presence => vec![ValueHash::ANY],
            };
            let parts = values.into_iter().map(|value| Part { label, value });
            lookups.push(LabelLookup(parts.chain(unlabeled).collect()));
        }

        let shortest = self.shortest(&lookups, range);
        lookups.into_iter().nth(shortest)
    }

    /// Position of the lookup with the fewest keys. All advance in lockstep, so that long ones are not read to the end.
    fn shortest(&self, lookups: &[LabelLookup], range: &KeyRange) -> usize {
        if lookups.len() < 2 {
            return 0;
        }

        let mut keys: Vec<_> = lookups.iter().map(|lookup| self.keys(lookup, range)).collect();
        for _ in 0..COUNTED_MAX {
            if let Some(ended) = keys.iter_mut().position(|keys| keys.next().is_none()) {
                return ended;
            }
        }
        0
    }

    /// Keys of `lookup` in `range`, in order.
    pub(super) fn keys<'a>(
        &'a self,
        lookup: &LabelLookup,
        range: &KeyRange,
    ) -> impl Iterator<Item = &'a Key> + use<'a> {
        let mut parts = Vec::with_capacity(lookup.0.len());
        if let Some((start, end)) = range.bounds() {
            let start = start.map(Key::from);
            let end = end.map(Key::from);
            parts.extend(lookup.0.iter().map(|part| self.labels[part.label].keys(part.value, &start, &end)));
        }
        merged(parts)
    }

    fn find(&self, name: &str, question: Question) -> Option<(usize, &IndexedLabel)> {
        self.labels.iter().enumerate().find(|(_, label)| label.name == name && label.question == question)
    }

    fn complete(&self, name: &str, question: Question) -> Option<usize> {
        let (position, label) = self.find(name, question)?;
        if label.progress == Progress::Complete { Some(position) } else { None }
    }
}

impl IndexedLabel {
    /// The value under which an object is in this index, if it belongs there.
    fn value_of(&self, entry: &Entry) -> Option<ValueHash> {
        let labels = entry.labels().ok()?;
        if self.name == UNLABELED {
            return if labels.is_empty() { Some(ValueHash::ANY) } else { None };
        }

        labels.get(&self.name).map(|value| match self.question {
            Question::Value => ValueHash::of(value),
            Question::Presence => ValueHash::ANY,
        })
    }

    /// The key from which `lookup` has to index objects, if it has to.
    fn first_missing_key(&self, lookup: u64) -> Option<Key> {
        match &self.progress {
            Progress::NotStarted if lookup == self.first_lookup => None,
            Progress::NotStarted => Some(Key::default()),
            Progress::MissingFrom(key) => Some(Arc::clone(key)),
            Progress::Complete => None,
        }
    }

    fn is_idle(&self, lookup: u64) -> bool {
        lookup.saturating_sub(self.last_lookup.load(Ordering::Relaxed)) > IDLE_LOOKUPS
    }

    fn keys<'a>(
        &'a self,
        value: ValueHash,
        start: &Bound<Key>,
        end: &Bound<Key>,
    ) -> impl Iterator<Item = &'a Key> + use<'a> {
        let start = match start {
            Bound::Unbounded => Bound::Included((value, Key::default())),
            start => start.clone().map(|key| (value, key)),
        };
        let end = end.clone().map(|key| (value, key));

        let found = self.keys.range::<_, (ValueHash, Key)>((start, end));
        found.take_while(move |(found, _)| *found == value).map(|(_, key)| key)
    }
}

/// The indexes that `hint` can use, by the names of their labels.
fn questions(hint: &LabelHint) -> impl Iterator<Item = (&str, Question)> {
    let unlabeled = if hint.includes_unlabeled { Some((UNLABELED, Question::Presence)) } else { None };
    unlabeled
        .into_iter()
        .chain(hint.required.iter().map(|required| (required.key.as_str(), question_of(required))))
}

fn question_of(required: &RequiredLabel) -> Question {
    match &required.values {
        Some(values) if values.len() <= VALUES_MAX => Question::Value,
        _ => Question::Presence,
    }
}
