//! Reconciles the default roles and bindings of earlier versions: adds missing rules and subjects, removes
//! none, and leaves objects alone whose annotation `rbac.authorization.kubernetes.io/autoupdate` is "false".
//!
//! Upstream: reconciliation.computeReconciledRole, reconciliation.computeReconciledRoleBinding

use pintle_auth::PolicyRule;
use pintle_auth::rbac::missing;
use pintle_meta::{List, Map, Object, Value};

const AUTO_UPDATE: &str = "rbac.authorization.kubernetes.io/autoupdate";

/// Default role or binding from which another one was split.
pub(super) struct Predecessor {
    pub(super) resource: &'static str,
    pub(super) name: &'static str,
    pub(super) successor: &'static str,
}

/// Upstream: bootstrappolicy.ClusterRolesToAggregate, bootstrappolicy.ClusterRoleBindingsToSplit
pub(super) const PREDECESSORS: [Predecessor; 4] = [
    Predecessor { resource: "clusterroles", name: "admin", successor: "system:aggregate-to-admin" },
    Predecessor { resource: "clusterroles", name: "edit", successor: "system:aggregate-to-edit" },
    Predecessor { resource: "clusterroles", name: "view", successor: "system:aggregate-to-view" },
    Predecessor {
        resource: "clusterrolebindings",
        name: "system:discovery",
        successor: "system:public-info-viewer",
    },
];

/// The missing role or binding `default`, with what the administrator has set in its predecessor `existing`.
/// `None` if that is an aggregated role, which has no rules of its own.
///
/// Upstream: rest.primeAggregatedClusterRoles, rest.primeSplitClusterRoleBindings
pub(super) fn successor(existing: &Value, default: &Value) -> Option<Value> {
    if existing.get("aggregationRule").is_some() {
        return None;
    }

    let mut copy = default.clone();
    let paths: [&[&str]; 4] =
        [&["metadata", "labels"], &["metadata", "annotations"], &["rules"], &["subjects"]];
    for path in paths {
        copy.take_at(path);
        if let Some(value) = existing.at(path) {
            *copy.entry_at(path)? = value.clone();
        }
    }
    Some(copy)
}

/// What has to be done with an existing object.
#[derive(Debug, PartialEq)]
pub(crate) enum Reconciliation {
    /// It has all that is expected, or is protected.
    None,
    /// Replace it by this object.
    Update(Value),
    /// Delete it and create the expected one, because its roleRef can't be changed.
    Recreate,
}

/// Compares a role or binding with the expected one.
pub(crate) fn reconcile(existing: &Value, expected: &Value) -> Reconciliation {
    let annotation = existing.annotations().and_then(|annotations| annotations.get(AUTO_UPDATE));
    if annotation.and_then(Value::as_str) == Some("false") {
        return Reconciliation::None;
    }
    if existing.get("roleRef") != expected.get("roleRef") {
        return Reconciliation::Recreate;
    }

    let mut object = existing.clone();
    for section in ["annotations", "labels"] {
        add_entries(&mut object, expected, section);
    }

    // At most starts the rules are equal, which is much cheaper to see than that they cover each other.
    if existing.get("rules") != expected.get("rules") {
        let rules = missing(&PolicyRule::of_role(existing), &PolicyRule::of_role(expected));
        append(&mut object, &["rules"], rules.iter().map(PolicyRule::to_value).collect());
    }
    append(&mut object, &["subjects"], absent(existing, expected, &["subjects"]));
    reconcile_aggregation_rule(&mut object, existing, expected);

    if object == *existing { Reconciliation::None } else { Reconciliation::Update(object) }
}

/// Adds annotations or labels that are missing. Existing values are kept.
fn add_entries(object: &mut Value, expected: &Value, section: &str) {
    let wanted = expected.at(&["metadata", section]).and_then(Value::as_map);
    for (key, value) in wanted.into_iter().flat_map(Map::iter) {
        if object.at(&["metadata", section, key]).is_none()
            && let Some(entry) = object.entry_at(&["metadata", section, key])
        {
            *entry = value.clone();
        }
    }
}

