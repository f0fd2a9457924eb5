//! A shared, copy-on-write map from text to values that keeps its order.
//!
//! Up to [`ORDERED_MAX`] entries keep the order in which they were inserted, which is enough for Go structs. A larger
//! map is always sorted by key, so that a lookup is fast in a map of any size.

mod edit;
mod source;

use super::json::check_levels;
use super::key_tree::KeyTree;
use super::release::{detach_containers, release};
use super::{Str, Value, same_text};
use ecow::EcoVec;
use std::collections::{HashMap, HashSet};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

/// Maximum number of entries that keep their order.
pub(super) const ORDERED_MAX: usize = 64;

/// Up to this number of entries, comparing all keys is cheaper than hashing them.
const COMPARED_MAX: usize = 32;

type Entry = (Str, Value);

/// A map from unique keys to values that is cheap to clone.
pub struct Map(Content);

enum Content {
    Entries {
        entries: EcoVec<Entry>,
        /// See [`Map::mark`].
        mark: AtomicU32,
    },
    /// JSON that is parsed when its entries are first needed.
    Json(Arc<KeyTree>),
    /// Entries, and what they lack of the bytes that they were decoded from.
    Decoded(Arc<Decoded>),
}

#[derive(Clone)]
struct Decoded {
    map: Map,
    source: Source,
}

#[derive(Clone)]
enum Source {
    /// See [`Map::raw_json`].
    RawJson(Box<[u8]>),
    /// The bytes of the keys that are not UTF-8.
    Keys(HashMap<Str, Box<[u8]>>),
}

impl Map {
    /// An empty map.
    #[inline]
    pub fn new() -> Map {
        Map::of(EcoVec::new())
    }

    /// An empty map with room for `capacity` entries.
    #[inline]
    pub fn with_capacity(capacity: usize) -> Map {
        Map::of(EcoVec::with_capacity(capacity))
    }

    /// Makes a map of `entries`. The last of several equal keys counts and takes the position of the first. Calls
    /// `duplicate` for each key that occurs again.
    pub fn from_entries(entries: Vec<(Str, Value)>, mut duplicate: impl FnMut(&str)) -> Map {
        let entries = if has_unique_keys(&entries) { entries } else { merged(entries, &mut duplicate) };
        Map::sorted_if_large(EcoVec::from(entries))
    }

    /// Makes a map of entries whose keys differ.
    pub(super) fn from_unique(entries: impl ExactSizeIterator<Item = Entry>) -> Map {
        Map::sorted_if_large(entries.collect())
    }

    /// The number from [`Map::set_mark`], which clones keep. It is 0 at first, and after each edit of the map or of a
    /// value in it. So a check of a whole tree can note its result, and skip the tree next time.
    #[inline]
    pub fn mark(&self) -> u32 {
        match &self.0 {
            Content::Entries { mark, .. } => mark.load(Ordering::Relaxed),
            Content::Json(_) | Content::Decoded(_) => 0,
        }
    }

    /// Sets [`Map::mark`], unless the map keeps text or bytes.
    #[inline]
    pub fn set_mark(&self, number: u32) {
        if let Content::Entries { mark, .. } = &self.0 {
            mark.store(number, Ordering::Relaxed);
        }
    }

    /// The number of entries.
    #[inline]
    pub fn len(&self) -> usize {
        self.entries().len()
    }

    /// Whether the map is empty.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.key_tree().is_none() && self.entries().is_empty()
    }

    /// The value of `key`.
    pub fn get(&self, key: &str) -> Option<&Value> {
        let entries = self.entries();
        if entries.len() > ORDERED_MAX {
            return search(entries, key).ok().map(|at| &entries[at].1);
        }
        entries.iter().find(|(entry_key, _)| same_text(entry_key, key)).map(|(_, value)| value)
    }

    /// Whether `key` has a value.
    #[inline]
    pub fn contains_key(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    /// The entries in order.
    #[inline]
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&Str, &Value)> + DoubleEndedIterator {
        self.entries().iter().map(|(key, value)| (key, value))
    }

    /// The keys in order.
    #[inline]
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &Str> {
        self.entries().iter().map(|(key, _)| key)
    }

    /// The values in order.
    #[inline]
    pub fn values(&self) -> impl ExactSizeIterator<Item = &Value> {
        self.entries().iter().map(|(_, value)| value)
    }

    /// Whether both are the same map in memory: clones of each other that have not been changed.
    #[inline]
    pub fn shares(&self, other: &Map) -> bool {
        match (&self.0, &other.0) {
            (Content::Entries { entries, .. }, Content::Entries { entries: others, .. }) => {
                std::ptr::eq(entries.as_slice(), others.as_slice())
            }
            (Content::Json(tree), Content::Json(other)) => Arc::ptr_eq(tree, other),
            (Content::Decoded(decoded), Content::Decoded(other)) => Arc::ptr_eq(decoded, other),
            _ => false,
        }
    }

    /// See [`Value::nests_within`].
    pub(super) fn nests_within(&self, levels: usize) -> bool {
        // The text may have a deeper value under a duplicate key.
        if let Some(json) = self.raw_json() {
            return check_levels(json, levels).is_ok();
        }

        match self.key_tree() {
            Some(tree) => tree.levels() <= levels,
            None => levels > 0 && self.values().all(|value| value.nests_within(levels - 1)),
        }
    }

    pub(super) fn detach_containers(&mut self, pending: &mut Vec<Value>) {
        if let Content::Entries { entries, .. } = &mut self.0 {
            detach_values(entries, pending);
        }
    }

    #[inline]
    fn of(entries: EcoVec<Entry>) -> Map {
        Map(Content::Entries { entries, mark: AtomicU32::new(0) })
    }

    fn sorted_if_large(entries: EcoVec<Entry>) -> Map {
        let mut map = Map::of(entries);
        if map.len() > ORDERED_MAX {
            map.sort();
        }
        map
    }

    #[inline]
    fn entries(&self) -> &[Entry] {
        let mut map = self;
        loop {
            match &map.0 {
                Content::Entries { entries, .. } => return entries,
                Content::Json(_) | Content::Decoded(_) => map = map.parsed(),
            }
        }
    }
}

