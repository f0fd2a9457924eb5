//! Directory of `staticManifestsDir`: the policies and bindings, or the webhook configurations, that one
//! plugin reads from files. A directory is loaded as a whole, or not at all.
//!
//! Upstream: manifest.LoadFiles, source.StaticPolicySource, source.staticWebhookSource

mod objects;
#[cfg(test)]
mod tests;

use crate::configuration_file::{PathProblem, SettingsError};
use objects::{InvalidManifest, Objects};
use pintle_config::{FeatureGates, Gate};
use pintle_meta::{Str, Value};
use pintle_telemetry::ConfigReloads;
use std::io;
use std::path::{Path, PathBuf};

/// Extensions of the files that are read, in any case.
const EXTENSIONS: [&str; 3] = [".yaml", ".yml", ".json"];

/// Directory of one plugin, with its last valid content.
#[derive(Debug)]
pub(super) struct ManifestDirectory {
    plugin: &'static str,
    path: PathBuf,
    /// Resources whose objects it may have.
    plurals: Vec<&'static str>,
    gates: FeatureGates,
    objects: Objects,
    /// Hash of the files that `objects` came from.
    hash: String,
    /// Hash of the files at the last read, valid or not, or the message of its error.
    last_read: Result<String, String>,
}

/// Result of loading the manifests of a plugin.
#[derive(Debug)]
pub struct ManifestLoad {
    /// Name of the plugin.
    pub plugin: &'static str,
    /// `sha256:HEX` of the files, or "" if there are none. After an error, the previous manifests stay.
    pub hash: Result<String, ManifestError>,
}

/// Names in the manifests of one phase that metrics have as labels.
#[derive(Debug, Default)]
pub struct ManifestNames {
    /// Policies that have a binding.
    pub policies: Vec<Str>,
    /// All bindings, by name.
    pub bindings: Vec<Str>,
    /// Names of a configuration and of one of its webhooks.
    pub webhooks: Vec<(Str, Str)>,
}

/// Directory of manifests that can't be loaded.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct ManifestError(#[from] LoadError);

#[derive(Debug, thiserror::Error)]
enum LoadError {
    #[error("failed to read {0:?}: {1}")]
    Read(PathBuf, io::Error),
    #[error("error loading {0:?}: {1}")]
    Invalid(PathBuf, InvalidManifest),
}

/// Files of a directory, in the order of their names.
struct Files(Vec<(PathBuf, Vec<u8>)>);

/// The directory in the configuration of a plugin; `None` if it has none.
///
/// Upstream: manifest.ValidateStaticManifestsDir
pub(super) fn configured_path(
    configuration: &Value,
    gates: FeatureGates,
) -> Result<Option<&Path>, SettingsError> {
    let field = "staticManifestsDir";
    let text = configuration.text_at(&[field]);
    if text.is_empty() {
        return Ok(None);
    }

    let gate = Gate::ManifestBasedAdmissionControlConfig;
    if !gates.is_enabled(gate) {
        return Err(SettingsError::NeedsGate { field, gate });
    }

    let path = Path::new(text);
    let invalid = |problem| SettingsError::Path { field, path: text.to_owned(), problem };
    if !path.is_absolute() {
        return Err(invalid(PathProblem::Relative));
    }

    match path.metadata() {
        Ok(metadata) if metadata.is_dir() => Ok(Some(path)),
        Ok(_) => Err(invalid(PathProblem::NoDirectory)),
        Err(error) => Err(invalid(PathProblem::Unreadable(error))),
    }
}

impl ManifestDirectory {
    /// Loads the directory of a plugin, which may have objects of the resources `plurals`.
    pub(super) fn load(
        plugin: &'static str,
        path: &Path,
        plurals: &[&'static str],
        gates: FeatureGates,
    ) -> Result<ManifestDirectory, ManifestError> {
        let files = Files::read(path)?;
        let objects = files.objects(plurals, gates)?;

        let hash = files.hash();
        let last_read = Ok(hash.clone());
        Ok(ManifestDirectory {
            plugin,
            path: path.to_owned(),
            plurals: plurals.to_vec(),
            gates,
            objects,
            hash,
            last_read,
        })
    }

    /// Reads the files again; `None` if they are as at the last read.
    pub(super) fn reload(&mut self) -> Option<ManifestLoad> {
        let files = Files::read(&self.path);
        let read = files.as_ref().map(Files::hash).map_err(ToString::to_string);
        if read == self.last_read {
            return None;
        }
        self.last_read = read;

        let replaced = files.and_then(|files| self.replace_objects(&files));
        Some(ManifestLoad { plugin: self.plugin, hash: replaced.map_err(ManifestError) })
    }

    /// Returns the new hash. Nothing changes if a file is invalid.
    fn replace_objects(&mut self, files: &Files) -> Result<String, LoadError> {
        self.objects = files.objects(&self.plurals, self.gates)?;
        self.hash = files.hash();
        Ok(self.hash.clone())
    }

    /// The load whose objects are in use.
    pub(super) fn loaded(&self) -> ManifestLoad {
        ManifestLoad { plugin: self.plugin, hash: Ok(self.hash.clone()) }
    }

    /// Objects of a resource, valid and with their defaults.
    pub(super) fn objects(&self, plural: &str) -> impl Iterator<Item = &Value> {
        self.objects.of(plural).map(|manifest| &manifest.object)
    }
}

impl Files {
    fn read(directory: &Path) -> Result<Files, LoadError> {
        let paths =
            manifest_paths(directory).map_err(|error| LoadError::Read(directory.to_owned(), error))?;

        let mut files = Vec::new();
        for path in paths {
            match std::fs::read(&path) {
                Ok(text) => files.push((path, text)),
                Err(error) => return Err(LoadError::Read(path, error)),
            }
        }
        Ok(Files(files))
    }

    /// The same hash as in kube-apiserver, so that the metrics of both can be compared.
    fn hash(&self) -> String {
        if self.0.is_empty() {
            return String::new();
        }

        let mut content = Vec::new();
        for (_, text) in &self.0 {
            content.extend_from_slice(text);
            content.push(0);
        }
        ConfigReloads::hash(&content)
    }

    fn objects(&self, plurals: &[&str], gates: FeatureGates) -> Result<Objects, LoadError> {
        let mut objects = Objects::new(plurals, gates);
        for (path, text) in &self.0 {
            objects.add_file(path, text).map_err(|problem| LoadError::Invalid(path.clone(), problem))?;
        }

        objects.check_bindings()?;
        Ok(objects)
    }
}

/// Sorted paths of the manifests in a directory, without those in subdirectories.
fn manifest_paths(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_lowercase();
        if EXTENSIONS.iter().any(|extension| name.ends_with(extension)) && !entry.file_type()?.is_dir() {
            paths.push(entry.path());
        }
    }

    paths.sort();
    Ok(paths)
}
