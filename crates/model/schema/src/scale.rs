//! Scale (autoscaling/v1): the replicas of an object, for all kinds that can be scaled.

use crate::decode;
use crate::feature_gates::FeatureGates;
use crate::managed_fields::{FieldSet, ManagedFields, ManagedSet, PathElement};
use crate::resource::{Resource, ScalePaths, Version, View};
use crate::types::Struct;
use crate::validation::object_meta;
use pintle_meta::selector::LabelSelector;
use pintle_meta::{FieldError, GroupVersionKind, Map, Object, Str, UngatedChange, Value, names};

/// Metadata fields that a Scale has.
const METADATA_FIELDS: [&str; 5] = ["name", "namespace", "uid", "resourceVersion", "creationTimestamp"];

/// Scale of `object` in the canonical form of `schema`, without kind and apiVersion.
pub fn of(paths: &ScalePaths, schema: &Struct, object: &Value) -> Value {
    let meta: Map = METADATA_FIELDS
        .iter()
        .filter_map(|key| Some((Str::from(*key), object.metadata()?.get(key)?.clone())))
        .collect();

    let replicas_at =
        |path: &[Str]| Value::Int(value_at(object, path).and_then(Value::as_int).unwrap_or_default());
    let selector = if paths.selector.is_empty() { None } else { value_at(object, &paths.selector) };
    let selector = selector.map(selector_text).unwrap_or_default();

    let document = Value::from([
        ("metadata", Value::Map(meta)),
        ("spec", Value::from([("replicas", replicas_at(&paths.spec_replicas))])),
        (
            "status",
            Value::from([
                ("replicas", replicas_at(&paths.status_replicas)),
                ("selector", Value::from(selector)),
            ]),
        ),
    ]);
    decode::value(document, schema).map_or_else(|_| decode::zero(schema), |decoded| decoded.value)
}

/// Whether the object has a desired number of replicas.
pub fn has_replicas(paths: &ScalePaths, object: &Value) -> bool {
    value_at(object, &paths.spec_replicas).is_some()
}

/// Errors of a Scale in a request.
///
/// Upstream: autoscaling.ValidateScale
pub fn validate(scale: &Value, gates: FeatureGates) -> Vec<FieldError> {
    let mut errors = object_meta::validate(scale, true, names::name_is_dns_subdomain, gates.version());
    if UngatedChange::ScaleMetadataIsIgnored.applies(gates) {
        // The rest of a Scale's metadata is never stored.
        errors.retain(|error| error.path.starts_with("metadata.managedFields"));
    }

    let replicas = scale.at(&["spec", "replicas"]).and_then(Value::as_int).unwrap_or_default();
    if replicas < 0 {
        let detail = "must be greater than or equal to 0";
        errors.push(FieldError::invalid("spec.replicas", &Value::Int(replicas), detail));
    }
    errors
}

/// `object` (of type `schema`) with the replicas and the preconditions of `scale`.
pub fn apply(paths: &ScalePaths, schema: &Struct, scale: &Value, object: &Value) -> Value {
    let mut object = object.clone();
    let replicas = scale.at(&["spec", "replicas"]).cloned().unwrap_or(Value::Int(0));
    set_at(Some(schema), &mut object, &paths.spec_replicas, replicas);

    let resource_version = Value::from(scale.resource_version());
    set_at(Some(schema), &mut object, &["metadata".into(), "resourceVersion".into()], resource_version);
    object
}

/// Where the number of replicas is, in each version of an object and in its Scale.
///
/// See upstream: managedfields.ResourcePathMappings
#[derive(Debug)]
pub struct Replicas<'a> {
    /// The resource.
    pub resource: &'a Resource,
    /// Version of the object as the write sees it.
    pub version: &'a Version,
    /// Where in this version of the object.
    pub path: &'a [Str],
    /// Group and version of the Scale.
    pub scale_api_version: String,
}

impl Replicas<'_> {
    /// Whether the managers of this version stay. Those of removed versions do, unless they are of another group.
    fn knows(&self, api_version: &str) -> bool {
        let resource = self.resource;
        let matches = |kind: &GroupVersionKind| {
            kind.group == resource.group && kind.group_version().to_string() == api_version
        };
        resource.version_of(api_version).is_some()
            || resource.removed_versions().iter().any(|removed| matches(&removed.kind))
    }

    /// The field with the replicas in the version of a manager, if the manager owns it.
    fn owned_by(&self, manager_set: &ManagedSet) -> Option<FieldSet> {
        let path = if self.resource.is_custom() {
            let scale = self.resource.version_of(&manager_set.api_version)?.subresource("scale")?;
            let View::Scale(paths) = &scale.view else { return None };
            &paths.spec_replicas
        } else {
            self.path
        };

        let field = field_at(path);
        if field.is_subset(&manager_set.fields) { Some(field) } else { None }
    }

    fn in_scale() -> FieldSet {
        FieldSet::of_names(["spec.replicas"])
    }
}

