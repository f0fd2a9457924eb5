//! Conversion between stored bytes and the served versions of a resource.
//!
//! Stored bytes are JSON or protobuf with the prefix `k8s\0`. They have no resourceVersion, may be of another
//! version, even a removed one, and lack newer defaults. So the served form is always computed. As in
//! kube-apiserver, an object has the defaults of the version in which it is stored, and no others.

mod unknown;

pub use unknown::{UnknownFields, keep_unknown, unknown_fields};

use crate::decode::{self, DecodeError, set_field};
use crate::defaults;
use crate::object_meta::set_meta;
use crate::protobuf::{self, Envelope, EnvelopeError, MAGIC, ProtobufError, TooDeep};
use crate::resource::{RemovedVersion, Resource, Storage, Version};
use crate::table::INITIAL_EVENTS_END;
use crate::types::{Checks, Field, Omit, Struct, Type};
use bytes::Bytes;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{GroupVersionKind, Map, Object, ObjectMut, Str, Value};
use std::borrow::Cow;

/// End of the JSON of an object that a webhook has converted to the version of the request. It is never stored. The
/// watch cache finds labels in these bytes as in stored ones.
const CONVERTED: &[u8] = b"\0converted";

/// Encoding of stored bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StoredAs {
    /// JSON.
    Json,
    /// Protobuf envelope; JSON for resources without protobuf.
    #[default]
    Protobuf,
}

