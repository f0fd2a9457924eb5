//! Modes of impersonation: to which users each applies, the check of the request itself, and the checks of the user
//! name, groups, UID and extra attributes that a client wants to have.
//!
//! Upstream: impersonation.allImpersonationModes, impersonation.impersonationModeState

use crate::authorization::{Attributes, Authorization};
use crate::validity::DecisionInputs;
use pintle_identity::{
    ANONYMOUS, AUTHENTICATED, Constraint, Impersonator, MASTERS, NODE_PREFIX, NODES, UNAUTHENTICATED, User,
    service_account,
};
use pintle_meta::field::go_quote;
use pintle_meta::{Status, names};
use std::sync::Arc;

/// Extra attribute of a pod's token with the node of the pod.
const NODE_NAME: &str = "authentication.kubernetes.io/node-name";

/// Mode of impersonation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// A pod acts as its own node.
    AssociatedNode,
    /// Any node.
    ArbitraryNode,
    /// A service account.
    ServiceAccount,
    /// Any other user, with groups, UID and extra attributes.
    UserInfo,
    /// Any user, for all requests.
    Legacy,
}

/// All modes, in the order in which they are tried.
pub(super) const MODES: [Mode; 5] =
    [Mode::AssociatedNode, Mode::ArbitraryNode, Mode::ServiceAccount, Mode::UserInfo, Mode::Legacy];

impl Mode {
    /// User as whom the client acts; `None` if the mode does not apply.
    ///
    /// # Errors
    /// 403 if the client may not act as this user, or not for this request.
    pub(super) async fn impersonate(
        self,
        authorization: &Authorization,
        request: &Attributes<'_>,
        wanted: &User,
    ) -> Result<Option<User>, Status> {
        if !self.applies(request.user, wanted) {
            return Ok(None);
        }

        // For a pod that acts as its own node, the decision is the same on all nodes.
        let client = match self {
            Mode::AssociatedNode => User { extra: associated_keys(request.user), ..request.user.clone() },
            _ => request.user.clone(),
        };

        if let Some(prefix) = self.verb_prefix() {
            let verb = format!("{prefix}{}", request.verb);
            let allowed = Attributes { user: &client, verb: &verb, ..request.clone() };
            check_right(authorization, &allowed).await?;
        }

        let rights = Rights {
            authorization,
            inputs: request.inputs,
            client: &client,
            verb: self.verb(),
            is_constrained: self != Mode::Legacy,
            any_node: self == Mode::AssociatedNode,
        };
        let user = rights.acting_as(wanted).await?;

        let constraint =
            self.verb_prefix().map(|verb_prefix| Constraint { verb_prefix, requested: wanted.clone() });
        let impersonator = Impersonator { user: client, constraint };
        Ok(Some(User { impersonator: Some(Arc::new(impersonator)), ..user }))
    }

    fn applies(self, client: &User, wanted: &User) -> bool {
        let has_only_name = wanted.uid.is_empty() && wanted.groups.is_empty() && wanted.extra.is_empty();
        let node = node_name(&wanted.name);
        let account = service_account::split_user_name(&wanted.name);

        match self {
            Mode::AssociatedNode => has_only_name && node.is_some() && node == associated_node(client),
            Mode::ArbitraryNode => has_only_name && node.is_some(),
            Mode::ServiceAccount => has_only_name && account.is_some(),
            Mode::UserInfo => node.is_none() && account.is_none(),
            Mode::Legacy => true,
        }
    }

    /// Verb that the client needs for the user.
    fn verb(self) -> &'static str {
        match self {
            Mode::AssociatedNode => "impersonate:associated-node",
            Mode::ArbitraryNode => "impersonate:arbitrary-node",
            Mode::ServiceAccount => "impersonate:serviceaccount",
            Mode::UserInfo => "impersonate:user-info",
            Mode::Legacy => "impersonate",
        }
    }

    /// Prefix of the verb that the client needs for the requested resource.
    fn verb_prefix(self) -> Option<&'static str> {
        match self {
            Mode::AssociatedNode => Some("impersonate-on:associated-node:"),
            Mode::ArbitraryNode => Some("impersonate-on:arbitrary-node:"),
            Mode::ServiceAccount => Some("impersonate-on:serviceaccount:"),
            Mode::UserInfo => Some("impersonate-on:user-info:"),
            Mode::Legacy => None,
        }
    }

    /// Verb of a constrained mode, for audit events.
    pub(super) fn constraint(self) -> &'static str {
        if self == Mode::Legacy { "" } else { self.verb() }
    }
}

/// Node name in the user name of a kubelet.
fn node_name(user: &str) -> Option<&str> {
    user.strip_prefix(NODE_PREFIX).filter(|name| names::name_is_dns_subdomain(name, false).is_empty())
}

/// Node of the pod whose service account token the user has.
///
/// Upstream: impersonation.requesterAssociatedWithRequestedNodeUsername
/// Upstream: resource.saAssociatedWithAllocatedNode
pub fn associated_node(user: &User) -> Option<&str> {
    // Only the token of a service account can name a node.
    service_account::split_user_name(&user.name)?;

    let (_, nodes) = user.extra.iter().find(|(key, _)| key == NODE_NAME)?;
    match &nodes[..] {
        [node] if names::name_is_dns_subdomain(node, false).is_empty() => Some(node),
        _ => None,
    }
}

/// Extra attributes with which a pod is authorized to act as its own node: the names of its own ones.
fn associated_keys(client: &User) -> Vec<(String, Vec<String>)> {
    let mut keys: Vec<String> = client.extra.iter().map(|(key, _)| key.clone()).collect();
    keys.sort();
    vec![("authentication.kubernetes.io/associated-node-keys".to_owned(), keys)]
}

