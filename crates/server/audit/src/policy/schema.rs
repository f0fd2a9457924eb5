//! Types of an audit policy. They are not part of the API that servers publish.
//!
//! Upstream: k8s.io/apiserver/pkg/apis/audit/v1

use pintle_schema::types::{ListMarker, ListType, Omit};
use pintle_schema::{Field, Struct, Type};
use std::sync::{Arc, LazyLock};

/// Type of the document.
pub(super) static POLICY: LazyLock<Arc<Struct>> = LazyLock::new(policy);

fn policy() -> Arc<Struct> {
    let metadata = pintle_catalog::catalog().definition("io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta");
    let metadata = metadata.expect("every kind of the catalog has this type").clone();

    let fields = vec![
        text("kind", "Kind"),
        text("apiVersion", "APIVersion"),
        field("metadata", "ObjectMeta", Type::Struct(metadata), "v1.ObjectMeta"),
        field("rules", "Rules", list(Type::Struct(rule())), "[]v1.PolicyRule"),
        texts("omitStages", "OmitStages", "[]v1.Stage"),
        omit_managed_fields(),
    ];
    structure("Policy", fields)
}

fn rule() -> Arc<Struct> {
    let fields = vec![
        Field { go_type: "v1.Level".into(), omit: Omit::Never, ..text("level", "Level") },
        texts("users", "Users", "[]string"),
        texts("userGroups", "UserGroups", "[]string"),
        texts("verbs", "Verbs", "[]string"),
        field("resources", "Resources", list(Type::Struct(group_resources())), "[]v1.GroupResources"),
        texts("namespaces", "Namespaces", "[]string"),
        texts("nonResourceURLs", "NonResourceURLs", "[]string"),
        texts("omitStages", "OmitStages", "[]v1.Stage"),
        Field { pointer: true, ..omit_managed_fields() },
    ];
    structure("PolicyRule", fields)
}

fn group_resources() -> Arc<Struct> {
    let fields = vec![
        text("group", "Group"),
        texts("resources", "Resources", "[]string"),
        texts("resourceNames", "ResourceNames", "[]string"),
    ];
    structure("GroupResources", fields)
}

fn omit_managed_fields() -> Field {
    field("omitManagedFields", "OmitManagedFields", Type::Bool, "bool")
}

fn structure(name: &str, fields: Vec<Field>) -> Arc<Struct> {
    let go_type = format!("v1.{name}");
    let definition = format!("io.k8s.apiserver.pkg.apis.audit.v1.{name}");

    let structure = Struct::new(name, go_type, definition, false);
    structure.lay_out(fields, Vec::new());
    Arc::new(structure)
}

fn text(name: &str, go_name: &str) -> Field {
    field(name, go_name, Type::String, "string")
}

fn texts(name: &str, go_name: &str, go_type: &str) -> Field {
    field(name, go_name, list(Type::String), go_type)
}

fn list(item: Type) -> Type {
    Type::List(Arc::new(ListType {
        item,
        pointer_items: false,
        list_marker: ListMarker::Atomic,
        boxed: false,
    }))
}

fn field(name: &str, go_name: &str, ty: Type, go_type: &str) -> Field {
    Field { go_type: go_type.into(), go_name: go_name.into(), ..Field::new(name, ty) }
}
