//! Tests that an update keeps fields which a newer server has stored, as long as their message exists.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use bytes::Bytes;
use pintle_catalog::catalog;
use pintle_meta::{GroupVersion, Value, value::parse};
use pintle_schema::form::{self, StoredAs};
use pintle_schema::protobuf::wire::{FieldContent, Fields, ReverseWriter};
use pintle_schema::protobuf::{Envelope, has_unknown, write_envelope};
use pintle_schema::resource::Storage;
use pintle_schema::{Struct, Type, decode, protobuf};

const POD: &str = r#"{
  "kind": "Pod", "apiVersion": "v1", "metadata": {"name": "web"},
  "spec": {
    "containers": [{"name": "one", "image": "a"}, {"name": "two", "image": "b"}],
    "volumes": [{"name": "data", "emptyDir": {}}],
    "tolerations": [{"key": "x", "operator": "Exists"}, {"key": "y", "operator": "Exists"}],
    "securityContext": {"runAsUser": 1}
  },
  "status": {"phase": "Running"}
}"#;

/// Number that no field has.
const UNKNOWN: u32 = 30_000;

fn storage() -> &'static Storage {
    let kind = GroupVersion::new("", "v1").with_kind("Pod");
    let mut stored = catalog().resources().iter().filter_map(|resource| resource.storage.as_ref());
    stored.find(|storage| storage.kind == kind).unwrap()
}

fn stored(json: &str) -> Bytes {
    let object = decode::value(parse(json.as_bytes()).unwrap(), &storage().schema).unwrap().value;
    form::stored_bytes(storage(), &object, StoredAs::Protobuf).unwrap()
}

/// The struct of a field that has one, or a list of them.
fn message_type(ty: &Type) -> Option<&Struct> {
    match ty {
        Type::Struct(ty) => Some(ty.as_ref()),
        Type::List(list) => message_type(&list.item),
        _ => None,
    }
}

/// Adds an unknown field, which contains its path, to the message and to each message in it.
fn plant_unknown(ty: &Struct, message: &[u8], path: &str, out: &mut ReverseWriter) {
    out.text(UNKNOWN, path.as_bytes());

    let fields: Vec<_> = Fields::new(message).map(Result::unwrap).collect();
    for (at, (number, read)) in fields.iter().enumerate().rev() {
        let field = ty.fields().iter().find(|field| field.number == *number).unwrap();
        match (read, message_type(&field.ty)) {
            (FieldContent::Bytes(bytes), Some(inner)) if inner.inlines().is_empty() => {
                let nth = fields[..at].iter().filter(|(other, _)| other == number).count();
                let path = format!("{path}.{}[{nth}]", field.name);
                out.message(*number, |out| plant_unknown(inner, bytes, &path, out));
            }
            (FieldContent::Bytes(bytes), _) => out.text(*number, bytes),
            (FieldContent::Varint(value), _) => out.number(*number, *value),
            other => panic!("{other:?}"),
        }
    }
}

fn newer(json: &str) -> Bytes {
    let bytes = stored(json);
    let envelope = Envelope::read(&bytes).unwrap();
    let out = ReverseWriter::with_capacity(4096);
    write_envelope("v1", "Pod", out, |out| plant_unknown(&storage().schema, envelope.raw, "pod", out))
        .unwrap()
}

/// Contents of the unknown fields in the message and below.
fn collect_unknown(ty: &Struct, message: &[u8], paths: &mut Vec<String>) {
    for field in Fields::new(message) {
        let (number, FieldContent::Bytes(bytes)) = field.unwrap() else { continue };
        if number == UNKNOWN {
            paths.push(String::from_utf8(bytes.to_vec()).unwrap());
        }

        let Some(field) = ty.fields().iter().find(|field| field.number == number) else { continue };
        if let Some(ty) = message_type(&field.ty) {
            collect_unknown(ty, bytes, paths);
        }
    }
}

