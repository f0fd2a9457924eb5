//! Compares the fast path from stored bytes to the response with decoding, for every kind, with all fields set and with
//! each field removed.
#![allow(clippy::unwrap_used, reason = "a test without its facts fails")]
#![allow(clippy::print_stderr, reason = "shows how many objects were compared")]

use crate::shared;

use pintle_catalog::catalog;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{GroupVersion, Str, Value, base64};
use pintle_schema::protobuf::{self, Envelope};
use pintle_schema::resource::Version;
use pintle_schema::{Resource, form, serve};

/// Depth to which fields are removed.
const DEPTH: usize = 6;
/// Number of removed fields for each object.
const VARIANTS_MAX: usize = 80;

#[derive(Default)]
struct Tally {
    straight: usize,
    the_long_way: usize,
    problems: Vec<String>,
}

#[test]
fn fast_path_equals_decoding() {
    let Some(facts) = shared::facts() else { return };
    let mut tally = Tally::default();
    for file in std::fs::read_dir(facts.join("roundtrip")).unwrap() {
        let path = file.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "pb") {
            compare_all(&std::fs::read(&path).unwrap(), &mut tally);
        }
    }
    for (file, member) in [("stored.json", "value_base64"), ("conversions.json", "stored_base64")] {
        let entries = parse(&std::fs::read(facts.join(file)).unwrap()).unwrap();
        for entry in entries.as_list().unwrap() {
            compare_all(&base64::decode(entry.text_at(&[member]).as_bytes()).unwrap(), &mut tally);
        }
    }
    let Tally { straight, the_long_way, problems } = tally;
    eprintln!("{straight} objects use the fast path, {the_long_way} are decoded");
    assert!(problems.is_empty(), "{} differ\n{}", problems.len(), problems.join("\n"));
    assert!(straight > the_long_way, "most stored objects use the fast path");
}

/// Compares the object, and the object without each of its fields.
fn compare_all(stored: &[u8], tally: &mut Tally) {
    let Ok(envelope) = Envelope::read(stored) else { return };
    let kind = GroupVersion::parse(&envelope.api_version).unwrap().with_kind(&*envelope.kind);
    let found = catalog().resources().iter().find_map(|resource| {
        let version = resource.versions.iter().find(|version| version.kind == kind)?;
        resource.storage.as_ref().map(|_| (&**resource, version))
    });
    let Some((resource, version)) = found else { return };
    compare(resource, version, stored, &format!("{kind}"), tally);
    let object = envelope.document(&version.schema).unwrap();
    let mut paths = Vec::new();
    collect(&object, &mut Vec::new(), &mut paths);
    let step = paths.len().div_ceil(VARIANTS_MAX).max(1);
    // The envelope always has kind and apiVersion.
    paths.retain(|path| !matches!(path[..], [ref name] if name == "kind" || name == "apiVersion"));
    for path in paths.iter().step_by(step) {
        let mut without = object.clone();
        remove(&mut without, path);
        let stored = protobuf::enveloped(&version.schema, &without).unwrap();
        compare(resource, version, &stored, &format!("{kind} without {}", path.join(".")), tally);
    }
}

fn compare(resource: &Resource, version: &Version, stored: &[u8], what: &str, tally: &mut Tally) {
    let storage = resource.storage.as_ref().unwrap();
    let long = form::from_stored(resource, storage, version, stored, 77).unwrap();
    match serve::json(resource, version, stored, 77) {
        None => tally.the_long_way += 1,
        Some(json) if json == to_json(&long) => tally.straight += 1,
        Some(json) => {
            let found = shared::differences(&parse(&json).unwrap(), &long);
            tally.problems.push(format!("{what}: {found:?}"));
        }
    }
    if let Some(served) = serve::protobuf(resource, version, stored, 77) {
        let served = Envelope::read(&served).unwrap().document(&version.schema).unwrap();
        if served != long {
            let found = shared::differences(&served, &long);
            tally.problems.push(format!("{what}, protobuf: {found:?}"));
        }
    }
}

/// Paths of fields; only those of the first item of a list.
fn collect(value: &Value, path: &mut Vec<Str>, paths: &mut Vec<Vec<Str>>) {
    if path.len() == DEPTH {
        return;
    }
    let members = match value {
        Value::Map(map) => map,
        Value::List(items) => match items.first() {
            Some(item) => return collect(item, path, paths),
            None => return,
        },
        _ => return,
    };
    for (name, member) in members.iter() {
        path.push(name.clone());
        paths.push(path.clone());
        collect(member, path, paths);
        path.pop();
    }
}

fn remove(value: &mut Value, path: &[Str]) {
    if let Value::List(items) = value {
        return items.get_mut(0).map(|item| remove(item, path)).unwrap_or_default();
    }
    let (Some(map), Some((name, rest))) = (value.as_map_mut(), path.split_first()) else { return };
    match map.get_mut(name).filter(|_| !rest.is_empty()) {
        Some(member) => remove(member, rest),
        None => drop(map.remove(name)),
    }
}
