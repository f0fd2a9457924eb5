//! Type and metadata of embedded objects (`x-kubernetes-embedded-resource`).

use super::prune::PATHS_MAX;
use super::push_member;
use super::schema::Structural;
use crate::decode;
use crate::edit::{self, Edit};
use crate::types::Struct;
use crate::validation::{ErrorList, object_meta};
use pintle_meta::names;
use pintle_meta::{FieldError, GroupVersion, Map, Value};

/// What happens to metadata of the wrong type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MalformedMetadata {
    /// An error, for requests.
    Reject,
    /// The fields are removed, for stored objects.
    Drop,
}

/// Converts the metadata of embedded objects to `metadata_type`, which is ObjectMeta. Adds the paths of its unknown
/// fields to `unknown`, sorted.
///
/// # Errors
/// The first field of the wrong type, unless `malformed` says that these are removed. The object has not changed then.
///
/// Upstream: apiserver/schema/objectmeta.CoerceWithOptions
pub fn coerce_embedded_metadata(
    schema: &Structural,
    object: &mut Value,
    metadata_type: &Struct,
    malformed: MalformedMetadata,
    unknown: Option<&mut Vec<String>>,
) -> Result<(), FieldError> {
    let mut coercer = Coercer {
        metadata_type,
        malformed,
        path: String::new(),
        unknown: Vec::new(),
        unknown_size: 0,
        error: None,
    };

    let changed = coercer.coerce(schema, object);
    if let Some(error) = coercer.error {
        return Err(error);
    }

    if let Some(changed) = changed {
        *object = changed;
    }
    if let Some(unknown) = unknown {
        coercer.unknown.sort();
        unknown.append(&mut coercer.unknown);
    }
    Ok(())
}

struct Coercer<'a> {
    metadata_type: &'a Struct,
    malformed: MalformedMetadata,
    path: String,
    unknown: Vec<String>,
    /// Bytes of `unknown`.
    unknown_size: usize,
    error: Option<FieldError>,
}

impl Coercer<'_> {
    fn coerce(&mut self, schema: &Structural, value: &Value) -> Option<Value> {
        if !schema.contains.embedded_resources || self.error.is_some() {
            return None;
        }

        let length = self.path.len();
        match value {
            Value::Map(map) => {
                let changed = edit::members(map, |key, value| {
                    push_member(&mut self.path, key);
                    let mut edit = Edit::Keep;
                    if schema.embedded_resource {
                        edit = self.coerce_resource_member(key, value);
                    }
                    if let (Edit::Keep, Some(schema)) = (&edit, schema.member(key)) {
                        edit = self.coerce(schema, value).into();
                    }

                    self.path.truncate(length);
                    edit
                });
                changed.map(Value::Map)
            }
            Value::List(list) => {
                let items = schema.items.as_deref()?;
                let mut index = 0;
                let changed = list.replaced(|item| {
                    self.path.push_str(&format!("[{index}]"));
                    index += 1;
                    let changed = self.coerce(items, item);
                    self.path.truncate(length);
                    changed
                });
                changed.map(Value::List)
            }
            _ => None,
        }
    }

    /// Member of an embedded object.
    fn coerce_resource_member(&mut self, key: &str, value: &Value) -> Edit {
        match key {
            "apiVersion" | "kind" if !matches!(value, Value::String(_)) => {
                if self.malformed == MalformedMetadata::Drop {
                    return Edit::Remove;
                }
                self.reject(value, "must be a string");
                Edit::Keep
            }
            "metadata" => self.coerce_metadata(value),
            _ => Edit::Keep,
        }
    }

    fn reject(&mut self, value: &Value, detail: &str) {
        self.error.get_or_insert_with(|| FieldError::invalid(self.path.clone(), value, detail));
    }

    /// Upstream: apiserver/schema/objectmeta.GetObjectMetaWithOptions
    fn coerce_metadata(&mut self, value: &Value) -> Edit {
        let decoded = match decode::value(value.clone(), self.metadata_type) {
            Ok(decoded) => {
                self.record_unknown(&decoded.strict);
                decoded.value
            }
            Err(error) if self.malformed == MalformedMetadata::Reject => {
                self.reject(value, &error.to_string());
                return Edit::Keep;
            }
            Err(_) => match value {
                Value::Map(fields) => self.valid_fields(fields),
                _ => return Edit::Keep,
            },
        };

        let coerced = sorted(&decoded);
        if coerced == *value { Edit::Keep } else { Edit::Replace(coerced) }
    }

    /// Metadata without the fields that cannot be decoded.
    fn valid_fields(&mut self, fields: &Map) -> Value {
        let mut kept = fields.clone();
        decode::remove_malformed(&mut kept, self.metadata_type);
        match decode::value(Value::Map(kept), self.metadata_type) {
            Ok(decoded) => {
                self.record_unknown(&decoded.strict);
                decoded.value
            }
            Err(_) => Value::map(),
        }
    }

    fn record_unknown(&mut self, strict: &[String]) {
        let paths =
            strict.iter().filter_map(|error| error.strip_prefix("unknown field \"")?.strip_suffix('"'));
        for path in paths {
            if self.unknown_size > PATHS_MAX {
                return;
            }
            let path = format!("{}.{path}", self.path);
            self.unknown_size += path.len();
            self.unknown.push(path);
        }
    }
}

