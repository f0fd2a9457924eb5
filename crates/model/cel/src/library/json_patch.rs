//! Types and functions of mutating admission policies: `Object{...}`, `JSONPatch{...}` and `jsonpatch.escapeKey`.
//!
//! Upstream: mutation.DynamicTypeResolver, library.JSONPatch

use crate::declarations::Declaration;
use crate::eval::EvalError;
use crate::types::{Fields, ObjectType, Type};
use crate::value::Val;
use std::sync::Arc;

pub(crate) fn declarations() -> Vec<Declaration> {
    vec![("string_jsonpatch_escapeKey_string", "jsonpatch.escapeKey(string): string", |context, values| {
        let [Val::String(key)] = values else { return Err(EvalError::NoOverload) };
        super::check_length(key.len())?;
        context.write(key.len())?;
        Ok(Val::string(key.replace("~", "~0").replace("/", "~1")))
    })]
}

/// Type with this name: `JSONPatch`, `Object`, or a part of an object such as `Object.spec`.
pub(crate) fn patch_type(name: &str) -> Option<Type> {
    let fields: Arc<dyn Fields> = match name {
        "JSONPatch" => Arc::new(OperationFields),
        _ if name == "Object" || name.starts_with("Object.") => Arc::new(AnyFields),
        _ => return None,
    };
    Some(Type::Object(ObjectType { name: name.into(), fields }))
}

struct AnyFields;

impl Fields for AnyFields {
    fn field(&self, _name: &str) -> Option<Type> {
        Some(Type::Dyn)
    }
}

struct OperationFields;

impl Fields for OperationFields {
    fn field(&self, name: &str) -> Option<Type> {
        Some(match name {
            "op" | "path" | "from" => Type::String,
            "value" => Type::Dyn,
            // kube-apiserver reports other fields as having a type without a name.
            _ => Type::opaque(""),
        })
    }
}

impl Val<'_> {
    /// Errors for the objects in this one whose type is not named after their field path, as `Object.spec` is in the
    /// field `spec` of `Object`. Call it after [`Val::to_json`], which limits the size.
    ///
    /// Upstream: dynamic.ObjectVal.CheckTypeNamesMatchFieldPathNames
    pub fn misnamed_objects(&self) -> Vec<String> {
        let mut errors = Vec::new();
        if let Some(name) = self.object_type() {
            self.check_names(name, &mut errors);
        }
        errors
    }

    /// Name of the type of an object that an expression made.
    pub fn object_type(&self) -> Option<&str> {
        match self {
            Val::Map(crate::Map::Entries { object_type, .. }) => object_type.map(|name| name.as_str()),
            _ => None,
        }
    }

    fn check_names(&self, expected: &str, errors: &mut Vec<String>) {
        let name = self.object_type();
        if let Some(name) = name
            && name != expected
        {
            errors.push(format!(
                "unexpected type name {name:?}, expected {expected:?}, which matches field name path from root Object type"
            ));
        }

        match self {
            Val::List(list @ (crate::List::Items { .. } | crate::List::Sum { .. })) => {
                list.iter().flatten().for_each(|item| item.check_names(expected, errors));
            }
            Val::Map(crate::Map::Entries { entries, .. }) => {
                for (key, value) in entries.iter() {
                    match name {
                        Some(_) => {
                            value.check_names(&format!("{expected}.{}", Val::from(key.clone())), errors)
                        }
                        None => value.check_names(expected, errors),
                    }
                }
            }
            _ => {}
        }
    }
}
