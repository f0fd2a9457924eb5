//! Resources. One line each:
//!
//! ```text
//! group NAME VERSION...
//! resource GROUP PLURAL SINGULAR KIND namespaced|cluster
//!   short NAME,...   categories NAME,...   store PREFIX GROUP/VERSION/KIND [MEMBER,...]   graceful
//!   strategy WORD...
//!   column NAME|TYPE|FORMAT|PRIORITY|SOURCE
//!   version NAME on|off KIND VERB,...
//!     lifecycle WORD...
//!     fields LABEL[->FIELD],...
//!     sub NAME GROUP/VERSION/KIND VERB,... [resets=MEMBER,...] [connect[=subpath] | text=GROUP/VERSION/KIND]
//! ```
//! A line may end with the conditions of [`KubernetesVersion::select_line`].
//!
//! `lifecycle` gives the lifecycle of an API version of a kind, and its deprecation warning. Each word is optional:
//!
//! ```text
//! introduced=1.31 deprecated=1.34 removed=1.37 replacement=GROUP/VERSION/KIND stored-before=1.35
//! ```

use super::types::{Definitions, names};
use crate::openapi::{Descriptions, descriptions};
use crate::{strategy, validation};
use pintle_meta::{GroupVersionKind, KubernetesVersion, Str};
use pintle_schema::resource::{
    Access, Cell, Column, Generation, IndexedPath, Lifecycle, NameRule, Names, Propagation, ScalePaths,
    Scope, SelectableField, Storage, StrategyFlags, Subresource, Verb, Verbs, Version, View,
};
use pintle_schema::{Resource, Struct, Type};
use std::collections::HashMap;
use std::fmt::Write;
use std::sync::Arc;

/// Groups and their versions.
type Groups = Vec<(Str, Vec<Str>)>;

/// Groups in order, and all resources, as this release has them.
pub(crate) fn read(
    text: &str,
    definitions: &Definitions,
    release: KubernetesVersion,
) -> (Groups, Vec<Arc<Resource>>) {
    let descriptions = ColumnDescriptions::read();
    let mut groups = Vec::new();
    let mut resources = Vec::new();

    let mut lines = text.lines().filter_map(|line| release.select_line(line)).peekable();
    while let Some(line) = lines.next() {
        if let Some(rest) = line.strip_prefix("group ") {
            let mut words = rest.split(' ');
            groups.push((group(words.next().unwrap_or_default()), words.map(Str::from).collect()));
        } else if let Some(rest) = line.strip_prefix("resource ") {
            let mut body = Vec::new();
            while let Some(line) = lines.next_if(|line| line.starts_with("  ")) {
                body.push(line);
            }
            resources.push(Arc::new(resource(rest, &body, definitions, &descriptions, release)));
        }
    }

    (groups, resources)
}

fn resource(
    heading: &str,
    body: &[&str],
    definitions: &Definitions,
    descriptions: &ColumnDescriptions,
    release: KubernetesVersion,
) -> Resource {
    let words: Vec<&str> = heading.split(' ').collect();
    let [group_word, plural, singular, kind, scope] = words[..] else {
        panic!("a resource has five words: {heading}")
    };
    let group = group(group_word);

    let mut resource = Resource {
        group: group.clone(),
        names: Names {
            plural: plural.into(),
            singular: singular.into(),
            kind: kind.into(),
            list_kind: Str::from(format!("{kind}List")),
            short_names: Vec::new(),
            categories: Vec::new(),
        },
        scope: if scope == "namespaced" { Scope::Namespaced } else { Scope::Cluster },
        versions: Vec::new(),
        removed_versions_of: strategy::removed_versions,
        storage: None,
        generation: 0,
        spec_generation: 0,
        flags: StrategyFlags::default(),
        validation: validation::of(&group, kind).into(),
        strategy: strategy::of(&group, kind).into(),
    };

    let mut columns = Vec::new();
    for line in body {
        let (word, rest) = line.trim_start().split_once(' ').unwrap_or((line.trim_start(), ""));
        match word {
            "short" => resource.names.short_names = names(rest),
            "categories" => resource.names.categories = names(rest),
            "store" => resource.storage = Some(storage(rest, definitions)),
            "strategy" => resource.flags = StrategyFlags { graceful_deletion: false, ..strategy_flags(rest) },
            "graceful" => resource.flags.graceful_deletion = true,
            "column" => columns.push(column(rest)),
            "version" => resource.versions.push(version(rest, &group, definitions)),
            "lifecycle" => set_lifecycle(last(&mut resource.versions), rest, release),
            "fields" => {
                last(&mut resource.versions).selectable_fields = rest.split(',').map(selectable).collect()
            }
            "sub" => {
                let version = last(&mut resource.versions);
                let mut sub = subresource(rest, &version.kind, definitions);
                if let Some(schema) = &sub.schema {
                    descriptions.fill(&mut sub.columns, &sub.kind.kind, schema);
                }
                version.subresources.push(sub);
            }
            other => panic!("unknown line {other:?}"),
        }
    }

    if columns.is_empty() {
        columns = default_columns();
    }
    descriptions.fill(&mut columns, kind, &resource.versions[0].schema);
    for version in &mut resource.versions {
        version.columns.clone_from(&columns);
    }
    resource
}

