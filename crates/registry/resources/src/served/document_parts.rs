//! OpenAPI documents that are assembled from encoded parts: one for each CRD, and in version 2 also one for the
//! built-in resources and one for the extension servers. A document shares the bytes of its parts, so a change of one
//! CRD encodes and copies nothing of the others.

use aws_lc_rs::digest::{Context, SHA512};
use bytes::Bytes;
use pintle_meta::value::to_json;
use pintle_meta::{Map, Str, Value};
use pintle_schema::openapi::proto::{self, Form};
use pintle_schema::protobuf::wire::ReverseWriter;
use std::collections::{BTreeMap, HashMap, HashSet};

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

const KINDS: &str = "x-kubernetes-group-version-kind";

/// Whether two definitions that differ only in their descriptions are the same.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Descriptions {
    Compared,
    /// For extension servers, whose library describes the stock types in other words than we do.
    Ignored,
}

/// Adds an OpenAPI v2 document of custom resources or an extension server to that of the built-in resources.
///
/// Upstream: aggregator.MergeSpecsIgnorePathConflictRenamingDefinitionsAndParameters
///
/// Adds the paths that `document` lacks. A definition or parameter that differs from the one of the same name
/// in `document` is added as `NAME_v2`, or with the next free number.
pub(super) fn merge_v2(document: &mut Value, mut other: Value, descriptions: Descriptions) {
    if entries(&other["paths"]).keys().all(|path| document["paths"].get(path).is_some()) {
        return;
    }

    remove_known_kinds(&mut other, document);
    for section in ["definitions", "parameters"] {
        let names = new_names(&entries(&document[section]), &entries(&other[section]), descriptions);
        rename_references(&mut other, &format!("#/{section}/"), &names);

        let renamed =
            |(name, value): (Str, Value)| (names.get(name.as_str()).cloned().unwrap_or(name), value);
        let added = entries(&other[section]).into_iter().map(renamed);
        add(document, section, added);
    }

    add(document, "paths", entries(&other["paths"]).into_iter());
}

/// Leaves each kind to the first definition that names it. Upstream's `managedfields.NewGVKParser` rejects a document
/// with two.
fn remove_known_kinds(other: &mut Value, document: &Value) {
    let existing = entries(&document["definitions"]);
    let mut known: HashSet<String> =
        existing.values().flat_map(|definition| definition.items_at(&[KINDS])).map(kind_key).collect();

    let Some(Value::Map(definitions)) = other.entry_at(&["definitions"]) else { return };
    for definition in definitions.iter_mut().filter_map(|(_, definition)| definition.as_map_mut()) {
        let Some(Value::List(kinds)) = definition.get_mut(KINDS) else { continue };
        kinds.retain(|kind| known.insert(kind_key(kind)));
        if kinds.is_empty() {
            definition.remove(KINDS);
        }
    }
}

fn kind_key(kind: &Value) -> String {
    format!("{}/{}.{}", kind.text_at(&["group"]), kind.text_at(&["version"]), kind.text_at(&["kind"]))
}

pub(super) fn entries(section: &Value) -> BTreeMap<Str, Value> {
    let entries = section.as_map().into_iter().flat_map(|map| map.iter());
    entries.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// New names for the `added` entries that conflict with an `existing` one.
fn new_names(
    existing: &BTreeMap<Str, Value>,
    added: &BTreeMap<Str, Value>,
    descriptions: Descriptions,
) -> HashMap<String, Str> {
    let mut names = HashMap::new();
    for (name, value) in added {
        if existing.get(name).is_none_or(|present| is_same(present, value, descriptions)) {
            continue;
        }

        let is_usable = |candidate: &Str| match existing.get(candidate) {
            Some(present) => is_same(present, value, descriptions),
            None => !added.contains_key(candidate),
        };
        let mut candidates = (2_usize..).map(|number| Str::from(format!("{name}_v{number}")));
        if let Some(new_name) = candidates.find(is_usable) {
            names.insert(name.to_string(), new_name);
        }
    }
    names
}

/// Upstream: aggregator.deepEqualDefinitionsModuloGVKs
fn is_same(first: &Value, second: &Value, descriptions: Descriptions) -> bool {
    let structure = |definition: &Value| {
        let mut definition = definition.clone();
        definition.take_at(&[KINDS]);
        if descriptions == Descriptions::Ignored {
            remove_descriptions(&mut definition);
        }
        definition
    };
    structure(first) == structure(second)
}

fn remove_descriptions(value: &mut Value) {
    let Value::Map(members) = value else { return };

    // A property with this name is an object.
    members.retain(|key, member| key != "description" || member.as_str().is_none());
    for (_, member) in members.iter_mut() {
        remove_descriptions(member);
    }
}

fn rename_references(value: &mut Value, prefix: &str, names: &HashMap<String, Str>) {
    let new_name = value.text_at(&["$ref"]).strip_prefix(prefix).and_then(|name| names.get(name));
    match value {
        Value::Map(map) => {
            if let Some(name) = new_name {
                map.insert("$ref", format!("{prefix}{name}"));
            }
            for (_, member) in map.iter_mut() {
                rename_references(member, prefix, names);
            }
        }
        Value::List(list) => {
            for item in list.make_mut() {
                rename_references(item, prefix, names);
            }
        }
        _ => {}
    }
}

/// Adds entries to a section, which stays sorted. An existing entry only gains kinds.
fn add(document: &mut Value, section: &str, added: impl Iterator<Item = (Str, Value)>) {
    let mut all = entries(&document[section]);
    for (name, value) in added {
        all.entry(name).and_modify(|existing| add_kinds(existing, &value)).or_insert(value);
    }

    if let Some(slot) = document.entry_at(&[section]) {
        *slot = Value::Map(all.into_iter().collect());
    }
}

/// Upstream: aggregator.mergedGVKs
fn add_kinds(definition: &mut Value, other: &Value) {
    let kinds_of = |definition: &Value| -> BTreeMap<String, Value> {
        definition.items_at(&[KINDS]).iter().map(|kind| (kind_key(kind), kind.clone())).collect()
    };

    let mut kinds = kinds_of(definition);
    let known = kinds.len();
    kinds.extend(kinds_of(other));

    if kinds.len() > known
        && let Some(slot) = definition.entry_at(&[KINDS])
    {
        *slot = kinds.into_values().collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn different_definitions_are_renamed_and_equal_ones_share_their_kinds() {
        let own = br#"{"paths": {"/a": {}}, "definitions": {"A": {"type": "string"},
            "B": {"x-kubernetes-group-version-kind": [{"group": "b"}]}}}"#;
        let mut document = parse(own).unwrap();
        for path in ["/b", "/c"] {
            let extension = r##"{"paths": {"PATH": {"get": [{"$ref": "#/definitions/A"}]}}, "definitions":
                {"A": {"type": "object"}, "B": {"x-kubernetes-group-version-kind": [{"group": "a"}]}}}"##;
            merge_v2(
                &mut document,
                parse(extension.replace("PATH", path).as_bytes()).unwrap(),
                Descriptions::Ignored,
            );
            assert_eq!(
                document["paths"][path].items_at(&["get"])[0].text_at(&["$ref"]),
                "#/definitions/A_v2"
            );
        }

        let expected = br#"{"A": {"type": "string"}, "A_v2": {"type": "object"},
            "B": {"x-kubernetes-group-version-kind": [{"group": "a"}, {"group": "b"}]}}"#;
        assert_eq!(document["definitions"], parse(expected).unwrap());
    }
}
