//! Custom resources: a CustomResourceDefinition becomes a [`Resource`], as the data of a built-in kind does.
//!
//! Only names, versions and columns are read at once. Schemas are read at first use.

mod columns;
mod conditions;
mod openapi;
mod response_hash;
mod strategy;
mod subresources;
mod validation;
mod version_order;

pub use conditions::{
    has_condition, has_current_spec_conditions, is_true, set_condition, set_spec_conditions,
};
pub use openapi::{WithCustom, published};
pub use response_hash::response_hash;
pub use version_order::compare_versions;

use crate::cells::flag_at;
use crate::{catalog, fields};
use pintle_meta::{GroupVersionKind, Object, Str, Value};
use pintle_schema::resource::{
    Generation, Lifecycle, NameRule, Names, Propagation, Scope, SelectableField, Storage, StrategyFlags,
    Verb, Verbs, Version,
};
use pintle_schema::types::{Field, OpenSchema};
use pintle_schema::{Resource, Struct, Type, decode};
use std::sync::{Arc, LazyLock};
use strategy::CustomStrategy;
use validation::{CustomValidation, ScaleRules};

/// Finalizer that keeps a CRD until its objects are deleted.
pub const CLEANUP_FINALIZER: &str = "customresourcecleanup.apiextensions.k8s.io";
/// Reason why no objects of a CRD that is being deleted can be created.
pub const CREATE_FORBIDDEN: &str = "create not allowed while custom resource definition is terminating";

/// Returns a CRD in v1 whenever its schemas are needed.
pub type CrdSource = Arc<dyn Fn() -> Value + Send + Sync>;

/// Types of the objects by version.
type Schemas = Arc<[(Str, Arc<Struct>)]>;

/// Resource of a CRD in v1; `None` if its names are not accepted. `source` returns the same CRD.
pub fn resource(crd: &Value, generation: u64, source: &CrdSource) -> Option<Resource> {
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
        let schema =
            object_type(&names.kind, &group, version.text_at(&["name"]), index, keeps_unknown, source);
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
        indexed: Vec::new(),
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
        strategy: Arc::new(CustomStrategy { schemas, webhook: strategy::conversion_webhook(crd) }),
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
        columns: columns::table_columns(version),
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

/// Type of the objects in the version at `index` of the CRD.
fn object_type(
    kind: &str,
    group: &str,
    version: &str,
    index: usize,
    keeps_unknown: bool,
    source: &CrdSource,
) -> Arc<Struct> {
    let source = Arc::clone(source);
    let schema = OpenSchema::new(keeps_unknown, Arc::clone(&METADATA), move || {
        let crd = source();
        let versions = crd.items_at(&["spec", "versions"]);
        let schema = versions.get(index).and_then(|version| version.at(&["schema", "openAPIV3Schema"]));
        schema.cloned().unwrap_or_default()
    });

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

/// Schema of a version; `None` if the CRD has none.
fn schema_of<'a>(schemas: &'a Schemas, version: &str) -> Option<&'a OpenSchema> {
    schemas.iter().find(|(name, _)| name == version)?.1.open()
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

#[cfg(test)]
mod tests;