fn last(versions: &mut [Version]) -> &mut Version {
    versions.last_mut().expect("a version comes before its fields and subresources")
}

fn group(word: &str) -> Str {
    if word == "core" { Str::new() } else { Str::from(word) }
}

/// `v1/Pod`, `apps/v1/Deployment`
fn kind(text: &str) -> GroupVersionKind {
    let mut parts = text.rsplit('/');
    let kind = parts.next().unwrap_or_default();
    let version = parts.next().unwrap_or_default();
    GroupVersionKind::new(parts.next().unwrap_or_default(), version, kind)
}

fn storage(text: &str, definitions: &Definitions) -> Storage {
    let mut words = text.split(' ');
    let mut word = || words.next().expect("a prefix and a kind");
    let prefix = word();
    let kind = kind(word());
    let paths = words.next().map(names).unwrap_or_default();
    let indexed = paths.into_iter().map(|path| IndexedPath { path, substitutes: Vec::new() }).collect();

    let schema = schema_of(&kind, definitions);
    let keeps_empty = is_json_stored(&kind);
    Storage { prefix: prefix.into(), schema, keeps_empty, indexed, kind }
}

fn version(text: &str, group: &Str, definitions: &Definitions) -> Version {
    let words: Vec<&str> = text.split(' ').collect();
    let [name, served, kind, verb_words] = words[..] else { panic!("a version has four words: {text}") };

    let kind = GroupVersionKind::new(group.clone(), name, kind);
    let schema = schema_of(&kind, definitions);

    Version {
        name: name.into(),
        served: served == "on",
        schema,
        verbs: verbs(verb_words),
        columns: Vec::new(),
        selectable_fields: Vec::new(),
        subresources: Vec::new(),
        deprecated: None,
        lifecycle: Lifecycle::default(),
        is_of_later_release: false,
        kind,
    }
}

fn subresource(text: &str, owner: &GroupVersionKind, definitions: &Definitions) -> Subresource {
    let mut words = text.split(' ');
    let mut word = || words.next().expect("a subresource has a name, a kind and verbs");
    let name = word();
    let kind_text = word();
    let verb_words = word();
    let kind = kind(kind_text);

    let mut resets = Vec::new();
    let mut access = Access::default();
    for word in words {
        match word.split_once('=').unwrap_or((word, "")) {
            ("resets", members) => resets = names(members),
            ("connect", path) => access = Access::Connect { subpath: path == "subpath" },
            ("text", options) => {
                access = Access::Text { options: schema_of(&self::kind(options), definitions) }
            }
            (other, _) => panic!("unknown option {other:?} of a subresource"),
        }
    }

    let schema = definitions.kinds.get(&kind).cloned();
    let verbs = verbs(verb_words);
    let view = match kind.kind.as_str() {
        _ if !matches!(access, Access::Documents) => View::Action,
        // The object itself. `resets` and the strategy restrict what a write can change.
        _ if kind == *owner && verbs.has(Verb::Update) => View::Whole,
        "Scale" => View::Scale(scale_paths()),
        _ => View::Action,
    };
    let columns = if matches!(view, View::Scale(_)) { scale_columns() } else { Vec::new() };

    Subresource { name: name.into(), schema, kind, verbs, resets, access, view, columns }
}

