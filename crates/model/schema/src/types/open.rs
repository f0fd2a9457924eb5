//! Schema of custom objects. `apiVersion`, `kind` and `metadata` have types; all other members follow the OpenAPI
//! schema of the CRD. It is compiled when it is used, and a cache keeps the result as far as memory allows.
//!
//! The types for server-side apply are made from that schema, like those of kube-openapi's schemaconv.

use super::{Field, IntType, ListMarker, ListType, MapMarker, MapType, Special, Struct, Type};
use crate::structural::{Structural, prune_defaults};
use crate::validation_rules::ValidationRules;
use pintle_cache::{Cache, Caches};
use pintle_meta::value::to_json;
use pintle_meta::{Map, Str, Value};
use std::any::Any;
use std::fmt;
use std::hash::{DefaultHasher, Hasher};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// Schema of one version of a custom resource, at one revision of its CRD. What is compiled of it has no other input.
pub struct OpenSchema {
    id: u64,
    /// Returns the `openAPIV3Schema` of the CRD; null if it has none.
    read: Box<dyn Fn() -> Value + Send + Sync>,
    /// Length and hash of what `read` returns, in JSON.
    length: usize,
    fingerprint: u64,
    /// Old CRDs with `preserveUnknownFields`: members that the schema does not have are kept.
    keeps_unknown: bool,
    /// Type of the metadata of embedded objects.
    metadata: Arc<Struct>,
    cache: SchemaCache,
}

/// The compiled schemas of a server. Clones share them. The default keeps each as long as its [`OpenSchema`].
#[derive(Clone, Debug)]
pub struct SchemaCache {
    compiled: Cache<u64, Arc<CompiledSchema>>,
    reserve: ReserveForSchema,
}

/// Reserves the memory that the compilation of a schema takes, until the result is dropped. It may block.
pub type ReserveForSchema = fn(&OpenSchema) -> Box<dyn Any>;

/// What is compiled of an [`OpenSchema`]. It takes several times the memory of its CRD, so hold it only while you use it.
#[derive(Debug)]
pub struct CompiledSchema {
    structural: Result<Option<Arc<Structural>>, String>,
    /// Compiled at the first write.
    rules: OnceLock<Option<ValidationRules>>,
    /// Type for server-side apply, with all members.
    pub(crate) apply_type: Struct,
}

impl SchemaCache {
    /// A cache that is one of `caches`.
    pub fn new(caches: &Caches, reserve: ReserveForSchema) -> SchemaCache {
        SchemaCache { compiled: Cache::new(caches, "crd_schemas", usize::MAX), reserve }
    }
}

impl Default for SchemaCache {
    fn default() -> SchemaCache {
        SchemaCache::new(&Caches::default(), |_| Box::new(()))
    }
}

impl OpenSchema {
    /// The schema `document`, which is not kept: `read` returns it again. `metadata` is ObjectMeta.
    pub fn new(
        document: &Value,
        read: impl Fn() -> Value + Send + Sync + 'static,
        keeps_unknown: bool,
        metadata: Arc<Struct>,
        cache: &SchemaCache,
    ) -> OpenSchema {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);

        let json = to_json(document);
        let mut hasher = DefaultHasher::new();
        hasher.write(&json);
        OpenSchema {
            id: NEXT_ID.fetch_add(1, Ordering::Relaxed),
            read: Box::new(read),
            length: json.len(),
            fingerprint: hasher.finish(),
            keeps_unknown,
            metadata,
            cache: cache.clone(),
        }
    }

    /// A number that no other schema of this process has.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// A hash of the document, which all servers of one build have alike. It is no protection against crafted CRDs.
    pub fn fingerprint(&self) -> u64 {
        self.fingerprint
    }

    /// Length of the document in JSON, in bytes.
    pub fn length(&self) -> usize {
        self.length
    }

    /// Whether members that the schema does not have are kept.
    pub fn keeps_unknown(&self) -> bool {
        self.keeps_unknown
    }

    /// The `openAPIV3Schema` of the CRD.
    pub fn document(&self) -> Value {
        (self.read)()
    }

    /// The compiled schema. If the cache does not have it, this compiles it, or waits for the thread that does.
    pub fn compiled(&self) -> Arc<CompiledSchema> {
        if let Some(compiled) = self.cache.compiled.get(&self.id) {
            return compiled;
        }

        // Before the key is claimed: a thread that waits for this compilation may have the memory that it needs.
        let _memory = (self.cache.reserve)(self);
        self.cache.compiled.get_or_compute_blocking(self.id, || {
            let compiled = self.compile();
            let size =
                size_of::<CompiledSchema>() + compiled.structural().map_or(0, |root| root.compiled_size());
            (Arc::new(compiled), size)
        })
    }

    fn compile(&self) -> CompiledSchema {
        let document = self.document();
        let metadata = Type::Struct(Arc::clone(&self.metadata));
        let unknown = if self.keeps_unknown { Unknown::Accepted } else { Unknown::Rejected };
        CompiledSchema {
            structural: self.compile_structural(&document),
            rules: OnceLock::new(),
            apply_type: struct_of(&document, Some(&metadata), true, unknown),
        }
    }

    fn compile_structural(&self, document: &Value) -> Result<Option<Arc<Structural>>, String> {
        if document.is_null() {
            return Ok(None);
        }

        let structural = Structural::compile_stored(document)?;
        if !self.keeps_unknown
            && let Some(pruned) = prune_defaults(&structural, document, &self.metadata)
        {
            return Structural::compile_stored(&pruned).map(Some);
        }
        Ok(Some(structural))
    }
}

impl Drop for OpenSchema {
    fn drop(&mut self) {
        if self.cache.compiled.get(&self.id).is_some() {
            self.cache.compiled.retain(|id| *id != self.id);
        }
    }
}

impl CompiledSchema {
    /// `None` if the CRD has no schema, or one that does not compile.
    pub fn structural(&self) -> Option<&Arc<Structural>> {
        self.structural.as_ref().ok()?.as_ref()
    }

    /// Why the schema does not compile. No object can be validated then.
    pub fn error(&self) -> Option<&str> {
        self.structural.as_ref().err().map(String::as_str)
    }

    /// Compiled validation rules; `None` if the schema has none.
    pub fn rules(&self) -> Option<&ValidationRules> {
        self.rules.get_or_init(|| ValidationRules::compile(self.structural()?)).as_ref()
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
    fn schema_is_compiled_again_after_its_eviction_and_leaves_with_its_crd() {
        let caches = Caches::default();
        let cache = SchemaCache::new(&caches, |_| Box::new(()));
        let [first, second] = [(), ()].map(|()| {
            let read = || parse(br#"{"type":"object"}"#).unwrap();
            OpenSchema::new(&read(), read, false, Arc::new(Struct::new("", "", "", false)), &cache)
        });
        assert_eq!(caches.bytes(), 0, "nothing is compiled before its first use");

        let compiled = Arc::downgrade(&first.compiled());
        assert!(Arc::ptr_eq(&compiled.upgrade().unwrap(), &first.compiled()));

        caches.set_limit(0);
        assert!(second.compiled().structural().is_some());
        assert_eq!(compiled.strong_count(), 0);
        assert!(first.compiled().structural().is_some());

        drop((first, second));
        assert_eq!(caches.bytes(), 0);
    }
}
