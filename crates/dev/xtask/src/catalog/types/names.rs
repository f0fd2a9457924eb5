//! Names of packages and types in the tables.

use crate::go::{Declaration, Source, Type};

/// Structs with JSON code of their own: package, name, and the word of the tables. `None` is the package of a field.
const SPECIAL: [(Option<&str>, &str, &str); 11] = [
    (Some("v1"), "Time", "time"),
    (Some("v1"), "MicroTime", "micro-time"),
    (Some("v1"), "Duration", "duration"),
    (Some("v1"), "FieldsV1", "fields-v1"),
    (Some("resource"), "Quantity", "quantity"),
    (Some("intstr"), "IntOrString", "int-or-string"),
    (Some("runtime"), "RawExtension", "raw"),
    (None, "JSON", "json"),
    (None, "JSONSchemaPropsOrArray", "schema-or-array"),
    (None, "JSONSchemaPropsOrBool", "schema-or-bool"),
    (None, "JSONSchemaPropsOrStringArray", "schema-or-strings"),
];

/// Word for a struct with JSON code of its own.
pub(super) fn special_word(name: &str) -> Option<&'static str> {
    // In JSON, both are the object that they hold.
    let name = if name == "Unknown" { "RawExtension" } else { name };
    SPECIAL.iter().find(|(_, known, _)| *known == name).map(|(.., word)| *word)
}

/// `k8s.io/api/core/v1` -> `io.k8s.api.core.v1`
pub(super) fn openapi_package(path: &str) -> String {
    let (domain, rest) = path.split_once('/').unwrap_or((path, ""));
    domain.rsplit('.').chain(rest.split('/')).collect::<Vec<_>>().join(".")
}

/// `io.k8s.api.core.v1.Pod`
pub(super) fn definition_name(declaration: &Declaration) -> String {
    format!("{}.{}", openapi_package(&declaration.source.package), declaration.name)
}

/// Reference to a struct from the package `own`, within which its bare name is enough.
pub(super) fn reference(target: &Declaration, own: &str) -> String {
    if target.source.package == own {
        format!("@{}", target.name)
    } else {
        format!("@{}", definition_name(target))
    }
}

/// File of a package: `k8s.io/api/core/v1` -> `core.v1`. Packages without an API version share one file.
pub(super) fn file_name(path: &str) -> String {
    let mut parts = path.rsplit('/');
    match (parts.next(), parts.next()) {
        (Some(version), Some(group)) if is_version(version) => format!("{group}.{version}"),
        _ => "machinery".to_owned(),
    }
}

/// Whether a directory is named after an API version.
pub(super) fn is_version(name: &str) -> bool {
    name.strip_prefix('v').is_some_and(|rest| rest.starts_with(char::is_numeric))
}

/// Go type of a field that is written in `source`, as an error about a struct of the package `own` prints it.
pub(super) fn go_type(ty: &Type, source: &Source, own: &str) -> String {
    match ty {
        Type::Pointer(target) => format!("*{}", go_type(target, source, own)),
        Type::Slice(item) => format!("[]{}", go_type(item, source, own)),
        Type::Map(key, value) => format!("map[{}]{}", go_type(key, source, own), go_type(value, source, own)),
        Type::Named { import: Some(import), name } => {
            let path = source.imports.get(import.as_str()).map_or(import.as_str(), String::as_str);
            format!("{}.{name}", last_segment(path))
        }
        Type::Named { name, .. } if name == "byte" => "uint8".to_owned(),
        Type::Named { name, .. } if name.starts_with(char::is_uppercase) => {
            format!("{}.{name}", last_segment(own))
        }
        Type::Named { name, .. } => name.to_string(),
        Type::Any => "interface{}".to_owned(),
        Type::Other(text) => text.clone(),
    }
}

/// Go type that the loader derives from a type of the tables; others are listed explicitly.
pub(super) fn derived_go_type(ty: &str, own: &str) -> String {
    for (prefix, in_go) in [("[]*", "[]*"), ("[]", "[]"), ("map:", "map[string]")] {
        if let Some(inner) = ty.strip_prefix(prefix) {
            return format!("{in_go}{}", derived_go_type(inner, own));
        }
    }
    if let Some((package, name, _)) = SPECIAL.iter().find(|(.., word)| *word == ty) {
        return format!("{}.{name}", package.unwrap_or(last_segment(own)));
    }

    match ty.strip_prefix('@').map(|name| name.rsplit('.').collect::<Vec<_>>()).as_deref() {
        Some([name]) => format!("{}.{name}", last_segment(own)),
        Some([name, package, ..]) => format!("{package}.{name}"),
        _ if ty == "bytes" => "[]uint8".to_owned(),
        _ => ty.to_owned(),
    }
}

fn last_segment(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
