//! Ordered index of all keys with their versions (etcd's treeIndex).

use super::{ChangeId, KeyMap, KeyVersions, PackedKey, Record, SizedChange, Version};
use bytes::Bytes;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::ops::Bound;

/// A range of keys, as in etcd's requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Span {
    /// One key.
    Key(Bytes),
    /// From the first key to the second, exclusive.
    Between(Bytes, Bytes),
    /// From this key on, without an end.
    From(Bytes),
}

impl Span {
    /// The span of a request's `key` and `range_end`: an empty end means one key, a single zero byte all keys from
    /// `key` on.
    pub fn of(key: &Bytes, range_end: &Bytes) -> Span {
        match range_end.as_ref() {
            [] => Span::Key(key.clone()),
            [0] => Span::From(key.clone()),
            _ => Span::Between(key.clone(), range_end.clone()),
        }
    }

    /// The part of this span after `key`.
    pub fn after(&self, key: &[u8]) -> Span {
        let start = Bytes::from([key, b"\0"].concat());
        match self {
            Span::Between(_, end) => Span::Between(start, end.clone()),
            Span::From(_) => Span::From(start),
            // An empty span.
            Span::Key(only_key) => Span::Between(start, only_key.clone()),
        }
    }

    /// Whether the span contains `key`.
    pub fn contains(&self, key: &[u8]) -> bool {
        match self {
            Span::Key(only_key) => only_key == key,
            Span::Between(start, end) => start.as_ref() <= key && key < end.as_ref(),
            Span::From(start) => start.as_ref() <= key,
        }
    }

    /// Whether the spans have keys in common.
    pub fn overlaps(&self, other: &Span) -> bool {
        let (start, end) = self.ends();
        let (other_start, other_end) = other.ends();

        let ends_before =
            |end: &Option<Vec<u8>>, start: &[u8]| end.as_ref().is_some_and(|end| end.as_slice() <= start);
        !ends_before(&end, other_start) && !ends_before(&other_end, start)
    }

    /// First key, and the key after the last; `None` without an end.
    fn ends(&self) -> (&[u8], Option<Vec<u8>>) {
        match self {
            Span::Key(key) => (key, Some([key.as_ref(), &[0]].concat())),
            Span::Between(start, end) => (start, Some(end.to_vec())),
            Span::From(start) => (start, None),
        }
    }

    fn bounds(&self) -> (&[u8], Bound<&[u8]>) {
        match self {
            Span::Key(key) => (key, Bound::Included(key)),
            Span::Between(start, end) => (start, Bound::Excluded(end)),
            Span::From(start) => (start, Bound::Unbounded),
        }
    }
}

/// All keys that exist or have existed since the last compaction.
#[derive(Clone, Debug, Default)]
pub struct KeyIndex {
    keys: KeyMap<IndexEntry>,
    /// Number of keys whose last version is no deletion.
    existing: usize,
    keeps_values: bool,
    /// The sizes of the measured directories, by the first segment of their keys.
    directories: BTreeMap<Vec<u8>, DirectorySize>,
}

/// The size of all records whose keys have the same [`first_segment`], in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DirectorySize {
    /// The current versions of existing keys.
    pub current: u64,
    /// Earlier versions and deletions, until they are removed after a compaction.
    pub history: u64,
}

/// The part of a key between its leading slash and the next one: `blue` for `/blue/pods/web`.
pub fn first_segment(key: &[u8]) -> Option<&[u8]> {
    let rest = key.strip_prefix(b"/")?;
    Some(&rest[..rest.iter().position(|byte| *byte == b'/')?])
}

/// A key as a read at some revision finds it.
#[derive(Clone, Copy, Debug)]
pub struct IndexedKey<'a> {
    /// The key.
    pub key: PackedKey<'a>,
    /// Its version at that revision.
    pub version: Version,
    /// Length of the encoded record of that version, with its key and value, in bytes.
    pub record_bytes: u32,
    /// The value of that version, if the index has it.
    pub value: Option<&'a Bytes>,
}

impl<'a> IndexedKey<'a> {
    /// The key at `revision`, or now; `None` when it does not exist then.
    fn read(key: PackedKey<'a>, entry: &'a IndexEntry, revision: Option<u64>) -> Option<IndexedKey<'a>> {
        let versions = entry.versions();
        let (version, record_bytes) = versions.live_with_size(revision)?;

