//! Sorted map for millions of keys that have long common prefixes, as an hour of Events has. With a `BTreeMap` of
//! single keys, pointers, allocations and prefixes would take four times the memory of what differs between them.
//!
//! Leaves are split when they are full, and removed when they are empty. They are never merged: a leaf with a single
//! key costs about as much as that key would in a `BTreeMap`.

use bytes::Bytes;
use prost::encoding::{decode_varint, encode_varint};
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::Bound::{self, Excluded, Included, Unbounded};
use std::ops::Range;

/// A leaf with more keys is split...
const LEAF_KEYS: usize = 64;
/// ...and so is one whose keys take more bytes, because an insertion moves them.
const LEAF_BYTES: usize = 16 << 10;

/// Values by key, in the order of the keys.
#[derive(Clone, Debug)]
pub struct KeyMap<V> {
    /// A leaf has the keys from its lower bound to that of the next one. No leaf is empty.
    leaves: BTreeMap<Box<[u8]>, Box<Leaf<V>>>,
    len: usize,
}

#[derive(Clone, Debug)]
struct Leaf<V> {
    keys: PackedKeys,
    values: Vec<V>,
}

impl<V> Default for KeyMap<V> {
    fn default() -> KeyMap<V> {
        KeyMap { leaves: BTreeMap::new(), len: 0 }
    }
}

impl<V> KeyMap<V> {
    /// Number of keys.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are no keys.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The value of a key.
    pub fn get(&self, key: &[u8]) -> Option<&V> {
        let leaf = self.leaf(key)?;
        Some(&leaf.values[leaf.keys.search(key).ok()?])
    }

    /// The value of a key, to change it.
    pub fn get_mut(&mut self, key: &[u8]) -> Option<&mut V> {
        let (_, leaf) = self.leaf_mut(key)?;
        let position = leaf.keys.search(key).ok()?;
        Some(&mut leaf.values[position])
    }

    /// All keys, in order.
    pub fn keys(&self) -> impl Iterator<Item = PackedKey<'_>> {
        self.range(&[], Unbounded).map(|(key, _)| key)
    }

    /// The keys from `start` to `end` with their values, in order.
    pub fn range<'a>(
        &'a self,
        start: &[u8],
        end: Bound<&[u8]>,
    ) -> impl Iterator<Item = (PackedKey<'a>, &'a V)> {
        let has_later_keys = match end {
            Included(end) | Excluded(end) => start < end,
            Unbounded => true,
        };
        // `BTreeMap::range` panics if the range is reversed.
        let later =
            if has_later_keys { Some(self.leaves.range::<[u8], _>((Excluded(start), end))) } else { None };
        let leaves = self.leaf(start).into_iter().chain(later.into_iter().flatten().map(|(_, leaf)| &**leaf));

        leaves.flat_map(move |leaf| {
            leaf.positions(start, end).map(|position| (leaf.keys.get(position), &leaf.values[position]))
        })
    }

    /// The keys from `start` on, to change their values.
    pub fn range_mut<'a>(&'a mut self, start: &[u8]) -> impl Iterator<Item = (PackedKey<'a>, &'a mut V)> {
        let first_bound = self.leaf_mut(start).map_or_else(Vec::new, |(bound, _)| bound.to_vec());
        let leaves = self.leaves.range_mut::<[u8], _>((Included(first_bound.as_slice()), Unbounded));

        leaves.flat_map(move |(_, leaf)| {
            let skipped = leaf.positions(start, Unbounded).start;
            let Leaf { keys, values } = &mut **leaf;
            let keys = &*keys;
            values.iter_mut().enumerate().skip(skipped).map(|(position, value)| (keys.get(position), value))
        })
    }

    /// Adds a key, or replaces its value.
    pub fn insert(&mut self, key: &[u8], value: V) {
        let Some((_, leaf)) = self.leaf_mut(key) else {
            // No leaf begins at or before the key. The empty bound is before all keys.
            let first = Leaf { keys: PackedKeys::default(), values: Vec::new() };
            self.leaves.insert(Box::default(), Box::new(first));
            self.insert(key, value);
            return;
        };

        let position = match leaf.keys.search(key) {
            Ok(position) => {
                leaf.values[position] = value;
                return;
            }
            Err(position) => position,
        };

        leaf.keys.insert(position, key);
        reserve(&mut leaf.values, 1);
        leaf.values.insert(position, value);

        if leaf.is_full() {
            let (bound, upper) = leaf.split();
            self.leaves.insert(bound, Box::new(upper));
        }
        self.len += 1;
    }

    /// Removes a key, if it exists.
    pub fn remove(&mut self, key: &[u8]) {
        let Some((bound, leaf)) = self.leaf_mut(key) else { return };
        let Ok(position) = leaf.keys.search(key) else { return };

        if leaf.values.len() == 1 {
            let bound = bound.to_vec();
            self.leaves.remove(bound.as_slice());
        } else {
            leaf.keys.remove(position);
            leaf.values.remove(position);
            release(&mut leaf.values);
        }
        self.len -= 1;
    }

    /// The leaf that would have `key`.
    fn leaf(&self, key: &[u8]) -> Option<&Leaf<V>> {
        let (_, leaf) = self.leaves.range::<[u8], _>((Unbounded, Included(key))).next_back()?;
        Some(leaf)
    }

    /// The same, with its lower bound.
    fn leaf_mut(&mut self, key: &[u8]) -> Option<(&[u8], &mut Leaf<V>)> {
        let (bound, leaf) = self.leaves.range_mut::<[u8], _>((Unbounded, Included(key))).next_back()?;
        Some((bound, leaf))
    }
}

