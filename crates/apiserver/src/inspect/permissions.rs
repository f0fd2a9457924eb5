//! Requests that need a further permission in one Kubernetes version, and the roles that lack it.

use pintle_config::{FeatureGates, Gate};
use pintle_meta::{Object, Value};

/// Permission that requests need only while a gate is enabled.
#[derive(Debug)]
pub(super) struct FurtherPermission {
    gate: Gate,
    group: &'static str,
    /// Roles that name one of these subresources, with one of `verbs`, make such requests.
    subresources: &'static [&'static str],
    verbs: &'static [&'static str],
    /// Pairs of a subresource and a verb, any of which lets a role go on. `None` is the subresource of the request.
    sufficient: &'static [(Option<&'static str>, &'static str)],
    /// The requests, and what they need.
    pub(super) description: &'static str,
}

const BINDING: Option<&str> = Some("resourceclaims/binding");
const DRIVER: Option<&str> = Some("resourceclaims/driver");

static FURTHER_PERMISSIONS: [FurtherPermission; 2] = [
    FurtherPermission {
        gate: Gate::AuthorizePodWebsocketUpgradeCreatePermission,
        group: "",
        subresources: &["pods/attach", "pods/exec", "pods/portforward"],
        verbs: &["get"],
        sufficient: &[(None, "create")],
        description: "WebSocket requests for pods/attach, pods/exec and pods/portforward also need the verb create",
    },
    FurtherPermission {
        gate: Gate::DRAResourceClaimGranularStatusAuthorization,
        group: "resource.k8s.io",
        subresources: &["resourceclaims/status"],
        verbs: &["patch", "update"],
        sufficient: &[
            (BINDING, "patch"),
            (BINDING, "update"),
            (DRIVER, "arbitrary-node:patch"),
            (DRIVER, "arbitrary-node:update"),
            (DRIVER, "associated-node:patch"),
            (DRIVER, "associated-node:update"),
        ],
        description: "writes to resourceclaims/status also need resourceclaims/binding for allocations, and \
                      resourceclaims/driver with verbs such as associated-node:patch for the status of devices",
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

/// Whether the cluster writes the rules of a role itself: those of a default role, or aggregated ones.
pub(super) fn is_maintained(role: &Value) -> bool {
    let is_default = role.labels().is_some_and(|labels| labels.contains_key("kubernetes.io/bootstrapping"));
    let updates = role.text_at(&["metadata", "annotations", "rbac.authorization.kubernetes.io/autoupdate"]);
    (is_default && updates != "false") || !role["aggregationRule"].is_null()
}

impl FurtherPermission {
    /// Whether a role is made for these requests, but does not have the permission. A role for all resources, such as
    /// one that reads everything, is not made for them.
    pub(super) fn is_missing_in(&self, role: &Value) -> bool {
        let has_verb =
            |rule: &Value, verb: &str| matches(rule, "apiGroups", self.group) && matches(rule, "verbs", verb);
        let rules = role.items_at(&["rules"]);

        let makes_requests = |subresource: &str| {
            let mut naming = rules.iter().filter(|rule| names_subresource(rule, subresource));
            naming.any(|rule| self.verbs.iter().any(|verb| has_verb(rule, verb)))
        };
        let allows = |subresource: &str, verb: &str| {
            let covers = |rule: &Value| lists(rule, "resources", "*") || names_subresource(rule, subresource);
            rules.iter().any(|rule| covers(rule) && has_verb(rule, verb))
        };

        let mut requested =
            self.subresources.iter().copied().filter(|subresource| makes_requests(subresource));
        requested.any(|own| !self.sufficient.iter().any(|(other, verb)| allows(other.unwrap_or(own), verb)))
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
