//! A shared, copy-on-write map from text to values that keeps its order.
//!
//! Up to [`ORDERED_MAX`] entries keep the order in which they were inserted, which is enough for Go structs. A larger
//! map is always sorted by key, so that a lookup is fast in a map of any size.

use super::json::{check_levels, read_object};
use super::key_tree::KeyTree;
use super::release::{detach_containers, release};
use super::{Str, Value, lossy_text, same_text};
use ecow::EcoVec;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

/// Maximum number of entries that keep their order.
pub(super) const ORDERED_MAX: usize = 64;

/// Up to this number of entries, inserting them one by one is cheaper than making a new map.
const INSERTED_SINGLY_MAX: usize = 8;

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

    /// A map that keeps `json` as text until its entries are needed. `None` unless `json` is an object that only
    /// contains objects, is not empty, and is what printing the map gives.
    pub fn from_key_tree(json: &[u8]) -> Option<Map> {
        let (map, length) = Map::from_key_tree_at_start(json)?;
        if length == json.len() { Some(map) } else { None }
    }

    /// [`Map::from_key_tree`] for the start of `json`, with the length of that text.
    pub(super) fn from_key_tree_at_start(json: &[u8]) -> Option<(Map, usize)> {
        let tree = KeyTree::read(json)?;
        let length = tree.json().len();
        Some((Map(Content::Json(Arc::new(tree))), length))
    }

    /// The map of a JSON object that the caller has printed, kept as text if [`Map::from_key_tree`] accepts it.
    ///
    /// # Panics
    /// If `json` is not a JSON object.
    pub fn from_printed(json: &[u8]) -> Map {
        Map::from_key_tree(json).unwrap_or_else(|| read_object(json))
    }

    /// The compact JSON of a map that is kept as text. Code that visits whole documents uses it to avoid parsing.
    #[inline]
    pub fn as_json(&self) -> Option<&[u8]> {
        self.key_tree().map(KeyTree::json)
    }

    /// Whether the map is kept as text in which the keys of each object are sorted.
    pub fn is_sorted_json(&self) -> bool {
        self.key_tree().is_some_and(KeyTree::is_sorted)
    }

    /// This map, which was parsed from `json`, with that text as its [`Map::raw_json`].
    #[must_use]
    pub fn with_raw_json(self, json: &[u8]) -> Map {
        self.with_source(Source::RawJson(json.into()))
    }

    /// The text of a RawExtension as its client wrote it, until the map is edited. It may have white space, duplicate
    /// keys and invalid characters. Comparisons ignore it.
    #[inline]
    pub fn raw_json(&self) -> Option<&[u8]> {
        match self.source()? {
            Source::RawJson(json) => Some(json),
            Source::Keys(_) => None,
        }
    }

    /// The entries alone, without any text or bytes that the map keeps.
    #[cold]
    pub fn parsed(&self) -> &Map {
        match &self.0 {
            Content::Entries { .. } => self,
            Content::Json(tree) => tree.parsed(),
            Content::Decoded(decoded) => &decoded.map,
        }
    }

    /// A sorted map whose keys are Go strings. Invalid bytes read as U+FFFD. A key that would then equal another one
    /// gets a number at its end, so that no entry is lost or hidden from validation.
    pub fn from_byte_keys(entries: BTreeMap<&[u8], Value>) -> Map {
        let mut by_text = BTreeMap::new();
        let mut invalid = Vec::new();
        for (bytes, value) in entries {
            if let Ok(key) = std::str::from_utf8(bytes) {
                by_text.insert(Str::from(key), value);
            } else {
                invalid.push((bytes, value));
            }
        }

        let mut keys = HashMap::new();
        let mut number = 0usize;
        for (bytes, value) in invalid {
            let text = lossy_text(bytes);
            let mut key = text.clone();
            while by_text.contains_key(&key) {
                number += 1;
                key = format!("{text}{number}").into();
            }
            by_text.insert(key.clone(), value);
            keys.insert(key, bytes.into());
        }

        let map = Map::from_unique(by_text.into_iter());
        if keys.is_empty() { map } else { map.with_source(Source::Keys(keys)) }
    }

    /// The bytes that Go has for `key`.
    #[inline]
    pub fn key_bytes<'a>(&'a self, key: &'a str) -> &'a [u8] {
        match self.source() {
            Some(Source::Keys(keys)) if let Some(bytes) = keys.get(key) => bytes,
            _ => key.as_bytes(),
        }
    }

    /// This map with the [`Map::key_bytes`] of `other`, from which it was rebuilt.
    #[must_use]
    pub fn with_key_bytes_of(self, other: &Map) -> Map {
        match other.source() {
            Some(keys @ Source::Keys(_)) => self.with_source(keys.clone()),
            Some(Source::RawJson(_)) | None => self,
        }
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

    /// The value of `key` for editing. Copies the map first when it is shared.
    pub fn get_mut(&mut self, key: &str) -> Option<&mut Value> {
        let at = self.find(key).ok()?;
        Some(&mut self.edit().make_mut()[at].1)
    }

    /// Whether `key` has a value.
    #[inline]
    pub fn contains_key(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    /// The value of `key`, which is inserted as null when it is absent.
    pub fn entry(&mut self, key: &str) -> &mut Value {
        let at = match self.find(key) {
            Ok(at) => at,
            Err(_) => self.put(Str::from(key), Value::Null),
        };
        &mut self.edit().make_mut()[at].1
    }

    /// Sets `key` and returns its old value. In a small map, a new key is the last one.
    pub fn insert(&mut self, key: impl Into<Str>, value: impl Into<Value>) -> Option<Value> {
        let key = key.into();
        match self.find(&key) {
            Ok(at) => Some(std::mem::replace(&mut self.edit().make_mut()[at].1, value.into())),
            Err(_) => {
                self.put(key, value.into());
                None
            }
        }
    }

    /// Appends a key that must be absent, for code that inserts the fields of a type in order.
    #[inline]
    pub fn push(&mut self, key: Str, value: Value) {
        debug_assert!(!self.contains_key(&key), "{key} stands in the map already");
        self.put(key, value);
    }

    /// Inserts an absent key before the entry at `index`, which may be at most `len`. A sorted map remains sorted.
    pub fn insert_at(&mut self, index: usize, key: Str, value: Value) {
        if self.len() < ORDERED_MAX {
            self.edit().insert(index, (key, value));
        } else {
            self.put_sorted(key, value);
        }
    }

    /// Makes room for `additional` entries. Copies the map when it is shared.
    pub fn reserve(&mut self, additional: usize) {
        self.edit().reserve(additional);
    }

    /// Removes `key` and returns its value.
    pub fn remove(&mut self, key: &str) -> Option<Value> {
        let at = self.find(key).ok()?;
        // Unlike the removal, this keeps the capacity of a shared map: the key often comes back.
        self.reserve(0);
        Some(self.edit().remove(at).1)
    }

    /// Removes many keys in a time that is linear in the size of the map. Removing one by one would take that time for
    /// each key.
    pub fn remove_all<'a>(&mut self, keys: impl IntoIterator<Item = &'a str>) {
        let mut removed: Vec<usize> = keys.into_iter().filter_map(|key| self.find(key).ok()).collect();
        if removed.is_empty() {
            return;
        }

        removed.sort_unstable();
        removed.dedup();

        let mut removed = removed.into_iter().peekable();
        let mut index = 0;
        self.edit().retain(|_| {
            let is_removed = removed.next_if_eq(&index).is_some();
            index += 1;
            !is_removed
        });
    }

    /// Sets many keys in linear time, which inserting one by one into a large map would not.
    pub fn extend(&mut self, entries: impl IntoIterator<Item = (Str, Value)>) {
        let entries: Vec<(Str, Value)> = entries.into_iter().collect();
        if entries.len() <= INSERTED_SINGLY_MAX {
            for (key, value) in entries {
                self.insert(key, value);
            }
            return;
        }

        let mut all: Vec<(Str, Value)> = self.take().collect();
        all.extend(entries);
        let mut combined = Map::from_entries(all, |_| {});
        *self.edit() = std::mem::take(combined.edit());
    }

    /// Keeps only the entries for which `keep` returns true.
    pub fn retain(&mut self, mut keep: impl FnMut(&str, &mut Value) -> bool) {
        self.edit().retain(|(key, value)| keep(key, value));
    }

    /// The entries in order.
    #[inline]
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&Str, &Value)> + DoubleEndedIterator {
        self.entries().iter().map(|(key, value)| (key, value))
    }

    /// The entries in order, values for editing.
    pub fn iter_mut(&mut self) -> impl ExactSizeIterator<Item = (&Str, &mut Value)> {
        self.edit().make_mut().iter_mut().map(|(key, value)| (&*key, value))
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

    /// Removes all entries and returns them.
    pub fn take(&mut self) -> impl ExactSizeIterator<Item = (Str, Value)> + use<> {
        std::mem::take(self.edit()).into_iter()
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

    /// A copy in which `replace` replaces values, or `None` when it replaces none.
    pub fn replaced(&self, mut replace: impl FnMut(&str, &Value) -> Option<Value>) -> Option<Map> {
        let mut copy: Option<Map> = None;
        for (at, (key, value)) in self.iter().enumerate() {
            if let Some(value) = replace(key, value) {
                copy.get_or_insert_with(|| self.clone()).edit().make_mut()[at].1 = value;
            }
        }
        copy
    }

    /// Sorts the entries by key, as Go prints a map.
    pub fn sort(&mut self) {
        if !self.keys().is_sorted() {
            self.edit().make_mut().sort_unstable_by(|a, b| a.0.cmp(&b.0));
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
    fn key_tree(&self) -> Option<&KeyTree> {
        match &self.0 {
            Content::Entries { .. } | Content::Decoded(_) => None,
            Content::Json(tree) => Some(tree),
        }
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

    /// The entries for a change. All changes begin here, because they must clear the mark.
    #[inline]
    fn edit(&mut self) -> &mut EcoVec<Entry> {
        let map = if matches!(self.0, Content::Entries { .. }) { self } else { self.without_text() };

        let Content::Entries { entries, mark } = &mut map.0 else { unreachable!("a parsed map has entries") };
        *mark.get_mut() = 0;
        entries
    }

    /// Drops the JSON, which an edit makes wrong, and returns the map that has the entries. The bytes of keys stay.
    #[cold]
    fn without_text(&mut self) -> &mut Map {
        if !matches!(self.source(), Some(Source::Keys(_))) {
            *self = self.parsed().clone();
            return self;
        }

        let Content::Decoded(decoded) = &mut self.0 else { unreachable!("it has a source") };
        &mut Arc::make_mut(decoded).map
    }

    #[inline]
    fn source(&self) -> Option<&Source> {
        match &self.0 {
            Content::Decoded(decoded) => Some(&decoded.source),
            Content::Entries { .. } | Content::Json(_) => None,
        }
    }

    fn with_source(self, source: Source) -> Map {
        Map(Content::Decoded(Arc::new(Decoded { map: self.parsed().clone(), source })))
    }

    /// `Ok(index)` of `key`, or `Err(index)` where it would be inserted.
    fn find(&self, key: &str) -> Result<usize, usize> {
        let entries = self.entries();
        if entries.len() > ORDERED_MAX {
            return search(entries, key);
        }
        entries.iter().position(|(entry_key, _)| same_text(entry_key, key)).ok_or(entries.len())
    }

    /// Inserts a key that must be absent and returns its index.
    #[inline]
    fn put(&mut self, key: Str, value: Value) -> usize {
        let entries = self.edit();
        if entries.len() >= ORDERED_MAX {
            return self.put_sorted(key, value);
        }

        entries.push((key, value));
        entries.len() - 1
    }

    /// [`Map::put`] for a map that is large, or becomes so.
    fn put_sorted(&mut self, key: Str, value: Value) -> usize {
        // With this entry the map becomes large, and lookups begin to rely on its order.
        if self.len() == ORDERED_MAX {
            self.sort();
        }

        let at = search(self.entries(), &key).unwrap_or_else(|index| index);
        self.edit().insert(at, (key, value));
        at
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
mod tests {
    use super::*;

    fn numbered(range: impl Iterator<Item = i64>) -> Map {
        range.map(|n| (Str::from(format!("k{n}")), Value::Int(n))).collect()
    }

    #[test]
    fn small_maps_keep_their_order_and_large_ones_are_sorted() {
        let small = numbered([3, 1, 2].into_iter());
        assert_eq!(small.keys().map(Str::as_str).collect::<Vec<_>>(), ["k3", "k1", "k2"]);

        let mut growing = Map::new();
        for n in (0..200).rev() {
            growing.insert(format!("k{n:03}"), n);
            *growing.entry(&format!("k{n:03}")) = Value::Int(n + 1);
        }
        assert!(growing.keys().is_sorted());
        assert!((0..200).all(|n| growing.get(&format!("k{n:03}")) == Some(&Value::Int(n + 1))));
    }

    #[test]
    fn the_last_of_equal_keys_counts_at_the_position_of_the_first() {
        for extra in [0, 20, 40] {
            let mut entries =
                vec![("a".into(), Value::Int(1)), ("b".into(), Value::Int(2)), ("a".into(), Value::Int(3))];
            entries.extend((0..extra).map(|n| (Str::from(format!("x{n}")), Value::Null)));

            let mut seen = Vec::new();
            let map = Map::from_entries(entries, |key| seen.push(key.to_owned()));
            assert_eq!(seen, ["a"]);
            assert_eq!(map.iter().next().unwrap(), (&"a".into(), &Value::Int(3)));
        }
    }

    #[test]
    fn remove_all_and_extend_handle_many_keys() {
        for size in [10, 200] {
            let mut map = numbered(0..size);
            map.remove_all(["k3", "none", "k0", "k3"]);
            assert_eq!(map, numbered((0..size).filter(|n| ![0, 3].contains(n))));

            map.extend(numbered([3, 5].into_iter()).take());
            map.extend(numbered(0..20).take());
            assert_eq!(map, numbered(0..size.max(20)));
        }
    }

    #[test]
    fn each_edit_clears_the_mark() {
        let edits: [fn(&mut Map); 12] = [
            |map| *map.get_mut("k1").unwrap() = Value::Null,
            |map| *map.entry("k1") = Value::Null,
            |map| assert!(map.insert("k1", 0).is_some()),
            |map| assert!(map.insert("new", 0).is_none()),
            |map| map.push("new".into(), Value::Null),
            |map| map.insert_at(0, "new".into(), Value::Null),
            |map| assert!(map.remove("k1").is_some()),
            |map| map.remove_all(["k1"]),
            |map| map.retain(|_, _| false),
            |map| *map.iter_mut().next().unwrap().1 = Value::Null,
            |map| *map = map.replaced(|_, _| Some(Value::Null)).unwrap(),
            Map::sort,
        ];
        let original = numbered([2, 1].into_iter());
        original.set_mark(7);

        for edit in edits {
            let mut map = original.clone();
            assert_eq!(map.mark(), 7);
            edit(&mut map);
            assert_eq!(map.mark(), 0);
        }
    }

    #[test]
    fn equality_ignores_order() {
        assert_eq!(numbered([1, 2, 3].into_iter()), numbered([3, 2, 1].into_iter()));
        assert_ne!(numbered([1, 2, 3].into_iter()), numbered([1, 2, 4].into_iter()));
    }
}
