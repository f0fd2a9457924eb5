//! Compares protobuf encoding and decoding with the bytes of kube-apiserver: for all published fixtures, which have
//! every field set, and for recorded stored objects, which have zero, nil and empty values too.
#![allow(clippy::unwrap_used, reason = "a test without its facts fails")]
#![allow(clippy::print_stderr, reason = "shows how many objects were compared")]

use pintle_catalog::{catalog, catalog_of};
use pintle_meta::value::{parse, to_json};
use pintle_meta::{KubernetesVersion, Object, Value, base64};
use pintle_samples::recordings;
use pintle_schema::protobuf::{self, Envelope};
use pintle_schema::{Resource, Struct, decode, form};
use pintle_testkit::random::Rng;
use std::path::PathBuf;
use std::sync::Arc;

/// Recorded objects that are decoded correctly but encoded differently.
const OTHER_BYTES: &[(&str, &str)] = &[(
    "/secrets/ns1/z-empty",
    "a nil value is decoded as an empty one, as in kube-apiserver, and encoded as such",
)];

/// Fixture of a built-in kind.
struct Fixture {
    name: String,
    schema: Arc<Struct>,
    json: Vec<u8>,
    protobuf: Vec<u8>,
}

#[test]
fn fixtures_round_trip() {
    let mut exact = 0;
    let mut problems = Vec::new();
    let fixtures = fixtures();
    for Fixture { name, schema, json, protobuf } in &fixtures {
        // Raw JSON keeps its white space, and only the JSON file is indented.
        let compact = to_json(&parse(json).unwrap());
        let expected = decode::json(&compact, schema).unwrap().value;
        let written = protobuf::encode_with_envelope(schema, &expected).unwrap();

        match read(schema, protobuf) {
            Ok(actual) if to_json(&actual) != to_json(&expected) => {
                let found = recordings::differences(&actual, &expected);
                problems.push(format!("{name}: reads differently: {found:?}"));
            }
            Ok(actual) => {
                assert_eq!(protobuf::encode_with_envelope(schema, &actual).unwrap(), written, "{name}")
            }
            Err(error) => problems.push(format!("{name}: {error}")),
        }

        if written == *protobuf {
            exact += 1;
        } else {
            problems.push(format!("{name}: {}", first_difference(&written, protobuf)));
        }
    }

    eprintln!("{exact} of {} fixtures are encoded byte for byte", fixtures.len());
    assert!(problems.is_empty(), "{} of {}\n{}", problems.len(), fixtures.len(), problems.join("\n"));
}