impl<V> Leaf<V> {
    /// Positions of the keys from `start` to `end`.
    fn positions(&self, start: &[u8], end: Bound<&[u8]>) -> Range<usize> {
        let first_from = |key| self.keys.search(key).unwrap_or_else(|position| position);
        let end = match end {
            Included(end) => self.keys.search(end).map_or_else(|position| position, |position| position + 1),
            Excluded(end) => first_from(end),
            Unbounded => self.values.len(),
        };
        first_from(start)..end
    }

    fn is_full(&self) -> bool {
        let count = self.values.len();
        count > LEAF_KEYS || (count > 1 && self.keys.bytes() > LEAF_BYTES)
    }

    /// Moves the upper half to a new leaf. Returns that with its lower bound.
    fn split(&mut self) -> (Box<[u8]>, Leaf<V>) {
        let middle = self.values.len() / 2;
        let (bound, keys) = self.keys.split_off(middle);
        let values = self.values.split_off(middle);
        release(&mut self.values);

        (bound, Leaf { keys, values })
    }
}

/// A few sorted keys in one buffer. Each is stored without the bytes that it shares with the one before it.
///
/// ```text
/// shared bytes, varint | length of the rest, varint | rest
///
/// 0 20 /registry/pods/web-1 | 19 1 2 | 16 5 orker
/// ```
///
/// Sorted keys without duplicates.
#[derive(Clone, Debug, Default)]
struct PackedKeys(Vec<u8>);

/// One of the keys. It is only unpacked on demand, which reads those before it.
#[derive(Clone, Copy, Debug)]
pub struct PackedKey<'a> {
    keys: &'a PackedKeys,
    position: usize,
}

/// A key as it is stored.
struct Difference<'a> {
    /// Number of bytes that it shares with the previous key.
    shared: usize,
    rest: &'a [u8],
}

/// A position between two keys.
#[derive(Clone, Default)]
struct Cursor {
    /// The key before it; empty at the beginning.
    key: Vec<u8>,
    offset: usize,
}

impl PackedKey<'_> {
    /// Copies the key.
    pub fn to_bytes(self) -> Bytes {
        // Without the capacity that a longer key before it has needed.
        self.keys.cursor(self.position + 1).key.into_boxed_slice().into()
    }
}

