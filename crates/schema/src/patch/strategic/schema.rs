//! Patch strategy and merge key of the fields of a type.
//!
//! Upstream: strategicpatch.PatchMetaFromStruct

use super::PatchError;
use crate::types::{Field, Patch, Struct, Type};

/// Schema of the members of a map.
#[derive(Clone, Copy)]
pub(super) enum Schema<'a> {
    /// They are fields of a struct.
    Struct(&'a Struct),
    /// Go struct with this name that has its own JSON format.
    Opaque(&'static str),
    /// No schema: they belong to a value of this Go kind, which is not a struct.
    Other(&'static str),
}

impl<'a> Schema<'a> {
    pub(super) fn of(ty: &'a Type) -> Schema<'a> {
        match ty {
            Type::Struct(ty) => Schema::Struct(ty),
            Type::Special(special) => Schema::Opaque(special.go_name()),
            Type::Map(_) => Schema::Other("map"),
            Type::List(_) | Type::Bytes => Schema::Other("slice"),
            Type::Bool => Schema::Other("bool"),
            Type::Int(int) => Schema::Other(int.go_kind()),
            Type::Float => Schema::Other("float64"),
            Type::String => Schema::Other("string"),
        }
    }

    /// The Go kind of the type.
    pub(super) fn kind(self) -> &'static str {
        match self {
            Schema::Struct(_) | Schema::Opaque(_) => "struct",
            Schema::Other(kind) => kind,
        }
    }

    /// The field `key`, into which a patch is merged.
    pub(super) fn field(self, key: &str) -> Result<&'a Field, PatchError> {
        let (go_name, field) = match self {
            Schema::Struct(ty) => (ty.go_name.as_str(), ty.field(key)),
            Schema::Opaque(go_name) => (go_name, None),
            Schema::Other(kind) => {
                return Err(PatchError::Directive(format!(
                    "merging an object in json but data type is not struct, instead is: {kind}"
                )));
            }
        };

        let text = || format!("unable to find api field in struct {go_name} for the json field {key:?}");
        field.map(|(_, field)| field).ok_or_else(|| PatchError::Directive(text()))
    }

    /// Schema of the items of the list `key`, and their patch strategy.
    pub(super) fn list(self, key: &str) -> Result<(Schema<'a>, &'a Patch), PatchError> {
        let field = self.field(key)?;
        let item = match &field.ty {
            Type::List(list) if matches!(list.item, Type::List(_) | Type::Bytes) => {
                return Err(PatchError::Directive("unexpected slice of slice".to_owned()));
            }
            Type::List(list) => Schema::of(&list.item),
            Type::Bytes => Schema::Other("uint8"),
            ty if field.pointer => Schema::of(ty),
            _ => {
                let text = format!("expected slice or array type, but got: {}", self.kind());
                return Err(PatchError::Directive(text));
            }
        };
        Ok((item, &field.patch))
    }
}
