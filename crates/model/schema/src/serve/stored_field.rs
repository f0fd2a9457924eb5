//! Reads a selectable field of an object that is stored as protobuf, without decoding the object.
//!
//! Selectors apply to the object with its defaults. A default only fills a selectable field that is empty, so a field
//! that is set is served as it is stored. For an empty field, the strategy says whether it stays empty.

use super::stored_message::StoredEnvelope;
use crate::protobuf::numbers;
use crate::protobuf::wire::{FieldContent, Fields};
use crate::resource::{Resource, Version};
use crate::strategy::FieldDefault;
use crate::types::Type;
use pintle_meta::{GroupVersionKind, Str, Value};

/// The place of a string or a boolean in stored messages.
#[derive(Clone, Debug)]
pub struct StoredField {
    kind: GroupVersionKind,
    /// The numbers of the messages that contain the field, from the outermost one.
    parents: Vec<u32>,
    number: u32,
    is_bool: bool,
    default: FieldDefault<u32>,
}

impl StoredField {
    /// Finds a selectable field such as `status.podIP`. Returns `None` if only a decoded object has its text.
    pub fn new(resource: &Resource, version: &Version, name: &str) -> Option<StoredField> {
        let path = path_of(name);
        let is_bool = match version.schema.type_at(&path)? {
            Type::Bool => true,
            // The strategy decides by the name alone which fields it computes.
            Type::String if resource.strategy.selectable_field(&Value::map(), name).is_none() => false,
            _ => return None,
        };

        let mut parents = numbers(&version.schema, &path)?;
        let number = parents.pop()?;
        let default = match resource.strategy.field_default(name) {
            FieldDefault::None => FieldDefault::None,
            FieldDefault::From(source) => {
                let source = numbers(&version.schema, &path_of(source))?;
                let [number] = source.strip_prefix(parents.as_slice())? else { return None };
                FieldDefault::From(*number)
            }
            FieldDefault::Unknown => FieldDefault::Unknown,
        };
        Some(StoredField { kind: version.kind.clone(), parents, number, is_bool, default })
    }

    /// The text that selectors compare. Returns `None` if this object has to be decoded for it.
    pub fn text<'a>(&self, stored: &'a [u8]) -> Option<&'a str> {
        let envelope = StoredEnvelope::read(stored)?;
        if !envelope.is_of(&self.kind) {
            return None;
        }

        let mut message = envelope.message;
        for parent in &self.parents {
            message = match read(message, *parent)? {
                Content::Empty => &[],
                Content::Bytes(inner) => inner,
                Content::True => return None,
            };
        }

        match read(message, self.number)? {
            Content::Bytes(text) if !self.is_bool => std::str::from_utf8(text).ok(),
            Content::True if self.is_bool => Some("true"),
            Content::Empty if self.stays_empty(message) => Some(if self.is_bool { "false" } else { "" }),
            _ => None,
        }
    }

    fn stays_empty(&self, parent: &[u8]) -> bool {
        match self.default {
            FieldDefault::None => true,
            FieldDefault::From(source) => matches!(read(parent, source), Some(Content::Empty)),
            FieldDefault::Unknown => false,
        }
    }
}

enum Content<'a> {
    /// The field is missing, has no bytes, or is false.
    Empty,
    Bytes(&'a [u8]),
    True,
}

/// Returns `None` if the message is invalid, or has the field more than once.
fn read(message: &[u8], wanted: u32) -> Option<Content<'_>> {
    let mut found = None;
    for field in Fields::new(message) {
        let (number, content) = field.ok()?;
        if number == wanted {
            if found.is_some() {
                return None;
            }
            found = Some(content);
        }
    }

    match found {
        None | Some(FieldContent::Bytes([]) | FieldContent::Varint(0)) => Some(Content::Empty),
        Some(FieldContent::Bytes(bytes)) => Some(Content::Bytes(bytes)),
        Some(FieldContent::Varint(1)) => Some(Content::True),
        Some(_) => None,
    }
}

fn path_of(name: &str) -> Vec<Str> {
    name.split('.').map(Str::from).collect()
}