/// Error of stored bytes.
#[derive(Debug, thiserror::Error)]
pub enum StoredError {
    /// JSON that does not match the schema.
    #[error(transparent)]
    Json(#[from] DecodeError),
    /// Invalid envelope.
    #[error(transparent)]
    Envelope(#[from] EnvelopeError),
    /// Message that does not match the schema.
    #[error(transparent)]
    Protobuf(#[from] ProtobufError),
    /// Message that is nested too deeply.
    #[error(transparent)]
    TooDeep(#[from] TooDeep),
    /// Custom object in a version that its CRD does not have any more.
    #[error("request to convert CR from an invalid group/version: {0}")]
    UnknownVersion(Str),
    /// Object of a built-in resource whose kind or version kube-apiserver does not decode for this resource.
    #[error("no kind {kind:?} is registered for version {api_version:?} of this resource")]
    UnknownKind {
        /// The stored `apiVersion`, or "".
        api_version: Str,
        /// The stored `kind`, or "".
        kind: Str,
    },
    /// Object of a removed version that can't be converted.
    #[error("{0}")]
    Conversion(String),
}

/// Version in which an object of a built-in resource is stored.
#[derive(Clone, Copy)]
enum StoredVersion<'a> {
    /// The storage version, or another one of the resource.
    Current { kind: &'a GroupVersionKind, schema: &'a Struct },
    /// A version that is only decoded.
    Removed(&'a RemovedVersion),
}

/// Object in the form of `version`, with the resourceVersion `revision`.
///
/// # Errors
/// [`StoredError`] if the bytes are not an object of the resource, in a version that it has or had.
pub fn from_stored(
    resource: &Resource,
    storage: &Storage,
    version: &Version,
    bytes: &[u8],
    revision: u64,
) -> Result<Value, StoredError> {
    let mut object = from_stored_with_hidden_fields(resource, storage, version, bytes, revision)?;
    resource.strategy.hide_fields(&mut object);
    Ok(object)
}

/// [`from_stored`] for a write, which must keep the fields that responses lack.
///
/// # Errors
/// Those of [`from_stored`].
pub fn from_stored_with_hidden_fields(
    resource: &Resource,
    storage: &Storage,
    version: &Version,
    bytes: &[u8],
    revision: u64,
) -> Result<Value, StoredError> {
    if storage.schema.is_open()
        && let Some(json) = bytes.strip_suffix(CONVERTED)
    {
        let document = parse(json).map_err(|error| DecodeError::Syntax(error.to_string()))?;
        // It has the defaults of the version in which it is stored, and no others.
        let mut object = decode::stored(document, &version.schema)?;
        stamp(version, &mut object, revision);
        return Ok(object);
    }

    if storage.schema.is_open() {
        let document = parse(bytes).map_err(|error| DecodeError::Syntax(error.to_string()))?;
        let stored = document.api_version();
        let from = resource.version_of(stored).ok_or_else(|| StoredError::UnknownVersion(stored.into()))?;

        let object = decode::stored(document, &from.schema)?;
        return Ok(serve_from(resource, (&from.kind, &from.schema), version, object, revision));
    }

    let (stored, object) = decode_built_in(resource, storage, bytes)?;
    match stored {
        StoredVersion::Current { kind, schema } => {
            Ok(serve_from(resource, (kind, schema), version, object, revision))
        }
        StoredVersion::Removed(removed) => {
            let object = from_removed_version(resource, storage, removed, object)?;
            Ok(serve_defaulted(resource, &storage.kind, version, object, revision))
        }
    }
}

/// Decodes an object with the type of the version in which it is stored: the names and numbers of fields
/// differ between versions.
fn decode_built_in<'a>(
    resource: &'a Resource,
    storage: &'a Storage,
    bytes: &[u8],
) -> Result<(StoredVersion<'a>, Value), StoredError> {
    if bytes.starts_with(MAGIC) {
        let envelope = Envelope::read(bytes)?;
        let stored = StoredVersion::find(resource, storage, &envelope.api_version, &envelope.kind)?;
        return Ok((stored, envelope.document(stored.schema())?));
    }

    // Nearly all JSON is in the storage version, and is parsed only once.
    if let Ok(decoded) = decode::json(bytes, &storage.schema)
        && is_kind(&storage.kind, decoded.value.api_version(), decoded.value.kind())
    {
        return Ok((StoredVersion::Current { kind: &storage.kind, schema: &storage.schema }, decoded.value));
    }

    let type_meta = decode::type_meta(bytes)?;
    let stored = StoredVersion::find(resource, storage, &type_meta.api_version, &type_meta.kind)?;
    Ok((stored, decode::json(bytes, stored.schema())?.value))
}

impl<'a> StoredVersion<'a> {
    fn find(
        resource: &'a Resource,
        storage: &'a Storage,
        api_version: &str,
        kind: &str,
    ) -> Result<StoredVersion<'a>, StoredError> {
        let matches = |known: &GroupVersionKind| is_kind(known, api_version, kind);
        if matches(&storage.kind) {
            return Ok(StoredVersion::Current { kind: &storage.kind, schema: &storage.schema });
        }
        if let Some(version) = resource.versions.iter().find(|version| matches(&version.kind)) {
            return Ok(StoredVersion::Current { kind: &version.kind, schema: &version.schema });
        }

        match resource.removed_versions().iter().find(|removed| matches(&removed.kind)) {
            Some(removed) => Ok(StoredVersion::Removed(removed)),
            None => Err(StoredError::UnknownKind { api_version: api_version.into(), kind: kind.into() }),
        }
    }

    fn schema(self) -> &'a Struct {
        match self {
            StoredVersion::Current { schema, .. } => schema,
            StoredVersion::Removed(removed) => &removed.schema,
        }
    }
}

fn is_kind(known: &GroupVersionKind, api_version: &str, kind: &str) -> bool {
    let (group, version) = split_api_version(api_version);
    known.kind == kind && known.version == version && known.group == group
}

/// Group and version in an `apiVersion`.
pub(crate) fn split_api_version(api_version: &str) -> (&str, &str) {
    match api_version.bytes().position(|byte| byte == b'/') {
        Some(slash) => (&api_version[..slash], &api_version[slash + 1..]),
        None => ("", api_version),
    }
}

/// Sets the defaults of a removed version, and converts the object to the storage version.
fn from_removed_version(
    resource: &Resource,
    storage: &Storage,
    removed: &RemovedVersion,
    mut object: Value,
) -> Result<Value, StoredError> {
    defaults::apply(&removed.schema, &mut object);
    (removed.convert)(&mut object);
    object.set_group_version_kind(&storage.kind);
    let mut object = restore(&storage.schema, object);

    if let Some(error) = resource.strategy.conversion_error(&object) {
        return Err(StoredError::Conversion(error));
    }
    resource.strategy.set_defaults(&storage.kind.version, &mut object);
    Ok(object)
}

/// Whether stored bytes begin with the kind and apiVersion of the storage version, as those that a current
/// server writes do. Nothing is decoded.
pub fn begins_with_storage_kind(storage: &Storage, bytes: &[u8]) -> bool {
    if bytes.starts_with(MAGIC) {
        let envelope = Envelope::read(bytes);
        return envelope.is_ok_and(|envelope| is_kind(&storage.kind, &envelope.api_version, &envelope.kind));
    }

    let start =
        format!(r#"{{"kind":"{}","apiVersion":"{}""#, storage.kind.kind, storage.kind.group_version());
    bytes.starts_with(start.as_bytes())
}

/// Version of a custom object in stored or converted bytes; `None` if they are invalid, or if the CRD lacks that
/// version.
pub fn custom_version<'a>(resource: &'a Resource, bytes: &[u8]) -> Option<&'a Version> {
    // Members are sorted by name, so few objects have to be parsed.
    if let Some(rest) = bytes.strip_prefix(br#"{"apiVersion":""#) {
        let api_version = rest.split(|byte| *byte == b'"').next()?;
        if !api_version.contains(&b'\\') {
            return resource.version_of(std::str::from_utf8(api_version).ok()?);
        }
    }