impl PackedKeys {
    /// Size of the buffer.
    fn bytes(&self) -> usize {
        self.0.len()
    }

    fn get(&self, position: usize) -> PackedKey<'_> {
        PackedKey { keys: self, position }
    }

    /// The position of `key`, or that at which it would be inserted.
    fn search(&self, key: &[u8]) -> Result<usize, usize> {
        let mut unread = self.0.as_slice();
        let mut position = 0;
        // Bytes that `key` shares with the previous key, which is less than it.
        let mut matched = 0;

        while let Some(Difference { shared, rest }) = Difference::read(&mut unread) {
            // It exceeds the previous key at a byte in which that equals `key`.
            if shared < matched {
                break;
            }

            // With more shared bytes, it has the byte that makes the previous key less than `key`.
            if shared == matched {
                let wanted = &key[matched..];
                let common = common_prefix_len(rest, wanted);
                match rest.get(common).cmp(&wanted.get(common)) {
                    Ordering::Less => matched += common,
                    Ordering::Equal => return Ok(position),
                    Ordering::Greater => break,
                }
            }
            position += 1;
        }
        Err(position)
    }

    /// Inserts a key at the position that [`search`](Self::search) has returned.
    fn insert(&mut self, position: usize, key: &[u8]) {
        let before = self.cursor(position);
        let mut packed = pack(&before.key, key);

        let mut after = before.clone();
        if self.advance(&mut after) {
            packed.extend(pack(key, &after.key));
        }
        self.replace(before.offset..after.offset, packed);
    }

    fn remove(&mut self, position: usize) {
        let before = self.cursor(position);
        let mut after = before.clone();
        self.advance(&mut after);

        let has_next = self.advance(&mut after);
        let packed = if has_next { pack(&before.key, &after.key) } else { Vec::new() };
        self.replace(before.offset..after.offset, packed);
    }

    /// Takes the keys from `position` on. Returns them with the shortest key that separates them from the others.
    fn split_off(&mut self, position: usize) -> (Box<[u8]>, PackedKeys) {
        let before = self.cursor(position);
        let mut first = before.clone();
        self.advance(&mut first);

        let separator = &first.key[..=common_prefix_len(&before.key, &first.key)];
        let upper = [&pack(&[], &first.key), &self.0[first.offset..]].concat();
        self.replace(before.offset..self.0.len(), Vec::new());

        (separator.into(), PackedKeys(upper))
    }

    /// The cursor after `count` keys.
    fn cursor(&self, count: usize) -> Cursor {
        let mut cursor = Cursor::default();
        for _ in 0..count {
            self.advance(&mut cursor);
        }
        cursor
    }

    /// Moves past the next key. Returns false at the end.
    fn advance(&self, cursor: &mut Cursor) -> bool {
        let mut unread = &self.0[cursor.offset..];
        let Some(Difference { shared, rest }) = Difference::read(&mut unread) else { return false };

        cursor.key.truncate(shared);
        cursor.key.extend_from_slice(rest);
        cursor.offset = self.0.len() - unread.len();
        true
    }

    fn replace(&mut self, offsets: Range<usize>, packed: Vec<u8>) {
        reserve(&mut self.0, packed.len().saturating_sub(offsets.len()));
        self.0.splice(offsets, packed);
        release(&mut self.0);
    }
}

