//! Entries: the stored bytes of one object with its revisions. Immutable, and shared by the map, the ring buffer,
//! snapshots and responses. Labels and indexed fields are found by scanning the bytes; entries are not decoded here.
//!
//! So are the parts of the metadata that decide about deletion. A reader of all changes can skip most objects with
//! them, instead of decoding each.

mod field_texts;
mod json;
mod labels;
mod protobuf;

pub use field_texts::{IndexedField, SelectableFieldsId, selectable_text};
pub use labels::Labels;

use bytes::Bytes;
use field_texts::FieldTexts;
use labels::LabelSet;
use pintle_meta::Str;
use pintle_schema::serve::Verdict;
use pintle_storage::{KeyValue, Payload, Revision};
use std::hint::black_box;
use std::slice::Chunks;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// Estimated size of an entry without key and value.
const OVERHEAD: usize = 240;

/// Bytes of a line in the processor's cache.
const CACHE_LINE: usize = 64;

/// Lines at the start of a value that mostly hold its type and its metadata up to the resourceVersion.
const HEAD_LINES: usize = 3;

/// The same up to the end of the labels.
const LABEL_LINES: usize = 6;

/// Lines at the end of a value that mostly hold its spec and its status. The managed fields come before them.
const TAIL_LINES: usize = 16;

/// A scan can't tell what a decoder would find in a part of an object: the bytes are damaged there, are in a form that no
/// API server writes, or can't be decrypted. A reader that needs this part fails. It never assumes a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unreadable;

/// Stored bytes of one object at one revision.
#[derive(Debug)]
pub struct Entry {
    id: u64,
    key: Arc<[u8]>,
    /// Length of the key's prefix, which ends with the slash after the resource.
    prefix: u32,
    create_revision: Revision,
    mod_revision: Revision,
    content: Content,
    is_opaque: bool,
    was_requested: AtomicBool,
    derived: Derived,
}

/// What readers have found in the value.
#[derive(Debug, Default)]
struct Derived {
    labels: OnceLock<Option<Arc<LabelSet>>>,
    fields: FieldTexts,
    verdict: Verdict,
}

#[derive(Clone, Debug)]
enum Content {
    Bytes(Bytes),
    Undecryptable(Arc<str>),
    /// Dropped because the key belongs to no resource that is served, and the memory limit for such values was exceeded.
    NotLoaded,
}

impl Content {
    fn is_opaque(&self) -> bool {
        let Content::Bytes(bytes) = self else { return true };
        !labels::are_readable(bytes)
    }
}

/// Whether a value is copied out of the buffer in which it arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ValueBuffers {
    /// Copied: it is a slice of a larger buffer.
    Copied,
    /// Not copied: storage keeps each value in a buffer of its own.
    Shared,
}

/// Reads one byte of each line, which loads it into the processor's cache.
fn touch<'a>(lines: impl Iterator<Item = &'a [u8]>) {
    for line in lines {
        black_box(line[0]);
    }
}

