//! Decoding of request bodies to objects in canonical form. The kind must be that of the endpoint.

use crate::request::receive::content_type;
use crate::request::write::context::WriteContext;
use crate::request::write::context::options::FieldValidation;
use http::HeaderMap;
use pintle_context::Warnings;
use pintle_meta::field::go_quote;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{GroupVersion, GroupVersionKind, Object, Status, Value};
use pintle_resources::ResourceEndpoint;
use pintle_schema::decode::{self, DecodeError, Decoded, TypeMeta};
use pintle_schema::protobuf::Envelope;
use pintle_schema::resource::View;
use pintle_schema::types::Special;
use pintle_schema::{Struct, Type, form, object_meta, yaml};

/// Media types of request bodies, in kube-apiserver's order.
const BODY_TYPES: [&str; 3] = ["application/json", "application/yaml", "application/vnd.kubernetes.protobuf"];

/// Encoding of a request body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BodyFormat {
    Json,
    Yaml,
    Protobuf,
}

/// Encoding that `Content-Type` names.
///
/// # Errors
/// 415 for an unsupported one.
pub(crate) fn body_format(headers: &HeaderMap) -> Result<BodyFormat, Status> {
    match content_type(headers).as_deref() {
        Some("" | "application/json") => Ok(BodyFormat::Json),
        Some("application/yaml") => Ok(BodyFormat::Yaml),
        Some("application/vnd.kubernetes.protobuf") => Ok(BodyFormat::Protobuf),
        _ => Err(Status::unsupported_media_type(&BODY_TYPES)),
    }
}

/// Kind that an endpoint accepts.
pub(crate) struct Expected<'a> {
    pub(crate) kind: &'a GroupVersionKind,
    pub(crate) schema: &'a Struct,
    /// Another version with the same fields, which is accepted as this one.
    pub(crate) also: Option<GroupVersionKind>,
}

impl Expected<'_> {
    fn is(&self, found: &GroupVersionKind) -> bool {
        found == self.kind || Some(found) == self.also.as_ref()
    }
}

/// Reads the body of a create or update, with defaults set.
///
/// # Errors
/// 400 with kube-apiserver's message.
pub(crate) fn object(
    ctx: &WriteContext,
    format: BodyFormat,
    body: &[u8],
    validation: FieldValidation,
) -> Result<Value, Status> {
    let endpoint = &ctx.endpoint;
    let expected =
        Expected { kind: endpoint.document_kind(), schema: endpoint.document_schema(), also: None };

    let document = document(&expected, format, body, validation, &ctx.warnings).map_err(|status| {
        // An error in a nested schema ends Go's decoding, and so hides the others.
        let sent = if expected.kind.group == "apiextensions.k8s.io" { parse(body).ok() } else { None };
        let nested = sent.and_then(|sent| nested_schema_error(endpoint, &sent, PathStart::Document));
        nested.map_or(status, |why| cannot_handle(expected.kind, &expected, &why))
    })?;
    if let Some(why) = conversion_error(endpoint, &document) {
        return Err(cannot_handle(endpoint.document_kind(), &expected, &why));
    }
    Ok(defaulted(ctx, document))
}

/// Why kube-apiserver can't convert a document of `endpoint` to its internal version; views have no
/// conversion that fails.
pub(crate) fn conversion_error(endpoint: &ResourceEndpoint, document: &Value) -> Option<String> {
    if *endpoint.view() != View::Whole {
        return None;
    }
    nested_schema_error(endpoint, document, PathStart::Document)
        .or_else(|| endpoint.resource.strategy.conversion_error(document))
}

/// Decodes the result of a JSON or merge patch that has set another version of the built-in kind, and
/// converts it to that of `endpoint`. `None` if it has no such version.
///
/// Upstream decodes it into the internal type, to which all versions convert, even those that are not served.
pub(crate) fn other_version(endpoint: &ResourceEndpoint, patched: &Value) -> Option<Result<Decoded, String>> {
    let resource = &endpoint.resource;
    let kind = patched.group_version_kind()?;
    if kind == *endpoint.document_kind() || resource.is_custom() || *endpoint.view() != View::Whole {
        return None;
    }

    let storage = resource.storage.as_ref()?;
    let served = resource.versions.iter().map(|version| (&version.kind, &version.schema));
    let removed = resource.removed_versions().iter().map(|version| (&version.kind, &version.schema));
    let mut versions = served.chain([(&storage.kind, &storage.schema)]).chain(removed);
    let (_, schema) = versions.find(|(known, _)| **known == kind)?;

    let convert = || {
        let Decoded { value, strict } = decode::value(patched.clone(), schema)?;
        let mut converted = form::from_stored(resource, storage, endpoint.version(), &to_json(&value), 0)?;
        if !value.resource_version().is_empty() {
            let schema = &endpoint.version().schema;
            object_meta::set_meta(schema, &mut converted, "resourceVersion", value.resource_version());
        }
        Ok(Decoded { value: converted, strict })
    };
    Some(convert().map_err(|error: form::StoredError| error.to_string()))
}

