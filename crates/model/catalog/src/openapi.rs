//! OpenAPI data of built-in types that are not in their schemas: kinds, unions and descriptions.
//!
//! It is parsed when an OpenAPI document is built and dropped afterwards, so that it uses no memory in between.

use crate::{Catalog, catalog_of};
use pintle_meta::{GroupVersion, GroupVersionKind, KubernetesVersion, Map, Str, Value};
use pintle_schema::Struct;
use pintle_schema::openapi::Types;
use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

/// All descriptions, without duplicates.
const TEXT: &str = include_str!(concat!(env!("OUT_DIR"), "/descriptions.text"));
/// Positions in [`TEXT`]: `DEFINITION START LENGTH`, followed by a line ` FIELD START LENGTH` for each field.
const INDEX: &str = include_str!(concat!(env!("OUT_DIR"), "/descriptions.index"));
/// `everywhere DEFINITION`, `known GROUP/VERSION`, `union DEFINITION DISCRIMINATOR|- FIELD=VALUE...`
const FACTS: &str = include_str!("../data/openapi.facts");
/// Input of the generator, with the lines `unimplemented GROUP/VERSION`.
const RELEASES: &str = include_str!("../data/input/releases.facts");
/// Unions of versions that are off by default, which the published documents lack. In the form of [`FACTS`].
const PRERELEASE_UNIONS: [&str; 2] = [
    "io.k8s.api.scheduling.v1alpha2.PodGroupSchedulingPolicy - basic=Basic gang=Gang",
    "io.k8s.api.scheduling.v1alpha2.PodGroupTemplateReference - workload=Workload",
];
/// `GO_TYPE VALUE MEANING`, with `""` for the empty value.
const ENUM_VALUES: &str = include_str!("../data/enum-values.texts");

/// Description of `metadata.name`, which all tables share.
pub(crate) static NAME_DESCRIPTION: LazyLock<Str> = LazyLock::new(|| metadata_description("name"));
/// Description of `metadata.creationTimestamp`, which all tables share.
pub(crate) static CREATION_DESCRIPTION: LazyLock<Str> =
    LazyLock::new(|| metadata_description("creationTimestamp"));

/// Built-in types with their OpenAPI data.
#[derive(Debug)]
pub struct OpenApiTypes {
    catalog: &'static Catalog,
    /// Read at their first use, because the start of a server needs only the names of the documents.
    descriptions: LazyLock<Descriptions>,
    kinds: HashMap<Str, Vec<GroupVersionKind>>,
    unions: HashMap<&'static str, Vec<Value>>,
    /// Meanings of the values of enums, by Go type without its package, and value.
    enum_values: HashMap<&'static str, HashMap<&'static str, &'static str>>,
}

/// Descriptions of types and fields.
#[derive(Debug, Default)]
pub struct Descriptions(HashMap<&'static str, Documented>);

/// Descriptions of a definition and its fields.
#[derive(Debug, Default)]
struct Documented {
    itself: &'static str,
    /// Sorted by name.
    fields: Vec<(&'static str, &'static str)>,
}

impl Catalog {
    /// Whether kube-apiserver knows this API version in one of the served Kubernetes versions, even if it can serve no
    /// resource in it.
    pub fn is_registered(&self, version: &GroupVersion) -> bool {
        let mut known = KubernetesVersion::served().flat_map(|release| lines("known ", release));
        known.any(|known| group_version(known) == *version)
    }

    /// Whether kube-apiserver can serve resources in this API version that this server lacks.
    pub fn is_unimplemented(&self, version: &GroupVersion) -> bool {
        let mut unimplemented = RELEASES.lines().filter_map(|line| line.strip_prefix("unimplemented "));
        unimplemented.any(|name| group_version(name) == *version)
    }
}

/// OpenAPI data of the built-in types in a server of this version. Takes a few milliseconds.
pub fn openapi_types(version: KubernetesVersion) -> OpenApiTypes {
    let catalog = catalog_of(version);
    let mut kinds: HashMap<Str, Vec<GroupVersionKind>> = HashMap::new();
    for (kind, ty) in &catalog.kinds {
        kinds.entry(ty.openapi_name.clone()).or_default().push(kind.clone());
    }

    let known: Vec<GroupVersion> = lines("known ", version).map(group_version).collect();
    for definition in lines("everywhere ", version) {
        let kind = definition.rsplit('.').next().unwrap_or_default();
        let all = known.iter().map(|group_version| group_version.with_kind(kind)).collect();
        kinds.insert(Str::from(definition), all);
    }
    kinds.values_mut().for_each(|kinds| kinds.sort());

    let mut unions: HashMap<&'static str, Vec<Value>> = HashMap::new();
    for line in lines("union ", version).chain(PRERELEASE_UNIONS) {
        let (definition, words) = line.split_once(' ').expect("a definition and its union");
        unions.entry(definition).or_default().push(union(words));
    }

    OpenApiTypes {
        catalog,
        descriptions: LazyLock::new(descriptions),
        kinds,
        unions,
        enum_values: enum_values(),
    }
}

fn enum_values() -> HashMap<&'static str, HashMap<&'static str, &'static str>> {
    let mut all: HashMap<_, HashMap<_, _>> = HashMap::new();
    for line in ENUM_VALUES.lines() {
        let (ty, rest) = line.split_once(' ').expect("a type and a value");
        let (value, meaning) = rest.split_once(' ').expect("a value and its meaning");
        all.entry(ty).or_default().insert(value.trim_matches('"'), meaning);
    }
    all
}

