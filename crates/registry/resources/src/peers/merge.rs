//! Peer-aggregated discovery: adds the groups, versions, resources and subresources of a peer to those of this
//! server. What both have keeps the verbs and names that it has here, because this server serves it.
//!
//! Upstream: aggregated.peerAggregatedDiscoveryHandler.mergeResources

use pintle_meta::Value;
use std::collections::{HashMap, HashSet};

/// List in an APIGroupDiscoveryList.
struct Level {
    /// Field of its parent.
    field: &'static str,
    /// Path of the name of an item.
    name: &'static [&'static str],
}

/// Each list is in the items of the one before it.
const LEVELS: [Level; 4] = [
    Level { field: "items", name: &["metadata", "name"] },
    Level { field: "versions", name: &["version"] },
    Level { field: "resources", name: &["resource"] },
    Level { field: "subresources", name: &["subresource"] },
];

impl Level {
    fn name_of<'a>(&self, item: &'a Value) -> &'a str {
        item.text_at(self.name)
    }
}

/// Adds the APIGroupDiscovery objects of a peer to an APIGroupDiscoveryList.
pub(super) fn add_groups(document: &mut Value, groups: &[Value]) {
    add(document, groups, &LEVELS[0], &LEVELS[1..]);
}

/// Adds `others` to a list of `parent`. Both lists keep their order; where that leaves a choice, the names decide.
///
/// Upstream: sort.MergePreservingRelativeOrder
fn add(parent: &mut Value, others: &[Value], level: &Level, below: &[Level]) {
    if others.is_empty() {
        return;
    }

    let own = parent.items_at(&[level.field]);
    let own_names: HashSet<&str> = own.iter().map(|item| level.name_of(item)).collect();
    let is_new = |item: &Value| !own_names.contains(level.name_of(item));
    let positions: HashMap<&str, usize> =
        others.iter().enumerate().map(|(at, item)| (level.name_of(item), at)).collect();

    let mut merged = Vec::new();
    let mut next = 0;
    for item in own {
        let name = level.name_of(item);
        let position = positions.get(name).copied();

        while let Some(other) = others.get(next) {
            let comes_first = match position {
                Some(at) => next <= at,
                None => is_new(other) && level.name_of(other) < name,
            };
            if !comes_first {
                break;
            }
            if is_new(other) {
                merged.push(other.clone());
            }
            next += 1;
        }

        let mut item = item.clone();
        if let Some(at) = position
            && let [child, rest @ ..] = below
        {
            add(&mut item, others[at].items_at(&[child.field]), child, rest);
        }
        merged.push(item);
    }
    merged.extend(others[next..].iter().filter(|other| is_new(other)).cloned());

    if let Some(list) = parent.entry_at(&[level.field]) {
        *list = merged.into_iter().collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::Object;
    use pintle_meta::value::parse;

    fn groups(names: &str) -> Value {
        let group = |name: &str| Value::from([("metadata", Value::from([("name", name.into())]))]);
        names.split_whitespace().map(group).collect()
    }

    #[test]
    fn both_lists_keep_their_order() {
        for (own, others, expected) in [
            ("a b c", "b c", "a b c"),
            ("c a", "c z a", "c z a"),
            ("b c", "a c", "a b c"),
            ("a c", "b c", "a b c"),
            ("v1beta1", "v1", "v1 v1beta1"),
            ("v1", "v1beta1", "v1 v1beta1"),
            ("a b", "b x a", "x a b"),
            ("", "b a", "b a"),
        ] {
            let mut document = Value::from([("items", groups(own))]);
            add_groups(&mut document, groups(others).items_at(&[]));

            let names: Vec<&str> = document.items_at(&["items"]).iter().map(|group| group.name()).collect();
            assert_eq!(names.join(" "), expected, "{own} and {others}");
        }
    }

    #[test]
    fn shared_resource_keeps_its_verbs_and_gains_subresources() {
        let document = |resources: &str| {
            let group =
                r#"{"items":[{"metadata":{"name":"a"},"versions":[{"version":"v1","resources":LIST}]}]}"#;
            parse(group.replace("LIST", resources).as_bytes()).unwrap()
        };
        let mut own = document(r#"[{"resource":"x","verbs":["get"]}]"#);
        let other = document(
            r#"[{"resource":"x","verbs":["list"],"subresources":[{"subresource":"s"}]},{"resource":"y"}]"#,
        );

        add_groups(&mut own, other.items_at(&["items"]));
        let expected = document(
            r#"[{"resource":"x","verbs":["get"],"subresources":[{"subresource":"s"}]},{"resource":"y"}]"#,
        );
        assert_eq!(own, expected);
    }
}
