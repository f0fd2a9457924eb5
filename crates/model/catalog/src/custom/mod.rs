//! Custom resources: a CustomResourceDefinition becomes a [`Resource`], as the data of a built-in kind does.
//!
//! Only names, versions and columns are read at once. Schemas are read at first use.

mod conditions;
mod indexed_paths;
mod openapi;
mod response_hash;
mod subresources;
mod validation;

#[cfg(test)]
mod tests;

pub use conditions::{
    has_condition, has_current_spec_conditions, is_true, set_condition, set_spec_conditions,
};
pub use openapi::{WithCustom, definition_names, published, published_definition};
pub use response_hash::response_hash;

use crate::cells::flag_at;
use crate::openapi::{CREATION_DESCRIPTION, NAME_DESCRIPTION};
use crate::{catalog, fields};
use pintle_meta::{GroupVersionKind, Object, Str, Value};
use pintle_schema::resource::{
    Cell, Column, Generation, Lifecycle, NameRule, Names, Propagation, Scope, SelectableField, Storage,
    StrategyFlags, Verb, Verbs, Version,
};
use pintle_schema::types::{CompiledSchema, Field, OpenSchema, SchemaCache};
use pintle_schema::{ConversionWebhook, JsonPath, Resource, Strategy, Struct, Type, decode, structural};
use std::cmp::{Ordering, Reverse};
use std::sync::{Arc, LazyLock};
use validation::{CustomValidation, ScaleRules};

/// Finalizer that keeps a CRD until its objects are deleted.
pub const CLEANUP_FINALIZER: &str = "customresourcecleanup.apiextensions.k8s.io";
/// Reason why no objects of a CRD that is being deleted can be created.
pub const CREATE_FORBIDDEN: &str = "create not allowed while custom resource definition is terminating";

/// Returns a CRD in v1 whenever its schemas are needed.
pub type CrdSource = Arc<dyn Fn() -> Value + Send + Sync>;

/// Types of the objects by version.
type Schemas = Arc<[(Str, Arc<Struct>)]>;

/// Resource of a CRD in v1; `None` if its names are not accepted. `source` returns the same CRD. `cache` gets
/// its compiled schemas.
pub fn resource(crd: &Value, generation: u64, source: &CrdSource, cache: &SchemaCache) -> Option<Resource> {
    if !is_true(crd, "NamesAccepted") && !is_true(crd, "Established") {
        return None;
    }

    let names = accepted_names(crd)?;
    let group = Str::from(crd.text_at(&["spec", "group"]));
    let is_terminating = crd.deletion_timestamp().is_some();
    let scope = match crd.text_at(&["spec", "scope"]) {
        "Cluster" => Scope::Cluster,
        _ => Scope::Namespaced,
    };

    let declared = crd.items_at(&["spec", "versions"]);
    let keeps_unknown = flag_at(crd, &["spec", "preserveUnknownFields"]);
    let mut versions: Vec<Version> = Vec::with_capacity(declared.len());
    for (index, version) in declared.iter().enumerate() {
        let source = Arc::clone(source);
        let read = move || declared_schema(&source(), index);
        let open =
            OpenSchema::new(&declared_schema(crd, index), read, keeps_unknown, Arc::clone(&METADATA), cache);
        let schema = object_type(&names.kind, &group, version.text_at(&["name"]), open);
        versions.push(Version {
            deprecated: deprecation(crd, version, &group),
            ..self::version(version, &group, &names, scope, schema)
        });
    }
    versions.sort_by(|a, b| compare_versions(&b.name, &a.name));

    let storage_name = declared.iter().find(|version| flag_at(version, &["storage"]))?.text_at(&["name"]);
    let storage_version = versions.iter().find(|version| version.name == storage_name)?;
    let storage = Storage {
        prefix: format!("{group}/{}", names.plural).into(),
        kind: storage_version.kind.clone(),
        schema: Arc::clone(&storage_version.schema),
        keeps_empty: true,
        indexed: indexed_paths::of(crd),
    };

    let scales = declared.iter().filter_map(|version| {
        let scale = version.at(&["subresources", "scale"]).filter(|scale| !scale.is_null())?;
        Some(ScaleRules::new(format!("{group}/{}", version.text_at(&["name"])), scale))
    });
    let schemas: Schemas =
        versions.iter().map(|version| (version.name.clone(), Arc::clone(&version.schema))).collect();
    let has_status = versions.iter().any(|version| version.subresource("status").is_some());

    Some(Resource {
        validation: Arc::new(CustomValidation {
            kind: names.kind.clone(),
            schemas: Arc::clone(&schemas),
            scales: scales.collect(),
            create_forbidden: is_terminating.then_some(CREATE_FORBIDDEN),
        }),
        strategy: Arc::new(CustomStrategy { schemas, webhook: conversion_webhook(crd) }),
        group,
        names,
        scope,
        versions,
        removed_versions_of: |_| &[],
        storage: Some(storage),
        generation,
        spec_generation: crd.generation(),
        flags: StrategyFlags {
            generation: Generation::Managed {
                starts_at_one: true,
                bumped_by: vec!["*".into(), "status".into()],
            },
            name: NameRule::Subdomain,
            propagation: Propagation::Background,
            resets: if has_status { vec!["status".into()] } else { Vec::new() },
            ..StrategyFlags::default()
        },
    })
}