/// Binary search in the entries of a large map.
#[inline(never)]
fn search(entries: &[Entry], key: &str) -> Result<usize, usize> {
    entries.binary_search_by(|(entry_key, _)| entry_key.as_str().cmp(key))
}

/// Whether no key occurs twice.
pub(super) fn has_unique_keys(entries: &[Entry]) -> bool {
    if entries.len() <= COMPARED_MAX {
        let is_repeated = |index: usize| {
            let key = entries[index].0.as_str();
            entries[..index].iter().any(|(earlier, _)| same_text(earlier, key))
        };
        return !(1..entries.len()).any(is_repeated);
    }
    if entries.is_sorted_by(|a, b| a.0 < b.0) {
        return true;
    }

    let mut keys = HashSet::with_capacity(entries.len());
    entries.iter().all(|(key, _)| keys.insert(key))
}

/// The entries with each key once: at its first position, with its last value.
fn merged(entries: Vec<Entry>, duplicate: &mut dyn FnMut(&str)) -> Vec<Entry> {
    let mut positions: HashMap<Str, usize> = HashMap::with_capacity(entries.len());
    let mut unique: Vec<Entry> = Vec::with_capacity(entries.len());
    for (key, value) in entries {
        match positions.get(&key) {
            Some(&at) => {
                duplicate(&key);
                unique[at].1 = value;
            }
            None => {
                positions.insert(key.clone(), unique.len());
                unique.push((key, value));
            }
        }
    }
    unique
}

/// For entries with other owners, dropping only decrements a counter.
fn detach_values(entries: &mut EcoVec<Entry>, pending: &mut Vec<Value>) {
    if entries.is_unique() {
        detach_containers(entries.make_mut().iter_mut().map(|(_, value)| value), pending);
    }
}

impl Clone for Map {
    #[inline]
    fn clone(&self) -> Map {
        Map(match &self.0 {
            Content::Entries { entries, .. } => {
                Content::Entries { entries: entries.clone(), mark: AtomicU32::new(self.mark()) }
            }
            Content::Json(tree) => Content::Json(Arc::clone(tree)),
            Content::Decoded(decoded) => Content::Decoded(Arc::clone(decoded)),
        })
    }
}

impl Default for Map {
    #[inline]
    fn default() -> Map {
        Map::new()
    }
}

impl fmt::Debug for Map {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Map").field(&self.entries()).finish()
    }
}

/// Maps are equal when they contain the same entries in any order.
impl PartialEq for Map {
    /// Maps that share their entries are equal, so their entries are not compared.
    fn eq(&self, other: &Map) -> bool {
        if self.shares(other) {
            return true;
        }
        if let (Some(tree), Some(other)) = (self.key_tree(), other.key_tree())
            && let Some(is_equal) = tree.equals(other)
        {
            return is_equal;
        }

        if self.len() != other.len() {
            return false;
        }

        // Keys are nearly always in the same order, and then none has to be searched.
        self.iter().zip(other.iter()).all(|((key, value), (other_key, other_value))| {
            if same_text(key, other_key) { value == other_value } else { other.get(key) == Some(value) }
        })
    }
}

impl FromIterator<(Str, Value)> for Map {
    fn from_iter<I: IntoIterator<Item = (Str, Value)>>(entries: I) -> Map {
        Map::from_entries(entries.into_iter().collect(), |_| {})
    }
}

impl Drop for Map {
    fn drop(&mut self) {
        if let Content::Entries { entries, .. } = &mut self.0
            && entries.is_unique()
        {
            release(std::mem::take(entries), detach_values);
        }
    }
}

#[cfg(test)]
mod tests;
