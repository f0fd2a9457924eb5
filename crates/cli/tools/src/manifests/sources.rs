//! Finds the manifests that an argument names.
//!
//! Upstream: resource.Builder.FilenameParam

use super::{Manifest, ManifestError, documents, download, kustomization};
use pintle_command::errln;
use pintle_command::glob;
use std::fs::{DirEntry, File};
use std::io::{self, IsTerminal, Read};
use std::path::Path;

/// Maximum size of one file, download or output of a program.
pub(super) const SOURCE_BYTES_MAX: usize = 256 << 20;
/// Maximum levels of directories and kustomizations. Both may form a cycle.
pub(super) const DEPTH_MAX: usize = 16;

const STANDARD_INPUT: &str = "-";
const EXTENSIONS: [&str; 3] = [".yaml", ".yml", ".json"];

/// Reads `-`, a URL, a path, a pattern, or several of them with commas between them.
pub(super) fn read_argument(argument: &Path) -> Result<Vec<Manifest>, ManifestError> {
    let Some(text) = argument.to_str() else { return read_path(argument, 0) };
    if text == STANDARD_INPUT {
        return read_standard_input();
    }
    if argument.exists() {
        return read_path(argument, 0);
    }

    let parts = split_list(text);
    if parts != [text] {
        return read_each(parts, |part| read_argument(Path::new(part)));
    }
    if download::is_url(text) {
        let body = download::get(text)?;
        return documents::objects(&name(argument), &body);
    }

    let paths = glob::expand(text);
    if paths.is_empty() {
        // For the error of the system.
        return read_path(argument, 0);
    }
    read_each(paths, |path| read_path(&path, 0))
}

/// Name of an argument for messages.
pub(super) fn name(argument: &Path) -> String {
    let text = argument.to_string_lossy();
    let name = |part: &str| match part {
        STANDARD_INPUT => "standard input".to_owned(),
        url if download::is_url(url) => download::without_secrets(url),
        path => path.to_owned(),
    };

    let names: Vec<String> = split_list(&text).into_iter().map(name).collect();
    names.join(",")
}

/// Splits at commas, except in the password or query of a single URL, whose parts must not reach a message.
fn split_list(text: &str) -> Vec<&str> {
    if download::is_url(text) && text.contains(['@', '?']) {
        return vec![text];
    }
    text.split(',').filter(|part| !part.is_empty()).collect()
}

/// Reads a file, a kustomization, or all manifests in and below a directory.
pub(super) fn read_path(path: &Path, depth: usize) -> Result<Vec<Manifest>, ManifestError> {
    if depth > DEPTH_MAX {
        return Err(ManifestError::TooDeep(path.to_owned()));
    }

    if let Some(kustomization) = kustomization::find(path) {
        kustomization.read(depth)
    } else if path.is_dir() {
        read_directory(path, depth)
    } else {
        documents::objects(&path.display().to_string(), &read_file(path)?)
    }
}

fn read_directory(directory: &Path, depth: usize) -> Result<Vec<Manifest>, ManifestError> {
    let entries = directory.read_dir().and_then(Iterator::collect::<io::Result<Vec<DirEntry>>>);
    let mut entries = entries.map_err(|error| ManifestError::file(directory, error))?;
    entries.retain(may_have_manifests);
    entries.sort_by_key(DirEntry::file_name);

    read_each(entries, |entry| read_path(&entry.path(), depth + 1))
}

fn may_have_manifests(entry: &DirEntry) -> bool {
    let name = entry.file_name().to_string_lossy().to_lowercase();
    if name.starts_with('.') {
        return false;
    }
    if !EXTENSIONS.iter().any(|extension| name.ends_with(extension)) {
        return entry.path().is_dir();
    }

    !name.starts_with("kustomization.") || kustomization::is_manifest(&entry.path())
}

fn read_standard_input() -> Result<Vec<Manifest>, ManifestError> {
    if io::stdin().is_terminal() {
        errln!("reading manifests from standard input; Ctrl-D ends it");
    }

    let name = name(Path::new(STANDARD_INPUT));
    let bytes = read_bounded(&name, io::stdin().lock())?;
    documents::objects(&name, &bytes)
}

/// The objects of all sources, in their order.
pub(super) fn read_each<Source>(
    sources: Vec<Source>,
    read: impl Fn(Source) -> Result<Vec<Manifest>, ManifestError>,
) -> Result<Vec<Manifest>, ManifestError> {
    let mut manifests = Vec::new();
    for source in sources {
        manifests.extend(read(source)?);
    }
    Ok(manifests)
}

pub(super) fn read_file(path: &Path) -> Result<Vec<u8>, ManifestError> {
    let file = File::open(path).map_err(|error| ManifestError::file(path, error))?;
    read_bounded(&path.display().to_string(), file)
}

/// Reads at most [`SOURCE_BYTES_MAX`].
pub(super) fn read_bounded(name: &str, reader: impl Read) -> Result<Vec<u8>, ManifestError> {
    let mut bytes = Vec::new();
    let read = reader.take(SOURCE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes);
    read.map_err(|source| ManifestError::Unreadable { name: name.to_owned(), source })?;

    if bytes.len() > SOURCE_BYTES_MAX {
        return Err(ManifestError::TooLarge(name.to_owned()));
    }
    Ok(bytes)
}
