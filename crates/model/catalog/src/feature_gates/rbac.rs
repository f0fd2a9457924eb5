//! Default roles and rules that depend on feature gates or on the Kubernetes version. The lines of `rbac.facts` change
//! the objects of `data/bootstrap.facts`, in order:
//!
//! ```text
//! role IF NAME                  the ClusterRole and its binding exist only if IF holds
//! rule IF ROLE RULE             the role ends with the rule if IF holds, and else lacks it
//! keep IF ROLE RULE             the role loses the rule, unless IF holds
//! insert IF ROLE INDEX RULE     the role has the rule at this index, if IF holds
//! url IF ROLE PATH              the role loses this non-resource URL, unless IF holds
//! ```
//! RULE is `VERB,... GROUP,... RESOURCE,... [NAME]`. IF has terms with commas between them, which must all hold: an
//! enabled gate, `1.35+` or `<1.35`.
//!
//! Upstream: bootstrappolicy.ClusterRoles, bootstrappolicy.ControllerRoles, bootstrappolicy.NamespaceRoles

use super::{FeatureGates, Gate};
use crate::BootstrapObject;
use crate::fields::items_mut;
use pintle_meta::{KubernetesVersion, Object, Value};

const FACTS: &str = include_str!("rbac.facts");

const RBAC: &str = "rbac.authorization.k8s.io";
const ROLES: &str = "clusterroles";
const BINDINGS: &str = "clusterrolebindings";

/// [`crate::bootstrap`] for a server with this version and these gates.
pub fn bootstrap(gates: FeatureGates) -> Vec<BootstrapObject> {
    let mut objects = crate::bootstrap();
    for line in FACTS.lines() {
        let words: Vec<&str> = line.split(' ').collect();
        let [kind, condition, name, ref arguments @ ..] = words[..] else {
            panic!("a line has a condition and a role: {line}")
        };

        let is_met = condition.split(',').all(|term| holds(term, gates));
        if kind == "role" {
            set_role(&mut objects, name, is_met);
        } else if let Some(role) = find_role(&mut objects, name) {
            change_rules(role, kind, arguments, is_met);
        }
    }
    objects
}

fn holds(term: &str, gates: FeatureGates) -> bool {
    let version = |text| KubernetesVersion::parse(text).expect("the term names a version");
    if let Some(first) = term.strip_suffix('+') {
        return gates.version() >= version(first);
    }
    if let Some(end) = term.strip_prefix('<') {
        return gates.version() < version(end);
    }
    gates.is_enabled(Gate::named(term).expect("the term names a gate"))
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

/// The ClusterRole or Role with this name; `None` if an earlier line has removed it.
fn find_role<'a>(objects: &'a mut [BootstrapObject], name: &str) -> Option<&'a mut Value> {
    let mut roles =
        objects.iter_mut().filter(|default| default.resource == ROLES || default.resource == "roles");
    roles.find(|default| default.object.name() == name).map(|default| &mut default.object)
}

fn change_rules(role: &mut Value, kind: &str, arguments: &[&str], is_met: bool) {
    match (kind, arguments, is_met) {
        ("rule", rule, true) => place_rule(role, policy_rule(rule), Some(usize::MAX)),
        ("rule" | "keep", rule, false) => place_rule(role, policy_rule(rule), None),
        ("insert", [index, rule @ ..], true) => {
            let index = index.parse().expect("an index is a number");
            place_rule(role, policy_rule(rule), Some(index));
        }
        ("url", [path], false) => remove_url(role, path),
        ("keep" | "url", _, true) | ("insert", _, false) => {}
        _ => panic!("unknown line: {kind} {arguments:?}"),
    }
}

/// Removes the rule, and with an index puts it there, or at the end if the role has fewer rules.
fn place_rule(role: &mut Value, rule: Value, index: Option<usize>) {
    let others = role.items_at(&["rules"]).iter().filter(|other| **other != rule);
    let mut rules: Vec<Value> = others.cloned().collect();
    if let Some(index) = index {
        rules.insert(index.min(rules.len()), rule);
    }

    if let Value::Map(role) = role {
        role.insert("rules", Value::from_iter(rules));
    }
}

fn remove_url(role: &mut Value, path: &str) {
    for rule in items_mut(role, &["rules"]).iter_mut().filter_map(Value::as_map_mut) {
        if let Some(Value::List(urls)) = rule.get_mut("nonResourceURLs") {
            urls.retain(|url| url.as_str() != Some(path));
        }
    }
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::feature_gates::default_gates;
    use pintle_meta::EffectiveVersion;

    fn role_as(minor: u8, name: &str) -> Option<Value> {
        let mut objects = bootstrap(default_gates(EffectiveVersion::of(KubernetesVersion::new(minor))));
        find_role(&mut objects, name).cloned()
    }

    #[test]
    fn default_gates_give_the_default_roles() {
        let objects =
            |all: Vec<BootstrapObject>| Vec::from_iter(all.into_iter().map(|default| default.object));
        assert_eq!(objects(bootstrap(FeatureGates::default())), objects(crate::bootstrap()));
    }

    /// A line would have no effect after upstream has changed its rule.
    #[test]
    fn each_rule_that_is_kept_exists() {
        let mut objects = crate::bootstrap();
        for line in FACTS.lines().filter(|line| line.starts_with("keep ")) {
            let words: Vec<&str> = line.split(' ').collect();
            let role = find_role(&mut objects, words[2]).unwrap();
            assert!(role.items_at(&["rules"]).contains(&policy_rule(&words[3..])), "{line}");
        }
    }

    #[test]
    fn roles_follow_the_version() {
        let rule =
            |minor, name, index: usize| role_as(minor, name).unwrap().items_at(&["rules"])[index].clone();
        let events = |groups| policy_rule(&["create,patch,update", groups, "events"]);
        assert_eq!(rule(34, "system:node", 6), events("core"));
        assert_eq!(rule(35, "system:node", 6), events("core,events.k8s.io"));

        let lock = rule(34, "system::leader-locking-kube-scheduler", 1);
        assert_eq!(lock, policy_rule(&["get,update", "core", "configmaps", "kube-scheduler"]));

        let reads_flags = |minor| {
            rule(minor, "system:monitoring", 0).texts_at(&["nonResourceURLs"]).any(|url| url == "/flagz")
        };
        assert_eq!([35, 36].map(reads_flags), [false, true]);

        let exists = |minor| role_as(minor, "system:controller:device-taint-eviction-controller").is_some();
        assert_eq!([35, 36].map(exists), [false, true]);

        let leases = policy_rule(&["get,list,watch", "coordination.k8s.io", "leases"]);
        let reads_leases = |minor| rule(minor, "system:controller:node-controller", 4) == leases;
        assert_eq!([36, 37].map(reads_leases), [false, true]);

        let migrator = rule(37, "system:controller:storage-version-migrator-controller", 0);
        assert_eq!(migrator, policy_rule(&["list,patch", "*", "*"]));
    }
}