/// Built-in kinds have the fields of a Scale at the same paths.
fn scale_paths() -> ScalePaths {
    let path = |section: &str, key: &str| vec![Str::from(section), Str::from(key)];
    ScalePaths {
        spec_replicas: path("spec", "replicas"),
        status_replicas: path("status", "replicas"),
        selector: path("spec", "selector"),
    }
}

fn scale_columns() -> Vec<Column> {
    let columns = [
        "Name|string||0|.metadata.name",
        "Desired|integer||0|.spec.replicas",
        "Available|integer||0|.status.replicas",
        "Age|string||0|age:.metadata.creationTimestamp",
    ];
    columns.map(column).into()
}

fn schema_of(kind: &GroupVersionKind, definitions: &Definitions) -> Arc<Struct> {
    Arc::clone(definitions.kinds.get(kind).unwrap_or_else(|| panic!("no facts of {kind}")))
}

fn verbs(text: &str) -> Verbs {
    Verbs::of(text.split(',').map(|word| Verb::parse(word).unwrap_or_else(|| panic!("no verb {word}"))))
}

fn selectable(text: &str) -> SelectableField {
    let (label, field) = text.split_once("->").unwrap_or((text, text));
    SelectableField { label: label.into(), field: field.into() }
}

fn strategy_flags(text: &str) -> StrategyFlags {
    let mut flags = StrategyFlags::default();
    for word in text.split(' ') {
        match word.split_once('=').unwrap_or((word, "")) {
            ("create-on-update", _) => flags.create_on_update = true,
            ("unconditional", _) => flags.unconditional_update = true,
            ("generation", rule) => flags.generation = generation(rule),
            ("name", "path-segment") => flags.name = NameRule::PathSegment,
            ("name", "label") => flags.name = NameRule::Label,
            ("name", _) => flags.name = NameRule::Custom,
            ("orphan", _) => flags.propagation = Propagation::Orphan,
            ("no-gc", _) => flags.propagation = Propagation::Unsupported,
            ("expires", _) => flags.expires = true,
            ("returns-deleted", documented) => {
                flags.returns_deleted_object = true;
                flags.documents_status = documented == "status";
            }
            ("resets", members) => flags.resets = names(members),
            ("", _) => {}
            (other, _) => panic!("unknown strategy flag {other:?}"),
        }
    }
    flags
}

fn generation(rule: &str) -> Generation {
    let (first, members) = rule.split_once(':').expect("a first generation and members");
    Generation::Managed { starts_at_one: first == "1", bumped_by: names(members) }
}

fn column(text: &str) -> Column {
    let parts: Vec<&str> = text.split('|').collect();
    let [name, ty, format, priority, source] = parts[..] else { panic!("a column has five parts: {text}") };
    Column {
        name: name.into(),
        ty: ty.into(),
        format: format.into(),
        description: Str::new(),
        priority: priority.parse().expect("a priority is a number"),
        cell: cell(source),
    }
}

fn cell(source: &str) -> Cell {
    let path = |text: &str| text.split('.').filter(|part| !part.is_empty()).map(Str::from).collect();
    match source.split_once(':') {
        _ if source == "code" => Cell::Computed,
        Some(("age", text)) => Cell::Age(path(text)),
        Some(("len", text)) => Cell::Len(path(text)),
        Some(("labels", text)) => Cell::Labels(path(text)),
        Some(("selector", text)) => Cell::Selector(path(text)),
        Some((other, _)) => panic!("no cell source {other}"),
        None => Cell::Path(path(source)),
    }
}

/// Columns of kinds without their own.
fn default_columns() -> Vec<Column> {
    ["Name|string|name|0|.metadata.name", "Created At|date||0|.metadata.creationTimestamp"].map(column).into()
}

/// Kinds that kube-apiserver stores as JSON, which keeps empty lists and maps.
fn is_json_stored(kind: &GroupVersionKind) -> bool {
    matches!(kind.group.as_str(), "apiextensions.k8s.io" | "apiregistration.k8s.io")
}