fn reconcile_aggregation_rule(object: &mut Value, existing: &Value, expected: &Value) {
    const SELECTORS: [&str; 2] = ["aggregationRule", "clusterRoleSelectors"];

    if expected.get("aggregationRule").is_none() {
        object.take_at(&["aggregationRule"]);
    } else {
        append(object, &SELECTORS, absent(existing, expected, &SELECTORS));
    }
}

/// Elements of a list that only `expected` has.
fn absent(existing: &Value, expected: &Value, path: &[&str]) -> Vec<Value> {
    let list = |object: &Value| object.at(path).and_then(Value::as_list).cloned().unwrap_or_default();
    let present = list(existing);
    list(expected).iter().filter(|item| !present.contains(item)).cloned().collect()
}

fn append(object: &mut Value, path: &[&str], items: Vec<Value>) {
    if items.is_empty() {
        return;
    }

    let Some(slot) = object.entry_at(path) else { return };
    if slot.as_list().is_none() {
        *slot = Value::List(List::new());
    }

    let Some(list) = slot.as_list_mut() else { return };
    for item in items {
        list.push(item);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_schema::yaml;

    fn read(text: &str) -> Value {
        yaml::parse(text.as_bytes()).unwrap().value
    }

    fn reconciled(existing: &str, expected: &str) -> Reconciliation {
        reconcile(&read(existing), &read(expected))
    }

    #[test]
    fn missing_rules_are_added_and_others_kept() {
        let existing = "{metadata: {labels: {a: mine}}, rules: [{verbs: [get, delete], apiGroups: [''], resources: [pods]}]}";
        let expected = "{metadata: {labels: {a: b, c: d}}, rules: [{verbs: [get, list], apiGroups: [''], resources: [pods]}]}";
        let updated = "{metadata: {labels: {a: mine, c: d}}, rules: [{verbs: [get, delete], apiGroups: [''], resources: [pods]}, {verbs: [list], apiGroups: [''], resources: [pods]}]}";

        assert_eq!(reconciled(existing, expected), Reconciliation::Update(read(updated)));
        assert_eq!(reconciled(updated, expected), Reconciliation::None);
    }

    #[test]
    fn protected_objects_are_left_alone() {
        let protected = format!("{{metadata: {{annotations: {{{AUTO_UPDATE}: 'false'}}}}}}");
        assert_eq!(
            reconciled(&protected, "{rules: [{verbs: [get], nonResourceURLs: [/a]}]}"),
            Reconciliation::None
        );
    }

    #[test]
    fn bindings_get_missing_subjects_or_another_role() {
        let binding =
            |role: &str, subjects: &str| format!("{{roleRef: {{name: {role}}}, subjects: [{subjects}]}}");
        let old = binding("a", "{name: x}");
        let new = binding("a", "{name: y}");
        let both = binding("a", "{name: x}, {name: y}");

        assert_eq!(reconciled(&old, &new), Reconciliation::Update(read(&both)));
        assert_eq!(reconciled(&old, &binding("b", "{name: x}")), Reconciliation::Recreate);
    }

    #[test]
    fn aggregation_rules_are_those_of_the_expected_role() {
        let a = "{aggregationRule: {clusterRoleSelectors: [{matchLabels: {a: b}}]}}";
        let b = "{aggregationRule: {clusterRoleSelectors: [{matchLabels: {c: d}}]}}";
        let both =
            "{aggregationRule: {clusterRoleSelectors: [{matchLabels: {a: b}}, {matchLabels: {c: d}}]}}";

        assert_eq!(reconciled(a, b), Reconciliation::Update(read(both)));
        assert_eq!(reconciled(a, "{}"), Reconciliation::Update(read("{}")));
    }
}
