//! Protobuf form of the documents, as defined by gnostic: JSON objects are messages, maps are lists of named values,
//! and values without a message (`x-...`, `enum`, `default` in version 2) are YAML text. Encoding and decoding use the
//! same table of messages.

mod decode;
mod encode;
mod repair;
mod repair_schema;
mod table;
mod yaml;

pub use decode::{DecodeError, decode};
pub use repair::repair_v2;

use crate::protobuf::wire::ReverseWriter;
use bytes::Bytes;
use pintle_meta::{Map, Value};
use table::Messages;

/// A version of the documents' protobuf form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// `application/com.github.proto-openapi.spec.v2.v1.0+protobuf`
    V2,
    /// `application/com.github.proto-openapi.spec.v3.v1.0+protobuf`
    V3,
}

/// Version 2's protobuf form of a document.
pub fn v2(document: &Value) -> Bytes {
    encode(Form::V2, document)
}

/// Protobuf form of a document of version 3. Defaults that are objects or lists are empty, because the messages have no
/// fields for their content.
pub fn v3(document: &Value) -> Bytes {
    encode(Form::V3, document)
}

/// Protobuf form of each of the named `members` of a message such as `Paths`. The message is their concatenation. A
/// member that is nested too deeply is empty.
///
/// # Panics
/// If the form has no such message.
pub fn members(form: Form, message: &str, members: &Map) -> Vec<Bytes> {
    let messages = Messages::of(form);
    let mut encoded = Vec::with_capacity(members.len());
    for (name, value) in members.iter() {
        let member = Value::from([(name.as_str(), value.clone())]);
        let mut out = ReverseWriter::with_capacity(4096);
        encode::put_message(&messages, messages.get(message), &member, &mut out);
        encoded.push(out.finish().unwrap_or_default());
    }
    encoded
}

/// Protobuf form of a document in either version.
pub fn encode(form: Form, document: &Value) -> Bytes {
    let messages = Messages::of(form);
    let mut out = ReverseWriter::with_capacity(64 * 1024);
    encode::put_message(&messages, messages.document(), document, &mut out);
    // A document that is nested more deeply than the writer allows has no protobuf form.
    out.finish().unwrap_or_default()
}
