//! Unaggregated discovery: APIVersions, APIGroupList, APIGroup, APIResourceList.

use super::{ListedGroup, ListedVersion};
use pintle_catalog::storage_version_hash;
use pintle_meta::{GroupVersionKind, Map, Str, Value};
use pintle_resources::{ServedResources, ServedVersion};
use pintle_schema::Resource;
use pintle_schema::resource::{Scope, Subresource, Verb, Verbs};

/// Verbs of custom resources, in kube-apiserver's order.
const CUSTOM_VERBS: [Verb; 8] = [
    Verb::Delete,
    Verb::DeleteCollection,
    Verb::Get,
    Verb::List,
    Verb::Patch,
    Verb::Create,
    Verb::Update,
    Verb::Watch,
];

/// `/api`: the versions of the core group, and the address of this server.
pub(super) fn core(served: &ServedResources, address: &str) -> Value {
    let versions = served.group("").map(|group| {
        group.versions.iter().map(|version| Value::from(version.version.clone())).collect::<Value>()
    });
    let address = Value::from([("clientCIDR", "0.0.0.0/0".into()), ("serverAddress", address.into())]);

    Value::from([
        ("kind", "APIVersions".into()),
        ("versions", versions.unwrap_or_default()),
        ("serverAddressByClientCIDRs", Value::from_iter([address])),
    ])
}

/// `/apis`: all groups.
pub(super) fn groups(groups: &[ListedGroup<'_>]) -> Value {
    let groups = groups.iter().filter(|group| !group.name.is_empty());
    Value::from([
        ("kind", "APIGroupList".into()),
        ("apiVersion", "v1".into()),
        ("groups", groups.map(|found| group(found, false)).collect()),
    ])
}

/// APIGroup. With `typed` it has `kind` and `apiVersion`, which entries of an APIGroupList lack.
pub(super) fn group(group: &ListedGroup<'_>, typed: bool) -> Value {
    let version = |version: &ListedVersion<'_>| {
        Value::from([
            ("groupVersion", format!("{}/{}", group.name, version.name()).into()),
            ("version", version.name().clone().into()),
        ])
    };

    let mut map = Map::new();
    if typed {
        map.insert("kind", "APIGroup");
        map.insert("apiVersion", "v1");
    }
    map.insert("name", group.name.clone());
    map.insert("versions", group.versions.iter().map(version).collect::<Value>());
    map.insert("preferredVersion", group.versions.first().map(version).unwrap_or_default());
    Value::Map(map)
}

/// APIResourceList of a group version: resources and subresources, sorted by name. That of the core group has
/// no `apiVersion`, as in kube-apiserver.
pub(super) fn resources(group: &str, version: &ServedVersion) -> Value {
    let group_version = match group {
        "" => version.version.to_string(),
        group => format!("{group}/{}", version.version),
    };

    let mut entries: Vec<(String, Value)> = Vec::new();
    for (resource, at) in &version.resources {
        let shown = &resource.versions[*at];
        let plural = &resource.names.plural;
        entries.push((plural.to_string(), resource_entry(resource, shown.verbs)));

        for sub in &shown.subresources {
            let name = format!("{plural}/{}", sub.name);
            // Custom resources have their subresources in the order of their CRD.
            let order = if resource.is_custom() { plural.to_string() } else { name.clone() };
            entries.push((order, subresource_entry(resource, sub, &shown.kind, name)));
        }
    }
    entries.sort_by(|(a, _), (b, _)| a.cmp(b));

    let mut map = Map::new();
    map.insert("kind", "APIResourceList");
    if !group.is_empty() {
        map.insert("apiVersion", "v1");
    }
    map.insert("groupVersion", group_version);
    map.insert("resources", entries.into_iter().map(|(_, entry)| entry).collect::<Value>());
    Value::Map(map)
}

fn resource_entry(resource: &Resource, verbs: Verbs) -> Value {
    let mut map = Map::new();
    map.insert("name", resource.names.plural.clone());
    map.insert("singularName", resource.names.singular.clone());
    map.insert("namespaced", resource.scope == Scope::Namespaced);
    map.insert("kind", resource.names.kind.clone());
    map.insert("verbs", resource_verbs(resource, verbs));
    insert_names(&mut map, "shortNames", &resource.names.short_names);
    insert_names(&mut map, "categories", &resource.names.categories);
    if let Some(storage) = &resource.storage {
        map.insert("storageVersionHash", storage_version_hash(&storage.kind));
    }
    Value::Map(map)
}

/// Names the group and version of the subresource's kind only if they differ from those of `parent`.
fn subresource_entry(
    resource: &Resource,
    sub: &Subresource,
    parent: &GroupVersionKind,
    name: String,
) -> Value {
    let mut map = Map::new();
    map.insert("name", name);
    map.insert("singularName", "");
    map.insert("namespaced", resource.scope == Scope::Namespaced);
    if sub.kind.group != parent.group || sub.kind.version != parent.version {
        if !sub.kind.group.is_empty() {
            map.insert("group", sub.kind.group.clone());
        }
        map.insert("version", sub.kind.version.clone());
    }
    map.insert("kind", sub.kind.kind.clone());
    map.insert("verbs", verb_list(sub.verbs));
    Value::Map(map)
}

/// Verbs of a resource. Those of custom resources have another order, and no objects can be written while
/// their CRD is being deleted.
pub(super) fn resource_verbs(resource: &Resource, verbs: Verbs) -> Value {
    if !resource.is_custom() {
        return verb_list(verbs);
    }

    let is_terminating = resource.validation.create_forbidden().is_some();
    let is_forbidden = |verb| is_terminating && matches!(verb, Verb::Create | Verb::Patch | Verb::Update);
    let shown = CUSTOM_VERBS.into_iter().filter(|verb| verbs.has(*verb) && !is_forbidden(*verb));
    shown.map(|verb| Value::from(verb.as_str())).collect()
}

/// Verbs in alphabetical order.
pub(super) fn verb_list(verbs: Verbs) -> Value {
    verbs.iter().map(|verb| Value::from(verb.as_str())).collect()
}

/// Inserts a list of names, unless it is empty.
pub(super) fn insert_names(map: &mut Map, key: &str, names: &[Str]) {
    if !names.is_empty() {
        map.insert(key, names.iter().map(|name| Value::from(name.clone())).collect::<Value>());
    }
}
