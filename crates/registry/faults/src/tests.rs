//! Selection, counts and seeds, and the errors of rules.

use super::*;

/// Which of a hundred updates get a fault.
fn hits(setting: &str) -> Vec<usize> {
    let request = Request {
        user: "system:serviceaccount:shop:operator".into(),
        verb: "update".into(),
        group: "apps".into(),
        resource: "deployments/status".into(),
        namespace: "shop".into(),
        name: "web".into(),
    };
    let faults = Faults::default();
    faults.set(Rules::of_setting(setting).unwrap());
    (0..100).filter(|_| faults.choose(&request, |_| true).is_some()).collect()
}

#[test]
fn rules_select_by_each_field() {
    for (fields, expected) in [
        ("count: 3", 3),
        ("probability: 0", 0),
        ("users: ['system:serviceaccount:*']", 100),
        ("users: [operator]", 0),
        ("verbs: [patch]", 0),
        ("resources: [deployments]", 0),
        ("resources: [pods, deployments/status]", 100),
        ("resources: [deployments.apps/status]", 100),
        ("resources: ['*/status'], namespaces: [shop], names: [web]", 100),
        ("namespaces: [other]", 0),
        ("names: ['']", 0),
    ] {
        assert_eq!(hits(&format!("rules: [{{fault: conflict, {fields}}}]")).len(), expected, "{fields}");
    }
}

#[test]
fn seed_decides_which_requests_get_a_fault() {
    assert_eq!(hits("mixed"), hits("mixed:1"));
    assert_ne!(hits("mixed"), hits("mixed:2"));
    assert!(hits("none").is_empty());
}

#[test]
fn mistakes_are_named() {
    for (setting, expected) in [
        ("mixd", "is not `mixed`"),
        ("mixed:x", "no number"),
        ("[{fault: conflict}]", "expected a document"),
        ("rules: [{fault: slow}]", "expected one of `conflict`"),
        ("rules: [{fault: conflict, verb: get}]", "unknown field `verb`"),
        ("rules: [{fault: conflict, verbs: [get]}]", "rule 1: conflict can't happen to the verb"),
        ("rules: [{fault: conflict, probability: 2}]", "between 0 and 1"),
        ("rules: [{fault: delay}]", "needs a duration"),
        ("rules: [{fault: delay, duration: -1s}]", "can't be negative"),
        ("rules: [{fault: delay, duration: 2h}]", "between 0s and 1h"),
        ("rules: [{fault: watchEnd, controllerWrites: true}]", "can't happen to controllerWrites"),
    ] {
        let error = Rules::of_setting(setting).unwrap_err().to_string();
        assert!(error.contains(expected), "{setting}: {error}");
    }
}
