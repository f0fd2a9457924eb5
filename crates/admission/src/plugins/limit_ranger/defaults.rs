//! Default requests and limits of containers, and the annotation that lists them.

use super::{CONTAINERS, ContainerList};
use pintle_catalog::fields::{definition, items_mut, set_at};
use pintle_meta::{Map, Str, Value};
use pintle_schema::Struct;

/// Annotation that lists the defaults that were set.
const ANNOTATION: &str = "kubernetes.io/limit-ranger";

/// Default requests, or default limits, of a LimitRange.
struct Defaults {
    amounts: Map,
    /// Member of the `resources` of a container.
    member: &'static str,
    /// Its name in the annotation.
    word: &'static str,
}

/// Sets the default requests and limits of `range` on the containers of `pod`.
pub(super) fn set_default_resources(schema: &Struct, pod: &mut Value, range: &Value) {
    // In the order of the annotation.
    let all_defaults = [
        Defaults {
            amounts: container_defaults(range, "defaultRequest"),
            member: "requests",
            word: "request",
        },
        Defaults { amounts: container_defaults(range, "default"), member: "limits", word: "limit" },
    ];
    let lacks_any = |container: &Value| {
        all_defaults
            .iter()
            .any(|defaults| missing(container, defaults.member, &defaults.amounts).next().is_some())
    };

    let mut messages = Vec::new();
    for ContainerList { list, kind } in CONTAINERS {
        if !pod.items_at(&["spec", list]).iter().any(lacks_any) {
            continue;
        }

        for container in items_mut(pod, &["spec", list]) {
            for Defaults { amounts, member, word } in &all_defaults {
                let names = add(container, member, amounts);
                if !names.is_empty() {
                    let name = container.text_at(&["name"]);
                    messages.push(format!("{} {word} for {kind} {name}", names.join(", ")));
                }
            }
        }
    }

    if !messages.is_empty() {
        let text = format!("LimitRanger plugin set: {}", messages.join("; "));
        set_at(schema, pod, &["metadata", "annotations", ANNOTATION], text);
    }
}

/// Defaults of all items of type `Container`. If several set one resource, the last one wins.
fn container_defaults(range: &Value, from: &str) -> Map {
    let is_for_containers = |limit: &&Value| limit.text_at(&["type"]) == "Container";

    let mut given = Map::new();
    for limit in range.items_at(&["spec", "limits"]).iter().filter(is_for_containers) {
        let amounts = limit.get(from).and_then(Value::as_map).into_iter().flat_map(Map::iter);
        given.extend(amounts.map(|(name, amount)| (name.clone(), amount.clone())));
    }
    given.sort();
    given
}

fn missing<'a>(
    container: &'a Value,
    member: &'a str,
    amounts: &'a Map,
) -> impl Iterator<Item = (&'a Str, &'a Value)> {
    let existing = container.at(&["resources", member]).and_then(Value::as_map);
    amounts.iter().filter(move |(name, _)| existing.is_none_or(|existing| !existing.contains_key(name)))
}

/// Adds the missing resources. Returns their names.
fn add(container: &mut Value, member: &str, amounts: &Map) -> Vec<Str> {
    let added: Vec<(Str, Value)> =
        missing(container, member, amounts).map(|(name, amount)| (name.clone(), amount.clone())).collect();
    let names = added.iter().map(|(name, _)| name.clone()).collect();

    if !added.is_empty() {
        let mut all =
            container.at(&["resources", member]).and_then(Value::as_map).cloned().unwrap_or_default();
        all.extend(added);
        all.sort();
        set_at(definition("io.k8s.api.core.v1.Container"), container, &["resources", member], all);
    }
    names
}