/// Metadata as an untyped object has it: sorted by name, without nulls.
fn sorted(value: &Value) -> Value {
    match value {
        Value::Map(map) => {
            let set = map.iter().filter(|(_, value)| !value.is_null());
            let mut members: Map = set.map(|(key, value)| (key.clone(), sorted(value))).collect();
            members.sort();
            Value::Map(members)
        }
        Value::List(list) => list.iter().map(sorted).collect(),
        other => other.clone(),
    }
}

/// Errors of the types and metadata of embedded objects.
///
/// Upstream: apiserver/schema/objectmeta.Validate
pub fn validate_embedded_metadata(schema: &Structural, object: &Value, errors: &mut ErrorList) {
    validate(schema, object, &mut String::new(), errors);
}

fn validate(schema: &Structural, value: &Value, path: &mut String, errors: &mut ErrorList) {
    if !schema.contains.embedded_resources || errors.is_full() {
        return;
    }

    let length = path.len();
    match value {
        Value::Map(map) => {
            if schema.embedded_resource {
                validate_embedded_resource(map, path, errors);
            }

            for (key, value) in map.iter() {
                let member_schema = match schema.property(key) {
                    Some(property) => {
                        push_member(path, key);
                        Some(property)
                    }
                    None => {
                        path.push_str(&format!("[{key}]"));
                        schema.values()
                    }
                };
                if let Some(schema) = member_schema {
                    validate(schema, value, path, errors);
                }
                path.truncate(length);
            }
        }
        Value::List(list) => {
            let Some(items) = &schema.items else { return };
            for (index, item) in list.iter().enumerate() {
                path.push_str(&format!("[{index}]"));
                validate(items, item, path, errors);
                path.truncate(length);
            }
        }
        _ => {}
    }
}

/// Errors of the type and metadata of an object at `path`, which is "" for the root.
///
/// Upstream: apiserver/schema/objectmeta.validateEmbeddedResource
fn validate_embedded_resource(object: &Map, path: &str, errors: &mut ErrorList) {
    let child_path = |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
    for name in ["apiVersion", "kind"] {
        if !object.contains_key(name) {
            errors.push(FieldError::required(child_path(name), ""));
        }
    }

    for name in ["apiVersion", "kind"] {
        let Some(value) = object.get(name) else { continue };
        let detail = match value {
            Value::String(text) if text.is_empty() => "must not be empty".to_owned(),
            Value::String(text) if name == "kind" => {
                let messages = names::dns1035_label(&text.to_lowercase());
                if messages.is_empty() {
                    continue;
                }
                format!("may have mixed case, but should otherwise match: {}", messages.join(","))
            }
            Value::String(text) => match GroupVersion::parse(text) {
                Ok(_) => continue,
                Err(error) => error,
            },
            _ => "must be a string".to_owned(),
        };
        errors.push(FieldError::invalid(child_path(name), value, detail));
    }

    match object.get("metadata") {
        None | Some(Value::Null) => {}
        Some(metadata) if let Some(detail) = decode::raw::unstorable_error(metadata) => {
            errors.push(FieldError::invalid(child_path("metadata"), metadata, detail));
        }
        Some(Value::Map(metadata)) => {
            let text = |key: &str| metadata.get(key).and_then(Value::as_str).unwrap_or_default();
            let mut metadata_only = metadata.clone();
            if text("name").is_empty() {
                // Embedded objects need no name.
                metadata_only.insert("name", "fakename");
            }

            let namespaced = !text("namespace").is_empty();
            let holder = Value::from([("metadata", Value::Map(metadata_only))]);
            let metadata_errors =
                object_meta::validate(&holder, namespaced, names::name_is_path_segment, errors.version());
            let with_full_path = |error: FieldError| FieldError { path: child_path(&error.path), ..error };
            errors.extend(metadata_errors.into_iter().map(with_full_path));
        }
        Some(other) => {
            let kind = other.json_kind();
            let detail = format!("json: cannot unmarshal {kind} into Go value of type v1.ObjectMeta");
            errors.push(FieldError::invalid(child_path("metadata"), other, detail));
        }
    }
}