fn accepted_names(crd: &Value) -> Option<Names> {
    let names = crd.at(&["status", "acceptedNames"])?;
    let text = |key: &str| Some(Str::from(names.text_at(&[key]))).filter(|text| !text.is_empty());
    let texts = |key: &str| names.items_at(&[key]).iter().filter_map(Value::as_str).map(Str::from).collect();
    Some(Names {
        plural: text("plural")?,
        singular: text("singular")?,
        kind: text("kind")?,
        list_kind: text("listKind")?,
        short_names: texts("shortNames"),
        categories: texts("categories"),
    })
}

fn version(version: &Value, group: &Str, names: &Names, scope: Scope, schema: Arc<Struct>) -> Version {
    let name = Str::from(version.text_at(&["name"]));
    let kind = GroupVersionKind::new(group.clone(), name.clone(), names.kind.clone());

    let label = |label: &str| SelectableField { label: label.into(), field: label.into() };
    let mut selectable_fields = vec![label("metadata.name")];
    if scope == Scope::Namespaced {
        selectable_fields.push(label("metadata.namespace"));
    }
    for field in version.items_at(&["selectableFields"]) {
        selectable_fields.push(label(field.text_at(&["jsonPath"]).trim_start_matches('.')));
    }

    Version {
        served: flag_at(version, &["served"]),
        verbs: Verbs::of(Verb::ALL),
        columns: table_columns(version),
        selectable_fields,
        subresources: subresources::of(version, &kind, &schema),
        deprecated: None,
        lifecycle: Lifecycle::default(),
        is_of_later_release: false,
        name,
        kind,
        schema,
    }
}

/// `openAPIV3Schema` of the version at `index` of a CRD; null if it has none.
fn declared_schema(crd: &Value, index: usize) -> Value {
    let versions = crd.items_at(&["spec", "versions"]);
    let schema = versions.get(index).and_then(|version| version.at(&["schema", "openAPIV3Schema"]));
    schema.cloned().unwrap_or_default()
}

/// Type of the objects of a version.
fn object_type(kind: &str, group: &str, version: &str, schema: OpenSchema) -> Arc<Struct> {
    let reversed: Vec<&str> = group.rsplit('.').collect();
    let openapi_name = format!("{}.{version}.{kind}", reversed.join("."));
    let ty = Struct::new(kind, "unstructured.Unstructured", openapi_name, false);
    let ty = ty.with_open_members(Arc::new(schema));

    let fields = vec![
        Field::new("apiVersion", Type::String),
        Field::new("kind", Type::String),
        Field::new("metadata", Type::Struct(Arc::clone(&METADATA))),
    ];
    ty.lay_out(fields, Vec::new());
    Arc::new(ty)
}

/// Metadata of custom objects.
static METADATA: LazyLock<Arc<Struct>> = LazyLock::new(|| {
    decode::in_name_order(fields::definition("io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"))
});

/// Compiled schema of a version; `None` if the CRD has no such version.
fn schema_of(schemas: &Schemas, version: &str) -> Option<Arc<CompiledSchema>> {
    schemas.iter().find(|(name, _)| name == version)?.1.open().map(OpenSchema::compiled)
}

/// Type of a built-in kind that custom resources use.
fn built_in(kind: &GroupVersionKind) -> Option<Arc<Struct>> {
    catalog().kind(kind).cloned()
}

/// Warning for clients of a deprecated version.
///
/// Upstream: apiserver.defaultDeprecationWarning
fn deprecation(crd: &Value, version: &Value, group: &str) -> Option<String> {
    if !flag_at(version, &["deprecated"]) {
        return None;
    }
    if let Some(text) = version.get("deprecationWarning").and_then(Value::as_str) {
        return Some(text.to_owned());
    }

    let name = version.text_at(&["name"]);
    let kind = crd.text_at(&["spec", "names", "kind"]);
    let text = format!("{group}/{name} {kind} is deprecated");

    let newer_versions = crd.items_at(&["spec", "versions"]).iter().filter(|other| {
        flag_at(other, &["served"])
            && !flag_at(other, &["deprecated"])
            && compare_versions(name, other.text_at(&["name"])).is_lt()
    });
    let newest = newer_versions.map(|other| other.text_at(&["name"])).max_by(|a, b| compare_versions(a, b));
    Some(match newest {
        Some(newest) => format!("{text}; use {group}/{newest} {kind}"),
        None => text,
    })
}

