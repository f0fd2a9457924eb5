//! Users, their well-known names and groups, and the credentials that a connection remembers.
//!
//! Nothing here knows of requests: `auth` decides which credential counts.

mod client_certificate;
mod last_token;
pub mod service_account;

pub use client_certificate::ClientCertificate;
pub use last_token::{LastToken, TokenHash};

use pintle_meta::{Map, Value};
use std::sync::Arc;

/// Group of all authenticated users.
pub const AUTHENTICATED: &str = "system:authenticated";
/// Group of anonymous users.
pub const UNAUTHENTICATED: &str = "system:unauthenticated";
/// Name of anonymous users.
pub const ANONYMOUS: &str = "system:anonymous";
/// Name of an API server when it calls itself or a peer.
///
/// Upstream: user.APIServerUser
pub const API_SERVER_USER: &str = "system:apiserver";
/// Group of kubelets.
pub const NODES: &str = "system:nodes";
/// Prefix of the user names of kubelets, before the name of the node.
pub const NODE_PREFIX: &str = "system:node:";
/// Group that passes every authorization check.
pub const MASTERS: &str = "system:masters";

/// Key of an extra attribute in the name of a header, where it is percent-encoded.
///
/// Upstream: headerrequest.unescapeExtraKey
pub fn unescaped_extra_key(name: &str) -> String {
    // As in Go, one invalid escape leaves all as they are.
    let is_escape = |rest: &str| rest.len() >= 2 && rest.bytes().take(2).all(|byte| byte.is_ascii_hexdigit());
    if !name.split('%').skip(1).all(is_escape) {
        return name.to_owned();
    }

    percent_encoding::percent_decode_str(name).decode_utf8_lossy().into_owned()
}

/// User of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    /// Unique among the users that exist at one time.
    pub name: String,
    /// Tells the user from an earlier one with the same name; "" if unknown.
    pub uid: String,
    /// In the order of the credential; a group may occur twice.
    pub groups: Vec<String>,
    /// Further attributes that the authenticator knows.
    pub extra: Vec<(String, Vec<String>)>,
    /// The authenticated user, if the request impersonates this one.
    pub impersonator: Option<Arc<Impersonator>>,
}

/// A client that acts as another user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Impersonator {
    /// The client, as authorizers see it.
    pub user: User,
    /// Set for constrained impersonation.
    pub constraint: Option<Constraint>,
}

/// The limit of a client that may act as a user for some actions only.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Constraint {
    /// A prefix such as `impersonate-on:user-info:`. An action needs the client's right to its verb with this prefix.
    pub verb_prefix: &'static str,
    /// The user as the headers have named it.
    pub requested: User,
}

impl User {
    /// Whether the client may act as this user for some actions only.
    pub fn is_constrained(&self) -> bool {
        self.impersonator.as_ref().is_some_and(|client| client.constraint.is_some())
    }

    /// The same user with all of its own rights, for the checks that kube-apiserver makes in that way.
    pub fn unconstrained(self: &Arc<Self>) -> Arc<User> {
        let Some(client) = self.impersonator.as_ref().filter(|client| client.constraint.is_some()) else {
            return Arc::clone(self);
        };

        let impersonator = Impersonator { user: client.user.clone(), constraint: None };
        Arc::new(User { impersonator: Some(Arc::new(impersonator)), ..User::clone(self) })
    }

    /// Whether the user is in `group`.
    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|have| have == group)
    }

    /// The user with the group `system:authenticated`, unless it is anonymous.
    ///
    /// Upstream: group.AuthenticatedGroupAdder
    #[must_use]
    pub fn with_authenticated_group(mut self) -> User {
        if self.name != ANONYMOUS && !self.is_in(AUTHENTICATED) && !self.is_in(UNAUTHENTICATED) {
            self.groups.push(AUTHENTICATED.to_owned());
        }
        self
    }

    /// Name of the user's node if the user is a kubelet: `system:node:NAME` in the group `system:nodes`. It
    /// can be empty: then the user is a kubelet whose node is not known, and must be rejected.
    ///
    /// Upstream: nodeidentifier.NodeIdentity
    pub fn node_name(&self) -> Option<&str> {
        let node = self.name.strip_prefix(NODE_PREFIX)?;
        if self.is_in(NODES) { Some(node) } else { None }
    }
}

/// UserInfo of a user, in the order of its fields.
pub fn user_info(user: &User) -> Value {
    let mut info = Map::new();
    for (key, text) in [("username", &user.name), ("uid", &user.uid)] {
        if !text.is_empty() {
            info.insert(key, text.as_str());
        }
    }
    if !user.groups.is_empty() {
        info.insert("groups", texts(&user.groups));
    }

    let mut extra: Map =
        user.extra.iter().map(|(key, values)| (key.as_str().into(), texts(values))).collect();
    if !extra.is_empty() {
        extra.sort();
        info.insert("extra", extra);
    }
    Value::Map(info)
}

fn texts(texts: &[String]) -> Value {
    texts.iter().map(|text| Value::from(text.as_str())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubelets_have_the_name_and_the_group_of_nodes() {
        for (name, group, node) in [
            ("system:node:n1", NODES, Some("n1")),
            ("system:node:", NODES, Some("")),
            ("system:node:n1", MASTERS, None),
            ("system:node", NODES, None),
            ("n1", NODES, None),
        ] {
            let user = User { name: name.into(), groups: vec![group.into()], ..User::default() };
            assert_eq!(user.node_name(), node, "{name} {group}");
        }
    }
}