fn next_id() -> u64 {
    // 0 is the ID of transient entries.
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

impl Entry {
    /// Creates an entry that is kept in the cache. `key` is the key of `kv`, if another entry has it already.
    pub(crate) fn cached(
        kv: KeyValue,
        key: Option<Arc<[u8]>>,
        prefix: usize,
        buffers: ValueBuffers,
    ) -> Arc<Entry> {
        Arc::new(Entry::new(next_id(), kv, key, prefix, buffers))
    }

    /// Creates an entry for a single response.
    pub(crate) fn transient(kv: KeyValue, prefix: usize) -> Arc<Entry> {
        Arc::new(Entry::new(0, kv, None, prefix, ValueBuffers::Shared))
    }

    fn new(id: u64, kv: KeyValue, key: Option<Arc<[u8]>>, prefix: usize, buffers: ValueBuffers) -> Entry {
        let content = match kv.payload {
            Payload::Bytes(bytes) if buffers == ValueBuffers::Copied => {
                Content::Bytes(Bytes::copy_from_slice(&bytes))
            }
            Payload::Bytes(bytes) => Content::Bytes(bytes),
            Payload::Undecryptable(reason) => Content::Undecryptable(reason),
        };

        Entry {
            id,
            key: key.unwrap_or_else(|| Arc::from(&kv.key[..])),
            prefix: u32::try_from(prefix).unwrap_or(u32::MAX),
            create_revision: kv.create_revision,
            mod_revision: kv.mod_revision,
            is_opaque: content.is_opaque(),
            was_requested: AtomicBool::new(false),
            content,
            derived: Derived::default(),
        }
    }

    /// The same entry without its value.
    pub(crate) fn without_value(&self) -> Arc<Entry> {
        Arc::new(self.with_content(Content::NotLoaded))
    }

    /// The same entry with another value, which is derived from its own. It has another [ID](Self::id), so nothing that
    /// was cached for one value is used for the other.
    pub fn with_value(&self, value: Bytes) -> Arc<Entry> {
        let id = if self.id().is_some() { next_id() } else { 0 };
        Arc::new(Entry { id, ..self.with_content(Content::Bytes(value)) })
    }

    /// The same entry without an [ID](Self::id), so that no cache is used for it.
    pub fn to_transient(&self) -> Arc<Entry> {
        Arc::new(Entry { id: 0, ..self.with_content(self.content.clone()) })
    }

    /// The same entry with another prefix length, for another resource.
    pub(crate) fn with_prefix(&self, prefix: usize) -> Arc<Entry> {
        let prefix = u32::try_from(prefix).unwrap_or(u32::MAX);
        Arc::new(Entry { prefix, ..self.with_content(self.content.clone()) })
    }

    fn with_content(&self, content: Content) -> Entry {
        Entry {
            key: Arc::clone(&self.key),
            // A value that is derived from a readable one is readable too.
            is_opaque: self.is_opaque || !matches!(content, Content::Bytes(_)),
            was_requested: AtomicBool::new(false),
            content,
            derived: Derived::default(),
            ..*self
        }
    }

    /// Unique number of the entry within this process, used to cache its encodings. `None` for an entry that was read
    /// from storage for a single response.
    pub fn id(&self) -> Option<u64> {
        if self.id == 0 { None } else { Some(self.id) }
    }

    /// Loads what a reader needs first into the processor's cache. In a loop that does nothing else, the
    /// misses of many entries overlap. A reader waits for each in turn, at the latest when it clones the `Arc`.
    pub(crate) fn prefetch(self: &Arc<Entry>) {
        black_box(Arc::strong_count(self));
        black_box(self.mod_revision);

        touch(self.lines().take(HEAD_LINES));
    }

    /// The same for a reader of the labels.
    pub(crate) fn prefetch_labels(&self) {
        if self.derived.labels.get().is_none() {
            touch(self.lines().take(LABEL_LINES));
        }
    }

    /// The same for a scan of the spec or the status. Each field tells where the next one begins, so the scan would wait
    /// for one line after the other.
    pub fn prefetch_fields(&self) {
        touch(self.lines().take(1));
        touch(self.lines().rev().take(TAIL_LINES));
    }

    fn lines(&self) -> Chunks<'_, u8> {
        self.value().map_or(&[][..], |bytes| bytes).chunks(CACHE_LINE)
    }

    /// Full key.
    pub fn key(&self) -> &[u8] {
        &self.key
    }

    pub(crate) fn shared_key(&self) -> &Arc<[u8]> {
        &self.key
    }

    /// Decrypted value, or the reason why it is not available.
    pub fn value(&self) -> Result<&Bytes, &str> {
        match &self.content {
            Content::Bytes(bytes) => Ok(bytes),
            Content::Undecryptable(reason) => Err(reason),
            Content::NotLoaded => Err("the value is not loaded"),
        }
    }

    /// Whether the metadata is [`Unreadable`]. No index of labels finds such an object.
    pub(crate) fn is_opaque(&self) -> bool {
        self.is_opaque
    }

    /// Checks that the labels and the [UID](Self::uid) can be found without decoding.
    ///
    /// # Errors
    /// [`Unreadable`]
    pub fn check_metadata(&self) -> Result<(), Unreadable> {
        if self.is_opaque { Err(Unreadable) } else { Ok(()) }
    }

    pub(crate) fn is_loaded(&self) -> bool {
        !matches!(self.content, Content::NotLoaded)
    }

    /// Revision at which the object was created.
    pub fn create_revision(&self) -> Revision {
        self.create_revision
    }

    /// Revision of the last write: the object's `resourceVersion`.
    pub fn mod_revision(&self) -> Revision {
        self.mod_revision
    }

    /// Last segment of the key, or "" if it is not UTF-8.
    pub fn name(&self) -> &str {
        self.split().1
    }

    /// Segment before the name, or "" for cluster-scoped objects.
    pub fn namespace(&self) -> &str {
        self.split().0
    }

    fn split(&self) -> (&str, &str) {
        let relative_key = self.key.get(self.prefix as usize..).unwrap_or_default();
        let mut segments = relative_key
            .rsplitn(2, |byte| *byte == b'/')
            .map(|bytes| std::str::from_utf8(bytes).unwrap_or_default());

        let name = segments.next().unwrap_or_default();
        let namespace = segments.next().unwrap_or_default();
        (namespace, name)
    }

    /// Labels of the object, read on first use.
    ///
    /// # Errors
    /// [`Unreadable`]
    pub fn labels(&self) -> Result<Labels<'_>, Unreadable> {
        self.check_metadata()?;
        let labels = self.derived.labels.get_or_init(|| labels::scan(self.value().ok()?));
        Ok(Labels(labels.as_deref()))
    }

    /// Whether the value can be served as it is stored, as far as readers have found out.
    pub fn verdict(&self) -> &Verdict {
        &self.derived.verdict
    }

    /// Notes that a client has requested the object by its name. Returns whether one had done so before.
    pub fn note_request(&self) -> bool {
        self.was_requested.swap(true, Ordering::Relaxed)
    }

    /// Text of the selectable field with the number `field`. If it is not known yet, `extract` returns it with its number,
    /// and may add other fields. `None` if `extract` fails.
    pub fn field_text(
        &self,
        id: &SelectableFieldsId,
        field: usize,
        extract: impl FnOnce() -> Option<Vec<(usize, Str)>>,
    ) -> Option<Str> {
        self.derived.fields.get_or_extract(id, field, extract)
    }

    /// Estimated bytes that the entry keeps alive.
    pub fn size(&self) -> usize {
        OVERHEAD + self.key.len() + self.value().map_or(0, |bytes| bytes.len())
    }
}

