//! Compares the fast path from stored bytes to the response with decoding, for every kind, with all fields set and with
//! each field removed.
#![allow(clippy::unwrap_used, reason = "a test without its facts fails")]
#![allow(clippy::print_stderr, reason = "shows how many objects were compared")]

use pintle_catalog::catalog;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{GroupVersion, Str, Value};
use pintle_samples::{recordings, resources};
use pintle_schema::protobuf::{self, Envelope, wire};
use pintle_schema::resource::Version;
use pintle_schema::serve::{StoredObject, TypeMeta, Verdict};
use pintle_schema::{Resource, form, serve};
use pintle_testkit::{json_text, quoted};

/// Depth to which fields are removed.
const DEPTH: usize = 6;
/// Number of removed fields for each object.
const VARIANTS_MAX: usize = 80;

#[derive(Default)]
struct Tally {
    fast_path: usize,
    decoded: usize,
    /// Objects whose write would respond with the stored message.
    written: usize,
    problems: Vec<String>,
}

#[test]
fn fast_path_equals_decoding() {
    let mut tally = Tally::default();
    for path in recordings::fixture_files("pb").unwrap_or_default() {
        compare_all(&std::fs::read(path).unwrap(), &mut tally);
    }
    for (_, bytes) in recordings::stored_values() {
        compare_all(&bytes, &mut tally);
    }

    let Tally { fast_path, decoded, written, problems } = tally;
    eprintln!("{fast_path} objects use the fast path, {decoded} are decoded");
    assert!(problems.is_empty(), "{} differ\n{}", problems.len(), problems.join("\n"));
    assert!(fast_path > decoded, "most stored objects use the fast path");
    assert!(written > 0, "some writes use the fast path");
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
        let stored = protobuf::encode_with_envelope(&version.schema, &without).unwrap();
        compare(resource, version, &stored, &format!("{kind} without {}", path.join(".")), tally);
    }
}

fn compare(resource: &Resource, version: &Version, stored: &[u8], what: &str, tally: &mut Tally) {
    let storage = resource.storage.as_ref().unwrap();
    let expected = form::from_stored(resource, storage, version, stored, 77).unwrap();
    match serve::json(resource, version, stored, 77) {
        None => tally.decoded += 1,
        Some(json) if json == to_json(&expected) => tally.fast_path += 1,
        Some(json) => {
            let found = recordings::differences(&parse(&json).unwrap(), &expected);
            tally.problems.push(format!("{what}: {found:?}"));
        }
    }

    compare_repeated_reads(resource, version, stored, what);
    compare_write(resource, version, stored, what, tally);

    let object =
        StoredObject { resource, version, bytes: stored, revision: 77, verdict: &Verdict::default() };
    compare_metadata(object, &expected, what);
    compare_row(object, &expected, what);

    if let Some(served) = serve::protobuf(resource, version, stored, 77) {
        let served = Envelope::read(&served).unwrap().document(&version.schema).unwrap();
        if served != expected {
            let found = recordings::differences(&served, &expected);
            tally.problems.push(format!("{what}, protobuf: {found:?}"));
        }
    }
}

/// Compares the metadata that is copied from the stored bytes with that of the decoded object.
fn compare_metadata(object: StoredObject<'_>, decoded: &Value, what: &str) {
    let hidden = object.resource.strategy.conversion_annotations();
    let expected = pintle_schema::partial::object(decoded, "v1", hidden);
    // The name of a hidden annotation may also stand in the managed fields.
    let text = String::from_utf8_lossy(object.bytes);
    let has_hidden = hidden.iter().any(|name| text.contains(name));

    let mut json = Vec::new();
    if object.put_partial_json("v1", &mut json).is_some() {
        assert_eq!(
            String::from_utf8(json).unwrap(),
            String::from_utf8(to_json(&expected)).unwrap(),
            "{what}"
        );
    } else {
        assert!(json.is_empty() && (has_hidden || object.to_json().is_none()), "{what}");
    }

    let Some(whole) = object.message() else { return };
    // A PartialObjectMetadata has the metadata in field 1, and nothing else.
    let enveloped = whole.enveloped();
    let mut metadata = Vec::new();
    wire::put_text(1, wire::find(Envelope::message(&enveloped).unwrap(), &[1]).unwrap(), &mut metadata);

    let copied = object.partial_message().map(|partial| partial.enveloped());
    let copied = copied.as_ref().map(|partial| Envelope::message(partial).unwrap());
    assert_eq!(copied, if has_hidden { None } else { Some(metadata.as_slice()) }, "{what}");
}

