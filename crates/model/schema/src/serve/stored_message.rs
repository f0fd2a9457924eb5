//! Serves objects that are stored as protobuf.

use super::{StoredObject, TypeMeta};
use crate::field_mask::FieldMask;
use crate::protobuf::stored::{
    EscapedRegions, Revised, check, print_metadata_member, print_object_members, put_header,
};
use crate::protobuf::wire::{FieldContent, Fields};
use crate::protobuf::{self, END, MAGIC};
use crate::resource::Version;
use crate::table::{self, IncludeObject};
use bytes::Bytes;
use pintle_meta::GroupVersionKind;
use pintle_meta::value::write_json;
use std::sync::atomic::{AtomicU64, Ordering};

/// Field of the message in an envelope.
const RAW: u32 = 2;

/// Most bytes of a field's tag and length.
const HEADER_MAX: usize = 11;

/// Stored protobuf message with the resourceVersion of a response.
pub struct ServedMessage<'a> {
    envelope: StoredEnvelope<'a>,
    revised: Revised<'a>,
}

impl<'a> ServedMessage<'a> {
    /// The message in an envelope that this server has encoded in `version`.
    pub(super) fn unchecked(version: &Version, bytes: &'a [u8], revision: u64) -> Option<ServedMessage<'a>> {
        let envelope = StoredEnvelope::read(bytes)?;
        let revised = Revised::new(&version.schema, envelope.message, revision)?;
        Some(ServedMessage { envelope, revised })
    }

    /// Length of the message without an envelope.
    pub fn encoded_len(&self) -> usize {
        self.revised.len()
    }

    /// Appends the message as the field of another.
    pub fn put_field(&self, number: u32, out: &mut Vec<u8>) {
        put_header(number, self.encoded_len(), out);
        self.revised.put(out);
    }

    /// The message in its envelope.
    pub fn enveloped(&self) -> Bytes {
        let head = self.envelope.head;
        let mut out = Vec::with_capacity(head.len() + HEADER_MAX + self.encoded_len() + END.len());
        out.extend_from_slice(head);
        self.put_field(RAW, &mut out);
        out.extend_from_slice(END);
        Bytes::from(out)
    }
}

/// An envelope as servers write it.
pub(super) struct StoredEnvelope<'a> {
    /// Magic number and type.
    head: &'a [u8],
    api_version: &'a [u8],
    kind: &'a [u8],
    pub(super) message: &'a [u8],
}

impl<'a> StoredEnvelope<'a> {
    pub(super) fn read(bytes: &'a [u8]) -> Option<StoredEnvelope<'a>> {
        let mut fields = Fields::new(bytes.strip_prefix(MAGIC)?);
        let mut type_meta = Fields::new(next_content(&mut fields, 1)?);
        let head = &bytes[..bytes.len() - fields.rest().len()];

        let api_version = next_content(&mut type_meta, 1)?;
        let kind = next_content(&mut type_meta, 2)?;
        let message = next_content(&mut fields, RAW)?;

        let has_nothing_else = type_meta.rest().is_empty() && fields.rest().len() == END.len();
        if has_nothing_else { Some(StoredEnvelope { head, api_version, kind, message }) } else { None }
    }

    pub(super) fn is_of(&self, kind: &GroupVersionKind) -> bool {
        let version = if kind.group.is_empty() {
            Some(self.api_version)
        } else {
            self.api_version.strip_prefix(kind.group.as_bytes()).and_then(|rest| rest.strip_prefix(b"/"))
        };
        version == Some(kind.version.as_bytes()) && self.kind == kind.kind.as_bytes()
    }
}

/// Content of the next field, which must be length-delimited and have this number.
fn next_content<'a>(fields: &mut Fields<'a>, number: u32) -> Option<&'a [u8]> {
    match fields.next()?.ok()? {
        (field_number, FieldContent::Bytes(content)) if field_number == number => Some(content),
        _ => None,
    }
}

