//! Converts the APIResourceList of an extension server, which all of them have, to aggregated discovery.
//!
//! Upstream: endpoints.ConvertGroupVersionIntoToDiscovery

use pintle_meta::{Map, Value};
use std::collections::HashMap;

/// The `resources` of an APIVersionDiscovery. Members of unexpected types count as absent.
pub(super) fn aggregated_resources(list: &Value) -> Value {
    let entries = list.items_at(&["resources"]).iter().map(|entry| {
        let name = entry.text_at(&["name"]);
        (name.split_once('/').map_or((name, None), |(plural, part)| (plural, Some(part))), entry)
    });
    let mut resources: Vec<(Map, Vec<Value>)> = Vec::new();
    let mut places = HashMap::new();
    for ((plural, subresource), entry) in entries {
        let at = *places.entry(plural).or_insert_with(|| {
            // A subresource may exist without its resource.
            resources.push((
                resource(plural, &Value::from([("namespaced", entry["namespaced"].clone())])),
                Vec::new(),
            ));
            resources.len() - 1
        });
        match subresource {
            None => resources[at].0 = resource(plural, entry),
            Some(name) => {
                let members = [
                    ("subresource", name.into()),
                    ("responseKind", kind(entry)),
                    ("verbs", names(entry, "verbs")),
                ];
                resources[at].1.push(Value::from(members));
            }
        }
    }
    let complete = |(mut resource, subresources): (Map, Vec<Value>)| {
        if !subresources.is_empty() {
            resource.insert("subresources", subresources.into_iter().collect::<Value>());
        }
        Value::Map(resource)
    };
    resources.into_iter().map(complete).collect()
}

fn resource(plural: &str, entry: &Value) -> Map {
    let mut resource = Map::new();
    resource.insert("resource", plural);
    resource.insert("responseKind", kind(entry));
    resource.insert("scope", if entry["namespaced"] == Value::Bool(true) { "Namespaced" } else { "Cluster" });
    resource.insert("singularResource", entry.text_at(&["singularName"]));
    resource.insert("verbs", names(entry, "verbs"));
    for key in ["shortNames", "categories"].into_iter().filter(|key| !entry.items_at(&[key]).is_empty()) {
        resource.insert(key, names(entry, key));
    }
    resource
}

fn kind(entry: &Value) -> Value {
    Value::from(["group", "version", "kind"].map(|key| (key, entry.text_at(&[key]).into())))
}

fn names(entry: &Value, key: &str) -> Value {
    entry.texts_at(&[key]).map(Value::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn subresources_join_their_resources_in_any_order() {
        let list = br#"{"resources":[{"name":"a/scale","kind":"Scale","group":"autoscaling","version":"v1","verbs":["get"]},
            {"name":"a","kind":"A","namespaced":true,"verbs":["list",7],"shortNames":["x"]},{"name":"b/c","namespaced":true}]}"#;
        let resources = aggregated_resources(&parse(list).unwrap());
        let expected = br#"{"resource":"a","responseKind":{"group":"","version":"","kind":"A"},"scope":"Namespaced","singularResource":"",
            "verbs":["list"],"shortNames":["x"],"subresources":[{"subresource":"scale",
            "responseKind":{"group":"autoscaling","version":"v1","kind":"Scale"},"verbs":["get"]}]}"#;
        let [a, b] = resources.items_at(&[]) else { panic!("{resources:?}") };
        assert_eq!(*a, parse(expected).unwrap());
        assert_eq!(
            (b.text_at(&["resource"]), b.text_at(&["scope"]), b.items_at(&["verbs"]).len()),
            ("b", "Namespaced", 0)
        );
    }
}
