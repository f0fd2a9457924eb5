//! Parameters: common ones, and those for the fields of an options type.

use super::Types;
use super::operation::{Parameter, ParameterLocation};
use crate::types::{Struct, Type};
use pintle_meta::Str;

/// Name of the object; `kind` is the kind of the request or response.
pub(super) fn name(kind: &str) -> Parameter {
    path_parameter("name", &format!("name of the {kind}"))
}

/// Namespace.
pub(super) fn namespace() -> Parameter {
    path_parameter("namespace", "namespace that holds the object")
}

/// Path after a proxied object.
pub(super) fn subpath() -> Parameter {
    path_parameter("path", "what to ask the object for")
}

/// Whether the response is indented.
pub(super) fn pretty() -> Parameter {
    let description =
        Str::from("Whether to indent the answer; off when absent, except for browsers, curl and wget.");
    Parameter { name: Str::from("pretty"), location: ParameterLocation::Query, ty: "string", description }
}

/// Parameters for the fields of `options` that can be in a query, without `hidden`.
pub(super) fn of_options(types: &dyn Types, options: &Struct, hidden: &[&str]) -> Vec<Parameter> {
    let mut parameters = Vec::new();
    for field in options.fields() {
        if field.go_name.starts_with("TypeMeta.") || hidden.contains(&field.name.as_str()) {
            continue;
        }
        let Some(ty) = query_type(&field.ty) else { continue };

        let description = types.describe(&options.openapi_name, Some(&field.name)).unwrap_or_default();
        parameters.push(Parameter {
            name: field.name.clone(),
            location: ParameterLocation::Query,
            ty,
            description: Str::from(description),
        });
    }
    parameters
}

fn path_parameter(name: &str, description: &str) -> Parameter {
    Parameter {
        name: name.into(),
        location: ParameterLocation::Path,
        ty: "string",
        description: description.into(),
    }
}

/// Type of a query parameter: a list has the type of its items, and is repeated.
fn query_type(ty: &Type) -> Option<&'static str> {
    match ty {
        Type::Bool => Some("boolean"),
        Type::Int(_) => Some("integer"),
        Type::Float => Some("number"),
        Type::String => Some("string"),
        Type::List(list) => query_type(&list.item),
        Type::Bytes | Type::Special(_) | Type::Struct(_) | Type::Map(_) => None,
    }
}