    let document = parse(bytes.strip_suffix(CONVERTED).unwrap_or(bytes)).ok()?;
    resource.version_of(document.api_version())
}

/// Object that a webhook has converted, for [`from_stored`].
pub fn converted_bytes(object: &Value) -> Bytes {
    let mut bytes = to_json(object);
    bytes.extend_from_slice(CONVERTED);
    Bytes::from(bytes)
}

/// Converts an object from its stored form to `version`, with the resourceVersion `revision` and its hidden fields.
pub fn serve(
    resource: &Resource,
    storage: &Storage,
    version: &Version,
    object: Value,
    revision: u64,
) -> Value {
    serve_from(resource, (&storage.kind, &storage.schema), version, object, revision)
}

fn serve_from(
    resource: &Resource,
    (kind, schema): (&GroupVersionKind, &Struct),
    version: &Version,
    mut object: Value,
    revision: u64,
) -> Value {
    defaults::apply(schema, &mut object);
    resource.strategy.set_defaults(&kind.version, &mut object);
    serve_defaulted(resource, kind, version, object, revision)
}

/// [`serve`] for an object of `kind` that has its defaults.
fn serve_defaulted(
    resource: &Resource,
    kind: &GroupVersionKind,
    version: &Version,
    mut object: Value,
    revision: u64,
) -> Value {
    if kind.version != version.name || kind.group != version.kind.group {
        resource.strategy.convert(&kind.version, &version.name, &mut object);
        object = restore(&version.schema, object);
    }
    resource.strategy.default_on_read(&mut object);
    stamp(version, &mut object, revision);
    object
}

/// Converts an object between versions without setting defaults: missing fields stay missing. A custom object is
/// not pruned, so that it is complete when it is converted back.
pub fn convert(resource: &Resource, from: &Version, to: &Version, mut object: Value) -> Value {
    if from.kind != to.kind && !to.schema.is_open() {
        resource.strategy.convert(&from.name, &to.name, &mut object);
        object = restore(&to.schema, object);
    }
    object
}

/// Sets the defaults of `version`: those of the types, then those of the strategy.
pub fn default(resource: &Resource, version: &Version, object: &mut Value) {
    defaults::apply(&version.schema, object);
    resource.strategy.set_defaults(&version.name, object);
}

/// Sets kind, apiVersion and resourceVersion of an object for a response.
pub fn stamp(version: &Version, object: &mut Value, revision: u64) {
    let Value::Map(map) = object else { return };
    set_field(&version.schema, map, "kind", Value::String(version.kind.kind.clone()));
    set_field(&version.schema, map, "apiVersion", Value::String(version.kind.api_version()));
    set_revision(&version.schema, object, revision);
}

/// Object of a watch's bookmark at `revision`: an empty one, without defaults.
pub fn bookmark(resource: &Resource, version: &Version, revision: u64, ends_initial_events: bool) -> Value {
    let mut object = decode::zero(&version.schema);
    stamp(version, &mut object, revision);
    if ends_initial_events {
        let annotations = Value::from([(INITIAL_EVENTS_END, "true".into())]);
        set_meta(&version.schema, &mut object, "annotations", annotations);
    }

    resource.strategy.complete_empty_object(&mut object);
    object
}

