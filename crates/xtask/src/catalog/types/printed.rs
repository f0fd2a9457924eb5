//! Errors print values of the internal types, whose fields may differ from those of the versioned ones.

use super::fields::members;
use crate::failure::Failure;
use crate::go::{Checkout, Declaration, Field, NESTING_MAX, Type};

/// Metadata, which is always printed the same way.
const METADATA: [&str; 3] = ["TypeMeta", "ObjectMeta", "ListMeta"];

/// Printed field names of a type, in order, if they differ from those of the versioned type: `Name`, or `Name=ZERO`
/// for a field that only the internal type has.
pub(super) fn names(checkout: &Checkout, versioned: &Declaration) -> Result<Option<String>, Failure> {
    let Some(path) = internal_package(checkout, &versioned.source.package) else { return Ok(None) };
    let internal = checkout.package(&path)?.find(&versioned.name);
    let Some(internal) = internal.filter(|internal| internal.fields().is_some()) else { return Ok(None) };
    let printed = flattened(checkout, &internal, NESTING_MAX)?;

    let mut members = members(checkout, versioned)?;
    members.retain(|member| member.inline.is_none());
    members.retain(|member| !METADATA.iter().any(|name| member.go_path.split('.').next() == Some(name)));
    let own: Vec<_> = members.iter().map(|member| &member.field.name).collect();
    if printed.iter().map(|field| &field.name).eq(own.iter().copied()) {
        return Ok(None);
    }

    let word = |field: &Field| {
        if own.contains(&&field.name) {
            return Some(field.name.to_string());
        }
        Some(format!("{}={}", field.name, zero(&field.ty)?))
    };
    // If the internal type has an additional struct, error messages print another version.
    let words: Option<Vec<String>> = printed.iter().map(word).collect();
    Ok(words.map(|words| words.join(",")))
}

/// Import path of the internal version of a group, if it has one.
fn internal_package(checkout: &Checkout, versioned: &str) -> Option<String> {
    let (group, _) = versioned.rsplit_once('/').filter(|(_, version)| super::names::is_version(version))?;
    let path = match group.strip_prefix("k8s.io/api/") {
        Some(name) => format!("k8s.io/kubernetes/pkg/apis/{name}"),
        None => group.to_owned(),
    };
    checkout.directory(&path).is_ok().then_some(path)
}

/// Fields of a struct without metadata, with those of embedded structs in their place.
fn flattened(checkout: &Checkout, ty: &Declaration, depth: usize) -> Result<Vec<Field>, Failure> {
    let depth = depth.checked_sub(1).ok_or_else(|| ty.error("this struct embeds itself"))?;
    let mut fields = Vec::new();
    for field in ty.fields().into_iter().flatten() {
        if !field.is_embedded {
            fields.push(field);
        } else if !METADATA.contains(&field.name.as_str()) {
            let embedded = checkout.resolve(&ty.source, field.ty.without_pointer())?;
            let embedded = embedded.ok_or_else(|| ty.source.error(field.line, "unknown embedded type"))?;
            fields.extend(flattened(checkout, &embedded, depth)?);
        }
    }
    Ok(fields)
}

/// Zero value of a Go type as JSON; `None` for types with a name of their own.
fn zero(ty: &Type) -> Option<&'static str> {
    match ty {
        Type::Pointer(_) | Type::Slice(_) | Type::Map(..) => Some("null"),
        Type::Named { import: None, name } => match name.as_str() {
            "bool" => Some("false"),
            "int" | "int32" | "int64" => Some("0"),
            "string" => Some("\"\""),
            _ => None,
        },
        _ => None,
    }
}
