//! Directories with a kustomization. kubectl or kustomize builds them; without both, only the listed resources
//! are read.

use super::sources::{read_bounded, read_each, read_file, read_path};
use super::{Manifest, ManifestError, documents};
use pintle_command::errln;
use pintle_meta::{Object, Value};
use pintle_schema::yaml;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Upstream: konfig.RecognizedKustomizationFileNames
const FILE_NAMES: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];
const API_GROUP: &str = "kustomize.config.k8s.io";
/// Fields that list files and directories with objects. `bases` is deprecated.
const RESOURCE_FIELDS: [&str; 2] = ["resources", "bases"];
/// Fields that change no object.
const DESCRIPTIVE_FIELDS: [&str; 4] = ["apiVersion", "kind", "metadata", "configurations"];

/// Command that prints the objects of a kustomization.
struct BuildCommand {
    program: &'static str,
    subcommand: &'static str,
}

/// kubectl is first, because its result is that of `kubectl apply -k`.
const BUILD_COMMANDS: [BuildCommand; 2] = [
    BuildCommand { program: "kubectl", subcommand: "kustomize" },
    BuildCommand { program: "kustomize", subcommand: "build" },
];

pub(super) struct Kustomization {
    directory: PathBuf,
    file: PathBuf,
    /// An error only counts if no program builds the kustomization. The program has its own message.
    content: Result<Value, ManifestError>,
}

/// The kustomization in the directory `path`, or the one that is the file `path`.
pub(super) fn find(path: &Path) -> Option<Kustomization> {
    let names_the_file = FILE_NAMES.iter().any(|name| path.ends_with(name)) && path.is_file();
    let directory = if names_the_file { path.parent()? } else { path };

    let file = FILE_NAMES.iter().map(|name| directory.join(name)).find(|file| file.is_file())?;
    let content = read_content(&file);
    if content.as_ref().is_ok_and(has_other_group) {
        return None;
    }
    Some(Kustomization { directory: directory.to_owned(), file, content })
}

/// Whether a file that is named like a kustomization is a manifest.
pub(super) fn is_manifest(file: &Path) -> bool {
    read_content(file).as_ref().is_ok_and(has_other_group)
}

fn read_content(file: &Path) -> Result<Value, ManifestError> {
    match yaml::first_document(&read_file(file)?) {
        Ok(document) => Ok(document.parsed.value),
        Err(source) => Err(ManifestError::Yaml { name: file.display().to_string(), source }),
    }
}

/// Flux has a kind Kustomization, too, whose manifests often have the same file name.
fn has_other_group(content: &Value) -> bool {
    content.api_version().split_once('/').is_some_and(|(group, _)| group != API_GROUP)
}

impl Kustomization {
    /// `depth` is the number of directories and kustomizations that lead to this one.
    pub(super) fn read(self, depth: usize) -> Result<Vec<Manifest>, ManifestError> {
        for command in &BUILD_COMMANDS {
            if let Some(manifests) = self.build(command)? {
                return Ok(manifests);
            }
        }
        self.read_listed_resources(depth)
    }

    /// `None` if the program is not installed.
    fn build(&self, command: &BuildCommand) -> Result<Option<Vec<Manifest>>, ManifestError> {
        let BuildCommand { program, subcommand } = *command;
        // With `./`, no relative path looks like a flag or a repository.
        let directory = Path::new(".").join(&self.directory);
        let name = format!("`{program} {subcommand} {}`", directory.display());
        let failed = |source| ManifestError::Unreadable { name: name.clone(), source };

        let mut command = Command::new(program);
        command.arg(subcommand).arg(&directory).stdin(Stdio::null()).stdout(Stdio::piped());
        let mut child = match command.spawn() {
            Ok(child) => child,
            // The search for a missing program is denied if PATH has a directory of another user.
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => {
                return Ok(None);
            }
            Err(error) => return Err(failed(error)),
        };

        // This closes the pipe, which ends a program that prints too much.
        let output = read_bounded(&name, child.stdout.take().expect("the output is piped"));
        let status = child.wait().map_err(failed)?;
        let output = output?;
        if !status.success() {
            return Err(ManifestError::Build { directory, program, status });
        }

        documents::objects(&name, &output).map(Some)
    }

    fn read_listed_resources(self, depth: usize) -> Result<Vec<Manifest>, ManifestError> {
        let content = self.content?;
        let paths = resource_paths(&self.file, &self.directory, &content)?;

        let name = self.file.display();
        errln!("warning: {name}: neither kubectl nor kustomize is installed; loading only its resources");
        let ignored = ignored_fields(&content);
        if !ignored.is_empty() {
            errln!("warning: {name}: ignoring {}", ignored.join(", "));
        }

        read_each(paths, |path| read_path(&path, depth + 1))
    }
}

fn resource_paths(file: &Path, directory: &Path, content: &Value) -> Result<Vec<PathBuf>, ManifestError> {
    let mut paths = Vec::new();
    for field in RESOURCE_FIELDS {
        let invalid = || ManifestError::InvalidResources { file: file.to_owned(), field };
        if !matches!(content.get(field), None | Some(Value::Null | Value::List(_))) {
            return Err(invalid());
        }

        for resource in content.items_at(&[field]) {
            let resource = resource.as_str().ok_or_else(invalid)?;
            let path = directory.join(resource);
            if is_remote(resource) && !path.exists() {
                return Err(ManifestError::RemoteResource(file.to_owned()));
            }
            paths.push(path);
        }
    }
    Ok(paths)
}

/// Whether a resource is a URL or a Git repository.
fn is_remote(resource: &str) -> bool {
    resource.contains("://") || resource.starts_with("git@") || resource.starts_with("github.com")
}

/// Fields that would change or add objects.
fn ignored_fields(kustomization: &Value) -> Vec<&str> {
    let Some(fields) = kustomization.as_map() else { return Vec::new() };

    let set = fields.iter().filter(|(_, value)| !value.is_null()).map(|(field, _)| field.as_str());
    set.filter(|field| !RESOURCE_FIELDS.contains(field) && !DESCRIPTIVE_FIELDS.contains(field)).collect()
}