/// Sets metadata.resourceVersion, or removes it for revision 0.
pub fn set_revision(schema: &Struct, object: &mut Value, revision: u64) {
    let Some(meta_type) = schema.field("metadata").and_then(|(_, field)| field.ty.as_struct()) else {
        return;
    };
    let Some(Value::Map(meta)) = object.as_map_mut().map(|map| map.entry("metadata")) else { return };

    if revision == 0 {
        meta.remove("resourceVersion");
    } else {
        set_field(meta_type, meta, "resourceVersion", Value::from(revision.to_string()));
    }
}

/// Object in the version that is validated: the storage version, or that of the request for custom resources.
pub fn to_validated_version<'a>(
    resource: &Resource,
    storage: &Storage,
    version: &Version,
    object: &'a Value,
) -> Cow<'a, Value> {
    if is_stored_version(storage, version) || version.schema.is_open() {
        return Cow::Borrowed(object);
    }
    Cow::Owned(to_stored_version(resource, storage, version, object.clone()))
}

/// Type of [`to_validated_version`]'s result.
pub fn validated_schema<'a>(storage: &'a Storage, version: &'a Version) -> &'a Struct {
    if version.schema.is_open() { &version.schema } else { &storage.schema }
}

fn is_stored_version(storage: &Storage, version: &Version) -> bool {
    storage.kind.version == version.name && storage.kind.group == version.kind.group
}

fn to_stored_version(resource: &Resource, storage: &Storage, version: &Version, mut object: Value) -> Value {
    resource.strategy.convert(&version.name, &storage.kind.version, &mut object);
    restore(&storage.schema, object)
}

/// Stored form of an object: in the storage version, without resourceVersion, and without empty lists and maps, which
/// protobuf cannot encode.
pub fn to_stored(resource: &Resource, storage: &Storage, version: &Version, mut object: Value) -> Value {
    if !is_stored_version(storage, version) {
        object = to_stored_version(resource, storage, version, object);
    }

    set_revision(&storage.schema, &mut object, 0);
    if let Value::Map(map) = &mut object {
        set_field(&storage.schema, map, "kind", Value::String(storage.kind.kind.clone()));
        set_field(&storage.schema, map, "apiVersion", Value::String(storage.kind.api_version()));
    }

    if let Value::Map(map) = &object
        && !storage.keeps_empty
        && let Some(kept) = without_empty(&storage.schema, map)
    {
        object = Value::Map(kept);
    }
    object
}

/// Encoded stored form.
///
/// # Errors
/// [`TooDeep`] for protobuf.
pub fn stored_bytes(storage: &Storage, object: &Value, form: StoredAs) -> Result<Bytes, TooDeep> {
    if form == StoredAs::Protobuf && !storage.keeps_empty {
        return protobuf::encode_with_envelope(&storage.schema, object);
    }
    let mut bytes = to_json(object);
    bytes.push(b'\n');
    Ok(Bytes::from(bytes))
}

/// Canonical form of an object after an edit by the server, which never breaks types.
fn restore(schema: &Struct, object: Value) -> Value {
    debug_assert!(object.metadata().is_some(), "an object without metadata");
    let original = object.clone();

    // The versions of a custom resource may have different members.
    let decoded =
        if schema.is_open() { decode::value(object, schema) } else { decode::changed(object, schema) };
    match decoded {
        Ok(decoded) => decoded.value,
        Err(error) => {
            debug_assert!(false, "a conversion broke a type: {error}");
            original
        }
    }
}

