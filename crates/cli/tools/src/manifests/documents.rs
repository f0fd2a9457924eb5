//! Splits the content of one source into objects: JSON objects one after another, then YAML documents.
//!
//! Upstream: yaml.YAMLOrJSONDecoder, resource.FlattenListVisitor

use super::{Manifest, ManifestError};
use pintle_command::errln;
use pintle_meta::value::parse;
use pintle_meta::{Object, Value};
use pintle_schema::yaml;
use serde::de::IgnoredAny;

/// The objects of a source, with the items of lists in place of the lists.
pub(super) fn objects(name: &str, bytes: &[u8]) -> Result<Vec<Manifest>, ManifestError> {
    // kubectl replaces invalid bytes too. They are often in a comment of a file in Latin-1.
    let (text, error) = pintle_input::file::decode_lossy(bytes)
        .map_err(|source| ManifestError::NotText { name: name.to_owned(), source })?;
    if let Some(error) = error {
        errln!("warning: {name}: invalid bytes are replaced by U+FFFD: {error}");
    }

    let mut objects = Vec::new();
    for document in documents(name, &text)? {
        flatten(document, &mut objects)?;
    }
    Ok(objects)
}

/// JSON is tried first, because YAML 1.1 lacks some of its escapes.
fn documents(name: &str, text: &str) -> Result<Vec<Manifest>, ManifestError> {
    let json = JsonPrefix::read(name, text)?;

    // The empty lines keep the numbers of all others.
    let rest = "\n".repeat(json.line_breaks) + &with_yaml_separators(&text[json.length..]);
    let yaml = yaml::documents(rest.as_bytes());
    if let Some(source) = yaml.error {
        let name = name.to_owned();
        return Err(match json.error {
            Some(json) if yaml.valid.is_empty() => {
                ManifestError::NeitherJsonNorYaml { name, json, yaml: source }
            }
            _ => ManifestError::Yaml { name, source },
        });
    }

    let mut documents = json.documents;
    for yaml::Document { line, parsed } in yaml.valid {
        for duplicate in &parsed.duplicates {
            errln!("warning: {name}: {duplicate}; the last value counts");
        }
        documents.push(Manifest { location: format!("{name}:{line}"), object: parsed.value });
    }
    Ok(documents)
}

/// The JSON objects at the start of a text.
#[derive(Default)]
struct JsonPrefix {
    documents: Vec<Manifest>,
    /// In bytes.
    length: usize,
    line_breaks: usize,
    /// Why the rest is not JSON, if it starts with `{`.
    error: Option<serde_json::Error>,
}

impl JsonPrefix {
    fn read(name: &str, text: &str) -> Result<JsonPrefix, ManifestError> {
        let mut prefix = JsonPrefix::default();
        let mut stream = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();

        while text[prefix.length..].trim_start().starts_with('{') {
            if let Some(Err(error)) = stream.next() {
                prefix.error = Some(error);
                break;
            }

            let with_space = &text[prefix.length..stream.byte_offset()];
            let document = with_space.trim_start();
            prefix.length += with_space.len();
            prefix.line_breaks += with_space.matches('\n').count();

            let line = prefix.line_breaks - document.matches('\n').count() + 1;
            let location = format!("{name}:{line}");
            match parse(document.as_bytes()) {
                Ok(object) => prefix.documents.push(Manifest { location, object }),
                Err(source) => return Err(ManifestError::Json { location, source }),
            }
        }
        Ok(prefix)
    }
}

/// kubectl splits a file at `---` before it parses it. So a comment needs no space after the separator.
fn with_yaml_separators(text: &str) -> String {
    let mut yaml = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        match line.strip_prefix("---#") {
            Some(comment) => yaml.extend(["--- #", comment]),
            None => yaml.push_str(line),
        }
    }
    yaml
}

/// Adds a document to `objects`, or its items if it is a list.
fn flatten(document: Manifest, objects: &mut Vec<Manifest>) -> Result<(), ManifestError> {
    if !is_list(&document.object) {
        check_identity(&document)?;
        objects.push(document);
        return Ok(());
    }

    let list = &document.object;
    for item in list.items_at(&["items"]).iter().filter(|item| !item.is_null()) {
        flatten(Manifest { location: document.location.clone(), object: with_kind(item, list) }, objects)?;
    }
    Ok(())
}

/// A custom resource may have a field `items`, too, but it also has a name.
fn is_list(document: &Value) -> bool {
    let has_items = matches!(document.get("items"), Some(Value::List(_) | Value::Null));
    has_items && (document.kind().ends_with("List") || !has_name(document))
}

fn has_name(object: &Value) -> bool {
    !object.name().is_empty() || !object.generate_name().is_empty()
}

/// The API omits `apiVersion` and `kind` in the items of a list of one kind, such as a PodList.
fn with_kind(item: &Value, list: &Value) -> Value {
    let lacks_kind = item.kind().is_empty() && item.api_version().is_empty();

    let mut item = item.clone();
    if lacks_kind && let Some(fields) = item.as_map_mut() {
        fields.insert("apiVersion", list.api_version());
        fields.insert("kind", list.kind().strip_suffix("List").unwrap_or(list.kind()));
    }
    item
}

fn check_identity(Manifest { location, object }: &Manifest) -> Result<(), ManifestError> {
    let missing = |field| Err(ManifestError::MissingField { location: location.clone(), field });
    let name = &object["metadata"]["name"];

    if object.as_map().is_none() {
        Err(ManifestError::NotAnObject(location.clone()))
    } else if object.api_version().is_empty() {
        missing("apiVersion")
    } else if object.kind().is_empty() {
        missing("kind")
    } else if !name.is_null() && name.as_str().is_none() {
        Err(ManifestError::NameIsNoString(location.clone()))
    } else if !has_name(object) {
        missing("metadata.name")
    } else {
        Ok(())
    }
}
