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
fn object(name: &str, texts: &[&'static str], mut others: Vec<(&'static str, Type)>) -> Type {
    others.extend(texts.iter().map(|name| (*name, Type::String)));
    Type::Object(ObjectType { name: format!("kubernetes.{name}").into(), fields: Arc::new(Listed(others)) })
}

/// Type of `request`. Upstream: cel.BuildRequestType
pub(super) fn request() -> Type {
    let kind = object("GroupVersionKind", &["group", "version", "kind"], Vec::new());
    let resource = object("GroupVersionResource", &["group", "version", "resource"], Vec::new());
    let texts = Type::list(Type::String);
    let of_user = vec![("groups", texts.clone()), ("extra", Type::map(Type::String, texts))];
    let others = vec![
        ("kind", kind.clone()),
        ("requestKind", kind),
        ("resource", resource.clone()),
        ("requestResource", resource),
        ("userInfo", object("UserInfo", &["username", "uid"], of_user)),
        ("dryRun", Type::Bool),
        ("options", Type::Dyn),
    ];
    object(
        "AdmissionRequest",
        &["subResource", "requestSubResource", "name", "namespace", "operation"],
        others,
    )
}

/// Type of `namespaceObject`. Upstream: cel.BuildNamespaceType
pub(super) fn namespace() -> Type {
    let texts = Type::list(Type::String);
    let labels = Type::map(Type::String, Type::String);
    let of_metadata = vec![
        ("labels", labels.clone()),
        ("annotations", labels),
        ("creationTimestamp", Type::Timestamp),
        ("deletionTimestamp", Type::Timestamp),
        ("deletionGracePeriodSeconds", Type::Int),
        ("generation", Type::Int),
        ("finalizers", texts.clone()),
    ];
    let names = ["name", "generateName", "namespace", "UID", "resourceVersion"];
    let time = vec![("lastTransitionTime", Type::Timestamp)];
    let condition = object("NamespaceCondition", &["status", "type", "message", "reason"], time);
    let parts = vec![
        ("metadata", object("NamespaceMetadata", &names, of_metadata)),
        ("spec", object("NamespaceSpec", &[], vec![("finalizers", texts)])),
        ("status", object("NamespaceStatus", &["phase"], vec![("conditions", Type::list(condition))])),
    ];
    object("Namespace", &[], parts)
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
        let is_it = |known: &str| known == name || escape(known).is_some_and(|escaped| escaped == name);
        let field = self.ty.fields().iter().find(|field| is_it(&field.name))?;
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