/// Sets the defaults of a document of the request. Views have none.
pub(crate) fn defaulted(ctx: &WriteContext, mut document: Value) -> Value {
    let endpoint = &ctx.endpoint;
    if *endpoint.view() == View::Whole {
        let mut step = ctx.tracer().step("decoding", "defaults");
        step.before(&document);
        form::default(&endpoint.resource, endpoint.version(), &mut document);
        endpoint.resource.strategy.set_default_times(&mut document, &ctx.validation_context());
        step.after(&document);
    }
    document
}

/// Reads a body of the expected kind.
///
/// # Errors
/// 400 with kube-apiserver's message.
pub(crate) fn document(
    expected: &Expected<'_>,
    format: BodyFormat,
    body: &[u8],
    validation: FieldValidation,
    warnings: &Warnings,
) -> Result<Value, Status> {
    let (decoded, duplicates) = match format {
        // Unknown fields of a protobuf message come from newer clients. They are ignored.
        BodyFormat::Protobuf => return message(expected, body),
        BodyFormat::Json => (decode::json(body, expected.schema), Vec::new()),
        BodyFormat::Yaml => {
            let parsed =
                yaml::parse(body).map_err(|error| unrecognized(expected, &error.to_string(), body))?;
            (decode::value(parsed.value, expected.schema), parsed.duplicates)
        }
    };
    let Decoded { value, strict } = check_kind(expected, format, body, decoded)?;

    match validation {
        FieldValidation::Ignore => {}
        FieldValidation::Warn => {
            for text in duplicates.into_iter().chain(strict) {
                warnings.add(text);
            }
        }
        FieldValidation::Strict if duplicates.is_empty() && strict.is_empty() => {}
        FieldValidation::Strict => {
            let text = strict_decoding_error(&duplicates, strict);
            return Err(cannot_handle(&kind_of(&value, expected), expected, &text));
        }
    }

    // A custom object keeps its kind, which validation compares.
    Ok(if expected.schema.is_open() { value } else { with_expected_type(value, expected) })
}

/// The duplicate keys of a YAML body count as one error, which comes first.
fn strict_decoding_error(yaml_duplicates: &[String], mut errors: Vec<String>) -> String {
    if !yaml_duplicates.is_empty() {
        errors.insert(0, format!("yaml: unmarshal errors:\n  {}", yaml_duplicates.join("\n  ")));
    }
    format!("strict decoding error: {}", errors.join(", "))
}

/// Reads a protobuf body of the expected kind.
fn message(expected: &Expected<'_>, body: &[u8]) -> Result<Value, Status> {
    let envelope = Envelope::read(body).map_err(|error| unrecognized(expected, &error.to_string(), body))?;
    let error_as = |schema: &Struct| envelope.request_document(schema).err().map(|error| error.to_string());
    let found = check_type(expected, body, &envelope.api_version, &envelope.kind, error_as)?;

    let document = envelope.request_document(expected.schema);
    let document = document.map_err(|error| cannot_handle(&found, expected, &error.to_string()))?;
    Ok(with_expected_type(document, expected))
}

/// Checks the `apiVersion` and `kind` of a built-in object. The expected ones are the default for "".
///
/// Upstream decodes a body as the kind that it names, so the error of that, from `error_as`, comes first.
fn check_type(
    expected: &Expected<'_>,
    body: &[u8],
    api_version: &str,
    kind: &str,
    error_as: impl FnOnce(&Struct) -> Option<String>,
) -> Result<GroupVersionKind, Status> {
    let mut group_version =
        GroupVersion::parse(api_version).map_err(|error| unrecognized(expected, &error, body))?;

    // Upstream: json.gvkWithDefaults
    if group_version.version.is_empty()
        && (group_version.group.is_empty() || group_version.group == expected.kind.group)
    {
        group_version = expected.kind.group_version();
    }

    let kind = if kind.is_empty() { expected.kind.kind.clone() } else { kind.into() };

    let found = group_version.with_kind(kind);
    if !expected.is(&found) {
        return Err(match pintle_catalog::catalog().kind(&found).and_then(|schema| error_as(schema)) {
            Some(error) => cannot_handle(&found, expected, &error),
            None => wrong_kind(&found, expected),
        });
    }
    Ok(found)
}

