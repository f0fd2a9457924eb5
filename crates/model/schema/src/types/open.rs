//! Schema of custom objects. `apiVersion`, `kind` and `metadata` have types; all other members follow the OpenAPI
//! schema of the CRD. It is read at first use, because most CRDs of a cluster are not used.
//!
//! The types for server-side apply are made from that schema, like those of kube-openapi's schemaconv.

use super::{Field, IntType, ListMarker, ListType, MapMarker, MapType, Special, Struct, Type};
use crate::structural::{Structural, prune_defaults};
use crate::validation_rules::ValidationRules;
use pintle_meta::{Map, Str, Value};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

/// Schema of one version of a custom resource, at one revision of its CRD. What is compiled of it has no other input.
pub struct OpenSchema {
    /// Returns the `openAPIV3Schema` of the CRD; null if it has none.
    read: Box<dyn Fn() -> Value + Send + Sync>,
    /// Old CRDs with `preserveUnknownFields`: members that the schema does not have are kept.
    keeps_unknown: bool,
    /// Type of the metadata of embedded objects.
    metadata: Arc<Struct>,
    structural: OnceLock<Result<Option<Arc<Structural>>, String>>,
    rules: OnceLock<Option<ValidationRules>>,
    /// Type for server-side apply, with all members.
    apply_type: OnceLock<Arc<Struct>>,
    /// Whether it was used since the last call of [`OpenSchema::is_idle`].
    is_used: AtomicBool,
}

impl OpenSchema {
    /// Schema that `read` returns. `metadata` is ObjectMeta.
    pub fn new(
        keeps_unknown: bool,
        metadata: Arc<Struct>,
        read: impl Fn() -> Value + Send + Sync + 'static,
    ) -> OpenSchema {
        OpenSchema {
            read: Box::new(read),
            keeps_unknown,
            metadata,
            structural: OnceLock::new(),
            rules: OnceLock::new(),
            apply_type: OnceLock::new(),
            is_used: AtomicBool::new(false),
        }
    }

    /// Whether something compiled is in memory that nobody has used since the last call.
    pub fn is_idle(&self) -> bool {
        let is_used = self.is_used.swap(false, Ordering::Relaxed);
        !is_used && self.is_compiled()
    }

    /// Whether something compiled is in memory.
    pub fn is_compiled(&self) -> bool {
        self.structural.get().is_some() || self.apply_type.get().is_some()
    }

    /// The compiled schema; `None` if the CRD has none, or one that does not compile.
    pub fn structural(&self) -> Option<&Arc<Structural>> {
        self.note_use();
        let compiled = self.structural.get_or_init(|| self.compile());
        compiled.as_ref().ok()?.as_ref()
    }

    /// Why the schema does not compile. No object can be validated then.
    pub fn compile_error(&self) -> Option<&str> {
        self.structural.get_or_init(|| self.compile()).as_ref().err().map(String::as_str)
    }

    /// All threads read the schema, so the flag is only written if it changes.
    fn note_use(&self) {
        if !self.is_used.load(Ordering::Relaxed) {
            self.is_used.store(true, Ordering::Relaxed);
        }
    }

    fn compile(&self) -> Result<Option<Arc<Structural>>, String> {
        let document = self.document();
        if document.is_null() {
            return Ok(None);
        }

        let structural = Structural::compile_stored(&document)?;
        if !self.keeps_unknown
            && let Some(pruned) = prune_defaults(&structural, &document, &self.metadata)
        {
            return Structural::compile_stored(&pruned).map(Some);
        }
        Ok(Some(structural))
    }

    /// Compiled validation rules; `None` if the schema has none.
    pub fn rules(&self) -> Option<&ValidationRules> {
        self.rules.get_or_init(|| ValidationRules::compile(self.structural()?)).as_ref()
    }

    /// Whether members that the schema does not have are kept.
    pub fn keeps_unknown(&self) -> bool {
        self.keeps_unknown
    }

    /// The `openAPIV3Schema` of the CRD.
    pub fn document(&self) -> Value {
        (self.read)()
    }

    /// Type with the members of `ty` and those of the schema.
    fn apply_type(&self, ty: &Struct) -> &Struct {
        self.note_use();
        self.apply_type.get_or_init(|| {
            let metadata = ty.field("metadata").map(|(_, field)| field.ty.clone());
            let unknown = if self.keeps_unknown { Unknown::Accepted } else { Unknown::Rejected };
            Arc::new(struct_of(&self.document(), metadata.as_ref(), true, unknown))
        })
    }
}

impl fmt::Debug for OpenSchema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OpenSchema").finish_non_exhaustive()
    }
}

impl Struct {
    /// The same struct, whose further members follow `schema`.
    #[must_use]
    pub fn with_open_members(mut self, schema: Arc<OpenSchema>) -> Struct {
        self.open = Some(schema);
        self
    }

    /// Schema of the members that are not fields.
    pub fn open(&self) -> Option<&OpenSchema> {
        self.open.as_deref()
    }

    /// Whether the struct is that of a custom resource.
    pub fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Type of all members, as server-side apply sees them.
    pub(crate) fn for_apply(&self) -> &Struct {
        self.open.as_ref().map_or(self, |open| open.apply_type(self))
    }
}

/// Members that a schema does not declare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Unknown {
    /// An apply of them fails.
    Rejected,
    /// `x-kubernetes-preserve-unknown-fields` here or above.
    Accepted,
}

