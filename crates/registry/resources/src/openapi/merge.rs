//! The merge of an extension server's document into OpenAPI v2.

use super::part::KINDS;
use pintle_meta::{Str, Value};
use std::collections::{BTreeMap, HashMap, HashSet};

/// Adds an OpenAPI v2 document of an extension server to that of the other resources.
///
/// Upstream: aggregator.MergeSpecsIgnorePathConflictRenamingDefinitionsAndParameters
///
/// Adds the paths that `document` lacks. A definition or parameter that differs from the one of the same name
/// in `document` is added as `NAME_v2`, or with the next free number.
pub(super) fn merge_v2(document: &mut Value, mut other: Value) {
    if entries(&other["paths"]).keys().all(|path| document["paths"].get(path).is_some()) {
        return;
    }

    remove_known_kinds(&mut other, document);
    for section in ["definitions", "parameters"] {
        let names = new_names(&entries(&document[section]), &entries(&other[section]));
        rename_references(&mut other, &format!("#/{section}/"), &names);

        let renamed =
            |(name, value): (Str, Value)| (names.get(name.as_str()).cloned().unwrap_or(name), value);
        let added = entries(&other[section]).into_iter().map(renamed);
        add(document, section, added);
    }

    add(document, "paths", entries(&other["paths"]).into_iter());
}

/// Leaves each kind to the first definition that names it. Upstream's `managedfields.NewGVKParser` rejects a document
/// with two.
fn remove_known_kinds(other: &mut Value, document: &Value) {
    let existing = entries(&document["definitions"]);
    let mut known: HashSet<String> =
        existing.values().flat_map(|definition| definition.items_at(&[KINDS])).map(kind_key).collect();

    let Some(Value::Map(definitions)) = other.entry_at(&["definitions"]) else { return };
    for definition in definitions.iter_mut().filter_map(|(_, definition)| definition.as_map_mut()) {
        let Some(Value::List(kinds)) = definition.get_mut(KINDS) else { continue };
        kinds.retain(|kind| known.insert(kind_key(kind)));
        if kinds.is_empty() {
            definition.remove(KINDS);
        }
    }
}

fn kind_key(kind: &Value) -> String {
    format!("{}/{}.{}", kind.text_at(&["group"]), kind.text_at(&["version"]), kind.text_at(&["kind"]))
}

fn entries(section: &Value) -> BTreeMap<Str, Value> {
    let entries = section.as_map().into_iter().flat_map(|map| map.iter());
    entries.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// New names for the `added` entries that conflict with an `existing` one.
fn new_names(existing: &BTreeMap<Str, Value>, added: &BTreeMap<Str, Value>) -> HashMap<String, Str> {
    let mut names = HashMap::new();
    for (name, value) in added {
        if existing.get(name).is_none_or(|present| is_same(present, value)) {
            continue;
        }

        let is_usable = |candidate: &Str| match existing.get(candidate) {
            Some(present) => is_same(present, value),
            None => !added.contains_key(candidate),
        };
        let mut candidates = (2_usize..).map(|number| Str::from(format!("{name}_v{number}")));
        if let Some(new_name) = candidates.find(is_usable) {
            names.insert(name.to_string(), new_name);
        }
    }
    names
}

/// Descriptions don't count, because the library of extension servers describes the stock types in other words than we do.
///
/// Upstream: aggregator.deepEqualDefinitionsModuloGVKs
fn is_same(first: &Value, second: &Value) -> bool {
    let structure = |definition: &Value| {
        let mut definition = definition.clone();
        definition.take_at(&[KINDS]);
        remove_descriptions(&mut definition);
        definition
    };
    structure(first) == structure(second)
}

fn remove_descriptions(value: &mut Value) {
    let Value::Map(members) = value else { return };

    // A property with this name is an object.
    members.retain(|key, member| key != "description" || member.as_str().is_none());
    for (_, member) in members.iter_mut() {
        remove_descriptions(member);
    }
}

pub(super) fn rename_references(value: &mut Value, prefix: &str, names: &HashMap<String, Str>) {
    let new_name = value.text_at(&["$ref"]).strip_prefix(prefix).and_then(|name| names.get(name));
    match value {
        Value::Map(map) => {
            if let Some(name) = new_name {
                map.insert("$ref", format!("{prefix}{name}"));
            }
            for (_, member) in map.iter_mut() {
                rename_references(member, prefix, names);
            }
        }
        Value::List(list) => {
            for item in list.make_mut() {
                rename_references(item, prefix, names);
            }
        }
        _ => {}
    }
}

/// Adds entries to a section, which stays sorted. An existing entry only gains kinds.
fn add(document: &mut Value, section: &str, added: impl Iterator<Item = (Str, Value)>) {
    let mut all = entries(&document[section]);
    for (name, value) in added {
        all.entry(name).and_modify(|existing| add_kinds(existing, &value)).or_insert(value);
    }

    if let Some(slot) = document.entry_at(&[section]) {
        *slot = Value::Map(all.into_iter().collect());
    }
}

/// Upstream: aggregator.mergedGVKs
fn add_kinds(definition: &mut Value, other: &Value) {
    let kinds_of = |definition: &Value| -> BTreeMap<String, Value> {
        definition.items_at(&[KINDS]).iter().map(|kind| (kind_key(kind), kind.clone())).collect()
    };

    let mut kinds = kinds_of(definition);
    let known = kinds.len();
    kinds.extend(kinds_of(other));

    if kinds.len() > known
        && let Some(slot) = definition.entry_at(&[KINDS])
    {
        *slot = kinds.into_values().collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn different_definitions_are_renamed_and_equal_ones_share_their_kinds() {
        let own = br#"{"paths": {"/a": {}}, "definitions": {"A": {"type": "string"},
            "B": {"x-kubernetes-group-version-kind": [{"group": "b"}]}}}"#;
        let mut document = parse(own).unwrap();
        for path in ["/b", "/c"] {
            let extension = r##"{"paths": {"PATH": {"get": [{"$ref": "#/definitions/A"}]}}, "definitions":
                {"A": {"type": "object"}, "B": {"x-kubernetes-group-version-kind": [{"group": "a"}]}}}"##;
            merge_v2(&mut document, parse(extension.replace("PATH", path).as_bytes()).unwrap());
            assert_eq!(
                document["paths"][path].items_at(&["get"])[0].text_at(&["$ref"]),
                "#/definitions/A_v2"
            );
        }

        let expected = br#"{"A": {"type": "string"}, "A_v2": {"type": "object"},
            "B": {"x-kubernetes-group-version-kind": [{"group": "a"}, {"group": "b"}]}}"#;
        assert_eq!(document["definitions"], parse(expected).unwrap());
    }
}
