//! The CRDs that are installed: generated ones that resemble those of operators, or copies of published ones.

use super::GROUP;
use crate::failure::Failure;
use crate::manifests::{manifest, set};
use crate::objects::labels;
use pintle_meta::value::to_json;
use pintle_meta::{Map, Object, Value};
use pintle_schema::yaml;
use std::fmt::Display;
use std::fs;
use std::path::Path;

/// Mean size in JSON of the CRDs of Argo Rollouts, cert-manager, the Gateway API and the Prometheus Operator.
pub(crate) const MEAN_SIZE: usize = 160_000;
/// Their sizes in percent of the mean, one for each tenth of them. So many are also in one API group.
const SIZE_PERCENTS: [usize; 10] = [6, 160, 25, 210, 50, 10, 180, 30, 239, 90];
/// One in so many sections has a validation rule, which gives a CRD as many as those have.
const SECTIONS_PER_RULE: usize = 16;
/// One in so many CRDs has a second version.
const CRDS_PER_SECOND_VERSION: usize = 3;

/// Where the CRDs come from.
pub(super) enum Definitions {
    Generated {
        mean_size: usize,
    },
    /// Not empty. Each is installed as often as needed, in another API group each time.
    Copied(Vec<Value>),
}

impl Definitions {
    /// The CRDs in the YAML files of a directory and its subdirectories.
    pub(super) fn read(directory: &Path) -> Result<Definitions, Failure> {
        let mut crds = Vec::new();
        read_into(&mut crds, directory)?;
        if crds.is_empty() {
            return Err(file_error(directory, "it has no CustomResourceDefinition in a file named *.yaml"));
        }
        Ok(Definitions::Copied(crds))
    }

    /// The CRD with this number.
    pub(super) fn crd(&self, number: usize) -> Value {
        let spec = match self {
            Definitions::Generated { mean_size } => generated_spec(number, *mean_size),
            Definitions::Copied(crds) => copied_spec(&crds[number % crds.len()], number / crds.len()),
        };

        let mut crd =
            manifest(r#"{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}"#);
        let name = format!("{}.{}", spec.text_at(&["names", "plural"]), spec.text_at(&["group"]));
        set(&mut crd, &["metadata", "name"], name);
        set(&mut crd, &["metadata", "labels"], labels());
        set(&mut crd, &["spec"], spec);
        crd
    }

    /// A valid object of any of the CRDs, without its kind. No spec suits all copied CRDs, so their objects have none.
    pub(super) fn object(&self) -> Value {
        manifest(match self {
            Definitions::Generated { .. } => {
                r#"{"metadata": {"name": "one"}, "spec": {"section0": {"name": "web", "endpoints": [{"name": "http", "port": 80}]}}}"#
            }
            Definitions::Copied(_) => r#"{"metadata": {"name": "one"}}"#,
        })
    }
}

/// API group of the generated CRD with this number.
pub(crate) fn group(number: usize) -> String {
    format!("set{}.{GROUP}", number / SIZE_PERCENTS.len())
}

/// Properties for each schema of the generated CRD with this number, which has so many `versions`. They have the
/// fields and descriptions that generated schemas usually have.
pub(crate) fn sections(number: usize, mean_size: usize, versions: usize) -> Value {
    let size = mean_size * SIZE_PERCENTS[number % SIZE_PERCENTS.len()] / 100 / versions;

    let mut sections = Map::new();
    let mut length = 0;
    while sections.is_empty() || length < size {
        let section = section(number, sections.len());
        length += to_json(&section).len();
        sections.insert(format!("section{}", sections.len()), section);
    }
    Value::Map(sections)
}

/// Schema of a part of the specification.
fn section(crd: usize, number: usize) -> Value {
    let text = format!(
        "section {number} of kind {crd}. It can be changed at any time, and has no effect on running workloads."
    );
    let mut section = manifest(&include_str!("../manifests/crd-section.json").replace("$section", &text));
    if !number.is_multiple_of(SECTIONS_PER_RULE) {
        section.take_at(&["properties", "endpoints", "items", "x-kubernetes-validations"]);
    }
    section
}

fn generated_spec(number: usize, mean_size: usize) -> Value {
    let names: &[&str] = if number % CRDS_PER_SECOND_VERSION == 1 { &["v1", "v1beta1"] } else { &["v1"] };
    let sections = sections(number, mean_size, names.len());

    let version = |name: &&str| {
        let mut version = manifest(
            r#"{"served": true,
                "schema": {"openAPIV3Schema": {"type": "object", "properties": {
                    "spec": {"type": "object"},
                    "status": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}},
                "subresources": {"status": {}}}"#,
        );
        set(&mut version, &["name"], *name);
        set(&mut version, &["storage"], *name == "v1");
        set(
            &mut version,
            &["schema", "openAPIV3Schema", "properties", "spec", "properties"],
            sections.clone(),
        );
        version
    };

    let mut spec = manifest(r#"{"scope": "Namespaced"}"#);
    set(&mut spec, &["group"], group(number));
    set(&mut spec, &["names", "plural"], format!("things{number}"));
    set(&mut spec, &["names", "kind"], format!("Thing{number}"));
    set(&mut spec, &["versions"], names.iter().map(version).collect::<Value>());
    spec
}

/// The spec of a CRD in a group of this program. Its objects need no spec, and no conversion webhook.
fn copied_spec(crd: &Value, copy: usize) -> Value {
    let without_required_members = |version: &Value| {
        let mut version = version.clone();
        version.take_at(&["schema", "openAPIV3Schema", "required"]);
        version
    };

    let mut spec = crd["spec"].clone();
    let versions: Value = spec.items_at(&["versions"]).iter().map(without_required_members).collect();
    set(&mut spec, &["versions"], versions);
    set(&mut spec, &["group"], format!("{}.copy{copy}.{GROUP}", crd.text_at(&["spec", "group"])));
    spec.take_at(&["conversion"]);
    spec
}

fn read_into(crds: &mut Vec<Value>, directory: &Path) -> Result<(), Failure> {
    let entries =
        fs::read_dir(directory).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut paths: Vec<_> = entries.map_err(|error| file_error(directory, error))?;
    paths.sort();

    for path in paths {
        if path.is_dir() {
            read_into(crds, &path)?;
        } else if path.extension().is_some_and(|extension| extension == "yaml") {
            read_file_into(crds, &path)?;
        }
    }
    Ok(())
}

fn read_file_into(crds: &mut Vec<Value>, path: &Path) -> Result<(), Failure> {
    const KIND: &str = "CustomResourceDefinition";

    // Other files need not be valid YAML, such as the templates of a Helm chart.
    let text = pintle_input::file::read(path).map_err(|error| file_error(path, error))?;
    if !text.contains(KIND) {
        return Ok(());
    }

    let documents = yaml::documents(text.as_bytes());
    if let Some(error) = documents.error {
        return Err(file_error(path, error));
    }
    let objects = documents.valid.into_iter().map(|document| document.parsed.value);
    crds.extend(objects.filter(|object| object.kind() == KIND && object["spec"].as_map().is_some()));
    Ok(())
}

fn file_error(path: &Path, why: impl Display) -> Failure {
    Failure::File { path: path.to_owned(), why: why.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_crds_have_the_mean_size() {
        let definitions = Definitions::Generated { mean_size: MEAN_SIZE };
        let total: usize = (0..10).map(|number| to_json(&definitions.crd(number)).len()).sum();
        assert!((total / 10).abs_diff(MEAN_SIZE) < MEAN_SIZE / 20, "{total}");
    }
}
