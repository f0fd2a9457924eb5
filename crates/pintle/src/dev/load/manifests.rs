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
/// Levels of folders that are read. Links may form a cycle.
const DEPTH_MAX: usize = 16;

/// Object of a manifest.
#[derive(Debug)]
pub(in crate::dev) struct Manifest {
    /// File and line.
    pub(super) place: String,
    pub(super) object: Value,
}

impl Manifest {
    /// Whether the object affects the writes of others.
    pub(super) fn is_guard(&self) -> bool {
        ORDER[ORDER.len() - 1].contains(&self.object.kind())
    }
}

/// Reads files, and the files `*.yaml`, `*.yml` and `*.json` in and below folders.
///
/// # Errors
/// The first problem, with its file and line.
pub(in crate::dev) fn read(paths: &[PathBuf]) -> Result<Vec<Manifest>, String> {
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
        return Err(format!("{}: more than {DEPTH_MAX} levels of folders", path.display()));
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
    let text = decoded(bytes).ok_or_else(|| format!("{file}: the file is neither UTF-8 nor UTF-16"))?;
    // YAML allows three kinds of line ends, and turns them all into one.
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let is_separator = |line: &&str| {
        line.strip_prefix("---").is_some_and(|rest| rest.is_empty() || rest.starts_with(char::is_whitespace))
    };
    let mut first = 0;
    for document in lines.chunk_by(|_, next| !is_separator(next)) {
        // With the empty lines, errors have the line numbers of the file.
        let parsed = yaml::parse(("\n".repeat(first) + &document.concat()).as_bytes())
            .map_err(|error| format!("{file}: {error}"))?;
        let (place, value) = (format!("{file}:{}", first + 1), parsed.value);
        first += document.len();
        let objects = if value.kind().ends_with("List") && value.get("items").is_some() {
            value.items_at(&["items"]).to_vec()
        } else {
            vec![value]
        };
        for object in objects.into_iter().filter(|object| !object.is_null()) {
            let required = [
                ("apiVersion", object.api_version()),
                ("kind", object.kind()),
                ("metadata.name", object.name()),
            ];
            if let Some((missing, _)) = required.into_iter().find(|(_, text)| text.is_empty()) {
                return Err(format!("{place}: the object has no {missing}"));
            }
            all.push(Manifest { place: place.clone(), object });
        }
    }
    Ok(())
}

/// PowerShell writes UTF-16, and other programs of Windows a byte order mark.
fn decoded(bytes: &[u8]) -> Option<String> {
    let wide = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        String::from_utf16(&rest.as_chunks().0.iter().copied().map(unit).collect::<Vec<_>>()).ok()
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => wide(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => String::from_utf8(rest.to_vec()).ok(),
    }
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
    fn errors_have_the_line_in_the_file() {
        assert_eq!(
            read(b"\n---\napiVersion: v1\nkind: A\n"),
            Err("f:2: the object has no metadata.name".to_owned())
        );
        let error = read(b"\n\n\n---\na: b\n c: d\n").unwrap_err();
        assert!(error.contains("line 6"), "{error}");
    }
}