/// Object as protobuf would return it: protobuf has no difference between empty and nil lists and maps, nor between nil
/// and empty bytes in a map. `None` if nothing changes.
pub(crate) fn without_empty(ty: &Struct, object: &Map) -> Option<Map> {
    if ty.has_passed(object, Checks::WITHOUT_EMPTY) {
        return None;
    }

    let mut has_unprinted = false;
    let kept = object.replaced(|name, value| {
        let (_, field) = ty.field(name)?;
        has_unprinted |= is_unprinted(field, value);
        if is_empty_collection(field, value) || decode::special::is_explicit_zero_time(field, value) {
            Some(Value::Null)
        } else {
            without_empty_below(&field.ty, value)
        }
    });

    if !has_unprinted {
        if kept.is_none() {
            ty.note_passed(object, Checks::WITHOUT_EMPTY);
        }
        return kept;
    }

    let mut kept = kept.unwrap_or_else(|| object.clone());
    kept.retain(|name, value| ty.field(name).is_none_or(|(_, field)| !is_unprinted(field, value)));
    Some(kept)
}

/// Whether [`without_empty`] changes the field because it is empty.
#[inline]
pub(crate) fn is_lost_in_storage(field: &Field, value: &Value) -> bool {
    is_unprinted(field, value) || is_empty_collection(field, value)
}

/// Whether Go omits the field. It is only kept because the server distinguishes empty and missing values.
pub(crate) fn is_unprinted(field: &Field, value: &Value) -> bool {
    field.omit == Omit::Nil && value.is_empty()
}

/// `object` without the empty members that Go omits. The canonical form keeps a few empty lists and maps because
/// validation tells them from missing ones; policies, webhooks and managed fields never see those.
pub fn printed(schema: &Struct, object: &Value) -> Value {
    let changed = object.as_map().and_then(|members| without_unprinted(schema, members));
    changed.map_or_else(|| object.clone(), Value::Map)
}

/// `None` if nothing changes.
fn without_unprinted(ty: &Struct, members: &Map) -> Option<Map> {
    let is_omitted = |name: &str, value: &Value| {
        value.is_empty() && ty.field(name).is_some_and(|(_, field)| is_unprinted(field, value))
    };

    let mut changed = members.replaced(|name, value| {
        let (_, field) = ty.field(name)?;
        without_unprinted_below(&field.ty, value)
    });
    if members.iter().any(|(name, value)| is_omitted(name, value)) {
        let changed = changed.get_or_insert_with(|| members.clone());
        changed.retain(|name, value| !is_omitted(name, value));
    }
    changed
}

/// [`printed`] for a value of any type. `None` if nothing changes.
pub(crate) fn without_unprinted_below(ty: &Type, value: &Value) -> Option<Value> {
    if !can_have_empty(ty) {
        return None;
    }

    match (ty, value) {
        (Type::Struct(ty), Value::Map(members)) => without_unprinted(ty, members).map(Value::Map),
        (Type::List(list), Value::List(items)) => {
            items.replaced(|item| without_unprinted_below(&list.item, item)).map(Value::List)
        }
        (Type::Map(map), Value::Map(members)) => {
            members.replaced(|_, member| without_unprinted_below(&map.value, member)).map(Value::Map)
        }
        _ => None,
    }
}

fn without_empty_below(ty: &Type, value: &Value) -> Option<Value> {
    if !can_have_empty(ty) {
        return None;
    }

    match (ty, value) {
        (Type::Struct(ty), Value::Map(members)) => without_empty(ty, members).map(Value::Map),
        (Type::List(list), Value::List(items)) => {
            items.replaced(|item| without_empty_below(&list.item, item)).map(Value::List)
        }
        (Type::Map(map), Value::Map(members)) => {
            let replace = |member: &Value| match map.value {
                Type::Bytes if member.is_null() => Some(Value::from("")),
                ref ty => without_empty_below(ty, member),
            };
            members.replaced(|_, member| replace(member)).map(Value::Map)
        }
        _ => None,
    }
}

fn is_empty_collection(field: &Field, value: &Value) -> bool {
    let is_collection = matches!(field.ty, Type::List(_) | Type::Map(_));
    is_collection && field.omit == Omit::Never && !value.is_null() && value.is_empty()
}

fn can_have_empty(ty: &Type) -> bool {
    match ty {
        Type::Struct(_) => true,
        Type::List(list) => can_have_empty(&list.item),
        Type::Map(map) => matches!(map.value, Type::Bytes) || can_have_empty(&map.value),
        Type::Bool | Type::Int(_) | Type::Float | Type::String | Type::Bytes | Type::Special(_) => false,
    }
}