/// Sets what the words say. A version that `release` lacks is not served by default.
fn set_lifecycle(version: &mut Version, words: &str, release: KubernetesVersion) {
    let lifecycle = &mut version.lifecycle;
    let mut replacement = None;
    for word in words.split(' ') {
        let (key, value) = word.split_once('=').expect("a word of a lifecycle has a value");
        let named = || Some(KubernetesVersion::parse(value).expect("the value is a version"));
        match key {
            "introduced" => lifecycle.introduced = named(),
            "deprecated" => lifecycle.deprecated = named(),
            "removed" => lifecycle.removed = named(),
            "stored-before" => lifecycle.stored_before = named(),
            "replacement" => replacement = value.rsplit_once('/'),
            other => panic!("unknown word {other:?} of a lifecycle"),
        }
    }

    version.served &= version.lifecycle.exists_in(release);
    version.deprecated = warning(version, replacement);
}

/// `replacement` is an API version and a kind.
///
/// Upstream: deprecation.WarningMessage
fn warning(version: &Version, replacement: Option<(&str, &str)>) -> Option<String> {
    let since = version.lifecycle.deprecated?;
    let mut text = format!("{} {} is deprecated in v{since}+", version.group_version(), version.kind.kind);
    if let Some(removed) = version.lifecycle.removed {
        let _ = write!(text, ", unavailable in v{removed}+");
    }
    if let Some((api_version, kind)) = replacement {
        let _ = write!(text, "; use {api_version} {kind}");
    }
    Some(text)
}

/// Computed columns: `KIND|COLUMN|TEXT`, with `*` for any kind. A text such as `io.k8s.api.core.v1.PodSpec.nodeName`
/// stands for the description of that field.
const COMPUTED: &str = include_str!("../../data/columns.texts");

/// Descriptions of the columns of tables. A column that shows one field has the description of that field.
struct ColumnDescriptions {
    fields: Descriptions,
    /// By kind and name of the column.
    computed: HashMap<(&'static str, &'static str), &'static str>,
}

impl ColumnDescriptions {
    fn read() -> ColumnDescriptions {
        let mut computed = HashMap::new();
        for line in COMPUTED.lines() {
            let parts: Vec<&str> = line.split('|').collect();
            let [kind, column, text] = parts[..] else { panic!("a description has three parts: {line}") };
            computed.insert((kind, column), text);
        }
        ColumnDescriptions { fields: descriptions(), computed }
    }

    /// Sets the descriptions of the columns of `kind`, whose paths start at `schema`.
    fn fill(&self, columns: &mut [Column], kind: &str, schema: &Struct) {
        for column in columns {
            let description = match &column.cell {
                Cell::Path(path)
                | Cell::Age(path)
                | Cell::Len(path)
                | Cell::Labels(path)
                | Cell::Selector(path) => self.of_field(schema, path),
                Cell::Computed | Cell::JsonPath(_) => self.of_computed(kind, &column.name),
            };
            column.description = description.unwrap_or_default().into();
        }
    }

    fn of_field(&self, schema: &Struct, path: &[Str]) -> Option<&'static str> {
        let (field, parent) = path.split_last()?;
        let owner = match schema.type_at(parent) {
            Some(Type::Struct(owner)) => owner,
            _ => schema,
        };
        self.fields.get(&owner.openapi_name, Some(field))
    }

    fn of_computed(&self, kind: &str, column: &str) -> Option<&'static str> {
        let text = *self.computed.get(&(kind, column)).or_else(|| self.computed.get(&("*", column)))?;
        if !text.starts_with("io.k8s.") {
            return Some(text);
        }

        let (definition, field) = text.rsplit_once('.')?;
        self.fields.get(definition, Some(field))
    }
}

#[cfg(test)]
mod tests {
    use crate::catalog;

    #[test]
    fn warnings_are_those_of_kube_apiserver() {
        let versions = catalog().resources().iter().flat_map(|resource| &resource.versions);
        let warnings: Vec<&str> = versions.filter_map(|version| version.deprecated.as_deref()).collect();

        for warning in [
            "v1 ComponentStatus is deprecated in v1.19+",
            "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice",
            "resource.k8s.io/v1beta2 DeviceClass is deprecated in v1.36+, unavailable in v1.39+",
            "storage.k8s.io/v1beta1 VolumeAttributesClass is deprecated in v1.34+, unavailable in v1.37+; use \
             storage.k8s.io/v1 VolumeAttributesClass",
        ] {
            assert!(warnings.contains(&warning), "{warning}");
        }
    }
}
