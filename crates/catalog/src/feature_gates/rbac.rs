//! Default ClusterRoles and their rules that depend on feature gates. `rbac.facts` has a line for each:
//!
//! ```text
//! role GATE NAME                                          the role and its binding exist only with the gate
//! rule GATE ROLE VERB,... GROUP,... RESOURCE,... [NAME]   the role ends with this rule, if the gate is enabled
//! ```
//!
//! Upstream: bootstrappolicy.ClusterRoles, bootstrappolicy.ControllerRoles

use super::{FeatureGates, Gate};
use crate::BootstrapObject;
use pintle_meta::{Object, Value};

const RBAC: &str = "rbac.authorization.k8s.io";
const ROLES: &str = "clusterroles";
const BINDINGS: &str = "clusterrolebindings";

/// [`crate::bootstrap`] for a server with these gates.
pub fn bootstrap(gates: FeatureGates) -> Vec<BootstrapObject> {
    let mut objects = crate::bootstrap();
    for line in include_str!("rbac.facts").lines() {
        let words: Vec<&str> = line.split(' ').collect();
        let [kind, gate, role, ref rule @ ..] = words[..] else {
            panic!("a line has a gate and a role: {line}")
        };

        let is_enabled = gates.is_enabled(Gate::named(gate).expect("the line names a gate"));
        if kind == "role" {
            set_role(&mut objects, role, is_enabled);
        } else {
            set_rule(&mut objects, role, policy_rule(rule), is_enabled);
        }
    }
    objects
}

fn set_role(objects: &mut Vec<BootstrapObject>, name: &str, is_enabled: bool) {
    let has_name = |default: &BootstrapObject| default.group == RBAC && default.object.name() == name;
    if !is_enabled {
        objects.retain(|default| !has_name(default));
        return;
    }
    if objects.iter().any(has_name) {
        return;
    }

    let role = Value::from([("metadata", metadata(name))]);
    let role_ref =
        Value::from([("apiGroup", RBAC.into()), ("kind", "ClusterRole".into()), ("name", name.into())]);
    let subjects = Value::from_iter([subject(name)]);
    let binding = Value::from([("metadata", metadata(name)), ("subjects", subjects), ("roleRef", role_ref)]);

    objects.push(BootstrapObject { group: RBAC.into(), resource: ROLES.into(), object: role });
    objects.push(BootstrapObject { group: RBAC.into(), resource: BINDINGS.into(), object: binding });
}

/// A rule that the role has by default moves to the end too, so that the rules are in the order of the file.
fn set_rule(objects: &mut [BootstrapObject], role: &str, rule: Value, is_enabled: bool) {
    let bootstrap_role =
        objects.iter_mut().find(|default| default.resource == ROLES && default.object.name() == role);
    let Some(Value::Map(role)) = bootstrap_role.map(|default| &mut default.object) else { return };

    let old_rules = role.get("rules").map_or(&[][..], |rules| rules.items_at(&[]));
    let mut rules: Vec<Value> = old_rules.iter().filter(|other| **other != rule).cloned().collect();
    if is_enabled {
        rules.push(rule);
    }
    role.insert("rules", Value::from_iter(rules));
}

fn policy_rule(words: &[&str]) -> Value {
    let list = |word: &str| {
        word.split(',').map(|item| Value::from(if item == "core" { "" } else { item })).collect()
    };
    let fields = ["verbs", "apiGroups", "resources", "resourceNames"].into_iter().zip(words);
    Value::Map(fields.map(|(field, word)| (field.into(), list(word))).collect())
}

fn metadata(name: &str) -> Value {
    Value::from([
        ("name", name.into()),
        ("labels", Value::from([("kubernetes.io/bootstrapping", "rbac-defaults".into())])),
        ("annotations", Value::from([("rbac.authorization.kubernetes.io/autoupdate", "true".into())])),
    ])
}

/// The ServiceAccount of a controller, or all ServiceAccounts for a role of discovery.
fn subject(role: &str) -> Value {
    match role.strip_prefix("system:controller:") {
        Some(controller) => Value::from([
            ("kind", "ServiceAccount".into()),
            ("name", controller.into()),
            ("namespace", "kube-system".into()),
        ]),
        None => Value::from([
            ("kind", "Group".into()),
            ("apiGroup", RBAC.into()),
            ("name", "system:serviceaccounts".into()),
        ]),
    }
}
