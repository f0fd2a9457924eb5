//! Labels of an entry, found in its bytes on first use.

use super::{json, protobuf};
use foldhash::fast::FixedState;
use parking_lot::Mutex;
use pintle_meta::value::lossy_text;
use pintle_schema::protobuf::wire::{FieldContent, Fields};
use smallvec::SmallVec;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hasher};
use std::sync::{Arc, Weak};

/// Field number of the labels in ObjectMeta. Each map entry is a message with the fields [`KEY`] and [`VALUE`].
const LABELS: u32 = 11;
const KEY: u32 = 1;
const VALUE: u32 = 2;

/// Labels of an object, sorted by key.
#[derive(Clone, Copy, Debug, Default)]
pub struct Labels<'a>(pub(super) Option<&'a LabelSet>);

impl<'a> Labels<'a> {
    /// Value of the label with this key.
    pub fn get(self, key: &str) -> Option<&'a str> {
        self.0?.get(key)
    }

    /// Keys and values of all labels.
    pub fn iter(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.0.into_iter().flat_map(LabelSet::iter)
    }

    /// Number of labels.
    pub fn len(self) -> usize {
        self.0.map_or(0, LabelSet::len)
    }

    /// Whether the object has no labels.
    pub fn is_empty(self) -> bool {
        self.len() == 0
    }
}

/// The key and the value of a label. They may be no UTF-8.
type StoredLabel<'a> = (&'a [u8], &'a [u8]);

/// Whether [`scan`] finds the labels that a decoder would find.
pub(super) fn are_readable(bytes: &[u8]) -> bool {
    if !bytes.starts_with(protobuf::MAGIC) {
        return json::has_readable_metadata(bytes);
    }
    protobuf::content_at(bytes, &[protobuf::METADATA]).is_ok_and(has_valid_labels_in_a_row)
}

/// Encoders write the entries of a map one after the other, so [`in_protobuf`] stops at the next field.
fn has_valid_labels_in_a_row(metadata: &[u8]) -> bool {
    let mut has_labels = false;
    let mut is_after_labels = false;
    for field in Fields::new(metadata) {
        match field {
            Ok((LABELS, FieldContent::Bytes(entry))) if !is_after_labels && is_valid_entry(entry) => {
                has_labels = true;
            }
            Ok((LABELS, _)) | Err(_) => return false,
            Ok(_) => is_after_labels = has_labels,
        }
    }
    true
}

fn is_valid_entry(entry: &[u8]) -> bool {
    Fields::new(entry).all(|field| matches!(field, Ok((KEY | VALUE, FieldContent::Bytes(_)))))
}

/// Finds the labels. `None` if there are none, or if they are invalid.
pub(super) fn scan(bytes: &[u8]) -> Option<Arc<LabelSet>> {
    if bytes.starts_with(protobuf::MAGIC) { in_protobuf(bytes) } else { in_json(bytes) }
}

fn in_json(bytes: &[u8]) -> Option<Arc<LabelSet>> {
    let object = json::find(bytes, &["metadata", "labels"])?;
    let mut members = json::Scanner::members(object)?;

    let mut texts = Vec::new();
    while let Some((key, value)) = members.next_member() {
        // As in Go, null is decoded as an empty string.
        let value = if value == b"null" { &[] } else { value.strip_prefix(b"\"")?.strip_suffix(b"\"")? };
        texts.push((json::text(key)?, json::text(value)?));
    }
    let labels: Vec<_> = texts.iter().map(|(key, value)| (key.as_bytes(), value.as_bytes())).collect();
    LabelSet::shared(&labels)
}

fn in_protobuf(bytes: &[u8]) -> Option<Arc<LabelSet>> {
    let mut labels = SmallVec::<[StoredLabel<'_>; 16]>::new();
    let mut fields = Fields::new(protobuf::metadata(bytes)?);
    while let Some(Ok(field)) = fields.next() {
        if let (LABELS, FieldContent::Bytes(entry)) = field {
            labels.push(key_and_value(entry));
        } else if !labels.is_empty() {
            break;
        }
    }
    LabelSet::shared(&labels)
}

fn key_and_value(entry: &[u8]) -> StoredLabel<'_> {
    // Protobuf may leave out an empty key or value.
    let (mut key, mut value) = StoredLabel::default();
    let mut fields = Fields::new(entry);
    while let Some(Ok(field)) = fields.next() {
        match field {
            (KEY, FieldContent::Bytes(content)) => key = content,
            (VALUE, FieldContent::Bytes(content)) => value = content,
            _ => {}
        }
    }
    (key, value)
}