impl<'a> StoredObject<'a> {
    /// The object as protobuf.
    pub fn message(&self) -> Option<ServedMessage<'a>> {
        let (envelope, verdict) = self.as_served()?;
        // Unknown fields are not served.
        if verdict.has_unknown_fields {
            return None;
        }

        let revised = Revised::new(&self.version.schema, envelope.message, self.revision)?;
        Some(ServedMessage { envelope, revised })
    }

    /// The message of the object's PartialObjectMetadata, without an envelope.
    pub fn partial_message(&self) -> Option<ServedMessage<'a>> {
        let ServedMessage { envelope, revised } = self.message().filter(|_| !self.may_hide_annotations())?;
        Some(ServedMessage { envelope, revised: revised.only_metadata() })
    }

    /// Appends the object's PartialObjectMetadata as compact JSON, in `version` of meta.k8s.io. Appends nothing if the object
    /// has to be decoded.
    pub fn put_partial_json(&self, version: &str, out: &mut Vec<u8>) -> Option<()> {
        let (envelope, verdict) = self.as_served().filter(|_| !self.may_hide_annotations())?;

        let start = out.len();
        out.extend_from_slice(b"{\"kind\":\"PartialObjectMetadata\",\"apiVersion\":\"meta.k8s.io/");
        out.extend_from_slice(version.as_bytes());
        out.push(b'"');

        let schema = &self.version.schema;
        let printed = print_metadata_member(schema, envelope.message, self.revision, verdict.escaped, out);
        match printed {
            Some(()) => out.push(b'}'),
            None => out.truncate(start),
        }
        printed
    }

    /// Appends the object's row in a table as compact JSON, with its metadata, in `version` of meta.k8s.io. It decodes only
    /// the [inputs of the row](crate::strategy::Strategy::row_inputs). Appends nothing if the whole object has to be decoded.
    pub fn put_row_json(&self, version: &str, now_unix_seconds: i64, out: &mut Vec<u8>) -> Option<()> {
        let inputs = self.resource.strategy.row_inputs()?;
        let (envelope, _) = self.as_served()?;
        let part = protobuf::decode_part(&self.version.schema, envelope.message, &inputs).ok()?;
        let row =
            table::row(self.resource, self.version, &part, IncludeObject::None, version, now_unix_seconds);

        // The metadata takes the place of the last value of the row.
        let start = out.len();
        write_json(&row, out);
        assert!(out.ends_with(b"\"object\":null}"), "a row ends with its object");
        out.truncate(out.len() - "null}".len());

        let printed = self.put_partial_json(version, out);
        match printed {
            Some(()) => out.push(b'}'),
            None => out.truncate(start),
        }
        printed
    }

    /// Whether the stored bytes name an annotation that [partial metadata](crate::partial::object) lacks.
    fn may_hide_annotations(&self) -> bool {
        let hidden = self.resource.strategy.conversion_annotations();
        hidden.iter().any(|name| memchr::memmem::find(self.bytes, name.as_bytes()).is_some())
    }

    /// Appends the JSON of a stored message. `None` comes with partial output.
    pub(super) fn print_message(&self, type_meta: TypeMeta, out: &mut Vec<u8>) -> Option<()> {
        let (envelope, verdict) = self.as_served()?;

        let start = out.len();
        if type_meta == TypeMeta::Included {
            // Built-in kinds begin with these members, and their texts need no escapes.
            out.extend_from_slice(b",\"kind\":\"");
            out.extend_from_slice(envelope.kind);
            out.extend_from_slice(b"\",\"apiVersion\":\"");
            out.extend_from_slice(envelope.api_version);
            out.push(b'"');
        }

        let schema = &self.version.schema;
        let escaped = print_object_members(schema, envelope.message, self.revision, verdict.escaped, out)?;
        // Each member is printed with a comma before it. The first of these becomes the opening brace.
        out[start] = b'{';
        out.push(b'}');

        if escaped != verdict.escaped {
            self.verdict.set_message(MessageVerdict { escaped, ..verdict });
        }
        Some(())
    }

    /// The stored message, if it has the form of the version and lacks no default.
    fn as_served(&self) -> Option<(StoredEnvelope<'a>, MessageVerdict)> {
        let envelope = StoredEnvelope::read(self.bytes)?;
        if !envelope.is_of(&self.version.kind) {
            return None;
        }

        let verdict = self.verdict.message().unwrap_or_else(|| {
            let verdict = self.check_message(envelope.message);
            self.verdict.set_message(verdict);
            verdict
        });
        if verdict.has_all_defaults { Some((envelope, verdict)) } else { None }
    }

    #[cold]
    fn check_message(&self, message: &[u8]) -> MessageVerdict {
        let checked = check(&self.version.schema, message);
        MessageVerdict {
            has_all_defaults: self.bytes.ends_with(END)
                && checked.is_some()
                && self.has_strategy_defaults(message),
            has_unknown_fields: checked.is_some_and(|checked| checked.has_unknown_fields),
            escaped: EscapedRegions::ALL,
        }
    }

    /// Whether the strategy leaves the object as it is when it is read.
    fn has_strategy_defaults(&self, message: &[u8]) -> bool {
        let strategy = &self.resource.strategy;
        let inputs = strategy.defaulting_inputs();
        if matches!(inputs, FieldMask::At([])) {
            return true;
        }

        let Ok(stored) = protobuf::decode_part(&self.version.schema, message, &inputs) else { return false };

        let mut served = stored.clone();
        strategy.set_defaults(&self.version.name, &mut served);
        strategy.default_on_read(&mut served);
        strategy.hide_fields(&mut served);
        served == stored
    }
}

