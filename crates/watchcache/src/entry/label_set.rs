//! Labels of an object, copied out of its bytes. Objects with the same labels, such as the pods of a ReplicaSet, mostly
//! share one copy, which stays in the processor's cache while a selector visits them.

use std::hash::BuildHasher;
use std::sync::{Arc, Weak};

use foldhash::fast::FixedState;
use parking_lot::Mutex;

/// Number of slots for label sets that can be shared.
const RECENT_SETS: usize = 1024;

/// The label sets that were created last, by their hash. A collision replaces a set, which only costs sharing.
static RECENT: [Mutex<Weak<LabelSet>>; RECENT_SETS] = [const { Mutex::new(Weak::new()) }; RECENT_SETS];

/// Keys and values of labels.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct LabelSet {
    /// Each key, followed by its value.
    text: String,
    ends: Vec<LabelEnds>,
}

/// Positions in the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LabelEnds {
    key: usize,
    value: usize,
}

impl LabelSet {
    /// An empty set with room for the labels of most objects.
    pub(super) fn preallocated() -> LabelSet {
        LabelSet { text: String::with_capacity(512), ends: Vec::with_capacity(16) }
    }

    pub(super) fn push(&mut self, key: &str, value: &str) {
        self.text.push_str(key);
        let key = self.text.len();
        self.text.push_str(value);
        self.ends.push(LabelEnds { key, value: self.text.len() });
    }

    /// An equal set that is in use, or else a new one.
    pub(super) fn shared(&self) -> Arc<LabelSet> {
        let hash = FixedState::default().hash_one(&self.text);
        let mut recent = RECENT[hash as usize % RECENT_SETS].lock();
        if let Some(existing) = recent.upgrade()
            && *existing == *self
        {
            return existing;
        }

        // Clones have no spare capacity.
        let set = Arc::new(LabelSet { text: self.text.clone(), ends: self.ends.clone() });
        *recent = Arc::downgrade(&set);
        set
    }

    pub(super) fn get(&self, key: &str) -> Option<&str> {
        let mut start = 0;
        for ends in &self.ends {
            if self.text.as_bytes()[start..ends.key] == *key.as_bytes() {
                return Some(&self.text[ends.key..ends.value]);
            }
            start = ends.value;
        }
        None
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.ends.iter().scan(0, |start, ends| {
            let key = &self.text[*start..ends.key];
            *start = ends.value;
            Some((key, &self.text[ends.key..ends.value]))
        })
    }

    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shared(key: &str, value: &str) -> Arc<LabelSet> {
        let mut labels = LabelSet::preallocated();
        labels.push(key, value);
        labels.shared()
    }

    #[test]
    fn sets_with_the_same_text_stay_different() {
        let first = shared("ab", "c");
        let second = shared("a", "bc");

        assert_eq!((first.get("ab"), first.get("a")), (Some("c"), None));
        assert_eq!((second.get("ab"), second.get("a")), (None, Some("bc")));
    }
}