/// Number of slots for label sets that can be shared.
const RECENT_SETS: usize = 1024;

/// The label sets that were created last, by their hash. A collision replaces a set, which only costs sharing.
static RECENT: [Mutex<Weak<LabelSet>>; RECENT_SETS] = [const { Mutex::new(Weak::new()) }; RECENT_SETS];

/// Keys and values of an object's labels, copied out of its bytes. Objects with the same labels, such as the pods of a
/// ReplicaSet, mostly share one copy, which stays in the processor's cache while a selector visits them.
#[derive(Debug, Default)]
pub(super) struct LabelSet {
    /// Each key, followed by its value.
    text: String,
    ends: Vec<LabelEnds>,
}

/// Positions in the text.
#[derive(Clone, Copy, Debug)]
struct LabelEnds {
    key: usize,
    value: usize,
}

impl LabelSet {
    fn new(labels: &[StoredLabel<'_>]) -> LabelSet {
        let bytes = labels.iter().map(|(key, value)| key.len() + value.len()).sum();
        let mut set = LabelSet { text: String::with_capacity(bytes), ends: Vec::with_capacity(labels.len()) };
        for (key, value) in labels {
            set.push(&lossy_text(key), &lossy_text(value));
        }
        set.sorted()
    }

    pub(super) fn push(&mut self, key: &str, value: &str) {
        self.text.push_str(key);
        let key = self.text.len();
        self.text.push_str(value);
        self.ends.push(LabelEnds { key, value: self.text.len() });
    }

    /// A set with these labels that is in use, or else a new one. `None` if there are no labels.
    fn shared(labels: &[StoredLabel<'_>]) -> Option<Arc<LabelSet>> {
        if labels.is_empty() {
            return None;
        }

        let mut hasher = FixedState::default().build_hasher();
        for (key, value) in labels {
            hasher.write(key);
            hasher.write(value);
        }
        let mut recent = RECENT[hasher.finish() as usize % RECENT_SETS].lock();
        if let Some(existing) = recent.upgrade()
            && existing.has_exactly(labels)
        {
            return Some(existing);
        }

        let set = Arc::new(LabelSet::new(labels));
        *recent = Arc::downgrade(&set);
        Some(set)
    }

    fn has_exactly(&self, labels: &[StoredLabel<'_>]) -> bool {
        self.iter().map(|(key, value)| (key.as_bytes(), value.as_bytes())).eq(labels.iter().copied())
    }

    /// API servers store labels in this order, but other writers to storage may not. The last value of a key counts.
    fn sorted(self) -> LabelSet {
        if self.iter().is_sorted_by(|(first, _), (second, _)| first < second) {
            return self;
        }

        let labels: BTreeMap<_, _> = self.iter().collect();
        let mut sorted = LabelSet::default();
        for (key, value) in labels {
            sorted.push(key, value);
        }
        sorted
    }

    /// A binary search, because an object may have tens of thousands of labels, and a selector as many keys.
    pub(super) fn get(&self, key: &str) -> Option<&str> {
        let mut candidates = 0..self.ends.len();
        while !candidates.is_empty() {
            let middle = candidates.start.midpoint(candidates.end);
            let start = middle.checked_sub(1).map_or(0, |previous| self.ends[previous].value);
            let ends = self.ends[middle];

            match self.text.as_bytes()[start..ends.key].cmp(key.as_bytes()) {
                Ordering::Less => candidates.start = middle + 1,
                Ordering::Greater => candidates.end = middle,
                Ordering::Equal => return Some(&self.text[ends.key..ends.value]),
            }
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
    use protobuf::{MAGIC, METADATA};

    fn scanned(bytes: &[u8]) -> Vec<(String, String)> {
        let found = scan(bytes);
        let labels = Labels(found.as_deref());
        assert_eq!(labels.len(), labels.iter().count());
        labels.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    fn delimited(number: u8, content: &[u8]) -> Vec<u8> {
        assert!(content.len() < 128 && number < 16, "one byte each");
        [&[number << 3 | 2, content.len() as u8][..], content].concat()
    }

    fn owned(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect()
    }

    #[test]
    fn each_label_is_found_whatever_the_stored_order() {
        let found = scan(br#"{"metadata":{"labels":{"d":"4","b":"2","":"0","c":"","a":"1"}}}"#);
        let labels = Labels(found.as_deref());

        let values = ["", "a", "aa", "b", "c", "d", "e"].map(|key| labels.get(key));
        assert_eq!(values, [Some("0"), Some("1"), None, Some("2"), Some(""), Some("4"), None]);
    }

    #[test]
    fn labels_and_indexed_field_of_protobuf_pod() {
        use pintle_schema::protobuf::wire::ReverseWriter;
        use pintle_schema::protobuf::write_envelope;

        let entry = |out: &mut ReverseWriter, field: u32, key: &str, value: &str| {
            out.message(field, |out| {
                out.text(VALUE, value.as_bytes());
                out.text(KEY, key.as_bytes());
            });
        };
        let pod = write_envelope("v1", "Pod", ReverseWriter::default(), |out| {
            out.message(3, |out| out.text(1, b"Pending"));
            out.message(2, |out| out.text(10, b"node-1"));
            out.message(METADATA, |out| {
                entry(out, 12, "note", "annotation");
                entry(out, LABELS, "b", "");
                entry(out, LABELS, "a", "1");
                out.number(7, 1);
                out.text(1, b"p");
            });
        });
        let pod = pod.unwrap();

        assert_eq!(scanned(&pod), owned(&[("a", "1"), ("b", "")]));
        assert_eq!(protobuf::content_at(&pod, &[2, 10]), Ok(&b"node-1"[..]));
    }

    #[test]
    fn labels_of_json() {
        let bytes = br#"{"spec":{"labels":{"no":"no"}},"metadata":{"name":"n","labels":{"a":"1","b/c":""}}}"#;
        assert_eq!(scanned(bytes), owned(&[("a", "1"), ("b/c", "")]));
        assert_eq!(scanned(br#"{"metadata":{"labels":null}}"#), []);
        assert_eq!(scanned(br#"{"metadata":{}}"#), []);
        assert_eq!(scanned(b"garbage"), []);
        assert_eq!(scanned(br#"{"metadata":{"labels":{"a":"1","b":2}}}"#), []);
        assert_eq!(scanned(br#"{"metadata":{"labels":{"a":"1","a":"2","a":"3"}}}"#), owned(&[("a", "3")]));
    }

    #[test]
    fn escaped_labels_of_json() {
        let bytes = br#"{"metadata":{"labels":{"a\/b":"1","c":"\u0064"}}}"#;
        assert_eq!(scanned(bytes), owned(&[("a/b", "1"), ("c", "d")]));
    }

    #[test]
    fn labels_of_protobuf() {
        let label = |key: &str, value: &str| {
            delimited(11, &[delimited(1, key.as_bytes()), delimited(2, value.as_bytes())].concat())
        };
        let metadata = [delimited(1, b"name"), label("a", "1"), label("b", ""), delimited(12, b"")].concat();
        let object = [delimited(1, &metadata), delimited(2, b"spec")].concat();
        let type_meta = delimited(1, &delimited(1, b"v1"));
        let bytes = [&MAGIC[..], &type_meta, &delimited(2, &object), &delimited(3, b"")].concat();

        assert_eq!(scanned(&bytes), owned(&[("a", "1"), ("b", "")]));
        for end in 0..bytes.len() {
            scanned(&bytes[..end]);
        }
    }

    fn shared(key: &str, value: &str) -> Arc<LabelSet> {
        LabelSet::shared(&[(key.as_bytes(), value.as_bytes())]).unwrap()
    }

    #[test]
    fn sets_with_the_same_text_stay_different() {
        let first = shared("ab", "c");
        let second = shared("a", "bc");

        assert!(!first.has_exactly(&[(b"a", b"bc")]));
        assert_eq!((first.get("ab"), first.get("a")), (Some("c"), None));
        assert_eq!((second.get("ab"), second.get("a")), (None, Some("bc")));
    }
}