/// Whether a stored value is served as it is. Empty at first; readers fill it in. Readers that race compute the same
/// result, and one that overwrites a later result only causes it to be computed again. The result is packed into one
/// atomic word.
#[derive(Debug, Default)]
pub struct Verdict(AtomicU64);

/// Verdict on a protobuf message, in the version in which it is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MessageVerdict {
    has_all_defaults: bool,
    has_unknown_fields: bool,
    escaped: EscapedRegions,
}

/// Bits of a [`MessageVerdict`], above those of its regions.
const CHECKED: u64 = 1 << 32;
const HAS_ALL_DEFAULTS: u64 = 1 << 33;
const HAS_UNKNOWN_FIELDS: u64 = 1 << 34;

/// Bits of a position in JSON. The generation of the resource is above them.
const POSITION_BITS: u32 = 24;

impl Verdict {
    /// `None` if the message has not been checked.
    pub(super) fn message(&self) -> Option<MessageVerdict> {
        let word = self.0.load(Ordering::Relaxed);
        if word & CHECKED == 0 {
            return None;
        }

        Some(MessageVerdict {
            has_all_defaults: word & HAS_ALL_DEFAULTS != 0,
            has_unknown_fields: word & HAS_UNKNOWN_FIELDS != 0,
            escaped: EscapedRegions(word as u32),
        })
    }

    fn set_message(&self, verdict: MessageVerdict) {
        let mut word = CHECKED | u64::from(verdict.escaped.0);
        if verdict.has_all_defaults {
            word |= HAS_ALL_DEFAULTS;
        }
        if verdict.has_unknown_fields {
            word |= HAS_UNKNOWN_FIELDS;
        }
        self.0.store(word, Ordering::Relaxed);
    }

    /// Position in stored JSON at which it lacks the resourceVersion, and nothing else, for this generation of its
    /// resource.
    pub(super) fn revision_position(&self, generation: u64) -> Option<usize> {
        let word = self.0.load(Ordering::Relaxed);
        let position = (word % (1 << POSITION_BITS)) as usize;
        if word >> POSITION_BITS == generation && position > 0 { Some(position) } else { None }
    }

    /// Has no effect if the numbers are too large for the word.
    pub(super) fn set_revision_position(&self, generation: u64, position: usize) {
        if generation.leading_zeros() >= POSITION_BITS && position >> POSITION_BITS == 0 {
            self.0.store(generation << POSITION_BITS | position as u64, Ordering::Relaxed);
        }
    }
}
