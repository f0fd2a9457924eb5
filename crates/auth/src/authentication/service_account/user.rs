//! Users of service accounts.

use pintle_identity::{User, service_account};

/// Further attributes of a token's user. Absent ones are "".
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Extra<'a> {
    pub(super) token_id: &'a str,
    pub(super) node_name: &'a str,
    pub(super) node_uid: &'a str,
    pub(super) pod_name: &'a str,
    pub(super) pod_uid: &'a str,
}

/// Upstream: serviceaccount.ServiceAccountInfo.UserInfo
pub(super) fn user(namespace: &str, name: &str, uid: &str, extra: &Extra<'_>) -> User {
    User {
        name: service_account::user_name(namespace, name),
        uid: uid.to_owned(),
        groups: service_account::groups(namespace),
        extra: extra.attributes(),
    }
}

impl Extra<'_> {
    /// The attributes that are set, sorted by key.
    fn attributes(&self) -> Vec<(String, Vec<String>)> {
        let mut attributes = Vec::new();
        let mut add = |key: &str, value: String| {
            attributes.push((format!("authentication.kubernetes.io/{key}"), vec![value]));
        };

        // Upstream: jwt.CredentialIDForJTI
        if !self.token_id.is_empty() {
            add("credential-id", format!("JTI={}", self.token_id));
        }

        if !self.node_name.is_empty() {
            add("node-name", self.node_name.to_owned());
            if !self.node_uid.is_empty() {
                add("node-uid", self.node_uid.to_owned());
            }
        }

        if !self.pod_name.is_empty() && !self.pod_uid.is_empty() {
            add("pod-name", self.pod_name.to_owned());
            add("pod-uid", self.pod_uid.to_owned());
        }

        attributes
    }
}
