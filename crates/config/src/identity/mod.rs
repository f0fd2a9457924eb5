//! Users, and the client certificates that name them.

mod client_certificate;
pub(crate) mod service_account;
mod user_info;

pub use client_certificate::ClientCertificate;
pub use user_info::user_info;

/// Group of all authenticated users.
pub const AUTHENTICATED: &str = "system:authenticated";
/// Group of anonymous users.
pub const UNAUTHENTICATED: &str = "system:unauthenticated";
/// Name of anonymous users.
pub const ANONYMOUS: &str = "system:anonymous";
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
    let is_escape = |rest: &str| rest.len() >= 2 && rest.bytes().take(2).all(|byte| byte.is_ascii_hexdigit());
    let decoded = percent_encoding::percent_decode_str(name).decode_utf8_lossy();
    // As in Go, one invalid escape leaves all as they are.
    if name.split('%').skip(1).all(is_escape) { decoded.into_owned() } else { name.to_owned() }
}

/// User of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    /// Unique name.
    pub name: String,
    /// Unique over time, or "".
    pub uid: String,
    /// Groups, in order.
    pub groups: Vec<String>,
    /// Further attributes that the authenticator knows.
    pub extra: Vec<(String, Vec<String>)>,
}

impl User {
    /// Whether the user is in `group`.
    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|have| have == group)
    }

    /// Name of the user's node if the user is a kubelet: `system:node:NAME` in the group `system:nodes`. It can be empty:
    /// then the user is a kubelet whose node is not known, and must be rejected.
    ///
    /// Upstream: nodeidentifier.NodeIdentity
    pub fn node_name(&self) -> Option<&str> {
        self.name.strip_prefix(NODE_PREFIX).filter(|_| self.is_in(NODES))
    }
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