fn field_at(path: &[Str]) -> FieldSet {
    let mut set = FieldSet::new();
    set.insert(&path.iter().map(PathElement::field).collect::<Vec<_>>());
    set
}

/// Managed fields of a Scale: the managers of the object's replicas. (managedfields.ScaleHandler)
pub fn managers_to_subresource(replicas: &Replicas<'_>, owners: ManagedFields) -> ManagedFields {
    let scale_fields = owners
        .0
        .into_iter()
        .filter(|(_, manager_set)| {
            replicas.knows(&manager_set.api_version) && replicas.owned_by(manager_set).is_some()
        })
        .map(|(manager, manager_set)| {
            let api_version = Str::from(replicas.scale_api_version.as_str());
            (manager, ManagedSet { fields: Replicas::in_scale(), api_version, time: manager_set.time })
        });
    ManagedFields(scale_fields.collect())
}

/// Managed fields of the object after an update of its Scale to `scale_fields`: previous managers of the replicas lose
/// them, and new ones get an entry without a time. (managedfields.ScaleHandler)
pub fn managers_to_parent(
    replicas: &Replicas<'_>,
    parent_fields: ManagedFields,
    mut scale_fields: ManagedFields,
) -> ManagedFields {
    let mut updated = ManagedFields::default();
    for (manager, mut manager_set) in parent_fields.0 {
        if !replicas.knows(&manager_set.api_version) {
            continue;
        }

        // A manager that owns the replicas in both is taken out of `scale_fields`, which leaves only the new managers.
        if let Some(field) = replicas.owned_by(&manager_set)
            && scale_fields.0.remove(&manager).is_none()
        {
            manager_set.fields = manager_set.fields.difference(&field);
        }
        if !manager_set.fields.is_empty() {
            updated.0.insert(manager, manager_set);
        }
    }

    let replicas_of_scale = Replicas::in_scale();
    let new_managers = scale_fields
        .0
        .into_iter()
        .filter(|(_, manager_set)| replicas_of_scale.is_subset(&manager_set.fields));
    updated.0.extend(new_managers.map(|(manager, _)| {
        let api_version = Str::from(replicas.version.group_version().to_string());
        (manager, ManagedSet { fields: field_at(replicas.path), api_version, time: Str::new() })
    }));
    updated
}

/// Sets the value at `path`. Members of custom objects have no `schema`.
fn set_at(schema: Option<&Struct>, document: &mut Value, path: &[Str], value: Value) {
    let (Some((key, rest)), Value::Map(map)) = (path.split_first(), document) else { return };
    let put = |map: &mut Map, value| match schema {
        Some(schema) => decode::set_field(schema, map, key, value),
        None => {
            map.insert(key.clone(), value);
        }
    };

    if rest.is_empty() {
        put(map, value);
        return;
    }

    if !map.contains_key(key) {
        put(map, Value::map());
    }
    let member_schema =
        schema.and_then(|schema| schema.field(key)).and_then(|(_, field)| field.ty.as_struct());
    if let Some(member) = map.get_mut(key) {
        set_at(member_schema.map(AsRef::as_ref), member, rest, value);
    }
}

fn value_at<'a>(object: &'a Value, path: &[Str]) -> Option<&'a Value> {
    path.iter().try_fold(object, |value, key| value.get(key))
}

/// Text of a selector, which is a LabelSelector, a map of labels or a string; empty for other values.
fn selector_text(selector: &Value) -> String {
    let has_only_strings = |map: &Map| map.values().all(|value| value.as_str().is_some());
    let label_selector = match selector {
        Value::String(text) => return text.to_string(),
        Value::Map(labels) if has_only_strings(labels) => {
            let wrapped = Value::from([("matchLabels", Value::Map(labels.clone()))]);
            LabelSelector::from_document(&wrapped)
        }
        document => LabelSelector::from_document(document),
    };
    label_selector.map_or_else(|_| String::new(), |selector| selector.to_string())
}