/// Checks that the document has the endpoint's kind and version. They are the default for missing ones.
fn check_kind(
    expected: &Expected<'_>,
    format: BodyFormat,
    body: &[u8],
    decoded: Result<Decoded, DecodeError>,
) -> Result<Decoded, Status> {
    let decoded = match decoded {
        Ok(decoded) if has_type(&decoded.value, expected.kind) => return Ok(decoded),
        decoded => decoded,
    };

    let type_meta = match format {
        // For protobuf, `message` checks the kind in the envelope.
        BodyFormat::Json | BodyFormat::Protobuf => decode::type_meta(body),
        BodyFormat::Yaml => yaml::parse(body)
            .map_err(|error| DecodeError::Syntax(error.to_string()))
            .and_then(|parsed| decode::type_meta_of(&parsed.value)),
    };
    let type_meta = type_meta.map_err(|error| {
        let text = format!("couldn't get version/kind; json parse error: {error}");
        unrecognized(expected, &text, body)
    })?;

    if expected.schema.is_open() {
        return check_custom(expected, body, type_meta, decoded);
    }

    let error_as = |schema: &Struct| {
        let decoded = match format {
            BodyFormat::Json | BodyFormat::Protobuf => decode::json(body, schema),
            BodyFormat::Yaml => decode::value(yaml::parse(body).ok()?.value, schema),
        };
        decoded.err().map(|error| error.to_string())
    };
    let found = check_type(expected, body, &type_meta.api_version, &type_meta.kind, error_as)?;
    decoded.map_err(|error| cannot_handle(&found, expected, &error.to_string()))
}

/// Checks the type of a custom object: it must have a kind, and the endpoint's version.
fn check_custom(
    expected: &Expected<'_>,
    body: &[u8],
    type_meta: TypeMeta,
    decoded: Result<Decoded, DecodeError>,
) -> Result<Decoded, Status> {
    if type_meta.kind.is_empty() {
        let text = format!("Object 'Kind' is missing in '{}'", String::from_utf8_lossy(body));
        return Err(unrecognized(expected, &text, body));
    }

    let group_version =
        GroupVersion::parse(&type_meta.api_version).map_err(|error| unrecognized(expected, &error, body))?;
    let found = group_version.with_kind(type_meta.kind);
    let decoded = decoded.map_err(|error| cannot_handle(&found, expected, &error.to_string()))?;
    if group_version == expected.kind.group_version() {
        Ok(decoded)
    } else {
        Err(wrong_version(&found, expected))
    }
}

fn wrong_version(found: &GroupVersionKind, expected: &Expected<'_>) -> Status {
    Status::bad_request(format!(
        "the API version in the data ({}) does not match the expected API version ({})",
        found.group_version(),
        expected.kind.group_version()
    ))
}

/// Whether the document has this kind, with its `apiVersion` in the usual spelling.
pub(crate) fn has_type(document: &Value, kind: &GroupVersionKind) -> bool {
    let api_version = document.api_version();
    let version = if kind.group.is_empty() {
        Some(api_version)
    } else {
        api_version.strip_prefix(kind.group.as_str()).and_then(|rest| rest.strip_prefix('/'))
    };
    version == Some(kind.version.as_str()) && document.kind() == kind.kind.as_str()
}

/// Error for a document with another kind or version than the endpoint's.
fn wrong_kind(found: &GroupVersionKind, expected: &Expected<'_>) -> Status {
    if found.kind == expected.kind.kind && pintle_catalog::catalog().can_decode(found) {
        return wrong_version(found, expected);
    }
    cannot_handle(found, expected, &no_conversion(found, expected.kind))
}