/// Compares the row that is made from a part of the object with that of the whole object. Returns whether there is one.
fn compare_row(object: StoredObject<'_>, decoded: &Value, what: &str) -> bool {
    const NOW: i64 = 1_800_000_000;
    let mut json = Vec::new();
    if object.put_row_json("v1", NOW, &mut json).is_none() {
        assert!(json.is_empty(), "{what}");
        return false;
    }

    let include = pintle_schema::table::IncludeObject::Metadata;
    let expected = pintle_schema::table::row(object.resource, object.version, decoded, include, "v1", NOW);
    assert_eq!(String::from_utf8(json).unwrap(), String::from_utf8(to_json(&expected)).unwrap(), "{what}");
    true
}

#[test]
fn row_of_a_pod_needs_only_its_inputs() {
    let pods = resources::by_plural("pods");
    let version = &pods.versions[0];
    let json = br#"{"kind":"Pod","apiVersion":"v1",
        "metadata":{"name":"p","creationTimestamp":"2024-02-29T01:02:03Z","deletionTimestamp":"2024-03-01T01:02:03Z"},
        "spec":{"nodeName":"n","readinessGates":[{"conditionType":"a"},{"conditionType":"b"}],
            "initContainers":[{"name":"first"},{"name":"sidecar","restartPolicy":"Always"}],
            "containers":[{"name":"c"},{"name":"d"}]},
        "status":{"phase":"Running","podIP":"10.0.0.1","podIPs":[{"ip":"10.0.0.1"}],"conditions":[{"type":"a","status":"True"}],
            "initContainerStatuses":[{"name":"first","state":{"terminated":{}}},{"name":"sidecar","started":true,"ready":true}],
            "containerStatuses":[{"name":"c","restartCount":2,"ready":true,"state":{"running":{}}}]}}"#;
    let storage = pods.storage.as_ref().unwrap();
    let mut pod = form::from_stored(pods, storage, version, json, 77).unwrap();
    let decoded = pod.clone();
    form::set_revision(&version.schema, &mut pod, 0);

    let bytes = &protobuf::encode_with_envelope(&version.schema, &pod).unwrap();
    let object = StoredObject { resource: pods, version, bytes, revision: 77, verdict: &Verdict::default() };
    assert!(compare_row(object, &decoded, "a Pod with a sidecar"));
}

/// Compares the response to a write of the object with the encoding of the served object.
fn compare_write(resource: &Resource, version: &Version, stored: &[u8], what: &str, tally: &mut Tally) {
    let mut object = Envelope::read(stored).unwrap().document(&version.schema).unwrap();
    form::set_revision(&version.schema, &mut object, 0);
    if !serve::is_unchanged_by_read(resource, version, &object) {
        return;
    }
    tally.written += 1;

    let written = protobuf::encode_with_envelope(&version.schema, &object).unwrap();
    let mut served = form::serve(resource, resource.storage.as_ref().unwrap(), version, object.clone(), 77);
    resource.strategy.hide_fields(&mut served);
    if serve::with_revision(version, &written, 77)
        != protobuf::encode_with_envelope(&version.schema, &served).ok()
    {
        tally.problems.push(format!("{what}: protobuf response to a write"));
    }

    form::set_revision(&version.schema, &mut object, 77);
    if to_json(&object) != to_json(&served) {
        tally.problems.push(format!("{what}: JSON response to a write"));
    }
}

/// Later reads rely on the verdict of the first.
fn compare_repeated_reads(resource: &Resource, version: &Version, bytes: &[u8], what: &str) {
    let object = StoredObject { resource, version, bytes, revision: 77, verdict: &Verdict::default() };
    let first = object.to_json();
    assert!(first == object.to_json(), "{what}");
}

/// A pod with all defaults, and with texts that JSON has to escape or that have to be made canonical.
fn stored_pod(note: &str) -> Value {
    let pods = resources::by_plural("pods");
    let json = json_text!({
        "kind": "Pod", "apiVersion": "v1",
        "metadata": {
            "name": "p", "creationTimestamp": "2024-02-29T01:02:03Z", "annotations": {"note": quoted!("{note}")},
            "managedFields": [{"manager": "m", "fieldsV1": {(quoted!("f:{note}")): {}}}]
        },
        "spec": {
            "priority": -5, "securityContext": {"supplementalGroups": [0, 70000]},
            "containers": [{
                "name": "c", "image": "i", "args": ["", quoted!("{note}")],
                "resources": {"limits": {"cpu": "1000"}, "requests": {"cpu": "1000"}},
                "livenessProbe": {"httpGet": {"port": quoted!("{note}")}},
                "readinessProbe": {"httpGet": {"port": 80}}
            }]
        }
    });
    let mut pod = pintle_schema::decode::json(json.as_bytes(), &pods.versions[0].schema).unwrap().value;
    form::default(pods, &pods.versions[0], &mut pod);
    pod
}