const GROUP: &str = "authentication.k8s.io";
/// From this number of values on, the right to all of them is checked first.
const WILDCARD_CHECK_MIN: usize = 4;

/// Rights of a client to act as others.
struct Rights<'a> {
    authorization: &'a Authorization,
    inputs: Option<&'a DecisionInputs>,
    client: &'a User,
    verb: &'a str,
    /// Whether values are rejected that the legacy mode allows.
    is_constrained: bool,
    /// Whether the right must be valid for all nodes.
    any_node: bool,
}

/// Checks that an action is allowed.
///
/// # Errors
/// 403, also if an authorizer failed.
async fn check_right(authorization: &Authorization, attributes: &Attributes<'_>) -> Result<(), Status> {
    match authorization.denial(attributes).await? {
        Some(forbidden) => Err(forbidden),
        None => Ok(()),
    }
}

impl Rights<'_> {
    /// The user as whom the client acts, with the groups that follow from the name.
    ///
    /// # Errors
    /// 403 for the first value that the client may not have.
    async fn acting_as(&self, wanted: &User) -> Result<User, Status> {
        let mut user = wanted.clone();

        self.check_name(wanted, &mut user).await?;
        if !wanted.uid.is_empty() {
            self.check(&Attributes { name: &wanted.uid, ..self.attributes(GROUP, "uids") }).await?;
        }
        self.check_groups(&wanted.groups).await?;
        self.check_extra(&wanted.extra).await?;

        add_authentication_group(&mut user);
        Ok(user)
    }

    /// Checks the right to the name of `wanted`. Gives `user` the groups of a node or service account.
    async fn check_name(&self, wanted: &User, user: &mut User) -> Result<(), Status> {
        let of_users = Attributes { name: &wanted.name, ..self.attributes(self.group(), "users") };
        // The legacy mode treats nodes as ordinary users.
        let node = if self.is_constrained { node_name(&wanted.name) } else { None };

        let attributes = match (node, service_account::split_user_name(&wanted.name)) {
            (Some(node), _) => {
                user.groups = vec![NODES.to_owned()];
                let name = if self.any_node { "*" } else { node };
                Attributes { resource: "nodes", name, ..of_users }
            }
            (None, Some((namespace, name))) => {
                if wanted.groups.is_empty() {
                    user.groups = service_account::groups(namespace);
                }
                Attributes { resource: "serviceaccounts", namespace, name, ..of_users }
            }
            (None, None) => of_users,
        };

        self.check(&attributes).await
    }

    async fn check_groups(&self, groups: &[String]) -> Result<(), Status> {
        let attributes = self.attributes(self.group(), "groups");

        if self.is_constrained {
            if groups.iter().any(String::is_empty) {
                return Err(attributes.forbidden("impersonating the empty string group is not allowed"));
            }
            if groups.iter().any(|group| group == MASTERS) {
                let attributes = Attributes { name: MASTERS, ..attributes };
                return Err(attributes.forbidden("impersonating the system:masters group is not allowed"));
            }

            let all = Attributes { name: "*", ..attributes.clone() };
            if groups.len() >= WILDCARD_CHECK_MIN && self.check(&all).await.is_ok() {
                return Ok(());
            }
        }

        for group in groups {
            self.check(&Attributes { name: group, ..attributes.clone() }).await?;
        }
        Ok(())
    }

    async fn check_extra(&self, extra: &[(String, Vec<String>)]) -> Result<(), Status> {
        let attributes = self.attributes(GROUP, "userextras");

        if self.is_constrained {
            if let Some(why) = extra.iter().find_map(|(key, values)| invalid_extra(key, values)) {
                return Err(attributes.forbidden(&why));
            }

            let all = Attributes { subresource: "*", name: "*", ..attributes.clone() };
            let count: usize = extra.iter().map(|(_, values)| values.len()).sum();
            if count >= WILDCARD_CHECK_MIN && self.check(&all).await.is_ok() {
                return Ok(());
            }
        }

        for (key, values) in extra {
            for value in values {
                self.check(&Attributes { subresource: key, name: value, ..attributes.clone() }).await?;
            }
        }
        Ok(())
    }

    /// API group of `users` and `groups`.
    fn group(&self) -> &'static str {
        if self.is_constrained { GROUP } else { "" }
    }

    fn attributes<'a>(&'a self, group: &'a str, resource: &'a str) -> Attributes<'a> {
        Attributes {
            version: "v1",
            inputs: self.inputs,
            ..Attributes::of_resource(self.client, self.verb, group, resource)
        }
    }

    async fn check(&self, attributes: &Attributes<'_>) -> Result<(), Status> {
        check_right(self.authorization, attributes).await
    }
}

/// Adds `system:authenticated` or `system:unauthenticated`, as authentication does.
fn add_authentication_group(user: &mut User) {
    if user.is_in(UNAUTHENTICATED) {
        return;
    }

    if user.name == ANONYMOUS {
        user.groups.push(UNAUTHENTICATED.to_owned());
    } else if !user.is_in(AUTHENTICATED) {
        user.groups.push(AUTHENTICATED.to_owned());
    }
}

/// Upstream: impersonation.validateExtra
fn invalid_extra(key: &str, values: &[String]) -> Option<String> {
    if key.is_empty() {
        return Some("impersonating the empty string key in extra is not allowed".to_owned());
    }
    if let Some(error) = names::domain_prefixed_path("extra.key", key).first() {
        return Some(format!("impersonating an invalid key in extra is not allowed: {error}"));
    }
    if key != key.to_lowercase() {
        return Some(format!("impersonating a non-lowercase key in extra is not allowed: {}", go_quote(key)));
    }
    if values.iter().any(String::is_empty) {
        return Some("impersonating the empty string value in extra is not allowed".to_owned());
    }
    None
}