        let is_newest = version.at == versions.latest().at;
        let value = if is_newest { entry.value() } else { None };

        Some(IndexedKey { key, version, record_bytes, value })
    }
}

impl KeyIndex {
    /// An empty index. With `keeps_values` it holds the current value of each key without a lease, in an allocation of
    /// exactly its size, until [`KeyIndex::release_values`] finds that nobody shares it.
    pub fn new(keeps_values: bool) -> KeyIndex {
        KeyIndex { keys: KeyMap::default(), existing: 0, keeps_values, directories: BTreeMap::new() }
    }

    /// From now on, keeps the sizes of exactly these directories. A new one is counted, which visits all its keys.
    pub fn measure_directories<'a>(&mut self, names: impl Iterator<Item = &'a [u8]>) {
        let size = |name| self.directories.get(name).copied().unwrap_or_else(|| self.count_directory(name));
        self.directories = names.map(|name| (name.to_vec(), size(name))).collect();
    }

    fn count_directory(&self, name: &[u8]) -> DirectorySize {
        // The byte after the slash is the digit 0.
        let [start, end] = [b"/", b"0"].map(|last| [b"/", name, last].concat());

        let mut size = DirectorySize::default();
        for (_, entry) in self.keys.range(&start, Bound::Excluded(&end)) {
            let all: u64 = entry.versions().visible_changes(0).map(|change| u64::from(change.bytes)).sum();
            size.current += entry.current_bytes();
            size.history += all - entry.current_bytes();
        }
        size
    }

    /// The size of a directory. It is zero unless the directory is [measured](Self::measure_directories).
    pub fn directory_size(&self, name: &[u8]) -> DirectorySize {
        self.directories.get(name).copied().unwrap_or_default()
    }

    /// The current version of a key; `None` when it does not exist.
    pub fn get(&self, key: &[u8]) -> Option<Version> {
        self.keys.get(key)?.versions().live().copied()
    }

    /// The current value of a key, if the index has it.
    pub fn value(&self, key: &[u8]) -> Option<&Bytes> {
        self.keys.get(key)?.value()
    }

    /// All keys in `span` at `revision`, or the current ones, in order.
    pub fn range(&self, span: &Span, revision: Option<u64>) -> impl Iterator<Item = IndexedKey<'_>> {
        let (start, end) = span.bounds();
        self.keys.range(start, end).filter_map(move |(key, entry)| IndexedKey::read(key, entry, revision))
    }

    /// The version that a change of `key` at `revision` replaced.
    pub fn before(&self, key: &[u8], revision: u64) -> Option<Version> {
        self.keys.get(key)?.versions().before(revision).copied()
    }

    /// Visits the versions of up to `steps` keys from `from` on. Returns the key to continue with, or `None` at the
    /// end.
    pub fn walk(&self, from: &[u8], steps: usize, mut visit: impl FnMut(&KeyVersions)) -> Option<Bytes> {
        let mut keys = self.keys.range(from, Bound::Unbounded);
        for (_, entry) in keys.by_ref().take(steps) {
            visit(&entry.versions());
        }
        keys.next().map(|(key, _)| key.to_bytes())
    }

    /// Visits the revisions of all versions of up to `steps` keys in `span`. Returns the rest of the span, or `None` at its end.
    pub fn visit_revisions(&self, span: &Span, steps: usize, mut visit: impl FnMut(u64)) -> Option<Span> {
        let (start, end) = span.bounds();
        for ((key, entry), step) in self.keys.range(start, end).zip(1..) {
            entry.versions().iter().for_each(|version| visit(version.at.revision));
            if step == steps {
                return Some(span.after(&key.to_bytes()));
            }
        }
        None
    }

    /// Adds the newest version of a key, and returns its record, which shares its value with the index. What the index
    /// keeps is copied, so `record` may be a slice of a larger buffer. `None` if the key has changed at this revision
    /// or later.
    pub fn push(&mut self, record: &Record) -> Option<Record> {
        let version = record.version;
        let bytes = u32::try_from(record.encoded_len()).expect("records are bounded by a request's size");
        let is_shared = self.keeps_values && !version.is_deletion();
        let value = if is_shared { Bytes::copy_from_slice(&record.value) } else { record.value.clone() };
        // Keys with a lease are Events, which no watch cache takes. A start would load all of them for a minute.
        let kept_value = if is_shared && version.lease == 0 { Some(value.clone()) } else { None };

        let mut replaced_bytes = 0;
        match self.keys.get_mut(&record.key) {
            Some(entry) if entry.versions().latest().at.revision >= version.at.revision => return None,
            Some(entry) => {
                replaced_bytes = entry.current_bytes();
                entry.push(version, bytes, kept_value);
            }
            None => self.keys.insert(&record.key, IndexEntry::new(version, bytes, kept_value)),
        }

        self.existing += usize::from(!version.is_deletion());
        self.existing -= usize::from(replaced_bytes > 0);

        if let Some(size) = first_segment(&record.key).and_then(|name| self.directories.get_mut(name)) {
            size.current -= replaced_bytes;
            size.history += replaced_bytes;
            let part = if version.is_deletion() { &mut size.history } else { &mut size.current };
            *part += u64::from(bytes);
        }

        Some(Record { key: Bytes::copy_from_slice(&record.key), value, version })
    }

    /// Removes the versions that no read at `revision` or later can see, for up to `steps` keys from `from` on. Returns
    /// the key to continue with, or `None` at the end.
    pub fn compact(
        &mut self,
        revision: u64,
        from: &[u8],
        steps: usize,
        mut on_removed: impl FnMut(SizedChange),
    ) -> Option<Bytes> {
        let mut removed = Vec::new();
        let mut directories = std::mem::take(&mut self.directories);
        let next = self.walk_mut(from, steps, |key, entry| {
            let mut freed_bytes = 0;
            let is_gone = entry.versions.compact(revision, |change| {
                freed_bytes += u64::from(change.bytes);
                on_removed(change);
            });
            if is_gone {
                removed.push(key.to_bytes());
            }

            if freed_bytes > 0
                && !directories.is_empty()
                && let Some(size) = first_segment(&key.to_bytes()).and_then(|name| directories.get_mut(name))
            {
                size.history -= freed_bytes;
            }
        });
        self.directories = directories;

        for key in removed {
            self.keys.remove(&key);
        }
        next
    }

    /// Frees the values that only the index holds, for up to `steps` keys from `from` on. Returns the key to continue
    /// with, or `None` at the end.
    pub fn release_values(&mut self, from: &[u8], steps: usize) -> Option<Bytes> {
        self.walk_mut(from, steps, |_, entry| {
            if entry.value.as_ref().is_some_and(Bytes::is_unique) {
                entry.value = None;
            }
        })
    }

    fn walk_mut(
        &mut self,
        from: &[u8],
        steps: usize,
        mut visit: impl FnMut(PackedKey<'_>, &mut FullEntry),
    ) -> Option<Bytes> {
        let mut keys = self.keys.range_mut(from);
        for (key, entry) in keys.by_ref().take(steps) {
            if let Some(full) = entry.full_mut() {
                visit(key, full);
            }
        }
        keys.next().map(|(key, _)| key.to_bytes())
    }

    /// Number of keys that exist now.
    pub fn existing(&self) -> usize {
        self.existing
    }

    /// Number of keys in the index.
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// Whether the index is empty.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }
}

