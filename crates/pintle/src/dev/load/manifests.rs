//! Reads the objects of manifest files, in an order in which they can be created.

use pintle_meta::{Object, Value};
use pintle_schema::yaml;
use std::path::{Path, PathBuf};

/// Kinds that others need come first. All that are not named come at the place of "".
const ORDER: [&[&str]; 5] = [
    &["Namespace", "CustomResourceDefinition"],
    &[
        "ServiceAccount",
        "PriorityClass",
        "RuntimeClass",
        "StorageClass",
        "IngressClass",
        "LimitRange",
        "ClusterRole",
        "Role",
    ],
    &[""],
    &["Pod"],
    // These would guard or take over the other objects, with servers that do not run yet.
    &[
        "ValidatingAdmissionPolicyBinding",
        "MutatingAdmissionPolicyBinding",
        "ValidatingWebhookConfiguration",
        "MutatingWebhookConfiguration",
        "APIService",
    ],
];
/// Levels of directories that are read. Links may form a cycle.
const DEPTH_MAX: usize = 16;

/// Object of a manifest.
#[derive(Debug)]
pub(crate) struct Manifest {
    /// File and line.
    pub(crate) place: String,
    pub(crate) object: Value,
}

impl Manifest {
    /// Whether the object affects the writes of others.
    pub(super) fn is_guard(&self) -> bool {
        ORDER[ORDER.len() - 1].contains(&self.object.kind())
    }
}

/// Reads files, and the files `*.yaml`, `*.yml` and `*.json` in and below directories.
///
/// # Errors
/// The first problem, with its file and line.
pub(crate) fn read(paths: &[PathBuf]) -> Result<Vec<Manifest>, String> {
    let all = read_for_create(paths)?;
    match all.iter().find(|manifest| manifest.object.name().is_empty()) {
        Some(unnamed) => Err(format!("{}: the object has no metadata.name", unnamed.place)),
        None => Ok(all),
    }
}

/// Like [`read`], but an object may have `generateName` in place of a name.
///
/// # Errors
/// As for [`read`].
pub(crate) fn read_for_create(paths: &[PathBuf]) -> Result<Vec<Manifest>, String> {
    let mut all = Vec::new();
    for path in paths {
        let before = all.len();
        read_path(path, 0, &mut all)?;
        if all.len() == before {
            return Err(format!(
                "{}: no objects found; manifests are named *.yaml, *.yml or *.json",
                path.display()
            ));
        }
    }
    let rank = |kind: &str| ORDER.iter().position(|kinds| kinds.contains(&kind));
    all.sort_by_key(|manifest| rank(manifest.object.kind()).or_else(|| rank("")));
    Ok(all)
}

/// Reads manifests that are part of the program.
///
/// # Errors
/// As for [`read`].
pub(in crate::dev) fn of_text(name: &str, text: &str) -> Result<Vec<Manifest>, String> {
    let mut all = Vec::new();
    documents(name, text.as_bytes(), &mut all).map(|()| all)
}

fn read_path(path: &Path, depth: usize, all: &mut Vec<Manifest>) -> Result<(), String> {
    let failed = |error: std::io::Error| format!("{}: {error}", path.display());
    if !path.is_dir() {
        return documents(&path.display().to_string(), &std::fs::read(path).map_err(failed)?, all);
    }
    if depth > DEPTH_MAX {
        return Err(format!("{}: more than {DEPTH_MAX} levels of directories", path.display()));
    }
    let mut entries = path.read_dir().and_then(Iterator::collect::<Result<Vec<_>, _>>).map_err(failed)?;
    entries.sort_by_key(std::fs::DirEntry::file_name);
    for entry in entries {
        let name = entry.file_name().to_string_lossy().to_lowercase();
        let is_manifest = [".yaml", ".yml", ".json"].iter().any(|ending| name.ends_with(ending))
            && !name.starts_with("kustomization.");
        if !name.starts_with('.') && (is_manifest || entry.path().is_dir()) {
            read_path(&entry.path(), depth + 1, all)?;
        }
    }
    Ok(())
}

fn documents(file: &str, bytes: &[u8], all: &mut Vec<Manifest>) -> Result<(), String> {
    let documents = yaml::documents(bytes);
    if let Some(error) = documents.error {
        return Err(format!("{file}: {error}"));
    }

    for document in documents.valid {
        let place = format!("{file}:{}", document.line);
        for duplicate in &document.parsed.duplicates {
            tracing::warn!("{file}: {duplicate}; the last value counts");
        }

        let value = document.parsed.value;
        let objects = match value.get("items") {
            Some(Value::List(_) | Value::Null) if value.kind().ends_with("List") => {
                value.items_at(&["items"]).to_vec()
            }
            _ => vec![value],
        };
        for object in objects.into_iter().filter(|object| !object.is_null()) {
            let required = [
                ("apiVersion", object.api_version()),
                ("kind", object.kind()),
                (
                    "metadata.name",
                    if object.name().is_empty() { object.generate_name() } else { object.name() },
                ),
            ];
            if let Some((missing, _)) = required.into_iter().find(|(_, text)| text.is_empty()) {
                return Err(format!("{place}: the object has no {missing}"));
            }
            all.push(Manifest { place: place.clone(), object });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Result<Vec<(String, String)>, String> {
        let mut all = Vec::new();
        documents("f", bytes, &mut all)?;
        Ok(all.into_iter().map(|manifest| (manifest.place, manifest.object.name().to_owned())).collect())
    }

    #[test]
    fn documents_and_lists_are_read_in_the_encodings_of_all_systems() {
        let text = "# nothing\r\n---\r\napiVersion: v1\r\nkind: A\r\nmetadata: {name: a}\r\n--- # next\r\n\
            kind: List\r\nitems: [{apiVersion: v1, kind: B, metadata: {name: b}}]\r\n---\r\n";
        let expected = Ok([("f:2", "a"), ("f:6", "b")]
            .map(|(place, name)| (place.to_owned(), name.to_owned()))
            .to_vec());
        let marked = format!("\u{feff}{text}");
        let wide: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes(), marked.as_bytes(), &wide, text.replace('\n', "").as_bytes()] {
            assert_eq!(read(bytes), expected);
        }
    }

    #[test]
    fn objects_without_a_separator_are_all_read() {
        let object = |name| format!(r#"{{"apiVersion":"v1","kind":"A","metadata":{{"name":"{name}"}}}}"#);
        let found =
            read(format!("{}\n{}\n...\n{}", object("a"), object("b"), object("c")).as_bytes()).unwrap();
        let names: Vec<&str> = found.iter().map(|(_, name)| name.as_str()).collect();
        assert_eq!(names, ["a", "b", "c"]);
        assert!(read(b"kind: List\nitems: {a: b}").is_err());
    }

    #[test]
    fn errors_have_the_line_in_the_file() {
        assert_eq!(
            read(b"\n---\napiVersion: v1\nkind: A\n"),
            Err("f:2: the object has no metadata.name".to_owned())
        );
        let error = read(b"\n\n\n---\na: b\n c: d\n").unwrap_err();
        assert!(error.contains("line 6"), "{error}");
    }
}