/// Error message for a failed conversion from the kind `found` to the internal type of `wanted`.
pub(crate) fn no_conversion(found: &GroupVersionKind, wanted: &GroupVersionKind) -> String {
    if pintle_catalog::catalog().can_decode(found) {
        // The internal type of all Events is in `core`.
        let is_core = wanted.group.is_empty() || wanted.group == "events.k8s.io";
        let package = if is_core { "core" } else { first_label(&wanted.group) };
        return format!(
            "converting ({}.{}) to ({package}.{}): unknown conversion",
            found.version, found.kind, wanted.kind
        );
    }

    let kind = go_quote(&found.kind);
    let group_version = go_quote(&found.api_version());
    let scheme = match wanted.group.as_str() {
        "apiextensions.k8s.io" => "pkg/apiserver/apiserver.go:55",
        "apiregistration.k8s.io" => "pkg/apiserver/scheme/scheme.go:28",
        _ => "pkg/api/legacyscheme/scheme.go:30",
    };
    format!("no kind {kind} is registered for version {group_version} in scheme \"{scheme}\"")
}

fn first_label(group: &str) -> &str {
    group.split('.').next().unwrap_or_default()
}

fn cannot_handle(found: &GroupVersionKind, expected: &Expected<'_>, text: &str) -> Status {
    Status::bad_request(format!(
        "{} in version {} cannot be handled as a {}: {text}",
        found.kind,
        go_quote(&found.version),
        expected.kind.kind
    ))
}

fn unrecognized(expected: &Expected<'_>, text: &str, body: &[u8]) -> Status {
    let summary = summary(body);
    let want = &expected.kind.kind;
    Status::bad_request(format!(
        "the object provided is unrecognized (must be of type {want}): {text} ({summary})"
    ))
}

/// Start of a body for an error message: as text if it begins like JSON, else in hexadecimal.
fn summary(body: &[u8]) -> String {
    const SHOWN: usize = 30;
    match body.first() {
        None => "<empty>".to_owned(),
        Some(b'{') if body.len() > SHOWN => format!("{} ...", String::from_utf8_lossy(&body[..SHOWN])),
        Some(b'{') => String::from_utf8_lossy(body).into_owned(),
        Some(_) => {
            let hex: String = body.iter().take(SHOWN).map(|byte| format!("{byte:02x}")).collect();
            if body.len() > SHOWN { format!("{hex} ...") } else { hex }
        }
    }
}

fn kind_of(value: &Value, expected: &Expected<'_>) -> GroupVersionKind {
    value.group_version_kind().filter(|gvk| !gvk.kind.is_empty()).unwrap_or_else(|| expected.kind.clone())
}

fn with_expected_type(mut value: Value, expected: &Expected<'_>) -> Value {
    if !has_type(&value, expected.kind)
        && let Value::Map(map) = &mut value
    {
        decode::set_field(expected.schema, map, "kind", Value::String(expected.kind.kind.clone()));
        let group_version = expected.kind.group_version().to_string();
        decode::set_field(expected.schema, map, "apiVersion", Value::from(group_version));
    }
    value
}

/// Where the field path in the error about a nested schema begins.
#[derive(Clone, Copy)]
pub(crate) enum PathStart {
    /// Go decodes the whole document from JSON.
    Document,
    /// Go converts the result of an apply or a strategic merge patch by reflection, and decodes only the outermost
    /// nested schema from JSON.
    NestedSchema,
}

/// Go's error for the first value of the wrong type in the nested schemas of a CRD, such as `items` and
/// `additionalProperties`, in a document of `endpoint`.
///
/// These fields may also be a list or a boolean, so decoding keeps them as they came. If such a value was stored, no
/// client in Go could list CRDs any more.
///
/// Upstream: v1.JSONSchemaPropsOrArray.UnmarshalJSON, v1.JSONSchemaPropsOrBool.UnmarshalJSON
pub(crate) fn nested_schema_error(
    endpoint: &ResourceEndpoint,
    document: &Value,
    start: PathStart,
) -> Option<String> {
    if endpoint.document_kind().group != "apiextensions.k8s.io" {
        return None;
    }

    check_struct(endpoint.document_schema(), document, start, &mut Vec::new()).err()
}

/// `path` has the names of the fields that lead to `value`.
fn check_struct<'a>(
    ty: &'a Struct,
    value: &Value,
    start: PathStart,
    path: &mut Vec<&'a str>,
) -> Result<(), String> {
    let Some(members) = value.as_map() else { return Ok(()) };
    for (name, member) in members.iter() {
        let Some((_, field)) = ty.field(name) else { continue };
        path.push(field.name.as_str());
        check_value(ty, &field.ty, member, start, path)?;
        path.pop();
    }
    Ok(())
}

