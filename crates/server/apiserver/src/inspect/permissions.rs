//! Requests that need a further permission in one Kubernetes version, and the roles that lack it.

use pintle_catalog::BootstrapObject;
use pintle_config::{FeatureGates, Gate};
use pintle_meta::{Object, Value};

/// Permission that requests need only while a gate is enabled.
#[derive(Debug)]
pub(super) struct FurtherPermission {
    gate: Gate,
    group: &'static str,
    /// Roles that name one of these subresources, with `verb`, make such requests.
    subresources: &'static [&'static str],
    verb: &'static str,
    /// Pairs of a subresource and a verb, any of which lets a role go on. `None` is the subresource of the request.
    sufficient: &'static [(Option<&'static str>, &'static str)],
    /// The requests, and what they need.
    pub(super) description: &'static str,
}

const BINDING: Option<&str> = Some("resourceclaims/binding");
const DRIVER: Option<&str> = Some("resourceclaims/driver");

static FURTHER_PERMISSIONS: [FurtherPermission; 3] = [
    FurtherPermission {
        gate: Gate::AuthorizePodWebsocketUpgradeCreatePermission,
        group: "",
        subresources: &["pods/attach", "pods/exec", "pods/portforward"],
        verb: "get",
        sufficient: &[(None, "create")],
        description: "WebSocket requests for pods/attach, pods/exec and pods/portforward also need the verb create",
    },
    FurtherPermission {
        gate: Gate::DRAResourceClaimGranularStatusAuthorization,
        group: "resource.k8s.io",
        subresources: &["resourceclaims/status"],
        verb: "patch",
        sufficient: &[
            (BINDING, "patch"),
            (DRIVER, "arbitrary-node:patch"),
            (DRIVER, "associated-node:patch"),
        ],
        description: "patches of resourceclaims/status also need patch on resourceclaims/binding for allocations, and \
                      associated-node:patch or arbitrary-node:patch on resourceclaims/driver for the status of devices",
    },
    FurtherPermission {
        gate: Gate::DRAResourceClaimGranularStatusAuthorization,
        group: "resource.k8s.io",
        subresources: &["resourceclaims/status"],
        verb: "update",
        sufficient: &[
            (BINDING, "update"),
            (DRIVER, "arbitrary-node:update"),
            (DRIVER, "associated-node:update"),
        ],
        description: "updates of resourceclaims/status also need update on resourceclaims/binding for allocations, and \
                      associated-node:update or arbitrary-node:update on resourceclaims/driver for the status of devices",
    },
];

/// What the change from the `old` gates to the `new` ones adds.
pub(super) fn added(
    old: FeatureGates,
    new: FeatureGates,
) -> impl Iterator<Item = &'static FurtherPermission> {
    FURTHER_PERMISSIONS
        .iter()
        .filter(move |further| new.is_enabled(further.gate) && !old.is_enabled(further.gate))
}

/// Whether a role has verbs that only constrained impersonation knows.
pub(super) fn constrains_impersonation(role: &Value) -> bool {
    let mut verbs = role.items_at(&["rules"]).iter().flat_map(|rule| rule.items_at(&["verbs"]));
    verbs.any(|verb| verb.as_str().is_some_and(|verb| verb.starts_with("impersonate:")))
}

/// Rules that a role has once a server with these default objects has started, because it adds those of the default
/// role with the same name. Labels don't tell that, because copies of default roles have them too.
pub(super) fn reconciled_rules<'a>(role: &'a Value, defaults: &'a [BootstrapObject]) -> Vec<&'a Value> {
    let updates = role.text_at(&["metadata", "annotations", "rbac.authorization.kubernetes.io/autoupdate"]);
    let is_added = |default: &&Value| {
        updates != "false" && default.name() == role.name() && default.namespace() == role.namespace()
    };

    let added = defaults.iter().map(|default| &default.object).filter(is_added);
    added.chain([role]).flat_map(|role| role.items_at(&["rules"])).collect()
}

impl FurtherPermission {
    /// Whether the rules of a role are made for these requests, but lack the permission. A rule for all resources, such
    /// as one that reads everything, is not made for them.
    pub(super) fn is_missing_in(&self, rules: &[&Value]) -> bool {
        self.subresources.iter().any(|subresource| {
            let mut requests = rules
                .iter()
                .filter(|rule| names_subresource(rule, subresource) && self.has_verb(rule, self.verb));
            requests.any(|request| !rules.iter().any(|rule| self.suffices(rule, subresource, request)))
        })
    }

    /// Whether `rule` has the permission for what the rule `request` allows with the subresource `own`.
    fn suffices(&self, rule: &Value, own: &str, request: &Value) -> bool {
        // The names in a rule for another subresource can be those of drivers.
        let names = rule.items_at(&["resourceNames"]);
        let covers_names = names.is_empty() || names == request.items_at(&["resourceNames"]);

        self.sufficient.iter().any(|(other, verb)| {
            let covers = lists(rule, "resources", "*") || names_subresource(rule, other.unwrap_or(own));
            covers && self.has_verb(rule, verb) && (other.is_some() || covers_names)
        })
    }

    fn has_verb(&self, rule: &Value, verb: &str) -> bool {
        matches(rule, "apiGroups", self.group) && matches(rule, "verbs", verb)
    }
}

/// Whether a rule has `pods/exec` or `*/exec`, for the subresource `pods/exec`.
fn names_subresource(rule: &Value, subresource: &str) -> bool {
    let (_, name) = subresource.split_once('/').unwrap_or_default();
    lists(rule, "resources", subresource) || lists(rule, "resources", &format!("*/{name}"))
}

fn matches(rule: &Value, list: &str, wanted: &str) -> bool {
    lists(rule, list, wanted) || lists(rule, list, "*")
}

fn lists(rule: &Value, list: &str, wanted: &str) -> bool {
    rule.items_at(&[list]).iter().any(|item| item.as_str() == Some(wanted))
}