/// The versions of a key, and perhaps its value.
#[derive(Clone, Debug)]
enum IndexEntry {
    /// The key has not changed since its creation, and its value is only on disk. Most Events stay so.
    Created {
        revision: NonZeroU64,
        sub: u32,
        lease: i64,
        record_bytes: u32,
    },
    Other(Box<FullEntry>),
}

const _: () = assert!(size_of::<IndexEntry>() == 24, "millions of keys have an entry");

#[derive(Clone, Debug)]
struct FullEntry {
    versions: KeyVersions,
    /// Value of the newest version, if it is kept in memory.
    value: Option<Bytes>,
}

impl IndexEntry {
    /// The entry of a key that is new to the index.
    fn new(version: Version, record_bytes: u32, value: Option<Bytes>) -> IndexEntry {
        let Version { at, lease, .. } = version;
        let is_creation = version.version == 1 && version.created == at.revision;

        match NonZeroU64::new(at.revision) {
            Some(revision) if is_creation && value.is_none() => {
                IndexEntry::Created { revision, sub: at.sub, lease, record_bytes }
            }
            _ => {
                let versions = KeyVersions::new(version, record_bytes);
                IndexEntry::Other(Box::new(FullEntry { versions, value }))
            }
        }
    }

    fn versions(&self) -> Cow<'_, KeyVersions> {
        match *self {
            IndexEntry::Created { revision, sub, lease, record_bytes } => {
                let at = ChangeId { revision: revision.get(), sub };
                let version = Version { at, created: at.revision, version: 1, lease };
                Cow::Owned(KeyVersions::new(version, record_bytes))
            }
            IndexEntry::Other(ref full) => Cow::Borrowed(&full.versions),
        }
    }

    /// Value of the newest version, if it is kept in memory.
    fn value(&self) -> Option<&Bytes> {
        match self {
            IndexEntry::Created { .. } => None,
            IndexEntry::Other(full) => full.value.as_ref(),
        }
    }

    /// Length of the newest record, or 0 if the key is deleted.
    fn current_bytes(&self) -> u64 {
        self.versions().live_with_size(None).map_or(0, |(_, bytes)| u64::from(bytes))
    }

    /// Adds the newest version.
    fn push(&mut self, version: Version, record_bytes: u32, value: Option<Bytes>) {
        if let IndexEntry::Other(full) = self {
            full.versions.push(version, record_bytes);
            full.value = value;
            return;
        }

        let mut versions = self.versions().into_owned();
        versions.push(version, record_bytes);
        *self = IndexEntry::Other(Box::new(FullEntry { versions, value }));
    }

    /// `None` if the entry has neither a version that can be compacted nor a value.
    fn full_mut(&mut self) -> Option<&mut FullEntry> {
        match self {
            IndexEntry::Created { .. } => None,
            IndexEntry::Other(full) => Some(full),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key_index::ChangeId;

    fn bytes(text: &'static str) -> Bytes {
        Bytes::from_static(text.as_bytes())
    }

    #[test]
    fn spans_with_common_keys_overlap() {
        let key = |text| Span::Key(bytes(text));
        let between = |start, end| Span::Between(bytes(start), bytes(end));

        assert!(key("a").overlaps(&key("a")));
        assert!(!key("a").overlaps(&key("b")));
        assert!(between("a", "c").overlaps(&key("b")));
        assert!(!between("a", "c").overlaps(&key("c")));
        assert!(!between("a", "c").overlaps(&between("c", "d")));
        assert!(between("a", "d").overlaps(&between("c", "e")));
        assert!(Span::From(bytes("m")).overlaps(&key("z")));
        assert!(!Span::From(bytes("m")).overlaps(&key("a")));
        assert!(Span::of(&bytes("k"), &bytes("\0")).contains(b"z"));
    }

    #[test]
    fn only_values_without_a_lease_are_kept() {
        let mut index = KeyIndex::new(true);
        for (revision, key, lease) in [(2, "event", 7), (3, "pod", 0)] {
            let version = Version { at: ChangeId { revision, sub: 0 }, created: revision, version: 1, lease };
            index.push(&Record { key: bytes(key), value: bytes("value"), version }).unwrap();
            assert_eq!(index.get(key.as_bytes()), Some(version));
        }

        assert_eq!([index.value(b"event"), index.value(b"pod")], [None, Some(&bytes("value"))]);
    }

    #[test]
    fn keys_are_compacted_in_steps() {
        let mut index = KeyIndex::default();
        for (revision, key) in (2..).zip(["a", "b", "c", "a", "b"]) {
            let at = ChangeId { revision, sub: 0 };
            let version = if revision == 6 {
                Version::deletion(at)
            } else {
                Version { at, created: revision, version: 1, lease: 0 }
            };
            index.push(&Record { key: bytes(key), value: Bytes::new(), version }).unwrap();
        }

        let mut removed = Vec::new();
        let mut from = Some(Bytes::new());
        while let Some(key) = from {
            from = index.compact(7, &key, 1, |change| removed.push(change.at.revision));
        }

        assert_eq!(removed, [2, 3, 6]);
        let remaining: Vec<_> =
            index.range(&Span::From(bytes("a")), None).map(|found| found.key.to_bytes()).collect();
        assert_eq!(remaining, [bytes("a"), bytes("c")]);
    }
}