/// `owner` is the struct with the field. A nested schema has the same type.
fn check_value<'a>(
    owner: &'a Struct,
    ty: &'a Type,
    value: &Value,
    start: PathStart,
    path: &mut Vec<&'a str>,
) -> Result<(), String> {
    match (ty, value) {
        (Type::Struct(ty), _) => check_struct(ty, value, start, path),
        (Type::List(list), Value::List(items)) => {
            items.iter().try_for_each(|item| check_value(owner, &list.item, item, start, path))
        }
        (Type::Map(map), Value::Map(members)) => {
            members.iter().try_for_each(|(_, member)| check_value(owner, &map.value, member, start, path))
        }
        (
            Type::Special(special @ (Special::SchemaOrArray | Special::SchemaOrStrings)),
            Value::List(items),
        ) => {
            let has_schemas = matches!(special, Special::SchemaOrArray);
            items.iter().try_for_each(|item| match item.plain() {
                Value::Null => Ok(()),
                Value::Map(_) if has_schemas => check_value(owner, ty, item, start, path),
                Value::String(_) if !has_schemas => Ok(()),
                other => {
                    let target = match start {
                        PathStart::Document => format!("struct field JSONSchemaProps.{}", path.join(".")),
                        PathStart::NestedSchema => "value".to_owned(),
                    };
                    let wanted = if has_schemas { "v1.JSONSchemaProps" } else { "string" };
                    Err(format!(
                        "json: cannot unmarshal {} into Go {target} of type {wanted}",
                        other.json_kind()
                    ))
                }
            })
        }
        (
            Type::Special(Special::SchemaOrArray | Special::SchemaOrBool | Special::SchemaOrStrings),
            Value::Map(_),
        ) => {
            let path = match start {
                PathStart::Document => path,
                PathStart::NestedSchema => &mut Vec::new(),
            };
            let outer = [&["JSONSchemaProps"], path.as_slice()].concat().join(".");
            let decoded = decode::nested(value.clone(), owner, &outer).map_err(|error| error.to_string())?;
            check_struct(owner, &decoded.value, PathStart::Document, path)
        }
        (Type::Special(Special::SchemaOrBool), _) if !matches!(value, Value::Null | Value::Bool(_)) => {
            Err("boolean or JSON schema expected".to_owned())
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_schema::protobuf::wire::ReverseWriter;
    use pintle_schema::protobuf::write_envelope;

    fn read(body: &[u8]) -> Result<Value, String> {
        let kind = GroupVersionKind::new("", "v1", "ConfigMap");
        let schema = pintle_catalog::catalog().kind(&kind).unwrap();
        let expected = Expected { kind: &kind, schema, also: None };

        let read =
            document(&expected, BodyFormat::Protobuf, body, FieldValidation::Strict, &Warnings::default());
        read.map_err(|status| status.message)
    }

    fn sealed(api_version: &str, kind: &str) -> bytes::Bytes {
        let sealed = write_envelope(api_version, kind, ReverseWriter::default(), |out| {
            out.text(99, b"from a newer client");
            out.message(1, |out| out.text(1, b"one"));
        });
        sealed.unwrap()
    }

    #[test]
    fn protobuf_body_without_kind_has_the_expected_one() {
        for body in [sealed("v1", "ConfigMap"), sealed("", "")] {
            let object = read(&body).unwrap();
            assert_eq!((object.name(), object.kind(), object.api_version()), ("one", "ConfigMap", "v1"));
        }

        let text = "Secret in version \"v1\" cannot be handled as a ConfigMap: converting (v1.Secret) to \
                     (core.ConfigMap): unknown conversion";
        assert_eq!(read(&sealed("v1", "Secret")).unwrap_err(), text);
    }

    #[test]
    fn invalid_protobuf_returns_the_error_of_kube_apiserver() {
        let prefix = "the object provided is unrecognized (must be of type ConfigMap): ";
        for (body, text) in [
            (&b""[..], "empty data (<empty>)"),
            (b"k8s\0", "empty body (6b387300)"),
            (
                b"hello",
                "provided data does not appear to be a protobuf message, expected prefix [107 56 115 0] (68656c6c6f)",
            ),
        ] {
            assert_eq!(read(body).unwrap_err(), format!("{prefix}{text}"));
        }

        let cut_off =
            write_envelope("v1", "ConfigMap", ReverseWriter::default(), |out| out.bytes(&[0x0a, 0x05]));
        let text = "ConfigMap in version \"v1\" cannot be handled as a ConfigMap: unexpected EOF";
        assert_eq!(read(&cut_off.unwrap()).unwrap_err(), text);
    }
}