/// Strategy of a custom resource. Its [`flags`](pintle_schema::resource::StrategyFlags) have most of it. Without a
/// webhook, all versions have the same members.
///
/// Upstream: customresource.customResourceStrategy
#[derive(Debug)]
struct CustomStrategy {
    schemas: Schemas,
    webhook: Option<ConversionWebhook>,
}

/// Conversion webhook of a CRD in v1; `None` if all versions have the same members.
fn conversion_webhook(crd: &Value) -> Option<ConversionWebhook> {
    let conversion = crd.at(&["spec", "conversion"])?;
    if conversion.text_at(&["strategy"]) != "Webhook" {
        return None;
    }

    let webhook = conversion.get("webhook")?;
    let versions = webhook.items_at(&["conversionReviewVersions"]).iter().filter_map(Value::as_str);
    Some(ConversionWebhook {
        client_config: webhook.get("clientConfig").cloned().unwrap_or_default(),
        review_versions: versions.map(Str::from).collect(),
    })
}

impl Strategy for CustomStrategy {
    fn unreset_metadata(&self) -> &'static [&'static str] {
        &[]
    }

    fn conversion_webhook(&self) -> Option<&ConversionWebhook> {
        self.webhook.as_ref()
    }

    fn set_defaults(&self, version: &str, object: &mut Value) {
        if let Some(compiled) = schema_of(&self.schemas, version)
            && let Some(schema) = compiled.structural()
        {
            // An object that would become too large keeps its missing members.
            let _ = structural::set_defaults(schema, object);
        }
    }

    fn unsupported_field_label(&self, _kind: &GroupVersionKind, field: &str) -> Option<String> {
        Some(format!("field label not supported: {field}"))
    }
}

/// Table columns of a version: the name, and those that the CRD declares. Without declared ones, there is the age. They
/// end before one that cannot be parsed.
///
/// Upstream: tableconvertor.New
fn table_columns(version: &Value) -> Vec<Column> {
    let declared = version.items_at(&["additionalPrinterColumns"]);
    let mut columns = vec![name()];
    if declared.is_empty() {
        columns.extend(age());
    }

    columns.extend(declared.iter().map_while(declared_column));
    columns
}

/// Columns of Scales. Their paths are those of a Scale, not of the object.
///
/// Upstream: apiserver.getScaleColumnsForVersion
fn scale_columns() -> Vec<Column> {
    let desired = column("Desired", "integer", ".spec.replicas", "Number of desired replicas".into());
    let available = column("Available", "integer", ".status.replicas", "Number of actual replicas".into());
    [Some(name()), desired, available, age()].into_iter().flatten().collect()
}

fn declared_column(declared: &Value) -> Option<Column> {
    let text = |key: &str| declared.text_at(&[key]);
    let path = text("jsonPath");
    let description = match text("description") {
        "" => format!("Custom resource definition column (in JSONPath format): {path}").into(),
        description => description.into(),
    };
    let priority = declared.get("priority").and_then(Value::as_int).unwrap_or_default();

    Some(Column {
        format: Str::from(text("format")),
        priority: i32::try_from(priority).unwrap_or_default(),
        ..column(text("name"), text("type"), path, description)?
    })
}

fn name() -> Column {
    let path = vec![Str::from("metadata"), Str::from("name")];
    Column {
        name: "Name".into(),
        ty: "string".into(),
        format: "name".into(),
        description: NAME_DESCRIPTION.clone(),
        priority: 0,
        cell: Cell::Path(path),
    }
}

fn age() -> Option<Column> {
    column("Age", "date", ".metadata.creationTimestamp", CREATION_DESCRIPTION.clone())
}

fn column(name: &str, ty: &str, path: &str, description: Str) -> Option<Column> {
    let cell = Cell::JsonPath(JsonPath::parse(path).ok()?);
    Some(Column { name: name.into(), ty: ty.into(), format: Str::new(), description, priority: 0, cell })
}

/// Compares two versions by their priority: `v1` is greater than `v2beta1`, which is greater than `v1beta2` and `foo`.
/// Stable versions come first, then beta and alpha.
///
/// Upstream: version.CompareKubeAwareVersionStrings
pub fn compare_versions(a: &str, b: &str) -> Ordering {
    // Others are in alphabetical order, the first one has the highest priority.
    rank(a).cmp(&rank(b)).then_with(|| Reverse(a).cmp(&Reverse(b)))
}

/// Maturity, major and minor version; `None` for other words.
fn rank(version: &str) -> Option<(u8, u64, u64)> {
    let rest = version.strip_prefix('v')?;
    let end = rest.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(rest.len());
    let (major, rest) = rest.split_at(end);

    let number = |digits: &str| {
        let is_number = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        if is_number { digits.parse::<u64>().ok() } else { None }
    };

    let (maturity, minor) = match (rest.strip_prefix("beta"), rest.strip_prefix("alpha")) {
        _ if rest.is_empty() => (2, 0),
        (Some(minor), _) => (1, number(minor)?),
        (_, Some(minor)) => (0, number(minor)?),
        _ => return None,
    };
    Some((maturity, number(major)?, minor))
}