#[test]
fn repeated_reads_escape_texts_at_any_position() {
    let pods = resources::by_plural("pods");
    let version = &pods.versions[0];
    for special in ["", "<", r#"\""#, "\u{e9}", r"\u2028", r"\n"] {
        for length in (0..70).chain([200, 5000]) {
            let pod = stored_pod(&format!("{}{special}", "x".repeat(length)));
            let mut bytes = protobuf::encode_with_envelope(&version.schema, &pod).unwrap().to_vec();
            // Another spelling of the same quantity.
            let canonical = bytes.windows(4).position(|text| text == b"\x0a\x021k").unwrap();
            bytes[canonical + 2..canonical + 4].copy_from_slice(b"01");

            let decoded =
                form::from_stored(pods, pods.storage.as_ref().unwrap(), version, &bytes, 7).unwrap();
            let verdict = Verdict::default();
            let object =
                StoredObject { resource: pods, version, bytes: &bytes, revision: 7, verdict: &verdict };
            for _ in 0..2 {
                assert_eq!(object.to_json(), Some(to_json(&decoded)), "{length} {special}");
            }
        }
    }
}

#[test]
fn damaged_messages_are_decoded_or_served_alike() {
    let pods = resources::by_plural("pods");
    let version = &pods.versions[0];
    let stored = protobuf::encode_with_envelope(&version.schema, &stored_pod("note")).unwrap();
    for position in 0..stored.len() {
        for flipped in [0x01, 0x02, 0x08, 0x10, 0x80] {
            let mut bytes = stored.to_vec();
            bytes[position] ^= flipped;
            let verdict = Verdict::default();
            let object =
                StoredObject { resource: pods, version, bytes: &bytes, revision: 7, verdict: &verdict };
            let Some(served) = object.to_json() else { continue };

            let decoded =
                form::from_stored(pods, pods.storage.as_ref().unwrap(), version, &bytes, 7).unwrap();
            assert!(served == to_json(&decoded), "byte {position} ^ {flipped}: {}", served.escape_ascii());
            assert!(object.to_json() == Some(served), "byte {position} ^ {flipped}, second read");
        }
    }
}

#[test]
fn protobuf_has_the_bytes_of_the_encoder_for_any_length_of_the_metadata() {
    let pods = resources::by_plural("pods");
    let version = &pods.versions[0];
    for length in (0..40).chain(8140..8180) {
        let bytes =
            protobuf::encode_with_envelope(&version.schema, &stored_pod(&"x".repeat(length))).unwrap();
        let decoded =
            form::from_stored(pods, pods.storage.as_ref().unwrap(), version, &bytes, 123_456).unwrap();
        let encoded = protobuf::encode_with_envelope(&version.schema, &decoded).unwrap();
        assert_eq!(serve::protobuf(pods, version, &bytes, 123_456), Some(encoded));
    }
}

#[test]
fn stored_json_is_copied_once_it_has_been_compared() {
    let pods = resources::by_plural("pods");
    let version = &pods.versions[0];
    let decode = |bytes: &[u8], revision| {
        form::from_stored(pods, pods.storage.as_ref().unwrap(), version, bytes, revision).unwrap()
    };
    let mut pod = stored_pod("note");
    let complete = [to_json(&pod), b"\n".to_vec()].concat();
    pod.take_at(&["spec", "dnsPolicy"]);
    let incomplete = to_json(&pod);

    let verdict = Verdict::default();
    let object = StoredObject { resource: pods, version, bytes: &incomplete, revision: 7, verdict: &verdict };
    assert!(!object.compare_with_decoded(&to_json(&decode(&incomplete, 7))));
    assert_eq!(object.to_json(), None);

    let object = StoredObject { bytes: &complete, ..object };
    assert!(object.compare_with_decoded(&to_json(&decode(&complete, 7))));
    let deleted = StoredObject { revision: 1234, ..object };
    let mut expected = decode(&complete, 1234);
    assert_eq!(deleted.to_json(), Some(to_json(&expected)));

    let mut item = Vec::new();
    deleted.put_json(TypeMeta::Omitted, &mut item).unwrap();
    expected.take_at(&["kind"]);
    expected.take_at(&["apiVersion"]);
    assert_eq!(item, to_json(&expected));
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
        if let Some(item) = items.get_mut(0) {
            remove(item, path);
        }
        return;
    }

    let (Some(map), Some((name, rest))) = (value.as_map_mut(), path.split_first()) else { return };
    if rest.is_empty() {
        map.remove(name);
    } else if let Some(member) = map.get_mut(name) {
        remove(member, rest);
    }
}
