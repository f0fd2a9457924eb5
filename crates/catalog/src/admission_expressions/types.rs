//! Types of the variables of admission expressions.

use pintle_cel::{Fields, ObjectType, Type, escape};
use pintle_schema::Struct;
use pintle_schema::types::{Special, Type as SchemaType};
use pintle_schema::validation_rules::declared_type;
use std::sync::Arc;

/// Fields by name.
struct Listed(Vec<(&'static str, Type)>);

impl Fields for Listed {
    fn field(&self, name: &str) -> Option<Type> {
        self.0.iter().find(|(known, _)| *known == name).map(|(_, ty)| ty.clone())
    }
}

/// Object type with fields of the type string, and others.
fn object(name: &str, string_fields: &[&'static str], mut fields: Vec<(&'static str, Type)>) -> Type {
    fields.extend(string_fields.iter().map(|name| (*name, Type::String)));
    Type::Object(ObjectType { name: format!("kubernetes.{name}").into(), fields: Arc::new(Listed(fields)) })
}

/// Type of `request`. Upstream: cel.BuildRequestType
pub(super) fn request_type() -> Type {
    let kind = object("GroupVersionKind", &["group", "version", "kind"], Vec::new());
    let resource = object("GroupVersionResource", &["group", "version", "resource"], Vec::new());
    let string_list = Type::list(Type::String);
    let user_fields = vec![("groups", string_list.clone()), ("extra", Type::map(Type::String, string_list))];

    let fields = vec![
        ("kind", kind.clone()),
        ("requestKind", kind),
        ("resource", resource.clone()),
        ("requestResource", resource),
        ("userInfo", object("UserInfo", &["username", "uid"], user_fields)),
        ("dryRun", Type::Bool),
        ("options", Type::Dyn),
    ];
    object(
        "AdmissionRequest",
        &["subResource", "requestSubResource", "name", "namespace", "operation"],
        fields,
    )
}

/// Type of `namespaceObject`. Upstream: cel.BuildNamespaceType
pub(super) fn namespace_type() -> Type {
    let string_list = Type::list(Type::String);
    let string_map = Type::map(Type::String, Type::String);
    let metadata_fields = vec![
        ("labels", string_map.clone()),
        ("annotations", string_map),
        ("creationTimestamp", Type::Timestamp),
        ("deletionTimestamp", Type::Timestamp),
        ("deletionGracePeriodSeconds", Type::Int),
        ("generation", Type::Int),
        ("finalizers", string_list.clone()),
    ];
    let metadata_strings = ["name", "generateName", "namespace", "UID", "resourceVersion"];

    let time = vec![("lastTransitionTime", Type::Timestamp)];
    let condition = object("NamespaceCondition", &["status", "type", "message", "reason"], time);

    let fields = vec![
        ("metadata", object("NamespaceMetadata", &metadata_strings, metadata_fields)),
        ("spec", object("NamespaceSpec", &[], vec![("finalizers", string_list)])),
        ("status", object("NamespaceStatus", &["phase"], vec![("conditions", Type::list(condition))])),
    ];
    object("Namespace", &[], fields)
}

/// Type of the objects of a kind, for type checking. Dynamic for a custom resource without a schema.
///
/// Upstream: validating.TypeChecker.declType
pub fn type_of_kind(kind: &str, schema: &Arc<Struct>) -> Type {
    let Some(open) = schema.open() else { return of_struct(kind, schema) };
    let Some(declared) = open.structural().and_then(|structural| declared_type(structural, true)) else {
        return Type::Dyn;
    };
    let Type::Object(members) = declared.ty_named(kind.to_owned()) else { return Type::Dyn };

    let fields = Arc::new(CustomFields {
        typed: StructFields { name: kind.to_owned(), ty: Arc::clone(schema) },
        members,
    });
    Type::Object(ObjectType { name: kind.into(), fields })
}

/// Fields of a built-in type. They are looked up on use, because types may contain themselves.
struct StructFields {
    name: String,
    ty: Arc<Struct>,
}

impl Fields for StructFields {
    fn field(&self, name: &str) -> Option<Type> {
        let has_name = |known: &str| known == name || escape(known).is_some_and(|escaped| escaped == name);
        let field = self.ty.fields().iter().find(|field| has_name(&field.name))?;
        of_schema(&format!("{}.{name}", self.name), &field.ty)
    }
}

/// Fields of a custom object. Unlike validation rules, policies see all of its metadata.
struct CustomFields {
    typed: StructFields,
    members: ObjectType,
}

impl Fields for CustomFields {
    fn field(&self, name: &str) -> Option<Type> {
        self.typed.field(name).or_else(|| self.members.fields.field(name))
    }
}

fn of_struct(name: &str, ty: &Arc<Struct>) -> Type {
    let fields = Arc::new(StructFields { name: name.to_owned(), ty: Arc::clone(ty) });
    Type::Object(ObjectType { name: name.into(), fields })
}

fn of_schema(name: &str, ty: &SchemaType) -> Option<Type> {
    Some(match ty {
        SchemaType::Bool => Type::Bool,
        SchemaType::Int(_) => Type::Int,
        SchemaType::Float => Type::Double,
        SchemaType::String | SchemaType::Special(Special::Duration) => Type::String,
        SchemaType::Bytes => Type::Bytes,
        SchemaType::Special(Special::Time | Special::MicroTime) => Type::Timestamp,
        SchemaType::Special(_) => Type::Dyn,
        SchemaType::Struct(ty) => of_struct(name, ty),
        SchemaType::List(list) => Type::list(of_schema(&format!("{name}.@idx"), &list.item)?),
        SchemaType::Map(map) => Type::map(Type::String, of_schema(&format!("{name}.@elem"), &map.value)?),
    })
}