#[test]
fn stored_objects_round_trip() {
    let mut compared = 0;
    let mut others = 0;
    let mut problems = Vec::new();
    for (name, bytes) in recordings::stored_values() {
        if !bytes.starts_with(protobuf::MAGIC) {
            continue;
        }

        compared += 1;
        let envelope = Envelope::read(&bytes).unwrap();
        let kind =
            pintle_meta::GroupVersion::parse(&envelope.api_version).unwrap().with_kind(&*envelope.kind);
        let schema = catalog().kind(&kind).unwrap();
        let object = envelope.document(schema).unwrap();

        // Decoding its JSON gives the same object.
        let again = decode::json(&to_json(&object), schema).unwrap().value;
        if again != object {
            problems.push(format!(
                "{name}: not in canonical form: {:?}",
                recordings::differences(&object, &again)
            ));
        }

        let written = protobuf::encode_with_envelope(schema, &object).unwrap();
        let excused = OTHER_BYTES.iter().any(|(part, _)| name.contains(part));
        if written != bytes && excused {
            others += 1;
            assert_eq!(read(schema, &written).unwrap(), object, "{name}");
        } else if written != bytes {
            problems.push(format!("{name}: {}", first_difference(&written, &bytes)));
        }
    }

    eprintln!("{} of {compared} recorded objects are encoded byte for byte", compared - others);
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// Compares the objects decoded from stored bytes with the responses of kube-apiserver.
#[test]
fn decoded_stored_objects_match_responses() {
    let mut compared = 0;
    let mut problems = Vec::new();

    let stored = recordings::recorded("stored.json");
    let conversions = recordings::recorded("conversions.json");
    let one = stored.iter().map(|entry| (&entry["value_base64"], vec![&entry["get_json"]]));
    let each = conversions.iter().map(|entry| {
        let forms = entry["get_in_each_version"].as_map().unwrap().values().collect();
        (&entry["stored_base64"], forms)
    });

    for (bytes, responses) in one.chain(each) {
        let bytes = base64::decode(bytes.as_str().unwrap_or_default().as_bytes()).unwrap();
        if !bytes.starts_with(protobuf::MAGIC) {
            continue;
        }

        for expected in responses {
            let kind = expected.group_version_kind().unwrap();
            let is = |known: &&Arc<Resource>| {
                known.version(&kind.version).is_some_and(|version| version.kind == kind)
            };
            let resource = catalog().resources().iter().find(is).unwrap();
            let storage = resource.storage.as_ref().unwrap();
            let version = resource.version(&kind.version).unwrap();

            let revision = expected.text_at(&["metadata", "resourceVersion"]).parse().unwrap();
            let actual = form::from_stored(resource, storage, version, &bytes, revision).unwrap();
            compared += 1;
            if to_json(&actual) != to_json(expected) {
                let found = recordings::differences(&actual, expected);
                problems.push(format!("{kind} {}: {found:?}", expected.text_at(&["metadata", "name"])));
            }
        }
    }

    eprintln!("{} of {compared} responses match", compared - problems.len());
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// Truncated and corrupted messages cause no panic, and no result that is much larger than the message.
#[test]
fn damaged_messages_do_not_panic() {
    let mut rng = Rng::new(1);
    let mut next = move || rng.next_u64() as usize;

    let mut accepted = 0;
    let mut rejected = 0;
    for Fixture { schema, protobuf, .. } in fixtures() {
        for _ in 0..60 {
            let mut damaged = protobuf.clone();
            match next() % 3 {
                0 => damaged.truncate(next() % damaged.len()),
                1 => {
                    for _ in 0..=next() % 4 {
                        let at = next() % damaged.len();
                        damaged[at] ^= 1 << (next() % 8);
                    }
                }
                _ => {
                    let from = next() % damaged.len();
                    let to = next() % damaged.len();
                    let piece = damaged[from.min(to)..from.max(to)].to_vec();
                    damaged.splice(from..from, piece);
                }
            }

            match read(&schema, &damaged) {
                Ok(object) => {
                    accepted += 1;
                    let written = protobuf::encode_with_envelope(&schema, &object).unwrap();
                    assert!(written.len() < damaged.len() * 4 + 4096);
                }
                Err(_) => rejected += 1,
            }
        }
    }

    eprintln!("{accepted} damaged messages are decoded, {rejected} rejected");
}

fn read(schema: &Struct, bytes: &[u8]) -> Result<Value, String> {
    let envelope = Envelope::read(bytes).map_err(|error| error.to_string())?;
    envelope.document(schema).map_err(|error| error.to_string())
}

fn fixtures() -> Vec<Fixture> {
    let mut all = fixtures_in(recordings::fixtures(), KubernetesVersion::DEFAULT);
    all.extend(fixtures_in(
        pintle_skip::optional_external_data("kubernetes/roundtrip-1.37"),
        KubernetesVersion::new(37),
    ));
    all
}

fn fixtures_in(directory: Option<PathBuf>, version: KubernetesVersion) -> Vec<Fixture> {
    let Some(directory) = directory else { return Vec::new() };
    let paths = directory.read_dir().unwrap().map(|entry| entry.unwrap().path());

    let mut found = Vec::new();
    for path in paths.filter(|path| path.extension().is_some_and(|extension| extension == "json")) {
        let json = std::fs::read(&path).unwrap();
        let kind = parse(&json).unwrap().group_version_kind();
        let Some(schema) = kind.and_then(|kind| catalog_of(version).kind(&kind)).cloned() else { continue };
        let protobuf = std::fs::read(path.with_extension("pb")).unwrap();
        let name = format!("{} of {version}", path.file_stem().unwrap().to_string_lossy());
        found.push(Fixture { name, schema, json, protobuf });
    }
    found
}

fn first_difference(actual: &[u8], expected: &[u8]) -> String {
    let at = actual.iter().zip(expected).take_while(|(one, other)| one == other).count();
    let around =
        |bytes: &[u8]| bytes[at.saturating_sub(24)..bytes.len().min(at + 24)].escape_ascii().to_string();
    format!(
        "byte {at} of {} and {}: {} instead of {}",
        actual.len(),
        expected.len(),
        around(actual),
        around(expected)
    )
}
