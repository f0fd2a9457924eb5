//! Keys and key ranges. A key is a non-empty byte string, and keys are ordered by bytes. [`KeyRange`] converts to and
//! from etcd's `key` and `range_end`.

use std::ops::Bound;

use bytes::Bytes;

/// Key range of a read, delete or watch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum KeyRange {
    /// A single key.
    Key(Bytes),
    /// Keys from `start` to before `end`. Empty if `end` is not after `start`.
    Between {
        /// First key of the range.
        start: Bytes,
        /// First key after the range.
        end: Bytes,
    },
    /// This key and all after it.
    From(Bytes),
}

/// Bounds of a range in an ordered map.
pub type KeyBounds<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

/// `range_end` of an unbounded range.
const NO_END: &[u8] = b"\0";

impl KeyRange {
    /// The single key `key`.
    pub fn key(key: impl Into<Bytes>) -> KeyRange {
        KeyRange::Key(key.into())
    }

    /// Keys from `start` to before `end`.
    pub fn between(start: impl Into<Bytes>, end: impl Into<Bytes>) -> KeyRange {
        KeyRange::Between { start: start.into(), end: end.into() }
    }

    /// `start` and all keys after it.
    pub fn starting_at(start: impl Into<Bytes>) -> KeyRange {
        KeyRange::From(start.into())
    }

    /// All keys that begin with `prefix`. All keys if it is empty.
    pub fn prefix(prefix: impl Into<Bytes>) -> KeyRange {
        let start = prefix.into();
        match prefix_end(&start) {
            Some(end) => KeyRange::Between { start, end },
            None if start.is_empty() => KeyRange::all(),
            None => KeyRange::From(start),
        }
    }

    /// All keys.
    pub fn all() -> KeyRange {
        KeyRange::From(Bytes::from_static(b"\0"))
    }

    /// Converts etcd's `key` and `range_end`. An empty `range_end` means the single key, `"\0"` means no end.
    pub fn from_etcd(key: Bytes, range_end: Bytes) -> KeyRange {
        match range_end {
            end if end.is_empty() => KeyRange::Key(key),
            end if end == NO_END => KeyRange::From(key),
            end => KeyRange::Between { start: key, end },
        }
    }

    /// Converts to etcd's `key` and `range_end`. An empty range whose end has a special meaning in etcd is replaced by
    /// another empty range.
    pub fn to_etcd(&self) -> (Bytes, Bytes) {
        const NOTHING: Bytes = Bytes::from_static(b"\x01");
        match self {
            KeyRange::Key(key) => (key.clone(), Bytes::new()),
            KeyRange::From(start) => (start.clone(), Bytes::from_static(NO_END)),
            KeyRange::Between { end, .. } if end.is_empty() || end == NO_END => (NOTHING, NOTHING),
            KeyRange::Between { start, end } => (start.clone(), end.clone()),
        }
    }

    /// First key of the range.
    pub fn start(&self) -> &Bytes {
        match self {
            KeyRange::Key(start) | KeyRange::From(start) | KeyRange::Between { start, .. } => start,
        }
    }

    /// Whether the range contains `key`.
    pub fn contains(&self, key: &[u8]) -> bool {
        match self {
            KeyRange::Key(only) => only == key,
            KeyRange::From(start) => key >= start,
            KeyRange::Between { start, end } => key >= start && key < end,
        }
    }

    /// Bounds for an ordered map, or `None` if the range is empty, because such a map panics on crossed bounds.
    pub fn bounds(&self) -> Option<KeyBounds<'_>> {
        match self {
            KeyRange::Key(only) => Some((Bound::Included(only), Bound::Included(only))),
            KeyRange::From(start) => Some((Bound::Included(start), Bound::Unbounded)),
            KeyRange::Between { start, end } if start < end => {
                Some((Bound::Included(start), Bound::Excluded(end)))
            }
            KeyRange::Between { .. } => None,
        }
    }
}

/// First key after all keys with this prefix. `None` if the prefix is empty or has only 0xff bytes.
pub fn prefix_end(prefix: &[u8]) -> Option<Bytes> {
    let last = prefix.iter().rposition(|&byte| byte != 0xff)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end.into())
}

/// The next key after `key`. A page starts there if the previous one ended with `key`.
pub fn successor(key: &[u8]) -> Bytes {
    let mut next = Vec::with_capacity(key.len() + 1);
    next.extend_from_slice(key);
    next.push(0);
    next.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_end_increments_last_byte() {
        assert_eq!(prefix_end(b"/a/").as_deref(), Some(b"/a0".as_slice()));
        assert_eq!(prefix_end(b"a\xff\xff").as_deref(), Some(b"b".as_slice()));
        assert_eq!(prefix_end(b"\xff\xff"), None);
        assert_eq!(prefix_end(b""), None);
    }

    #[test]
    fn prefix_of_0xff_bytes_has_no_end() {
        assert_eq!(KeyRange::prefix(""), KeyRange::all());
        assert_eq!(KeyRange::prefix(&b"\xff"[..]), KeyRange::starting_at(&b"\xff"[..]));
        assert!(KeyRange::prefix("/a/").contains(b"/a/b"));
        assert!(!KeyRange::prefix("/a/").contains(b"/a0"));
    }

    #[test]
    fn etcd_notation_round_trips() {
        let ranges = [
            KeyRange::key("a"),
            KeyRange::between("a", "b"),
            KeyRange::starting_at("a"),
            KeyRange::all(),
            KeyRange::prefix("/registry/"),
        ];
        for range in ranges {
            let (key, end) = range.to_etcd();
            assert_eq!(KeyRange::from_etcd(key, end), range);
        }
    }

    #[test]
    fn empty_range_stays_empty_in_etcd_notation() {
        for (start, end) in [("a", ""), ("a", "\0"), ("a", "a"), ("\0", ""), ("\0", "\0")] {
            let range = KeyRange::between(start, end);
            assert_eq!(range.bounds(), None);

            let (key, range_end) = range.to_etcd();
            assert_eq!(KeyRange::from_etcd(key, range_end).bounds(), None, "{start:?}..{end:?}");
        }
    }

    #[test]
    fn successor_is_the_next_key() {
        assert_eq!(&successor(b"a")[..], b"a\0");
        assert!(KeyRange::starting_at(successor(b"a")).contains(b"a\0"));
        assert!(!KeyRange::starting_at(successor(b"a")).contains(b"a"));
    }
}
