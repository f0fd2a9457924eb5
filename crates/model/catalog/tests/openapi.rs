//! Compares the OpenAPI documents of the built-in kinds with the published ones, except descriptions.
#![allow(clippy::unwrap_used, reason = "a test without its facts fails")]

use pintle_catalog::{catalog, openapi_types};
use pintle_meta::value::{parse, to_json};
use pintle_meta::{KubernetesVersion, Str, Value};
use pintle_schema::openapi::proto::{self, Form};
use pintle_schema::openapi::{Api, v2_document, v3_document, v3_names};
use pintle_schema::yaml;
use std::path::Path;

#[test]
fn v3_documents_match_published_ones() {
    let Some(directory) = pintle_skip::external_data("kubernetes/openapi-v3") else { return };
    let types = openapi_types(KubernetesVersion::DEFAULT);
    let api = Api { resources: catalog().resources(), types: &types, version: "1.36" };
    let names = v3_names(&api);

    let mut problems = Vec::new();
    for name in published(&directory) {
        if !names.contains(&name) {
            problems.push(format!("{name}: not made"));
        }
    }

    for name in names {
        let file = directory.join(format!("{}.json", name.replace('/', "__")));
        let Ok(expected) = std::fs::read(file) else {
            problems.push(format!("{name}: not published"));
            continue;
        };

        let expected = parse(&expected).unwrap();
        let actual = v3_document(&api, &name).unwrap();
        let mut found = Vec::new();
        compare(&comparable(&expected, &expected), &comparable(&actual, &actual), "", &mut found);
        problems.extend(found.into_iter().map(|problem| format!("{name}{problem}")));
    }

    assert!(problems.is_empty(), "{} differences\n{}", problems.len(), problems.join("\n"));
}

#[test]
fn v2_document_matches_published_one() {
    let Some(file) = pintle_skip::external_data("kubernetes/openapi-v2.json") else { return };
    let types = openapi_types(KubernetesVersion::DEFAULT);
    let api = Api { resources: catalog().resources(), types: &types, version: "1.36" };
    let expected = parse(&std::fs::read(file).unwrap()).unwrap();
    let actual = v2_document(&api);

    assert_eq!(shared_parameters(&expected), shared_parameters(&actual));
    let mut found = Vec::new();
    compare(&comparable(&expected, &expected), &comparable(&actual, &actual), "", &mut found);
    assert!(found.is_empty(), "{} differences\n{}", found.len(), found.join("\n"));
}

#[test]
fn protobuf_documents_equal_json() {
    let types = openapi_types(KubernetesVersion::DEFAULT);
    let api = Api { resources: catalog().resources(), types: &types, version: "1.36" };

    let mut problems = Vec::new();
    let mut check = |form: Form, name: &str, bytes: &[u8], document: &Value| {
        let again = proto::decode(form, bytes, &read_yaml).unwrap();
        let mut found = Vec::new();
        compare(document, &again, "", &mut found);
        problems.extend(found.into_iter().map(|problem| format!("{name}{problem}")));
    };

    for name in v3_names(&api) {
        let document = v3_document(&api, &name).unwrap();
        check(Form::V3, &name, &proto::v3(&document), &document);
    }

    let document = v2_document(&api);
    check(Form::V2, "v2", &proto::v2(&document), &document);
    assert!(problems.is_empty(), "{} differences\n{}", problems.len(), problems.join("\n"));
}

/// Value that a client reads from YAML.
fn read_yaml(text: &str) -> Value {
    yaml::parse(text.as_bytes()).unwrap_or_else(|error| panic!("{text:?}: {error}")).value
}

/// Names of the published documents.
fn published(directory: &Path) -> Vec<String> {
    let files = std::fs::read_dir(directory).unwrap();
    let names = files.map(|file| file.unwrap().file_name().to_string_lossy().into_owned());
    names.map(|name| name.trim_end_matches(".json").replace("__", "/")).collect()
}

