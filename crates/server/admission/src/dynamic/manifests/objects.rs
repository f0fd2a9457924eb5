//! Objects of manifest files. They are decoded strictly and validated as in the API, and may not refer to
//! any object of the API.
//!
//! Upstream: loader.LoadManifests, loader.LoadPolicyManifests

use super::LoadError;
use crate::dynamic::GROUP;
use pintle_catalog::catalog;
use pintle_catalog::validation::STATIC_SUFFIX;
use pintle_config::{FeatureGates, Gate};
use pintle_meta::field::aggregate;
use pintle_meta::value::{ParseError, check_depth, parse};
use pintle_meta::{GroupVersion, GroupVersionKind, Object, Str, Value};
use pintle_schema::decode::{self, DecodeError};
use pintle_schema::validation::{ErrorList, FieldValue};
use pintle_schema::yaml::{self, YamlError};
use pintle_schema::{Resource, Struct, ValidationContext, form};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The only API version of manifests.
const VERSION: &str = "v1";

/// Objects of one directory.
#[derive(Debug)]
pub(super) struct Objects(Vec<OfResource>);

/// Objects of one resource, by name.
#[derive(Debug)]
struct OfResource {
    resource: &'static Resource,
    gates: FeatureGates,
    manifests: BTreeMap<Str, Manifest>,
}

/// Object, and the file that has it.
#[derive(Debug)]
pub(super) struct Manifest {
    pub(super) object: Value,
    file: PathBuf,
}

/// What is wrong in a file.
#[derive(Debug, thiserror::Error)]
pub(super) enum InvalidManifest {
    #[error("{0}")]
    Yaml(#[from] YamlError),
    #[error("a document that starts with a brace must be one JSON object: {0}")]
    Json(#[from] ParseError),
    #[error("line {line}: only a comment may follow the document separator")]
    Separator { line: usize },
    #[error("the file is empty; to unload its manifests, delete it")]
    Empty,
    #[error("a document has no object; remove it, or move its comments into another document")]
    NoObject,
    #[error("{0}")]
    Decoding(#[from] DecodeError),
    #[error("strict decoding error: {}", .0.join(", "))]
    Strict(Vec<String>),
    #[error("the items of a List must be an array")]
    Items,
    #[error(
        "unsupported resource type {kind:?} in {api_version:?}; expected {expected} in {GROUP}/{VERSION}"
    )]
    Kind { api_version: Str, kind: Str, expected: String },
    #[error("{kind} {name:?}: {problem}")]
    Object { kind: Str, name: Str, problem: String },
}

impl Objects {
    /// No objects yet of the resources with these plural names.
    pub(super) fn new(plurals: &[&str], gates: FeatureGates) -> Objects {
        let resources = catalog()
            .resources()
            .iter()
            .filter(|resource| resource.group == GROUP && plurals.contains(&resource.names.plural.as_str()));
        Objects(
            resources.map(|resource| OfResource { resource, gates, manifests: BTreeMap::new() }).collect(),
        )
    }

    /// Objects of a resource, in the order of their names.
    pub(super) fn of(&self, plural: &str) -> impl Iterator<Item = &Manifest> {
        let found = self.0.iter().find(|objects| objects.resource.names.plural == plural);
        found.into_iter().flat_map(|objects| objects.manifests.values())
    }

    /// Adds the objects in all documents of a file.
    pub(super) fn add_file(&mut self, file: &Path, text: &[u8]) -> Result<(), InvalidManifest> {
        for document in read_documents(text)? {
            self.add_document(file, document)?;
        }
        Ok(())
    }

    /// Checks that the policy of each binding is in the directory.
    pub(super) fn check_bindings(&self) -> Result<(), LoadError> {
        for bindings in &self.0 {
            let Some(policy_kind) = bindings.resource.names.kind.strip_suffix("Binding") else { continue };
            let policies = self.0.iter().find(|objects| objects.resource.names.kind == policy_kind);

            for Manifest { object, file } in bindings.manifests.values() {
                let policy = object.text_at(&["spec", "policyName"]);
                if !policies.is_some_and(|policies| policies.manifests.contains_key(policy)) {
                    let problem = format!("policy {policy:?} does not exist in the manifest directory");
                    return Err(LoadError::Invalid(file.clone(), bindings.invalid(object, problem)));
                }
            }
        }
        Ok(())
    }

    /// Adds an object, or the items of a list.
    fn add_document(&mut self, file: &Path, document: Value) -> Result<(), InvalidManifest> {
        let found = decode::type_meta_of(&document)?;
        let has_version =
            GroupVersion::parse(&found.api_version).is_ok_and(|found| !found.version.is_empty());
        if found.kind == "List" && has_version {
            return self.add_generic_list(file, document);
        }

        let is_supported_version = found.api_version.split_once('/') == Some((GROUP, VERSION));
        let of_kind = self.0.iter_mut().find(|objects| {
            let names = &objects.resource.names;
            is_supported_version && (found.kind == names.kind || found.kind == names.list_kind)
        });
        let Some(objects) = of_kind else {
            let kinds: Vec<&str> =
                self.0.iter().map(|objects| objects.resource.names.kind.as_str()).collect();
            let expected = kinds.join(" or ");
            return Err(InvalidManifest::Kind { api_version: found.api_version, kind: found.kind, expected });
        };

        let decoded = decode_strictly(document, schema_of(&found.kind))?;
        if found.kind == objects.resource.names.kind {
            return objects.add(file, decoded);
        }
        for item in decoded.items_at(&["items"]) {
            objects.add(file, item.clone())?;
        }
        Ok(())
    }

