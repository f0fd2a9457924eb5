//! Errors of reading manifests.

use super::download::DownloadError;
use super::sources::{DEPTH_MAX, SOURCE_BYTES_MAX};
use pintle_meta::value::ParseError;
use pintle_schema::yaml::YamlError;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;

/// Why manifests can't be read. Each text starts with the name of the source.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    #[error("{name}: {source}")]
    Unreadable { name: String, source: io::Error },
    #[error("{name}: {source}")]
    NotText { name: String, source: pintle_input::file::NotText },
    #[error("{0}: larger than {max} MiB", max = SOURCE_BYTES_MAX >> 20)]
    TooLarge(String),
    #[error("{0}: more than {DEPTH_MAX} levels of directories or kustomizations; is there a cycle?")]
    TooDeep(PathBuf),
    #[error("{0}: no objects found; manifests in a directory are named *.yaml, *.yml or *.json")]
    NoObjects(String),
    #[error("{url}: {source}")]
    Download { url: String, source: DownloadError },
    #[error("{directory}: `{program}` can't build the kustomization ({status}); its message is above")]
    Build { directory: PathBuf, program: &'static str, status: ExitStatus },
    #[error("{file}: `{field}` must be a list of paths")]
    InvalidResources { file: PathBuf, field: &'static str },
    #[error("{0}: it has remote resources; install kubectl or kustomize, which download them")]
    RemoteResource(PathBuf),
    #[error("{name}: {source}")]
    Yaml { name: String, source: YamlError },
    #[error("{location}: json: {source}")]
    Json { location: String, source: ParseError },
    /// A text that starts with `{`, as both formats may.
    #[error("{name}: neither JSON nor YAML\n  json: {json}\n  {yaml}")]
    NeitherJsonNorYaml { name: String, json: serde_json::Error, yaml: YamlError },
    #[error("{0}: expected an object with apiVersion and kind; several go into the `items` of a List")]
    NotAnObject(String),
    #[error("{0}: metadata.name is not a string; put it in quotes")]
    NameIsNoString(String),
    #[error("{location}: the object has no {field}")]
    MissingField { location: String, field: &'static str },
}

impl ManifestError {
    pub(super) fn file(path: &Path, source: io::Error) -> ManifestError {
        ManifestError::Unreadable { name: path.display().to_string(), source }
    }
}
