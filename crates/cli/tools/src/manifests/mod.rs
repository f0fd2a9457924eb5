//! Reads the manifests of `pintle dev --load` and `pintle trace -f`, in an order in which they can be created.
//!
//! ```text
//! argument --sources--> file, standard input, download, kustomization --documents--> objects
//! ```
//! It reads all that `kubectl apply -f` and `-k` read. Warnings go to standard error.

mod documents;
mod download;
mod error;
mod kustomization;
mod sources;

pub(crate) use error::ManifestError;

use bytes::Bytes;
use pintle_command::errln;
use pintle_command::terminal::printable_json;
use pintle_meta::value::to_json;
use pintle_meta::{Object, Value};
use std::path::PathBuf;

/// Position of a kind in the order of creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// Objects in which others live.
    Containers,
    /// Objects that admission plugins look up for others.
    Prerequisites,
    Others,
    Pods,
    /// Objects that would guard or take over the others, with servers that do not run yet.
    Guards,
}

/// Object of a manifest.
#[derive(Debug)]
pub struct Manifest {
    /// File and line, for messages.
    pub location: String,
    /// The object, as the file has it.
    pub object: Value,
}

impl Manifest {
    pub(crate) fn phase(&self) -> Phase {
        match self.object.kind() {
            "Namespace" | "CustomResourceDefinition" => Phase::Containers,
            "ServiceAccount" | "PriorityClass" | "RuntimeClass" | "StorageClass" | "IngressClass"
            | "LimitRange" | "ClusterRole" | "Role" => Phase::Prerequisites,
            "Pod" => Phase::Pods,
            "ValidatingAdmissionPolicyBinding"
            | "MutatingAdmissionPolicyBinding"
            | "ValidatingWebhookConfiguration"
            | "MutatingWebhookConfiguration"
            | "APIService" => Phase::Guards,
            _ => Phase::Others,
        }
    }
}

/// Reads files, directories, patterns, URLs and `-`. It blocks, and must not be called on a tokio runtime.
///
/// # Errors
/// The first problem, with its file and line.
pub fn read(arguments: &[PathBuf]) -> Result<Vec<Manifest>, ManifestError> {
    let manifests = read_for_create(arguments)?;

    if let Some(unnamed) = manifests.iter().find(|manifest| manifest.object.name().is_empty()) {
        let location = unnamed.location.clone();
        return Err(ManifestError::MissingField { location, field: "metadata.name" });
    }
    Ok(manifests)
}

/// Like [`read`], but an object may have `generateName` in place of a name.
///
/// # Errors
/// As for [`read`].
pub(crate) fn read_for_create(arguments: &[PathBuf]) -> Result<Vec<Manifest>, ManifestError> {
    let mut manifests = Vec::new();
    let mut empty_sources = Vec::new();
    for argument in arguments {
        let found = sources::read_argument(argument)?;
        if found.is_empty() {
            empty_sources.push(ManifestError::NoObjects(sources::name(argument)));
        }
        manifests.extend(found);
    }

    // As for kubectl, an empty source is only an error if all are empty.
    for empty in empty_sources {
        if manifests.is_empty() {
            return Err(empty);
        }
        errln!("warning: {empty}");
    }

    manifests.sort_by_key(Manifest::phase);
    Ok(manifests)
}

/// Reads manifests that are part of the program, in their own order.
///
/// # Errors
/// As for [`read`].
pub fn of_text(name: &str, text: &str) -> Result<Vec<Manifest>, ManifestError> {
    documents::objects(name, text.as_bytes())
}

/// JSON of an object for a create or an apply.
pub(crate) fn request_body(object: &Value) -> Bytes {
    // The server reads an apply as YAML. That rejects control characters without an escape, and takes U+0085 for
    // a line break.
    let json = printable_json(&String::from_utf8_lossy(&to_json(object)));

    // It also rejects these two.
    json.replace('\u{fffe}', r"\ufffe").replace('\u{ffff}', r"\uffff").into()
}

#[cfg(test)]
mod tests;