    /// Adds the items of a List, each of which names its own kind.
    fn add_generic_list(&mut self, file: &Path, mut list: Value) -> Result<(), InvalidManifest> {
        let items = list.take_at(&["items"]).unwrap_or_default();
        if !matches!(items, Value::List(_) | Value::Null) {
            return Err(InvalidManifest::Items);
        }
        // Apart from their items, all lists have the same fields.
        decode_strictly(list, schema_of("ValidatingWebhookConfigurationList"))?;

        for item in items.items_at(&[]) {
            self.add_document(file, item.clone())?;
        }
        Ok(())
    }
}

impl OfResource {
    fn add(&mut self, file: &Path, mut object: Value) -> Result<(), InvalidManifest> {
        let version = self.resource.version(VERSION).expect("all admission configurations have it");
        form::default(self.resource, version, &mut object);

        // Without this gate, the API accepts the reserved names.
        let gates = self.gates.with(Gate::ManifestBasedAdmissionControlConfig, false);
        let ctx = ValidationContext { gates, ..ValidationContext::default() };
        let mut errors = ErrorList::new();
        self.resource.validation.validate(&FieldValue::root(&object, &version.schema), &ctx, &mut errors);
        if !errors.is_empty() {
            return Err(self.invalid(&object, aggregate(errors)));
        }

        if !object.name().ends_with(STATIC_SUFFIX) {
            return Err(self.invalid(&object, format!("must have a name ending with {STATIC_SUFFIX:?}")));
        }
        if let Some(earlier) = self.manifests.get(object.name()) {
            let problem = format!("duplicate name, previously seen in {:?}", earlier.file);
            return Err(self.invalid(&object, problem));
        }
        if let Some(field) = reference_to_api(&object) {
            return Err(self.invalid(&object, format!("{field} is not supported for static manifests")));
        }

        self.manifests.insert(object.name().into(), Manifest { object, file: file.to_owned() });
        Ok(())
    }

    fn invalid(&self, object: &Value, problem: String) -> InvalidManifest {
        InvalidManifest::Object {
            kind: self.resource.names.kind.clone(),
            name: object.name().into(),
            problem,
        }
    }
}

/// Field that refers to an object of the API. Whoever can write that object could disable the manifest.
fn reference_to_api(object: &Value) -> Option<&'static str> {
    let has_service = |webhook: &Value| !webhook["clientConfig"]["service"].is_null();

    if !object["spec"]["paramKind"].is_null() {
        Some("spec.paramKind")
    } else if !object["spec"]["paramRef"].is_null() {
        Some("spec.paramRef")
    } else if object.items_at(&["webhooks"]).iter().any(has_service) {
        Some("clientConfig.service")
    } else {
        None
    }
}

fn schema_of(kind: &str) -> &'static Struct {
    catalog().kind(&GroupVersionKind::new(GROUP, VERSION, kind)).expect("the kind is built in")
}

fn decode_strictly(document: Value, schema: &Struct) -> Result<Value, InvalidManifest> {
    let decoded = decode::value(document, schema)?;
    if !decoded.strict.is_empty() {
        return Err(InvalidManifest::Strict(decoded.strict));
    }
    Ok(decoded.value)
}

const SEPARATOR: &[u8] = b"---";

/// Parses all documents that are not blank. Unlike in other files, one that has only comments is an error, as in
/// kube-apiserver: a file that is cut off after its header must not remove its manifests. Nor must an empty one,
/// which an editor or a full disk leaves behind.
///
/// Upstream: manifest.splitYAMLDocuments
pub(super) fn read_documents(text: &[u8]) -> Result<Vec<Value>, InvalidManifest> {
    if text.trim_ascii().is_empty() {
        return Err(InvalidManifest::Empty);
    }

    let documents = split(text)?.into_iter().map(<[u8]>::trim_ascii);
    documents.filter(|document| !document.is_empty()).map(parse_strictly).collect()
}

/// Splits at lines of `---`. One that ends no document is the first line of the next.
///
/// Upstream: yaml.YAMLReader
fn split(text: &[u8]) -> Result<Vec<&[u8]>, InvalidManifest> {
    let mut documents = Vec::new();
    let mut document_start = 0;
    let mut line_start = 0;

    for (at, line) in text.split_inclusive(|byte| *byte == b'\n').enumerate() {
        let line_end = line_start + line.len();
        if let Some(rest) = line.strip_prefix(SEPARATOR) {
            if !matches!(rest.trim_ascii(), [] | [b'#', ..]) {
                return Err(InvalidManifest::Separator { line: at + 1 });
            }
            if document_start < line_start {
                documents.push(&text[document_start..line_start]);
                document_start = line_end;
            }
        }
        line_start = line_end;
    }

    documents.push(&text[document_start..]);
    Ok(documents)
}

/// Parses JSON if the document starts with a brace, and else YAML.
fn parse_strictly(document: &[u8]) -> Result<Value, InvalidManifest> {
    // Only this parser reports duplicate keys, so JSON passes it too.
    let as_yaml = yaml::parse(document);
    if let Ok(parsed) = &as_yaml
        && !parsed.duplicates.is_empty()
    {
        return Err(InvalidManifest::Strict(parsed.duplicates.clone()));
    }

    if document.starts_with(b"{") {
        check_depth(document)?;
        return Ok(parse(document)?);
    }
    match as_yaml?.value {
        Value::Null => Err(InvalidManifest::NoObject),
        value => Ok(value),
    }
}
