//! Envelope of protobuf messages in requests, responses and storage: `k8s\0`, then a `runtime.Unknown` with the kind.

use super::ProtobufError;
use super::decode::{Origin, Reader, fields};
use super::encode::put;
use super::wire::{FieldContent, ReverseWriter, TooDeep, find};
use crate::decode::set_field;
use crate::types::Struct;
use bytes::Bytes;
use pintle_meta::value::lossy_text;
use pintle_meta::{Str, Value};

/// Prefix of each envelope.
pub const MAGIC: &[u8; 4] = b"k8s\0";

/// The fields of `runtime.Unknown`.
const TYPE_META: u32 = 1;
const RAW: u32 = 2;
const CONTENT_ENCODING: u32 = 3;
const CONTENT_TYPE: u32 = 4;
/// The fields of its `runtime.TypeMeta`.
const API_VERSION: u32 = 1;
const KIND: u32 = 2;

/// Message and its kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Envelope<'a> {
    /// `apiVersion`, or "".
    pub api_version: Str,
    /// `kind`, or "".
    pub kind: Str,
    /// The message.
    pub raw: &'a [u8],
}

/// Error of an envelope in kube-apiserver's words.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EnvelopeError {
    /// The input is empty.
    #[error("empty data")]
    NoData,
    /// The input does not begin with [`MAGIC`].
    #[error("provided data does not appear to be a protobuf message, expected prefix {:?}", GoBytes(MAGIC))]
    NoMagic,
    /// Nothing after the magic.
    #[error("empty body")]
    NoBody,
    /// No envelope after the magic.
    #[error(transparent)]
    Message(#[from] ProtobufError),
}

impl<'a> Envelope<'a> {
    /// Parses an envelope.
    ///
    /// # Errors
    /// [`EnvelopeError`]
    pub fn read(bytes: &'a [u8]) -> Result<Envelope<'a>, EnvelopeError> {
        if bytes.is_empty() {
            return Err(EnvelopeError::NoData);
        }
        let unknown = bytes.strip_prefix(MAGIC).ok_or(EnvelopeError::NoMagic)?;
        if unknown.is_empty() {
            return Err(EnvelopeError::NoBody);
        }

        let mut envelope = Envelope::default();
        for (number, content) in fields("Unknown", unknown)? {
            match (number, content) {
                (TYPE_META, FieldContent::Bytes(message)) => envelope.read_type(message)?,
                (RAW, FieldContent::Bytes(raw)) => envelope.raw = raw,
                (CONTENT_ENCODING | CONTENT_TYPE, FieldContent::Bytes(_)) => {}
                (TYPE_META..=CONTENT_TYPE, content) => {
                    let names = ["TypeMeta", "Raw", "ContentEncoding", "ContentType"];
                    let field = names[number as usize - 1].to_owned();
                    return Err(ProtobufError::WrongWire { wire: content.wire(), field }.into());
                }
                _ => {}
            }
        }
        Ok(envelope)
    }

    /// Finds the message in an envelope, and neither reads nor checks its other fields.
    pub fn message(bytes: &[u8]) -> Option<&[u8]> {
        find(bytes.strip_prefix(MAGIC)?, &[RAW])
    }

    fn read_type(&mut self, message: &[u8]) -> Result<(), ProtobufError> {
        for (number, content) in fields("TypeMeta", message)? {
            match (number, content) {
                (API_VERSION, FieldContent::Bytes(bytes)) => self.api_version = lossy_text(bytes),
                (KIND, FieldContent::Bytes(bytes)) => self.kind = lossy_text(bytes),
                (API_VERSION | KIND, content) => {
                    let name = if number == KIND { "Kind" } else { "APIVersion" };
                    return Err(ProtobufError::WrongWire { wire: content.wire(), field: name.to_owned() });
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Document in canonical form, with kind and apiVersion of the envelope.
    ///
    /// # Errors
    /// [`ProtobufError`]
    pub fn document(&self, ty: &Struct) -> Result<Value, ProtobufError> {
        self.decode(ty, Origin::Storage)
    }

    /// [`Envelope::document`] for the body of a request.
    ///
    /// # Errors
    /// [`ProtobufError`], also for raw JSON that is not JSON.
    pub fn request_document(&self, ty: &Struct) -> Result<Value, ProtobufError> {
        self.decode(ty, Origin::Request)
    }

    fn decode(&self, ty: &Struct, origin: Origin) -> Result<Value, ProtobufError> {
        let mut document = Reader::new(ty, origin).document(self.raw)?;
        if let Some(map) = document.as_map_mut() {
            for (name, text) in [("kind", &self.kind), ("apiVersion", &self.api_version)] {
                if !text.is_empty() {
                    set_field(ty, map, name, Value::String(text.clone()));
                }
            }
        }
        Ok(document)
    }
}

/// Document of type `ty` in an envelope with its `kind` and `apiVersion`.
///
/// # Errors
/// [`TooDeep`]
pub fn encode_with_envelope(ty: &Struct, document: &Value) -> Result<Bytes, TooDeep> {
    let text_of = |key: &str| document.get(key).and_then(Value::as_str).unwrap_or_default();
    let out = ReverseWriter::reused();
    write_envelope(text_of("apiVersion"), text_of("kind"), out, |out| put(ty, document, out))
}

/// Envelope of the message that `message` writes.
///
/// # Errors
/// [`TooDeep`]
pub fn write_envelope(
    api_version: &str,
    kind: &str,
    mut out: ReverseWriter,
    message: impl FnOnce(&mut ReverseWriter),
) -> Result<Bytes, TooDeep> {
    out.bytes(END);
    out.message(RAW, message);
    put_type(api_version, kind, &mut out);
    out.finish()
}

fn put_type(api_version: &str, kind: &str, out: &mut ReverseWriter) {
    out.message(TYPE_META, |out| {
        out.text(KIND, kind.as_bytes());
        out.text(API_VERSION, api_version.as_bytes());
    });
    out.bytes(MAGIC);
}

/// Fields after the message: content encoding and type, both empty.
pub const END: &[u8] = &[0x1a, 0, 0x22, 0];

/// Writes the start of an envelope before a message whose first fields are written, and which has `rest` more bytes.
/// [`END`] follows the message.
pub fn begin_envelope(api_version: &str, kind: &str, rest: usize, out: &mut ReverseWriter) {
    out.begin(RAW, out.len() + rest);
    put_type(api_version, kind, out);
}

/// Go's `%v` text of bytes: `[107 56 115 0]`.
struct GoBytes<'a>(&'a [u8]);

impl std::fmt::Debug for GoBytes<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let numbers: Vec<String> = self.0.iter().map(u8::to_string).collect();
        write!(f, "[{}]", numbers.join(" "))
    }
}