impl Unknown {
    fn below(self, schema: &Value) -> Unknown {
        if is_set(schema, "x-kubernetes-preserve-unknown-fields") { Unknown::Accepted } else { self }
    }
}

/// Struct with the properties of an object schema. If `is_object`, it has kind, apiVersion, and `metadata`, which is
/// the type of all metadata.
fn struct_of(schema: &Value, metadata: Option<&Type>, is_object: bool, inherited: Unknown) -> Struct {
    let unknown = if schema.is_null() { Unknown::Accepted } else { inherited.below(schema) };
    let empty = Map::new();
    let properties = schema.get("properties").and_then(Value::as_map).unwrap_or(&empty);

    let is_built_in = |name: &str| is_object && matches!(name, "apiVersion" | "kind" | "metadata");
    let mut fields: Vec<Field> = properties
        .iter()
        .filter(|(name, _)| !is_built_in(name))
        .map(|(name, property)| field(name, type_of(property, metadata, unknown), property))
        .collect();
    if is_object && let Some(metadata) = metadata {
        fields.extend(["apiVersion", "kind"].map(|name| field(&name.into(), Type::String, &Value::Null)));
        fields.push(field(&"metadata".into(), metadata.clone(), &Value::Null));
    }

    fields.sort_by(|a, b| a.name.cmp(&b.name));
    let mut ty = Struct::new("", "", "", is_atomic(schema));
    ty.additional =
        additional_properties_type(schema, metadata, unknown, is_object || !properties.is_empty());
    ty.lay_out(fields, Vec::new());
    ty
}

/// Type of the members that are no properties; `None` if there can be none.
///
/// Upstream: schemaconv.convert.parseObject
fn additional_properties_type(
    schema: &Value,
    metadata: Option<&Type>,
    unknown: Unknown,
    has_fields: bool,
) -> Option<Type> {
    let is_allowed = match schema.get("additionalProperties") {
        Some(values @ Value::Map(_)) => return Some(type_of(values, metadata, unknown)),
        Some(Value::Bool(is_allowed)) => *is_allowed,
        _ => unknown == Unknown::Accepted || !has_fields,
    };
    if is_allowed { Some(Type::Special(Special::Json)) } else { None }
}

fn field(name: &Str, ty: Type, property: &Value) -> Field {
    let map_marker = match property.text_at(&["x-kubernetes-map-type"]) {
        "atomic" => MapMarker::Atomic,
        "granular" => MapMarker::Granular,
        _ => MapMarker::Unset,
    };
    Field {
        // Only a default of the schema replaces a missing key of a list item.
        pointer: true,
        default: property.get("default").cloned(),
        map_marker,
        ..Field::new(name.clone(), ty)
    }
}

/// Type of a value. `metadata` is the type of metadata, which embedded objects have, too.
fn type_of(schema: &Value, metadata: Option<&Type>, inherited: Unknown) -> Type {
    let unknown = inherited.below(schema);
    match schema.text_at(&["type"]) {
        "object" => object_type(schema, metadata, unknown),
        "array" => {
            let items = schema.get("items");
            let item = items.map_or(Type::Special(Special::Json), |items| type_of(items, metadata, unknown));
            let list_marker = list_marker(schema);
            Type::List(Arc::new(ListType { item, pointer_items: false, list_marker, boxed: false }))
        }
        "integer" => Type::Int(IntType::I64),
        "number" => Type::Float,
        "boolean" => Type::Bool,
        "string" if matches!(schema.text_at(&["format"]), "" | "byte") => Type::String,
        // Any scalar.
        "string" => Type::Special(Special::Quantity),
        _ => Type::Special(Special::Json),
    }
}

fn object_type(schema: &Value, metadata: Option<&Type>, unknown: Unknown) -> Type {
    let is_embedded = is_set(schema, "x-kubernetes-embedded-resource");
    let has_properties = schema.get("properties").and_then(Value::as_map).is_some_and(|map| !map.is_empty());

    // Only a struct can be atomic as an item of a list or a value of a map.
    let needs_struct = has_properties || is_embedded || is_atomic(schema);
    if !needs_struct && let Some(value) = additional_properties_type(schema, metadata, unknown, false) {
        return Type::Map(Arc::new(MapType { value }));
    }
    Type::Struct(Arc::new(struct_of(schema, metadata, is_embedded, unknown)))
}

fn is_atomic(schema: &Value) -> bool {
    schema.text_at(&["x-kubernetes-map-type"]) == "atomic"
}

fn list_marker(schema: &Value) -> ListMarker {
    match schema.text_at(&["x-kubernetes-list-type"]) {
        "set" => ListMarker::Set,
        "map" => {
            let keys = schema.get("x-kubernetes-list-map-keys").and_then(Value::as_list);
            ListMarker::Map(keys.into_iter().flatten().filter_map(Value::as_str).map(Str::from).collect())
        }
        "atomic" => ListMarker::Atomic,
        _ => ListMarker::Unset,
    }
}

fn is_set(schema: &Value, extension: &str) -> bool {
    schema.get(extension).and_then(Value::as_bool) == Some(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn schema_is_idle_when_it_was_compiled_and_not_used_since() {
        let metadata = Arc::new(Struct::new("", "", "", false));
        let schema = OpenSchema::new(false, metadata, || parse(br#"{"type":"object"}"#).unwrap());

        assert!(!schema.is_idle(), "nothing is compiled");

        assert!(schema.structural().is_some());
        assert!(!schema.is_idle(), "it was just used");
        assert!(schema.is_idle());
    }
}