/// Description of a field of ObjectMeta, without the cost of [`descriptions`].
fn metadata_description(field: &str) -> Str {
    let (_, definition) = INDEX
        .split_once("io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta ")
        .expect("ObjectMeta is described");
    let mut fields = definition.lines().skip(1).map(read_index_line);
    let (_, text) = fields.find(|(name, _)| name.trim_start() == field).expect("a field of ObjectMeta");
    text.into()
}

/// Only the descriptions.
pub fn descriptions() -> Descriptions {
    let mut all: HashMap<&'static str, Documented> = HashMap::new();
    let mut current = "";
    for line in INDEX.lines() {
        let (name, text) = read_index_line(line);
        match name.strip_prefix(' ') {
            Some(field) => all.entry(current).or_default().fields.push((field, text)),
            None => {
                current = name;
                all.entry(name).or_default().itself = text;
            }
        }
    }
    Descriptions(all)
}

impl Descriptions {
    /// Description of a definition, or of one of its fields.
    pub fn get(&self, definition: &str, field: Option<&str>) -> Option<&'static str> {
        let documented = self.0.get(definition)?;
        let text = match field {
            None => documented.itself,
            Some(field) => {
                let index = documented.fields.binary_search_by(|(name, _)| (*name).cmp(field)).ok()?;
                documented.fields[index].1
            }
        };
        if text.is_empty() { None } else { Some(text) }
    }
}

impl Types for OpenApiTypes {
    fn definition(&self, name: &str) -> Option<&Arc<Struct>> {
        self.catalog.definition(name)
    }

    fn kind(&self, kind: &GroupVersionKind) -> Option<&Arc<Struct>> {
        self.catalog.kind(kind)
    }

    fn kinds_of(&self, definition: &str) -> Vec<GroupVersionKind> {
        self.kinds.get(definition).cloned().unwrap_or_default()
    }

    fn unions(&self, definition: &str) -> Option<Value> {
        self.unions.get(definition).map(|unions| unions.iter().cloned().collect())
    }

    fn describe(&self, definition: &str, field: Option<&str>) -> Option<&str> {
        let description = self.descriptions.get(definition, field);
        if description.is_some() || !self.kinds.contains_key(definition) {
            return description;
        }

        self.descriptions.get(fallback_definition(definition, field?), field)
    }

    fn describe_value(&self, go_type: &str, value: &str) -> Option<&str> {
        let name = go_type.rsplit('.').next()?;
        self.enum_values.get(name)?.get(value).copied()
    }
}

/// Definition whose description is used if there is none: the published types have only one list, for example.
fn fallback_definition(definition: &str, field: &str) -> &'static str {
    match field {
        "kind" | "apiVersion" => "io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions",
        "items" | "metadata" if definition.ends_with("List") => "io.k8s.apimachinery.pkg.apis.meta.v1.List",
        _ => "",
    }
}

fn lines(word: &'static str, version: KubernetesVersion) -> impl Iterator<Item = &'static str> {
    FACTS.lines().filter_map(move |line| version.select_line(line)?.strip_prefix(word))
}

fn group_version(text: &str) -> GroupVersion {
    GroupVersion::parse(text).expect("a valid group version")
}

/// Name and description that a line of [`INDEX`] refers to.
fn read_index_line(line: &'static str) -> (&'static str, &'static str) {
    let mut words = line.rsplitn(3, ' ');
    let mut number = || words.next().and_then(|word| word.parse::<usize>().ok()).expect("a place");
    let length = number();
    let start = number();
    let name = words.next().expect("a name before the place");
    (name, &TEXT[start..start + length])
}

/// `DISCRIMINATOR|- FIELD=VALUE...`
fn union(words: &str) -> Value {
    let mut words = words.split(' ');
    let discriminator = words.next().filter(|word| *word != "-");
    let members = words.filter_map(|word| word.split_once('='));
    let members: Vec<(Str, Value)> = members.map(|(field, value)| (field.into(), value.into())).collect();
    let members = Value::Map(members.into_iter().collect());

    let mut union = Map::new();
    if let Some(discriminator) = discriminator {
        union.insert("discriminator", discriminator);
    }
    union.insert("fields-to-discriminateBy", members);
    Value::Map(union)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_of_alpha_versions_have_their_unions() {
        let types = openapi_types(KubernetesVersion::DEFAULT);
        for name in ["PodGroupSchedulingPolicy", "PodGroupTemplateReference"] {
            let definition = format!("io.k8s.api.scheduling.v1alpha2.{name}");
            assert!(types.definition(&definition).is_some() && types.unions(&definition).is_some(), "{name}");
        }
    }
}
