//! Modes of impersonation: to which users each applies, and the check of the request itself.
//!
//! Upstream: impersonation.allImpersonationModes

use super::rights::{self, Rights};
use crate::authorization::{Attributes, Authorization};
use pintle_identity::{NODE_PREFIX, User, service_account};
use pintle_meta::{Status, names};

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
            rights::check_right(authorization, &allowed).await?;
        }

        let rights = Rights {
            authorization,
            client: &client,
            verb: self.verb(),
            is_constrained: self != Mode::Legacy,
            any_node: self == Mode::AssociatedNode,
        };
        rights.acting_as(wanted).await.map(Some)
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
pub(super) fn node_name(user: &str) -> Option<&str> {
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