/// Shared parameters by their names without the hash, which depends on the description.
fn shared_parameters(document: &Value) -> Vec<String> {
    let parameters = document["parameters"].as_map().unwrap();
    let mut names: Vec<String> =
        parameters.values().map(|parameter| parameter.text_at(&["name"]).to_owned()).collect();
    names.sort();
    names
}

/// Part of `document` without descriptions and with references to shared parameters resolved. An `allOf` that exists
/// only because of a description is replaced by its reference.
fn comparable(document: &Value, part: &Value) -> Value {
    match part {
        Value::Map(map) => {
            let shared =
                map.get("$ref").and_then(Value::as_str).and_then(|r| r.strip_prefix("#/parameters/"));
            if let Some(name) = shared {
                return comparable(document, &document["parameters"][name]);
            }

            let kept: Vec<(Str, Value)> = map
                .iter()
                .filter(|(key, value)| *key != "description" || value.as_str().is_none())
                .filter(|(key, value)| *key != "parameters" || value.as_map().is_none())
                .map(|(key, value)| (key.clone(), comparable(document, value)))
                .collect();
            match &kept[..] {
                [(key, Value::List(only))] if key == "allOf" && only.len() == 1 => only[0].clone(),
                _ => Value::Map(kept.into_iter().collect()),
            }
        }
        Value::List(items) => items.iter().map(|item| comparable(document, item)).collect(),
        other => other.clone(),
    }
}

/// Collects the differences between `made` and `wanted`.
fn compare(expected: &Value, actual: &Value, path: &str, found: &mut Vec<String>) {
    match (expected, actual) {
        (Value::Map(expected), Value::Map(actual)) => {
            for (key, value) in expected.iter() {
                match actual.get(key) {
                    Some(now) => compare(value, now, &format!("{path} > {key}"), found),
                    None => found.push(format!("{path} > {key}: missing {}", text(value))),
                }
            }
            for (key, value) in actual.iter().filter(|(key, _)| !expected.contains_key(key)) {
                found.push(format!("{path} > {key}: unexpected {}", text(value)));
            }
        }
        (Value::List(expected), Value::List(actual)) if expected.len() == actual.len() => {
            for at in 0..expected.len() {
                compare(&expected[at], &actual[at], &format!("{path}[{at}]"), found);
            }
        }
        (expected, actual) if expected == actual => {}
        (expected, actual) => found.push(format!("{path}: wanted {}, made {}", text(expected), text(actual))),
    }
}

fn text(value: &Value) -> String {
    String::from_utf8(to_json(value)).unwrap().chars().take(200).collect()
}

#[test]
fn descriptions_of_enums_explain_the_values_that_published_ones_explain() {
    let Some(file) = pintle_skip::external_data("kubernetes/openapi-v2.json") else { return };
    let types = openapi_types(KubernetesVersion::DEFAULT);
    let actual = v2_document(&Api { resources: catalog().resources(), types: &types, version: "1.36" });
    let expected = parse(&std::fs::read(file).unwrap()).unwrap();

    for (name, definition) in expected["definitions"].as_map().unwrap().iter() {
        for (field, expected) in definition["properties"].as_map().into_iter().flat_map(|map| map.iter()) {
            let actual = enum_lines(&actual["definitions"][name.as_str()]["properties"][field.as_str()]);
            let expected = enum_lines(expected);
            assert_eq!(actual.len(), expected.len(), "{name} {field}");
            for ((actual, meaning), (expected, published)) in actual.into_iter().zip(expected) {
                assert_eq!(actual, expected, "{name} {field}");
                assert!(
                    published.is_empty() || !meaning.is_empty(),
                    "{name} {field} {actual} has no meaning"
                );
            }
        }
    }
}

/// Values that the description of a property lists, with their meanings.
fn enum_lines(property: &Value) -> Vec<(&str, &str)> {
    let Some((_, lines)) = property.text_at(&["description"]).split_once("Possible enum values:") else {
        return Vec::new();
    };
    lines.split("\n - `").filter_map(|line| line.split_once('`')).collect()
}