impl<'a> Difference<'a> {
    /// Reads the next key; `None` at the end.
    fn read(unread: &mut &'a [u8]) -> Option<Difference<'a>> {
        if unread.is_empty() {
            return None;
        }

        let mut length = || decode_varint(unread).expect("`pack` has written it") as usize;
        let shared = length();
        let rest = length();
        Some(Difference { shared, rest: unread.split_off(..rest)? })
    }
}

/// Encodes the key that follows `previous`.
fn pack(previous: &[u8], key: &[u8]) -> Vec<u8> {
    let shared = common_prefix_len(previous, key);
    let rest = &key[shared..];

    let mut packed = Vec::with_capacity(2 + rest.len());
    encode_varint(shared as u64, &mut packed);
    encode_varint(rest.len() as u64, &mut packed);
    packed.extend_from_slice(rest);
    packed
}

fn common_prefix_len(left: &[u8], right: &[u8]) -> usize {
    left.iter().zip(right).take_while(|(left, right)| left == right).count()
}

/// Makes room for more items. A vector would double its capacity, and leave a third of the index empty.
fn reserve<T>(items: &mut Vec<T>, more: usize) {
    if items.capacity() - items.len() < more {
        items.reserve_exact(more + items.len() / 16);
    }
}

/// Frees the spare capacity when it exceeds an eighth of the length.
fn release<T>(items: &mut Vec<T>) {
    if items.capacity() - items.len() > items.len() / 8 {
        items.shrink_to_fit();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::mix;
    use std::ops::RangeBounds;

    /// One of a few thousand keys, of which many are prefixes of others. A few are longer than a leaf.
    fn key(random: u64) -> Vec<u8> {
        let symbols =
            (0..random % 7).map(|position| b"\0a/\xff"[(random >> (8 + 2 * position)) as usize % 4]);
        let mut key: Vec<u8> = symbols.collect();
        if (random >> 32).is_multiple_of(300) {
            key.resize(LEAF_BYTES, b'a');
        }
        key
    }

    #[test]
    fn behaves_as_a_map_of_single_keys_while_it_grows_and_shrinks() {
        let mut map = KeyMap::default();
        let mut model = BTreeMap::new();
        let mut most_leaves = 0;

        for step in 0..24_000 {
            let [start, end] = [0, 1].map(|draw| key(mix(step, draw) as u64));
            let is_growing = step / 4000 % 2 == 0;
            if is_growing || step % 8 == 0 {
                map.insert(&start, step);
                model.insert(start.clone(), step);
            } else {
                let existing = model.range(start.clone()..).next().or(model.first_key_value());
                let existing = existing.map(|(key, _)| key.clone());
                for removed in existing.iter().chain([&end]) {
                    map.remove(removed);
                    model.remove(removed);
                }
            }

            assert_eq!((map.len(), map.get(&end)), (model.len(), model.get(&end)), "step {step}");
            assert_eq!(map.get_mut(&start), model.get_mut(&start), "step {step}");
            most_leaves = most_leaves.max(map.leaves.len());

            if step % 200 == 0 {
                assert_same_ranges(&mut map, &model, &start, &end);
                assert_same_ranges(&mut map, &model, &start, &start);
            }
        }

        assert!(most_leaves > 20 && map.leaves.len() <= 1, "{most_leaves} leaves, then {}", map.leaves.len());
    }

    fn assert_same_ranges(map: &mut KeyMap<u64>, model: &BTreeMap<Vec<u8>, u64>, start: &[u8], end: &[u8]) {
        let expected = |end: Bound<&[u8]>| -> Vec<(Vec<u8>, u64)> {
            let is_within = |key: &[u8]| RangeBounds::<[u8]>::contains(&(Included(start), end), key);
            model.iter().filter(|(key, _)| is_within(key)).map(|(key, value)| (key.clone(), *value)).collect()
        };

        for end in [Included(end), Excluded(end), Unbounded] {
            let found: Vec<_> =
                map.range(start, end).map(|(key, value)| (key.to_bytes().to_vec(), *value)).collect();
            assert_eq!(found, expected(end));
        }

        let found: Vec<_> =
            map.range_mut(start).map(|(key, value)| (key.to_bytes().to_vec(), *value)).collect();
        assert_eq!(found, expected(Unbounded));
    }

    #[test]
    fn long_keys_are_not_moved_by_many_insertions() {
        let mut map = KeyMap::default();
        for number in 0..100 {
            map.insert(&[vec![b'k'; LEAF_BYTES], vec![number]].concat(), ());
        }

        assert_eq!(map.leaves.len(), 100);
    }
}
