//! Decodes the published fixtures, which have every field set, strictly and without loss.
//! Compares the published YAML and JSON fixtures, and the YAML printed here with the published one.

use pintle_catalog::catalog;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Object, Value};
use pintle_samples::recordings;
use pintle_schema::{decode, yaml};

#[test]
fn fixtures_are_decoded_without_loss() {
    let Some(files) = recordings::fixture_files("json") else { return };
    let mut read = 0;
    let mut problems = Vec::new();
    for path in files {
        let bytes = std::fs::read(&path).unwrap();
        let name = path.file_stem().unwrap().to_string_lossy().into_owned();
        let document = parse(&bytes).unwrap();
        let kind = document.group_version_kind().unwrap();
        let Some(schema) = catalog().kind(&kind) else {
            continue;
        };
        read += 1;

        match decode::json(&bytes, schema) {
            Ok(decoded) => {
                problems.extend(decoded.strict.iter().map(|finding| format!("{name}: {finding}")));
                if let Some(path) = lost(&document, &decoded.value, "") {
                    problems.push(format!("{name}: lost {path}"));
                }

                let again = decode::json(&to_json(&decoded.value), schema).unwrap().value;
                if again != decoded.value {
                    problems.push(format!("{name}: decoding the canonical form changes it"));
                }
            }
            Err(error) => problems.push(format!("{name}: {error}")),
        }
    }

    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert!(read > 90, "only {read} fixtures are of a known kind");
}

/// First field of `before` that `after` does not have or has changed.
fn lost(before: &Value, after: &Value, path: &str) -> Option<String> {
    match (before, after) {
        (Value::Map(old), Value::Map(new)) => old.iter().find_map(|(key, value)| {
            let path = format!("{path}.{key}");
            match new.get(key) {
                Some(now) => lost(value, now, &path),
                None if value.is_null() => None,
                None => Some(path),
            }
        }),
        (Value::List(old), Value::List(new)) if old.len() == new.len() => {
            (0..old.len()).find_map(|at| lost(&old[at], &new[at], &format!("{path}[{at}]")))
        }
        (old, new) if old == new => None,
        (Value::Float(old), Value::Int(new)) if *old == *new as f64 => None,
        (Value::Int(old), Value::Float(new)) if *new == *old as f64 => None,
        (old, new) => Some(format!("{path}: {old:?} became {new:?}")),
    }
}

#[test]
fn yaml_fixtures_round_trip() {
    let Some(files) = recordings::fixture_files("yaml") else { return };
    let mut read = 0;
    let mut decoded = 0;
    let mut problems = Vec::new();
    for path in files {
        let text = std::fs::read(&path).unwrap();
        let name = path.file_stem().unwrap().to_string_lossy().into_owned();
        let parsed = yaml::parse(&text).unwrap();
        read += 1;
        problems.extend(parsed.duplicates.iter().map(|finding| format!("{name}: {finding}")));

        let json = std::fs::read(path.with_extension("json")).unwrap();
        let document = parse(&json).unwrap();
        if parsed.value != document {
            problems.push(format!("{name}: YAML and JSON differ"));
        }

        let printed = yaml::emit(&parsed.value);
        if printed != text {
            problems.push(format!("{name}: printed differently: {}", first_difference(&printed, &text)));
        }
        if yaml::parse(&printed).unwrap().value != parsed.value {
            problems.push(format!("{name}: printed YAML is read differently"));
        }

        let Some(schema) = document.group_version_kind().and_then(|kind| catalog().kind(&kind)) else {
            continue;
        };
        decoded += 1;
        let from_yaml = decode::value(parsed.value, schema).unwrap();
        problems.extend(from_yaml.strict.iter().map(|finding| format!("{name}: {finding}")));
        if from_yaml.value != decode::json(&json, schema).unwrap().value {
            problems.push(format!("{name}: decoded YAML and JSON differ"));
        }
    }

    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert!(read > 180 && decoded > 90, "only {read} fixtures read, {decoded} decoded");
}

/// The first line that differs.
fn first_difference(actual: &[u8], expected: &[u8]) -> String {
    let actual = String::from_utf8_lossy(actual);
    let expected = String::from_utf8_lossy(expected);
    let mut lines = actual.lines().zip(expected.lines()).enumerate();
    lines
        .find(|(_, (actual, expected))| actual != expected)
        .map_or("length".to_owned(), |(at, (actual, expected))| {
            format!("line {at}: {actual:?}, not {expected:?}")
        })
}
