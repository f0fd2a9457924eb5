//! A few sorted keys in one buffer. Each is stored without the bytes that it shares with the one before it.
//!
//! ```text
//! shared bytes, varint | length of the rest, varint | rest
//!
//! 0 20 /registry/pods/web-1 | 19 1 2 | 16 5 orker
//! ```

use bytes::Bytes;
use prost::encoding::{decode_varint, encode_varint};
use std::cmp::Ordering;
use std::ops::Range;

/// Sorted keys without duplicates.
#[derive(Clone, Debug, Default)]
pub(super) struct PackedKeys(Vec<u8>);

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
    pub(super) fn bytes(&self) -> usize {
        self.0.len()
    }

    pub(super) fn get(&self, position: usize) -> PackedKey<'_> {
        PackedKey { keys: self, position }
    }

    /// The position of `key`, or that at which it would be inserted.
    pub(super) fn search(&self, key: &[u8]) -> Result<usize, usize> {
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
    pub(super) fn insert(&mut self, position: usize, key: &[u8]) {
        let before = self.cursor(position);
        let mut packed = pack(&before.key, key);

        let mut after = before.clone();
        if self.advance(&mut after) {
            packed.extend(pack(key, &after.key));
        }
        self.replace(before.offset..after.offset, packed);
    }

    pub(super) fn remove(&mut self, position: usize) {
        let before = self.cursor(position);
        let mut after = before.clone();
        self.advance(&mut after);

        let has_next = self.advance(&mut after);
        let packed = if has_next { pack(&before.key, &after.key) } else { Vec::new() };
        self.replace(before.offset..after.offset, packed);
    }

    /// Takes the keys from `position` on. Returns them with the shortest key that separates them from the others.
    pub(super) fn split_off(&mut self, position: usize) -> (Box<[u8]>, PackedKeys) {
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
pub(super) fn reserve<T>(items: &mut Vec<T>, more: usize) {
    if items.capacity() - items.len() < more {
        items.reserve_exact(more + items.len() / 16);
    }
}

/// Frees the spare capacity when it exceeds an eighth of the length.
pub(super) fn release<T>(items: &mut Vec<T>) {
    if items.capacity() - items.len() > items.len() / 8 {
        items.shrink_to_fit();
    }
}
