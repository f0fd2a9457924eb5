//! OpenAPI documents that are assembled from encoded parts: one for each CRD, and in version 2 also one for the
//! built-in resources and one for the extension servers. A document shares the bytes of its parts, so a change of one
//! CRD encodes and copies nothing of the others.

use super::merge_v2::{KINDS, entries};
use aws_lc_rs::digest::{Context, SHA512};
use bytes::Bytes;
use pintle_meta::value::to_json;
use pintle_meta::{Map, Str, Value};
use pintle_schema::openapi::proto::{self, Form};
use pintle_schema::protobuf::wire::ReverseWriter;
use std::collections::BTreeMap;

/// Map of a document to which parts add members.
struct Section {
    path: &'static [&'static str],
    /// Numbers of the protobuf fields along the path.
    fields: &'static [u32],
    /// Protobuf message of the map.
    message: &'static str,
}

/// In the order of the document.
const V2_SECTIONS: &[Section] = &[
    Section { path: &["paths"], fields: &[8], message: "Paths" },
    Section { path: &["definitions"], fields: &[9], message: "Definitions" },
    Section { path: &["parameters"], fields: &[10], message: "ParameterDefinitions" },
];
const V3_SECTIONS: &[Section] = &[
    Section { path: &["paths"], fields: &[4], message: "Paths" },
    Section { path: &["components", "schemas"], fields: &[5, 1], message: "SchemasOrReferences" },
];

/// Encoded members of the sections of a document.
#[derive(Debug)]
pub(super) struct Part {
    /// The document with empty sections. It has no other empty map, and no text of users.
    frame: Value,
    sections: Vec<Vec<Member>>,
    /// SHA-512 of its JSON.
    pub(super) digest: Vec<u8>,
}

#[derive(Debug)]
struct Member {
    name: Str,
    /// `,"NAME":VALUE`
    json: Bytes,
    protobuf: Bytes,
    /// Kinds of a definition.
    kinds: Option<Value>,
}

impl Part {
    /// Encodes the members of `document` that `known` lacks, or has with another value.
    pub(super) fn new(form: Form, document: &Value, known: &Value) -> Part {
        let mut frame = document.clone();
        let mut encoded = Vec::new();
        for section in sections(form) {
            let known = section.members(known);
            let mut added = section.members(document);
            added.retain(|name, value| known.get(name) != Some(&*value));

            let added: Map = added.into_iter().collect();
            let protobuf = proto::members(form, section.message, &added);
            let members: Vec<Member> = added
                .iter()
                .zip(protobuf)
                .map(|((name, value), protobuf)| Member::new(name, value, protobuf))
                .collect();

            encoded.push(members);
            section.set(&mut frame, Map::new());
        }

        let mut digest = Context::new(&SHA512);
        digest.update(&to_json(&frame));
        for member in encoded.iter().flatten() {
            digest.update(&member.json);
        }
        Part { frame, sections: encoded, digest: digest.finish().as_ref().to_vec() }
    }

    /// Size of both encodings, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.sections.iter().flatten().map(|member| member.json.len() + member.protobuf.len()).sum()
    }
}

/// Chunks of the JSON and of the protobuf form of the document that consists of `parts`. They have the same frame.
/// Members are sorted by name; of two with one name, that of the earlier part counts.
pub(super) fn assemble(form: Form, parts: &[&Part]) -> (Vec<Bytes>, Vec<Bytes>) {
    let Some(first) = parts.first() else { return (Vec::new(), Vec::new()) };

    let mut json = Vec::new();
    let mut frame_json = Bytes::from(to_json(&first.frame));

    let mut without_sections = first.frame.clone();
    for section in sections(form) {
        without_sections.take_at(&section.path[..1]);
    }
    let mut protobuf = vec![proto::encode(form, &without_sections)];

    for (index, section) in sections(form).iter().enumerate() {
        let mut members: BTreeMap<&Str, &Member> = BTreeMap::new();
        for member in parts.iter().flat_map(|part| &part.sections[index]) {
            members.entry(&member.name).or_insert(member);
        }

        let opening = frame_json.windows(2).position(|pair| pair == b"{}");
        json.push(frame_json.split_to(opening.expect("the frame has each section as an empty map") + 1));
        let length = members.values().map(|member| member.protobuf.len()).sum();
        protobuf.push(section.protobuf_header(length));

        for (position, member) in members.values().enumerate() {
            // The first member has no comma.
            json.push(if position == 0 { member.json.slice(1..) } else { member.json.clone() });
            protobuf.push(member.protobuf.clone());
        }
    }

    json.push(frame_json);
    (json, protobuf)
}

/// A document of version 2 with a placeholder for each member of `parts` that it lacks. What is merged into the result
/// takes neither their names nor their kinds.
pub(super) fn with_placeholders(mut document: Value, parts: &[&Part]) -> Value {
    for (index, section) in V2_SECTIONS.iter().enumerate() {
        let mut members = section.members(&document);
        for member in parts.iter().flat_map(|part| &part.sections[index]) {
            members.entry(member.name.clone()).or_insert_with(|| member.placeholder());
        }
        section.set(&mut document, members.into_iter().collect());
    }
    document
}

fn sections(form: Form) -> &'static [Section] {
    match form {
        Form::V2 => V2_SECTIONS,
        Form::V3 => V3_SECTIONS,
    }
}

impl Section {
    fn members(&self, document: &Value) -> BTreeMap<Str, Value> {
        document.at(self.path).map(entries).unwrap_or_default()
    }

    fn set(&self, document: &mut Value, members: Map) {
        if let Some(section) = document.entry_at(self.path) {
            *section = Value::Map(members);
        }
    }

    /// What precedes members of this total length.
    fn protobuf_header(&self, length: usize) -> Bytes {
        let mut header = ReverseWriter::with_capacity(32);
        for field in self.fields.iter().rev() {
            let content = header.len() + length;
            header.begin(*field, content);
        }
        header.finish().expect("no message was written, so none is too deep")
    }
}

impl Member {
    fn new(name: &Str, value: &Value, protobuf: Bytes) -> Member {
        let json =
            [b",".to_vec(), to_json(&Value::from(name.clone())), b":".to_vec(), to_json(value)].concat();
        Member { name: name.clone(), json: json.into(), protobuf, kinds: value.get(KINDS).cloned() }
    }

    /// It equals no valid member, because OpenAPI has no such field.
    fn placeholder(&self) -> Value {
        let kinds = self.kinds.clone().unwrap_or_default();
        Value::from([("placeholder", true.into()), (KINDS, kinds)])
    }
}