fn kept(before: &str, now: &str) -> Vec<String> {
    let kept = form::keep_unknown(storage(), &newer(before), stored(now)).unwrap();
    let envelope = Envelope::read(&kept).unwrap();
    assert_eq!(envelope.document(&storage().schema).unwrap(), document(now), "known fields are as written");

    let mut paths = Vec::new();
    collect_unknown(&storage().schema, envelope.raw, &mut paths);
    paths.sort();
    paths
}

fn document(json: &str) -> Value {
    let bytes = stored(json);
    Envelope::read(&bytes).unwrap().document(&storage().schema).unwrap()
}

#[test]
fn unchanged_object_keeps_unknown_fields() {
    let newer = newer(POD);
    let raw = Envelope::read(&newer).unwrap().raw;
    assert!(has_unknown(&storage().schema, raw).unwrap());

    let mut all = Vec::new();
    collect_unknown(&storage().schema, raw, &mut all);
    assert!(all.len() > 10, "{all:?}");

    let again = form::keep_unknown(storage(), &newer, stored(POD)).unwrap();
    assert_eq!(again, newer, "byte for byte");
}

#[test]
fn list_items_are_matched_by_key_or_content() {
    let now = POD
        .replace(r#"{"name": "one", "image": "a"}, "#, "")
        .replace(r#""image": "b""#, r#""image": "c""#)
        .replace(r#"{"key": "x", "operator": "Exists"}, "#, r#"{"key": "z", "operator": "Exists"},"#);

    let kept = kept(POD, &now);
    let has = |path: &str| kept.iter().any(|kept| kept == path);
    assert!(has("pod") && has("pod.spec[0]") && has("pod.metadata[0]"), "{kept:?}");
    assert!(has("pod.spec[0].containers[1]"), "only its image changed: {kept:?}");
    assert!(!has("pod.spec[0].containers[0]"), "it was removed: {kept:?}");
    assert!(has("pod.spec[0].tolerations[1]") && !has("pod.spec[0].tolerations[0]"), "{kept:?}");
}

#[test]
fn removed_messages_lose_unknown_fields() {
    let kept = kept(POD, &POD.replace(r#""securityContext": {"runAsUser": 1}"#, r#""hostname": "x""#));
    assert!(!kept.iter().any(|path| path.contains("securityContext")), "{kept:?}");
}

#[test]
fn embedded_structs_keep_unknown_fields() {
    // The source of a volume is a separate message in protobuf.
    let volume = catalog().definition("io.k8s.api.core.v1.Volume").unwrap();
    let inline = &volume.inlines()[0];
    let value = parse(br#"{"name": "data", "emptyDir": {"medium": "Memory"}}"#).unwrap();
    let now = protobuf::encode(volume, &decode::value(value, volume).unwrap().value).unwrap();

    let mut out = ReverseWriter::default();
    out.message(inline.number, |out| out.text(UNKNOWN, b"source"));
    out.bytes(&now);
    // In two fragments, which are merged when decoded.
    let before = out.finish().unwrap();
    assert!(has_unknown(volume, &before).unwrap());

    let mut out = ReverseWriter::default();
    protobuf::put_with_unknown(volume, &before, &now, &mut out);
    let kept = out.finish().unwrap();
    assert!(has_unknown(volume, &kept).unwrap());
    assert_eq!(protobuf::decode(volume, &kept).unwrap(), protobuf::decode(volume, &now).unwrap());
}

#[test]
fn known_fields_need_no_copy() {
    let now = stored(&POD.replace("Running", "Failed"));
    let kept = form::keep_unknown(storage(), &stored(POD), now.clone()).unwrap();
    assert_eq!(kept.as_ptr(), now.as_ptr());

    // Field numbers of another version can have another meaning.
    let bytes = newer(POD);
    let raw = Envelope::read(&bytes).unwrap().raw;
    let other = write_envelope("v2", "Pod", ReverseWriter::default(), |out| out.bytes(raw)).unwrap();
    assert_eq!(form::keep_unknown(storage(), &other, now.clone()).unwrap(), now);
}