/// Members of ObjectMeta: the name in JSON and the field number in protobuf.
const UID: (&str, u32) = ("uid", 5);
const DELETION_TIMESTAMP: (&str, u32) = ("deletionTimestamp", 9);
const OWNER_REFERENCES: (&str, u32) = ("ownerReferences", 13);

impl Entry {
    /// UID of the object; "" if it can't be read.
    pub fn uid(&self) -> Str {
        let text = self.metadata_member(UID).and_then(|bytes| std::str::from_utf8(bytes).ok());
        text.unwrap_or_default().trim_matches('"').into()
    }

    /// Whether the object has a deletionTimestamp.
    pub fn is_terminating(&self) -> bool {
        self.metadata_member(DELETION_TIMESTAMP).is_some()
    }

    /// Whether the object has the member ownerReferences.
    pub fn has_owner_references(&self) -> bool {
        self.metadata_member(OWNER_REFERENCES).is_some()
    }

    fn metadata_member(&self, (name, number): (&str, u32)) -> Option<&[u8]> {
        let bytes = self.value().ok()?;
        if bytes.starts_with(protobuf::MAGIC) {
            return protobuf::find(protobuf::metadata(bytes)?, &[number]);
        }
        json::find(bytes, &["metadata", name]).filter(|raw| *raw != b"null")
    }
}
