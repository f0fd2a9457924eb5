//! Objects that a new server creates: `data/bootstrap.facts`, with a line `PLURAL JSON` for each.

use pintle_meta::value::parse;
use pintle_meta::{Map, Str, Value};

/// Object to create, without kind and apiVersion.
#[derive(Clone, Debug)]
pub struct BootstrapObject {
    /// API group of the resource.
    pub group: Str,
    /// Plural name of the resource.
    pub resource: Str,
    /// The object.
    pub object: Value,
}

/// All bootstrap objects in the order of their creation.
pub fn bootstrap() -> Vec<BootstrapObject> {
    include_str!("../data/bootstrap.facts").lines().map(read).collect()
}

fn read(line: &str) -> BootstrapObject {
    let (resource, json) = line.split_once(' ').expect("a plural and an object");
    let mut object = parse(json.as_bytes()).expect("the object is JSON");

    if matches!(resource, "clusterroles" | "clusterrolebindings" | "roles" | "rolebindings") {
        let mut set_metadata = |section: &str, key: &str, value: &str| {
            if let Some(entry) = object.entry_at(&["metadata", section, key]) {
                *entry = value.into();
            }
        };
        set_metadata("labels", "kubernetes.io/bootstrapping", "rbac-defaults");
        set_metadata("annotations", "rbac.authorization.kubernetes.io/autoupdate", "true");
    }

    if let Some(Value::Map(labels)) = object.entry_at(&["metadata", "labels"]) {
        labels.sort();
    }
    if object.at(&["metadata", "labels"]) == Some(&Value::Map(Map::new()))
        || object["metadata"]["labels"].is_null()
    {
        object.take_at(&["metadata", "labels"]);
    }

    let definition = crate::catalog().resources().iter().find(|known| known.names.plural == resource);
    let group = definition.expect("the resource exists").group.clone();
    BootstrapObject { group, resource: resource.into(), object }
}
