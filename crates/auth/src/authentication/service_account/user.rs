//! Users of service accounts.

use pintle_config::{User, service_account};

/// Further attributes of a token's user. Absent ones are "".
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Extra<'a> {
    pub(super) token_id: &'a str,
    pub(super) node_name: &'a str,
    pub(super) node_uid: &'a str,
    pub(super) pod_name: &'a str,
    pub(super) pod_uid: &'a str,
}

/// ID of a token in audit events.
///
/// Upstream: jwt.CredentialIDForJTI
fn credential_id(token_id: &str) -> String {
    if token_id.is_empty() { String::new() } else { format!("JTI={token_id}") }
}

/// User of a service account.
///
/// Upstream: serviceaccount.ServiceAccountInfo.UserInfo
pub(super) fn user(namespace: &str, name: &str, uid: &str, extra: &Extra<'_>) -> User {
    let credential_id = credential_id(extra.token_id);
    let has_pod = !extra.pod_name.is_empty() && !extra.pod_uid.is_empty();
    let has_node = !extra.node_name.is_empty();
    let attributes = [
        ("credential-id", credential_id.as_str(), true),
        ("node-name", extra.node_name, has_node),
        ("node-uid", extra.node_uid, has_node),
        ("pod-name", extra.pod_name, has_pod),
        ("pod-uid", extra.pod_uid, has_pod),
    ];
    User {
        name: service_account::user_name(namespace, name),
        uid: uid.to_owned(),
        groups: service_account::groups(namespace),
        extra: attributes
            .into_iter()
            .filter(|(_, value, is_set)| *is_set && !value.is_empty())
            .map(|(key, value, _)| (format!("authentication.kubernetes.io/{key}"), vec![value.to_owned()]))
            .collect(),
    }
}
