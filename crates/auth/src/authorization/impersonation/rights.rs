//! Checks of the user name, groups, UID and extra attributes that a client wants to have.
//!
//! Upstream: impersonation.impersonationModeState

use super::mode::node_name;
use crate::authorization::{Attributes, Authorization};
use pintle_identity::{ANONYMOUS, AUTHENTICATED, MASTERS, NODES, UNAUTHENTICATED, User, service_account};
use pintle_meta::field::go_quote;
use pintle_meta::{Status, names};

const GROUP: &str = "authentication.k8s.io";
/// From this number of values on, the right to all of them is checked first.
const WILDCARD_CHECK_MIN: usize = 4;

/// Rights of a client to act as others.
pub(super) struct Rights<'a> {
    pub(super) authorization: &'a Authorization,
    pub(super) client: &'a User,
    pub(super) verb: &'a str,
    /// Whether values are rejected that the legacy mode allows.
    pub(super) is_constrained: bool,
    /// Whether the right must be valid for all nodes.
    pub(super) any_node: bool,
}

/// Checks that an action is allowed.
///
/// # Errors
/// 403, also if an authorizer failed.
pub(super) async fn check_right(
    authorization: &Authorization,
    attributes: &Attributes<'_>,
) -> Result<(), Status> {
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
    pub(super) async fn acting_as(&self, wanted: &User) -> Result<User, Status> {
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
        Attributes { version: "v1", ..Attributes::of_resource(self.client, self.verb, group, resource) }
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
